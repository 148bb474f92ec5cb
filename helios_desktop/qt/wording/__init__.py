"""Texts that several widgets show. No widgets here."""
