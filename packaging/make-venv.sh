#!/bin/sh
# make-venv.sh PURPOSE FOLDER LOCK: create or extend a virtual environment for a purpose. Called by the Makefile.
#   server  both programs with the etcd, nats and uvloop extras, but without Qt
#   demo    the app with the etcd extra; with Qt if its system libraries are available
#   cluster like demo, plus the example's Raft library; with Qt only if there is a display
#   test    the app and the quick tests' dependencies
#   check   everything in LOCK, a superset of the above
# Prints one message per problem; everything else goes to build/setup.log.
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
log=build/setup.log
purpose=${1:-test}
venv=${2:-.venv}
lock=${3:-requirements.lock}

fail() { echo "$1" >&2; exit 1; }

# Use the first available Python from 3.11 to 3.15, preferring $PYTHON.
python=
for candidate in "${PYTHON:-python3}" python3.15 python3.14 python3.13 python3.12 python3.11; do
    if "$candidate" -c 'import sys; sys.exit(not (3, 11) <= sys.version_info < (3, 16))' 2>/dev/null; then
        python=$candidate
        break
    fi
done
[ -n "$python" ] || fail "Helios Desktop needs Python 3.11 to 3.15; found $("${PYTHON:-python3}" --version 2>&1 | head -n 1). Install one of these, or specify its path: make PYTHON=/path/to/python3.15"

: >"$log"
qt=$(PYTHONPATH=packaging "$python" -m helios_packaging.system_check "$purpose")

# `same FILE VALUE`: check whether the stamp file written by a completed step contains exactly VALUE.
same() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
# uv is much faster, but ignores pip's configuration, such as a private index, so fall back to pip.
install_packages() {
    if command -v uv >/dev/null && uv pip install --python "$venv/bin/python" --quiet --no-deps "$@"; then
        return
    fi
    [ -f "$venv/bin/pip3" ] || "$venv/bin/python" -m ensurepip --default-pip || return
    "$venv/bin/python" -m pip install --disable-pip-version-check --quiet --no-deps "$@"
} >>"$log" 2>&1

# Include Python's patch version in the stamp, since each release has its own bugs.
locked=$("$python" -c 'import sys; print(sys.version_info[:3])')$(cat "$lock" packaging/app.lock packaging/test.lock | cksum)
if ! same "$venv/.locked" "$locked"; then
    rm -rf "$venv"
    "$python" -m venv --without-pip "$venv" >>"$log" 2>&1 || fail "Python cannot create a virtual environment: $(tail -n 1 "$log") (details in $log)"
    echo "$locked" >"$venv/.locked"
fi

# Installs are additive. Each purpose saves its lock file in the environment to mark it as installed.
part=$venv/$purpose$qt.lock
if [ ! -f "$part" ]; then
    printf '%s' "Installing the packages for make $purpose${qt:+, with Qt,} into $venv. The first run can take two minutes "
    [ -n "$qt" ] && filter=/dev/null || filter=packaging/without-qt.sed
    # Most modules are never imported, so compiling on first import is faster. A service may lack write access for that.
    case $purpose in
    check | server) compile=--compile ;;
    *) compile=--no-compile ;;
    esac
    case $purpose in
    check) cat "$lock" ;;
    test) cat packaging/test.lock ;;
    server) sed -f $filter packaging/app.lock ;;
    demo | cluster)
        [ "$purpose" = demo ] || sed -n '/^pysyncobj==/,/[^\\]$/p' "$lock"
        sed -f $filter -e '/^nats-py==/,/[^\\]$/d' -e '/^uvloop==/,/[^\\]$/d' packaging/app.lock
        ;;
    esac >"$part.new"
    # Print a progress dot every two seconds. Background jobs ignore Ctrl-C, so stop when this script exits.
    while sleep 2 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do printf .; done &
    install_packages $compile --require-hashes --requirement "$part.new" && mv "$part.new" "$part"
    { kill $! && wait $!; } 2>/dev/null || true # macOS's sh would report the job as terminated
    echo
    [ -f "$part" ] || fail "The locked packages could not be installed: $(sed '/^ERROR/q' "$log" | tail -n 1) (details in $log)"
fi

described=$(cksum <pyproject.toml)
if ! same "$venv/.described" "$described"; then
    install_packages --no-build-isolation --editable . || fail "The project itself could not be installed: $(tail -n 1 "$log") (details in $log)"
    echo "$described" >"$venv/.described"
fi
