"""The SQLite file of a recording: its schema, writer, reader, search and retention."""
