#!/bin/sh
# Build all release artifacts into dist/: wheel, sdist, standalone archives, .deb and .rpm.
# Called by `make package`. The output of all tools goes to build/package/log.
set -eu
cd "$(dirname "$0")/.."
work=build/package
log=$work/log
mkdir -p "$work" dist
: >"$log"

fail() { echo "$1" >&2; exit 1; }
step() { doing=$1; echo "$1 …"; }
quietly() { "$@" >>"$log" 2>&1 || fail "$doing: $(tail -n 1 "$log") (details in $log)"; }

read -r python_version <.python-version
PYTHON=$(packaging/find-python.sh "$python_version")
PYTHONPATH=packaging "$PYTHON" -m helios_packaging.system_check package >/dev/null

# Use a separate environment to keep test dependencies out of the packages. Byte-compiling is left to PyInstaller.
locked() { PYTHONPATH=packaging "$PYTHON" -m helios_packaging.lock "$@" etcd nats uvloop build package; }
locked >"$work/requirements.txt"
stamp=$work/venv/.locked
wanted=$(cksum <"$work/requirements.txt")
if [ "$(cat "$stamp" 2>/dev/null)" != "$wanted" ]; then
    step "Setting up $work/venv"
    rm -rf "$work/venv"
    quietly "$PYTHON" -m venv "$work/venv"
    quietly "$work/venv/bin/python" -m pip install --no-compile --only-binary :all: --require-hashes --no-deps -r "$work/requirements.txt"
    # Remove the Qt plugins for other platforms, and the theme plugin that would pull in much of GTK.
    (
        cd "$work"/venv/lib/python3*/site-packages/PySide6/Qt
        rm -rf translations plugins/egldeviceintegrations plugins/generic plugins/networkinformation plugins/tls \
            plugins/platformthemes/libqgtk3.so plugins/platforms/libqeglfs.so plugins/platforms/libqlinuxfb.so \
            plugins/platforms/libqminimal.so plugins/platforms/libqminimalegl.so plugins/platforms/libqvkkhrdisplay.so \
            plugins/platforms/libqvnc.so
    )
    echo "$wanted" >"$stamp"
fi
PATH=$PWD/$work/venv/bin:$PATH
export PATH

VERSION=$(python -c 'import tomllib; print(tomllib.load(open("pyproject.toml", "rb"))["project"]["version"])')
# The time of the last commit, so that builds are reproducible.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
case $(uname -m) in
    x86_64) ARCH=amd64 ;;
    aarch64) ARCH=arm64 ;;
    *) ARCH=$(uname -m) ;;
esac
FOLDER=$work/helios-desktop
export VERSION SOURCE_DATE_EPOCH ARCH FOLDER

# `archive NAME FOLDER`: create a tarball of FOLDER/helios-desktop, renamed to NAME.
archive() {
    tar --create --gzip --file "dist/$1-$VERSION-linux-$(uname -m).tar.gz" --directory "$2" \
        --transform "s,^helios-desktop,$1,S" \
        --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" helios-desktop
}

# `bundle PYTHON FOLDER`: run PyInstaller. Python's own libraries take precedence over the host's, which may be too old.
bundle() {
    libraries=$("$1" -c 'import sysconfig; print(sysconfig.get_config_var("LIBDIR"))')
    quietly env LD_LIBRARY_PATH="$libraries" "$1" -m PyInstaller --noconfirm --distpath "$2" \
        --workpath "$2/pyinstaller" packaging/helios-desktop.spec
    cp LICENSE CHANGELOG.md "$work/files/LICENCES.txt" "$2/helios-desktop"
}

rm -rf dist
mkdir dist
step "Wheel and source of $VERSION"
quietly hatchling build
quietly python -m pip install --no-compile --no-deps --force-reinstall "dist/helios_desktop-$VERSION-py3-none-any.whl"

step "Icons, man pages and completion"
rm -rf "$work/files"
quietly env PYTHONPATH=packaging python -m helios_packaging "$work/files" "$VERSION" "$(date -u -d "@$SOURCE_DATE_EPOCH" +%F)"

step "Standalone bundle"
bundle python "$work"
archive helios-desktop "$work"

# The host's Python requires the host's glibc, and servers often have an older one. conda-forge's only needs 2.17.
cli=$work/cli
if command -v micromamba >/dev/null; then
    step "Headless bundle, for servers with glibc 2.28"
    if [ "$(cat "$cli/.locked" 2>/dev/null)" != "$wanted" ]; then
        rm -rf "$cli"
        quietly micromamba create --yes --prefix "$cli/python" --override-channels --channel conda-forge \
            "python=$python_version" libpython pip libstdcxx
        # PEP 600: pip asks this module which wheels it can install.
        echo 'def manylinux_compatible(major, minor, _machine): return (major, minor) <= (2, 28)' \
            >"$cli/python/lib/python$python_version/site-packages/_manylinux.py"
        locked --no-gui >"$cli/lock"
        quietly "$cli/python/bin/python" -m pip install --no-compile --only-binary :all: --require-hashes --no-deps -r "$cli/lock"
        echo "$wanted" >"$cli/.locked"
    fi
    quietly "$cli/python/bin/python" -m pip install --no-compile --no-deps --force-reinstall "dist/helios_desktop-$VERSION-py3-none-any.whl"
    bundle "$cli/python/bin/python" "$cli"
    archive helios-desktop-cli "$cli"
else
    echo "No archive for servers with an older glibc: micromamba is missing, which provides a Python for them" >&2
fi

step "Packages for Debian and for Red Hat"
for format in deb rpm; do
    quietly nfpm package --config packaging/nfpm.yaml --packager "$format" --target dist/
done
(cd dist && sha256sum -- * >SHA256SUMS)
ls -sh dist
