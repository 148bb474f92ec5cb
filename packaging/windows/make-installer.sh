#!/bin/bash
# Build dist/helios-desktop-VERSION-setup.exe using PyInstaller (under Wine) and NSIS.
# The output of all tools goes to build/windows/log.
# shellcheck source=packaging/windows/common.sh
source "$(dirname "$0")/common.sh"
need icotool ld makensis micromamba objdump uv wine xauth xvfb-run

version=$(project_version)
installer=dist/helios-desktop-$version-setup.exe
work=$PWD/build/windows
python=$work/python
log=$work/log
mkdir -p "$work" dist
: >"$log"

step() { doing=$1; echo "$1 …"; }
quietly() { "$@" >>"$log" 2>&1 || fail "$doing: $(tail -n 1 "$log") (details in $log)"; }

# PyInstaller looks for Python's libraries in PATH. -P makes it use the installed wheel, not the source tree.
windows_python() {
    packaging/windows/with-wine.sh "$work/prefix" env "WINEPATH=Z:$python;Z:$python/Library/bin" PYTHONPATH=packaging \
        wine "$python/python.exe" -P "$@"
}

step "Python for Windows, with the wheel of $version"
rm -rf "$python" "$work/files" "$work/wheel"
host_python=$(packaging/find-python.sh)
PYTHONPATH=packaging "$host_python" -m helios_packaging.lock etcd nats build package >"$work/requirements.txt"
quietly uv build --wheel --build-constraints requirements.lock --out-dir "$work/wheel"
quietly packaging/windows/install-python.sh "$python" --require-hashes -r "$work/requirements.txt"
quietly packaging/windows/install-python.sh "$python" "$work"/wheel/*.whl
# Remove unused parts of Qt: the app is English-only, renders without OpenGL, and uses Python for networking.
rm -r "$python"/Lib/site-packages/PySide6/{translations,opengl32sw.dll,plugins/{generic,networkinformation,tls}}

step "Icons and licences"
quietly windows_python -m helios_packaging "Z:$work/files" "$version" "$(date -u +%F)"
icons=$work/files/icons/hicolor
quietly icotool --create --output "$work/helios-desktop.ico" "$icons"/{16x16,24x24,32x32,48x48,64x64}/apps/*.png \
    --raw "$icons"/256x256/apps/*.png

step "Standalone bundle"
quietly windows_python -m PyInstaller --noconfirm --clean --distpath "Z:$work" --workpath "Z:$work/pyinstaller" \
    packaging/helios-desktop.spec

step "The installer"
quietly make_installer "$version" "$PWD/$installer"
rm -f dist/SHA256SUMS
(cd dist && sha256sum -- * >SHA256SUMS)
ls -sh "$installer"
