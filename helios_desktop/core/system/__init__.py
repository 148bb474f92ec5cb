"""Operating system and event loop utilities: files, processes, threads, terminals and logging."""
