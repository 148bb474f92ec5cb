#!/bin/sh
# Print the oldest Python on PATH that matches one of the given versions (default: all supported versions) and can
# create virtual environments. Prints nothing if there is none.
set -eu
[ $# -gt 0 ] || set -- 3.11 3.12 3.13 3.14 3.15
IFS=:
for folder in $PATH; do
    for python in "$folder"/python3 "$folder"/python3.??; do
        "$python" -c 'import ensurepip, platform, sys
if "%d.%d" % sys.version_info[:2] in sys.argv[1:] and sys.prefix == sys.base_prefix:
    print(platform.python_version(), sys.executable)' "$@" 2>/dev/null || true
    done
done | sort -V | head -n 1 | cut -d ' ' -f 2-
