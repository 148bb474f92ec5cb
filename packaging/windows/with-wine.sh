#!/bin/bash
# `with-wine.sh PREFIX COMMAND...`: run a command with a Wine prefix and a virtual display, then shut Wine down.
# PREFIX is an absolute directory path, which is created if necessary.
# shellcheck source=packaging/windows/common.sh
source "$(dirname "$0")/common.sh"
need ld micromamba objdump wine xauth xvfb-run

if [ -z "${HAS_VIRTUAL_SCREEN:-}" ]; then
    export HAS_VIRTUAL_SCREEN=1
    exec xvfb-run --auto-servernum --server-args='-screen 0 1920x1200x24 -noreset' packaging/windows/with-wine.sh "$@"
fi

export WINEPREFIX=$1 WINEDEBUG=-all
# Disable downloads, menu entries and the blocking crash debugger. numpy aborts with Wine's built-in C runtime.
export WINEDLLOVERRIDES='mscoree,mshtml,winemenubuilder.exe,winedbg.exe=;mscms,ucrtbase=n,b'
# Use UTF-8 for file names. Windows programs still get code page 1252.
export LC_ALL=C.UTF-8
# These variables are meant for the host's Python, and PYTHONUTF8 would hide encoding bugs.
unset "${!PYTHON@}"
system=$WINEPREFIX/drive_c/windows/system32
trap 'wineserver --kill || true; wineserver --wait' EXIT

# `forward NAME`: build a forwarder DLL. Reads lines like "function = library.function".
forward() {
    { echo EXPORTS; cat; } >"$WINEPREFIX/$1.def"
    ld -m i386pep --shared --entry 0 --output "$system/$1.dll" "$WINEPREFIX/$1.def"
}

# Windows has these libraries, which Qt, cryptography and numpy need. Wine 8 lacks them, or some of their functions.
# They must be in system32: PyInstaller would bundle them from any other location.
add_system_libraries() {
    local icu=78 folder=$PWD/build/windows/system-libraries
    [ -e "$folder/ucrtbase.dll" ] || create_conda_folder "$folder" "icu=$icu" ucrt
    cp --remove-destination "$folder/ucrtbase.dll" "$folder"/Library/bin/icu??"$icu".dll "$system"
    objdump --private-headers "$system/icuuc$icu.dll" | sed -nE "s/.* (ucnv_\w+)_$icu$/\1 = icuuc$icu.\1_$icu/Ip" | forward icuuc
    echo 'ProcessPrng = advapi32.SystemFunction036' | forward bcryptprimitives
    # Qt 6.12 reads the screen's colour profile, which aborts in Wine 8. Return 0 instead, which means failure.
    printf '%s = kernel32.IsDebuggerPresent\n' OpenColorProfileW WcsCreateIccProfile GetColorProfileFromHandle CloseColorProfile | forward mscms
}

if [ ! -e "$WINEPREFIX/ready" ]; then
    mkdir -p "$WINEPREFIX"
    # Override HOME, or Wine would link Documents to the user's real home directory.
    HOME=$WINEPREFIX wine winecfg -v win10
    wineserver --wait
    add_system_libraries
    touch "$WINEPREFIX/ready"
fi

# Windows Python fails to start if a standard stream is a Linux file, so use pipes.
true | "${@:2}" > >(cat) 2>&1
