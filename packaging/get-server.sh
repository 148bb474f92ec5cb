#!/bin/sh
# Unpacks etcd, nats or prometheus from Debian 13 into build/, without installing it. Called by make, with that target;
# works on Debian 12, too, whose own versions are too old for the tests.
set -eu
cd "$(dirname "$0")/.."
name=$1
case $name in
etcd) packages="etcd-server etcd-client" ;;
nats) packages=nats-server ;;
*) packages="prometheus promtool prometheus-alertmanager" ;;
esac
[ ! -d "build/$name" ] || exit 0
work=$PWD/build/$name-download
log=$PWD/build/$name.log
rm -rf "$work"
mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
# From the mirror that this machine uses.
mirror=$(sed -n 's/^URIs: *//p; s/^deb \(\[[^]]*\] \)\{0,1\}\([^ ]*\).*/\2/p' /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list 2>/dev/null | head -n 1)
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$work/sources.list"
from_debian() {
    apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$work/lists" -o Dir::Cache="$work/cache" "$@"
}
unpack() {
    for package in $packages; do
        from_debian download "$package" && dpkg -x "$package"_*.deb root || return 1
    done
}
{ from_debian update && cd "$work" && unpack; } >"$log" 2>&1 || {
    variable=HELIOS_$(echo "$name" | tr '[:lower:]' '[:upper:]')
    echo "$name could not be downloaded from Debian (details in build/$name.log). Install it, and set $variable to its folder." >&2
    exit 1
}
mv root "../$name"
rm -r "$work"
