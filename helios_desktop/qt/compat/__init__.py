"""Patches for the GUI libraries, one module per library.

The canary tests in `tests/qt/compat/` fail when a library update makes a patch unnecessary.
"""
