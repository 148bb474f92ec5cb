"""The rules that read what only etcd reports, in the same folders per subject as those of the core.

A file with the name of a rule of the core extends that rule, and takes its place in `RULES`. Its condition is
evaluated only for etcd.
"""
