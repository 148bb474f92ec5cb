#!/bin/sh
# make-venv.sh PURPOSE FOLDER LOCK: adds to a virtual environment what it lacks for a purpose. Called by the Makefile.
#   server  both programs with the etcd, nats and uvloop extras, but without Qt
#   demo    the app with the etcd extra; with Qt if its system libraries are available
#   cluster the same, but with Qt only if there is a display, and the Raft library of the example
#   test    the app, and what the quick tests need
#   check   all of LOCK, of which the other packages are a part
# Prints one message per problem; everything else goes to build/setup.log.
set -eu
cd "$(dirname "$0")/.."
mkdir -p build
log=build/setup.log
purpose=${1:-test}
venv=${2:-.venv}
lock=${3:-requirements.lock}

fail() { echo "$1" >&2; exit 1; }

# 3.11 to 3.15: the first that is there, PYTHON first.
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

# `same FILE WORDS`: whether FILE holds just these, as it was left when that part was done.
same() { [ -f "$1" ] && [ "$(cat "$1")" = "$2" ]; }
# uv is much quicker, but ignores pip's configuration, such as a company's index. So pip gets a second try.
install_packages() {
    if command -v uv >/dev/null && uv pip install --python "$venv/bin/python" --quiet --no-deps "$@"; then
        return
    fi
    [ -f "$venv/bin/pip3" ] || "$venv/bin/python" -m ensurepip --default-pip || return
    "$venv/bin/python" -m pip install --disable-pip-version-check --quiet --no-deps "$@"
} >>"$log" 2>&1

# With the patch release, because each has bugs of its own.
locked=$("$python" -c 'import sys; print(sys.version_info[:3])')$(cat "$lock" packaging/app.lock packaging/test.lock | cksum)
if ! same "$venv/.locked" "$locked"; then
    rm -rf "$venv"
    "$python" -m venv --without-pip "$venv" >>"$log" 2>&1 || fail "Python cannot create a virtual environment: $(tail -n 1 "$log") (details in $log)"
    echo "$locked" >"$venv/.locked"
fi

# The environment only grows: each purpose leaves its lock there when it is done.
part=$venv/$purpose$qt.lock
if [ ! -f "$part" ]; then
    printf '%s' "Installing the packages for make $purpose${qt:+, with Qt,} into $venv. This can take two minutes, once "
    [ -n "$qt" ] && filter=/dev/null || filter=packaging/without-qt.sed
    compile=--compile
    case $purpose in
    check) cat "$lock" ;;
    test) cat packaging/test.lock ;;
    server) sed -f $filter packaging/app.lock ;;
    demo | cluster)
        [ "$purpose" = demo ] || sed -n '/^pysyncobj==/,/[^\\]$/p' "$lock"
        sed -f $filter -e '/^nats-py==/,/[^\\]$/d' -e '/^uvloop==/,/[^\\]$/d' packaging/app.lock
        compile=--no-compile # it starts sooner if Python compiles only the modules that it imports
        ;;
    esac >"$part.new"
    # A dot every two seconds. A background job ignores Ctrl-C, so it watches this script.
    while sleep 2 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do printf .; done &
    install_packages $compile --require-hashes --requirement "$part.new" && mv "$part.new" "$part"
    { kill $! && wait $!; } 2>/dev/null || true # the sh of macOS would report the job as terminated
    echo
    [ -f "$part" ] || fail "The locked packages could not be installed: $(sed '/^ERROR/q' "$log" | tail -n 1) (details in $log)"
fi

described=$(cksum <pyproject.toml)
if ! same "$venv/.described" "$described"; then
    install_packages --no-build-isolation --editable . || fail "The project itself could not be installed: $(tail -n 1 "$log") (details in $log)"
    echo "$described" >"$venv/.described"
fi
