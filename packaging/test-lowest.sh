#!/bin/sh
# Run all tests on the oldest supported Python, with the lowest dependency versions that pyproject.toml allows.
set -eu
cd "$(dirname "$0")/.."
PYTHON=$(packaging/find-python.sh 3.11)
export PYTHON
PYTHONPATH=packaging "$PYTHON" -m helios_packaging.installers pip compile \
    --quiet --resolution lowest-direct --generate-hashes --python-version 3.11 \
    --all-extras --group build --group setup pyproject.toml -o build/lowest.lock
HELIOS_LOCK=build/lowest.lock packaging/make-venv.sh check build/lowest
build/lowest/bin/pytest --tier all
