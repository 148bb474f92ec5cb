"""Per-observer reducer stages: sanitization, gap detection, event inference and deduplication."""
