"""HTTP routes: the REST API, health checks, the web page, and the OpenAPI and AsyncAPI documents."""
