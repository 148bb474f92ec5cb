"""Turns files, archives and the output of journald into log lines without secrets."""
