"""Rules about disk performance and database size."""
