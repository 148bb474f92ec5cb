#!/bin/bash
# `with-wine.sh PREFIX COMMAND...`: runs a command with a Wine prefix and a virtual screen, and then ends that Wine.
# PREFIX is an absolute folder, which is created if necessary.
# shellcheck source=packaging/windows/common.sh
source "$(dirname "$0")/common.sh"
need ld micromamba objdump wine xauth xvfb-run

if [ -z "${HAS_VIRTUAL_SCREEN:-}" ]; then
    export HAS_VIRTUAL_SCREEN=1
    exec xvfb-run --auto-servernum --server-args='-screen 0 1920x1200x24 -noreset' packaging/windows/with-wine.sh "$@"
fi

export WINEPREFIX=$1 WINEDEBUG=-all
# No downloads, no menu entries, and no debugger that waits after a crash. numpy aborts with Wine's own C library.
export WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe,winedbg.exe=;ucrtbase=n,b'
# For file names. The programs still get the code page 1252.
export LC_ALL=C.UTF-8
# These are meant for the Python of Linux, and PYTHONUTF8 would hide mistakes.
unset "${!PYTHON@}"
system=$WINEPREFIX/drive_c/windows/system32
trap 'wineserver --kill || true; wineserver --wait' EXIT

# `forward NAME`: makes a library that only forwards calls. Reads lines like "function = library.function".
forward() {
    { echo EXPORTS; cat; } >"$WINEPREFIX/$1.def"
    ld -m i386pep --shared --entry 0 --output "$system/$1.dll" "$WINEPREFIX/$1.def"
}

# Windows has these libraries, which Qt, cryptography and numpy need. Wine 8 lacks them, or some of their functions.
# They must be in the system's folder: from anywhere else, PyInstaller would ship them.
add_system_libraries() {
    local icu=78 folder=$PWD/build/windows/system-libraries
    [ -e "$folder/ucrtbase.dll" ] || create_conda_folder "$folder" "icu=$icu" ucrt
    cp --remove-destination "$folder/ucrtbase.dll" "$folder"/Library/bin/icu??"$icu".dll "$system"
    objdump --private-headers "$system/icuuc$icu.dll" | sed -nE "s/.* (ucnv_\w+)_$icu$/\1 = icuuc$icu.\1_$icu/Ip" | forward icuuc
    echo 'ProcessPrng = advapi32.SystemFunction036' | forward bcryptprimitives
}

if [ ! -e "$WINEPREFIX/ready" ]; then
    mkdir -p "$WINEPREFIX"
    # With the user's own home, Wine would link the folder Documents to it.
    HOME=$WINEPREFIX wine winecfg -v win10
    wineserver --wait
    add_system_libraries
    touch "$WINEPREFIX/ready"
fi

# Python for Windows does not start with a file of Linux as a stream, so it gets pipes.
true | "${@:2}" > >(cat) 2>&1
