"""What depends on the operating system or the event loop: files, tasks, threads, the log, and running as root."""
