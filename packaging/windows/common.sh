# shellcheck shell=bash
# Shared helpers for the Windows packaging scripts, which run on Debian 12 from the project root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

fail() { echo "$(basename "$0"): $*" >&2; exit 1; }

# `need PROGRAM...`: fail with a single message that lists all missing programs.
need() {
    local program missing=()
    for program in "$@"; do
        command -v "$program" >/dev/null || missing+=("$program")
    done
    [ ${#missing[@]} = 0 ] || fail "not installed: ${missing[*]}.
The scripts for Windows need micromamba (https://mamba.readthedocs.io), uv (https://docs.astral.sh/uv), and:
sudo apt-get install --no-install-recommends binutils icoutils imagemagick nsis openbox python3 wine wine64 xauth xdotool xvfb"
}

project_version() { sed -n 's/^version = "\(.*\)"/\1/p' pyproject.toml; }

# `create_conda_folder FOLDER PACKAGE...`: unpack Windows conda packages.
create_conda_folder() {
    micromamba create --quiet --yes --platform win-64 --override-channels --channel conda-forge --prefix "$@"
}

# `make_installer VERSION FILE [OPTION...]`: package the output of make-installer.sh. Options are passed to makensis.
make_installer() {
    makensis -V2 -INPUTCHARSET UTF8 "-DVERSION=$1" "-DOUT=$2" "-DWORK=$PWD/build/windows" "${@:3}" \
        packaging/windows/installer.nsi
}
