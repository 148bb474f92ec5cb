#!/bin/bash
# `install-python.sh FOLDER ARGUMENT...`: creates a Python for Windows unless it exists, and installs packages into it.
# FOLDER is absolute. The arguments are those of `uv pip install`.
# shellcheck source=packaging/windows/common.sh
source "$(dirname "$0")/common.sh"
need micromamba uv

# For later versions the locks have Qt 6.12, which aborts in Wine 8.
version=3.11
[ -e "$1/python.exe" ] || create_conda_folder "$1" "python=$version"
uv pip install --quiet --no-deps --python-platform x86_64-pc-windows-msvc --python-version "$version" \
    --target "$1/Lib/site-packages" "${@:2}"
