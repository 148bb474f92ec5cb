"""SQLite storage for journals and recordings: schema, writer, reader, search and retention."""
