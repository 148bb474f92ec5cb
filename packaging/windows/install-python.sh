#!/bin/bash
# `install-python.sh FOLDER ARGUMENT...`: create a Windows Python environment if needed, and install packages into it.
# FOLDER must be absolute. The remaining arguments are passed to `uv pip install`.
# shellcheck source=packaging/windows/common.sh
source "$(dirname "$0")/common.sh"
need micromamba uv

read -r version <.python-version
[ -e "$1/python.exe" ] || create_conda_folder "$1" "python=$version"
uv pip install --quiet --no-deps --python-platform x86_64-pc-windows-msvc --python-version "$version" \
    --build-constraints requirements.lock --target "$1/Lib/site-packages" "${@:2}"
# WORKAROUND(Wine 8): it aborts in this module, which `platform` can do without. Remove this with a newer Wine.
rm -f "$1/DLLs/_wmi.pyd"
