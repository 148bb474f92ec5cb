"""The rules that read what only etcd reports, in the same folders per subject as those of the core."""
