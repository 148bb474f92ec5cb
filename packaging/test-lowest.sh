#!/bin/sh
# Run all tests on the oldest supported Python, with the lowest dependency versions that pyproject.toml allows.
set -eu
cd "$(dirname "$0")/.."
make build/uv/bin/uv
build/uv/bin/uv pip compile --quiet --resolution lowest-direct --generate-hashes --python-version 3.11 \
    --all-extras --group build pyproject.toml -o build/lowest.lock
PYTHON=$(packaging/find-python.sh 3.11) packaging/make-venv.sh check build/lowest build/lowest.lock
build/lowest/bin/pytest --tier all
