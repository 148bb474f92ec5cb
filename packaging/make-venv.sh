#!/bin/sh
# make-venv.sh PURPOSE FOLDER: create, extend or repair a virtual environment. Called by the Makefile.
# The purposes are listed in helios_packaging/environment.py.
# Prints one message per problem; everything else goes to build/setup.log.
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
log=build/setup.log
purpose=${1:-test}
venv=${2:-.venv}

fail() { echo "$1" >&2; exit 1; }

# Use the first available Python from 3.11 to 3.15, preferring $PYTHON.
python=
for candidate in "${PYTHON:-python3}" python3.15 python3.14 python3.13 python3.12 python3.11; do
    if "$candidate" -c 'import sys; sys.exit(not (3, 11) <= sys.version_info < (3, 16))' 2>/dev/null; then
        python=$candidate
        break
    fi
done
[ -n "$python" ] || fail "Helios Desktop needs Python 3.11 to 3.15; found $("${PYTHON:-python3}" --version 2>&1 | head -n 1). Install one of these, or specify its path: make PYTHON=/path/to/python3.15"

: >"$log"
export PYTHONPATH=packaging
qt=$("$python" -m helios_packaging.system_check "$purpose")
exec "$python" -m helios_packaging.environment "$purpose" "$venv" "$qt"
