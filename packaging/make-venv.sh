#!/bin/sh
# make-venv.sh FOLDER LOCK: creates a virtual environment, unless it already holds the locked packages.
# Called by the Makefile. Prints one line a problem; everything else goes to build/setup.log.
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
log=build/setup.log
venv=${1:-.venv}
lock=${2:-requirements.lock}

fail() { echo "$1" >&2; exit 1; }

# 3.11 to 3.14: the first that is there, PYTHON first.
python=
for candidate in "${PYTHON:-python3}" python3.14 python3.13 python3.12 python3.11; do
    if "$candidate" -c 'import sys; sys.exit(not (3, 11) <= sys.version_info < (3, 15))' 2>/dev/null; then
        python=$candidate
        break
    fi
done
[ -n "$python" ] || fail "Helios Desktop needs Python 3.11 to 3.14; found $("${PYTHON:-python3}" --version 2>&1 | head -n 1). Install one of these, or specify its path: make PYTHON=/path/to/python3.14"

# `same FILE WORDS`: whether FILE holds just these, as it was left when that part was done.
same() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
# With the patch release, because each has bugs of its own.
locked=$("$python" -c 'import sys; print(sys.version_info[:3])')$(cksum < "$lock")
described=$(cksum < pyproject.toml)
if ! same "$venv/.locked" "$locked"; then
    echo "Setting up $venv from $lock (once; about a minute) …"
    rm -rf "$venv"
    "$python" -m venv "$venv" >"$log" 2>&1 || fail "Python cannot create a virtual environment. On Debian or Ubuntu: sudo apt-get install python3-venv (details in $log)"
    "$venv/bin/python" -m pip install --disable-pip-version-check --quiet --require-hashes -r "$lock" >>"$log" 2>&1 \
        || fail "The locked packages could not be installed: $(grep -m 1 -i error "$log" || tail -n 1 "$log") (details in $log)"
    echo "$locked" >"$venv/.locked"
fi
if ! same "$venv/.described" "$described"; then
    "$venv/bin/python" -m pip install --disable-pip-version-check --quiet --no-deps --no-build-isolation --editable . >>"$log" 2>&1 \
        || fail "The project itself could not be installed: $(tail -n 1 "$log") (details in $log)"
    echo "$described" >"$venv/.described"
fi

packages=$("$venv/bin/python" -m helios_desktop.core.system.system_libraries)
if [ -n "$packages" ]; then
    if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null 2>&1; then
        echo "Installing the system libraries that Qt needs: $packages"
        { apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $packages; } >>"$log" 2>&1 \
            || fail "These system libraries could not be installed: $packages (details in $log)"
    else
        fail "Qt needs system libraries that are missing. On Debian or Ubuntu: sudo apt-get install --no-install-recommends $packages"
    fi
fi
