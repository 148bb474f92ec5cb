#!/bin/sh
# Run all tests on the oldest supported Python, with the lowest dependency versions that pyproject.toml allows.
set -eu
cd "$(dirname "$0")/.."
PYTHON=$(packaging/find-python.sh "$(cat .python-version)")
export PYTHON
PYTHONPATH=packaging "$PYTHON" -m helios_packaging.installers pip compile \
    --quiet --resolution lowest-direct --generate-hashes \
    --all-extras --group build --group setup pyproject.toml -o build/lowest.lock
HELIOS_LOCK=build/lowest.lock packaging/make-venv.sh check build/lowest
build/lowest/bin/pytest --tier all
