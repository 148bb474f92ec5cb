#!/bin/sh
# Run all tests on each of the given Python versions.
set -eu
cd "$(dirname "$0")/.."
for version in "$@"; do
    python=$(packaging/find-python.sh "$version")
    if [ -z "$python" ]; then
        python=$PWD/build/python$version/bin/python
        [ -x "$python" ] || micromamba create --yes --quiet --prefix "build/python$version" --channel conda-forge "python=$version" || {
            echo "Python $version is missing: install it, or micromamba, which downloads it from conda-forge." >&2
            exit 1
        }
    fi
    echo "Testing with $("$python" --version)"
    PYTHON=$python packaging/make-venv.sh check "build/venv$version"
    "build/venv$version/bin/pytest" --tier all
done
