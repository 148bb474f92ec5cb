"""Processing of each monitored server's messages: sanitization, gap detection, event inference and deduplication."""
