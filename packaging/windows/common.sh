# shellcheck shell=bash
# What the scripts of this folder share. They run on Debian 12, in the folder of the project.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

fail() { echo "$(basename "$0"): $*" >&2; exit 1; }

# `need PROGRAM...`: fails with one message that names all that is missing.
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

# `create_conda_folder FOLDER PACKAGE...`: unpacks packages for Windows.
create_conda_folder() {
    micromamba create --quiet --yes --platform win-64 --override-channels --channel conda-forge --prefix "$@"
}

# `make_installer VERSION FILE [OPTION...]`: packs what make-installer.sh has built. The options are those of makensis.
make_installer() {
    makensis -V2 -INPUTCHARSET UTF8 "-DVERSION=$1" "-DOUT=$2" "-DWORK=$PWD/build/windows" "${@:3}" \
        packaging/windows/installer.nsi
}
