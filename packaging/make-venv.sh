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

python=$(packaging/find-python.sh)

: >"$log"
export PYTHONPATH=packaging
qt=$("$python" -m helios_packaging.system_check "$purpose")
exec "$python" -m helios_packaging.environment "$purpose" "$venv" "$qt"
