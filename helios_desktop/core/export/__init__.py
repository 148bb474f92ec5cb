"""Timeline exports (CSV, Markdown, JSON and log formats) and the HTML incident report."""
