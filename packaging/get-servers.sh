#!/bin/sh
# Download Debian's packages of the servers used by the slow tests, and unpack them into build/ without installing.
# Also works on Debian 12, whose own versions are too old. Uses Debian's newest etcd, falling back to stable.
# An argument (etcd, nats or prometheus) selects one server.
set -eu
wanted=${1:-}
cd "$(dirname "$0")/.."
build=$PWD/build
log=$build/servers.log
mkdir -p "$build"
: >"$log"
# Use the system's configured APT mirror.
mirror=$(sed -n 's/^URIs: *//p; s/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\).*/\2/p' /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list 2>/dev/null | head -n 1)

# `unpack RELEASE NAME PROGRAM PACKAGE...`: download and unpack packages. Fails if PROGRAM does not run.
unpack() (
    work=$build/download/$1
    target=$build/$2
    program=$3
    apt="apt-get -qq -o Dir::Etc::SourceList=$work/sources.list -o Dir::Etc::SourceParts=- -o Dir::State::Lists=$work/lists -o Dir::Cache=$work/cache"
    if [ ! -d "$work" ]; then
        mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
        echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $1 main" >"$work/sources.list"
        $apt update || exit 1
    fi
    shift 3
    cd "$work" && rm -rf root || exit 1
    for package in "$@"; do
        $apt download "$package" && dpkg -x "$package"_*.deb root || exit 1
    done
    "root/$program" --version && mv root "$target"
) >>"$log" 2>&1

# `get RELEASES NAME PROGRAM PACKAGE...`: unpack from the first release that works.
get() {
    releases=$1
    shift
    [ "${wanted:-$1}" = "$1" ] || return 0
    variable=HELIOS_$(echo "$1" | tr '[:lower:]' '[:upper:]')
    if [ -d "$build/$1" ] || [ -n "$(printenv "$variable")" ]; then return; fi
    for release in $releases; do
        unpack "$release" "$@" && return
    done
    echo "$1 could not be downloaded from Debian (details in build/servers.log). Install it, and set $variable to its folder." >&2
    status=1
}

status=0
rm -rf "$build/download"
get "forky trixie" etcd usr/bin/etcd etcd-server etcd-client
get trixie nats usr/sbin/nats-server nats-server
get trixie prometheus usr/bin/prometheus prometheus promtool
rm -rf "$build/download"
exit $status
