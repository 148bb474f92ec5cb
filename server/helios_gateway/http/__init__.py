"""The HTTP routes: REST, health, the fleet's page, and the OpenAPI and AsyncAPI documents."""
