#!/bin/sh
# Print the command for a Python of one of the given versions (default: all supported ones). Only $PYTHON is tried if it
# is set. Fail in one line if there is none.
set -eu
[ $# -gt 0 ] || set -- 3.15 3.14
for name in 3 "$@"; do
    python=${PYTHON:-python$name}
    for version in "$@"; do
        case $("$python" --version 2>/dev/null) in
            "Python $version."*) echo "$python"; exit ;;
        esac
    done
done
found=$("${PYTHON:-python3}" --version 2>/dev/null) || found="no Python"
echo "Helios Desktop needs Python $1${2:+ or $2}; found $found. Install it, for example with \`uv python install $1\`, or specify its path: make PYTHON=/path/to/python$1" >&2
exit 1
