#!/bin/bash
# Test the packages in dist/: each is installed into a clean Debian, run, upgraded from an older version, and removed.
# Run as root. Set PARTS to select tests; see the end of this file for the names.
#
# Runs in its own mount and PID namespaces, so that all mounts and processes are cleaned up on exit.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() { echo "package-test: $*" >&2; exit 1; }

if [ -z "${IN_NAMESPACE:-}" ]; then
    [ "$(id -u)" = 0 ] || fail "must run as root: sudo packaging/test-packages.sh"
    for tool in debootstrap rpm Xvfb unshare systemd-nspawn; do
        command -v "$tool" >/dev/null ||
            fail "$tool is missing: apt-get install debootstrap rpm xvfb util-linux systemd-container"
    done
    exec env IN_NAMESPACE=1 unshare --mount --pid --fork --kill-child --mount-proc "$0"
fi

work=$PWD/build/package/test
root=$work/root
log=$work/log
python=$PWD/build/package/venv/bin/python
version=$("$python" -c 'import tomllib; print(tomllib.load(open("pyproject.toml", "rb"))["project"]["version"])')
cli_archive=$PWD/dist/helios-desktop-cli-$version-linux-$(uname -m).tar.gz
mkdir -p "$work"
finish() {
    [ "$1" = 0 ] || { echo "Last lines of $log:"; tail -n 15 "$log"; } >&2
    leave
}
trap 'finish $?' EXIT

step() { echo "  $*"; echo "== $*" >>"$log"; }

# Mount a fresh copy of a Debian release.
enter() {
    local base=$work/$1
    if [ ! -e "$base/etc/debian_version" ]; then
        step "fetching $1"
        rm -rf "$base" "$base.new"
        debootstrap --variant=minbase "$1" "$base.new" >>"$log" 2>&1
        mv "$base.new" "$base"
    fi
    leave
    cp -a "$base" "$root"
    mkdir -p "$work/archives-$1/partial" /tmp/.X11-unix "$root/tmp/.X11-unix" "$root/packages"
    mount -t proc proc "$root/proc"
    mount --bind "$work/archives-$1" "$root/var/cache/apt/archives"
    mount --bind "$work/packages" "$root/packages"
    mount --bind /tmp/.X11-unix "$root/tmp/.X11-unix"
    cp /etc/resolv.conf "$root/etc/resolv.conf"
    echo force-unsafe-io >"$root/etc/dpkg/dpkg.cfg.d/package-test" # waiting for the disk takes minutes on a busy machine
    inside apt-get update
}

unmount() {
    local mounted
    for mounted in proc var/cache/apt/archives packages tmp/.X11-unix; do
        if mountpoint -q "$root/$mounted"; then umount "$root/$mounted"; fi
    done
}

leave() {
    unmount
    rm -rf --one-file-system "$root"
}

# Run a command in the chroot, without the host's environment variables.
clean=(chroot "$root" env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive)
inside() { "${clean[@]}" "$@" >>"$log" 2>&1; }
output_of() { "${clean[@]}" "$@" 2>>"$log"; }

check_commands() {
    step "version, tail and gateway"
    [ "$(output_of helios-desktop --version)" = "helios-desktop $1" ] || fail "helios-desktop --version does not print $1"
    output_of helios-desktop tail --demo --seed 7 --for 3 | grep -q leader_change || fail "tail --demo shows no leader"
    inside helios-gateway --config /etc/helios-gateway.toml --check-config
}

# Check that the directory `$1` contains the example recording, fonts, icons and report template.
check_resources() {
    step "resources"
    diff --recursive --exclude='*.py' --exclude=__pycache__ --exclude=docs resources/helios_resources "$1/_internal/helios_resources" >>"$log" ||
        fail "the resources of the package differ from the source"
}

# Start the GUI on a virtual display, wait until it has rendered, and save a screenshot.
check_window() {
    step "window, $1.png"
    local folder=$work/screen number screen program attempts=0
    mkdir -p "$folder"
    exec 3>"$folder/number"
    Xvfb -displayfd 3 -screen 0 1280x800x24 -nolisten tcp -fbdir "$folder" >>"$log" 2>&1 &
    screen=$!
    until [ -s "$folder/number" ]; do sleep 0.1; done
    read -r number <"$folder/number"
    "${clean[@]}" "DISPLAY=:$number" helios-desktop --demo --seed 7 >>"$log" 2>&1 &
    program=$!
    until PYTHONPATH=packaging "$python" -m helios_packaging.images "$folder/Xvfb_screen0" "$work/$1.png"; do
        kill -0 "$program" || fail "the window exited unexpectedly"
        [ $((attempts += 1)) -lt 60 ] || fail "the window is still empty after 30 s"
        sleep 0.5
    done
    sleep 8 # until the demo has data to show
    PYTHONPATH=packaging "$python" -m helios_packaging.images "$folder/Xvfb_screen0" "$work/$1.png"
    kill "$program"
    wait "$program" || [ $? = 143 ] || fail "the window exited with an error"
    kill "$screen"
    wait "$screen" || true
    exec 3>&-
    rm -r "$folder"
}

# Check that the installed paths listed in `$1`, one per line, were removed. Shared directories may remain.
check_nothing_is_left() {
    step "check for remaining files"
    local path
    while read -r path; do
        if [ -e "$root$path" ] && [ ! -d "$root$path" ]; then fail "$path was not removed"; fi
    done <"$1"
    path=$(find "$root" -xdev -iname '*helios*' -not -path "$root/root/*" -not -path "$root/packages*")
    [ -z "$path" ] || fail "not removed: $path"
    [ -d "$root/root/.local/share/helios-desktop/journals" ] || fail "the recordings of the user were removed"
}

# Build packages with a lower version, and with a file that the current version does not have.
make_older() {
    local folder=build/package/older
    rm -rf "$folder"
    cp -al build/package/helios-desktop "$folder"
    for metadata in "$folder"/_internal/helios_desktop-*.dist-info/METADATA; do
        sed 's/^Version: .*/Version: 0.0.1/' "$metadata" >"$folder/metadata"
        mv "$folder/metadata" "$metadata"
    done
    touch "$folder/_internal/only-in-older"
    for format in deb rpm; do
        VERSION=0.0.1 FOLDER=$folder ARCH=$(dpkg --print-architecture) "$PWD/build/package/venv/bin/nfpm" package \
            --config packaging/nfpm.yaml --packager "$format" --target "$work/packages/older.$format" >>"$log" 2>&1
    done
    rm -rf "$folder"
}

try_deb() {
    echo "The .deb on $1"
    enter "$1"
    step "install an older version"
    inside apt-get install -y /packages/older.deb
    check_commands 0.0.1
    step "upgrade"
    inside apt-get install -y /packages/new.deb
    [ ! -e "$root/usr/lib/helios-desktop/_internal/only-in-older" ] || fail "the upgrade did not remove a file of the older version"
    check_commands "$version"
    grep -q application/x-helios-recording "$root/usr/share/mime/types" || fail "the MIME type is not registered"
    grep -q x-scheme-handler/helios "$root/usr/share/applications/mimeinfo.cache" || fail "the helios:// links are not registered"
    check_resources "$root/usr/lib/helios-desktop"
    check_window "deb-$1"
    step "doctor"
    inside helios-desktop doctor
    inside dpkg --verify helios-desktop
    output_of dpkg -L helios-desktop >"$work/installed"
    step "remove"
    inside apt-get purge -y helios-desktop
    check_nothing_is_left "$work/installed"

    step "on a server: without the dependencies of the window"
    enter "$1"
    inside apt-get install -y --no-install-recommends /packages/new.deb
    check_commands "$version"
}

# Convert the commands and files in docs/how-to/recorder.md to a script, from installation to first login.
page_as_script() {
    awk '
        /^## / { wanted = /Setup/ }
        !wanted { next }
        /^ *```$/ { if (path) print "END"; is_open = path = 0; next }
        /^ *```(sh|toml)$/ { is_open = 1; is_file = /toml/; next }
        !is_open { next }
        is_file && !path { path = $2; print "cat >" path " <<\"END\""; next }
        { sub(/^   /, ""); print }
    ' docs/how-to/recorder.md
}

# Run test-service.sh in a systemd container without network access.
try_service() {
    local cgroup=/sys/fs/cgroup/package-test code=0
    echo "The gateway as a service, as docs/how-to/recorder.md says"
    enter trixie
    step "install systemd and etcd"
    inside apt-get install -y --no-install-recommends systemd-sysv sudo openssl iproute2 etcd-server curl
    cp packaging/test-service.sh dist/helios-desktop_"$version"_*.deb "$root/root"
    [ ! -e "$cli_archive" ] || tar --extract --file "$cli_archive" --directory "$root/root"
    page_as_script >"$root/root/page.sh"
    cat >"$root/etc/systemd/system/administrator.service" <<'END'
[Unit]
After=network.target
SuccessAction=exit
FailureAction=exit
[Service]
Type=oneshot
WorkingDirectory=/root
Environment=HOME=/root LANG=C.UTF-8
# Answer every terminal prompt with the password.
ExecStart=sh -c "while sleep 1; do echo correct horse || exit; done | script --quiet --return --command ./test-service.sh /dev/null"
StandardOutput=append:/root/log
StandardError=append:/root/log
TimeoutStartSec=900
[Install]
WantedBy=multi-user.target
END
    inside systemctl enable administrator
    step "install, configure, start and watch; then etcd directly and in the terminal"
    unmount # systemd-nspawn has its own mounts
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir -p "$cgroup"
    (
        echo "$BASHPID" >"$cgroup/cgroup.procs"
        exec systemd-nspawn --quiet --boot --directory "$root" --private-network --register=no --keep-unit \
            --link-journal=no --console=pipe </dev/null >>"$log" 2>&1
    ) || code=$?
    cat "$root/root/log" >>"$log"
    [ "$code" = 0 ] || fail "docs/how-to/recorder.md or a way to etcd does not work"
    leave
}

# debootstrap cannot install Red Hat systems. Debian uses different package names, so dependencies are not
# checked.
try_rpm() {
    echo "The .rpm on $1, without its dependencies"
    enter "$1"
    inside apt-get install -y --no-install-recommends libgl1 libegl1 libxcb1 fontconfig-config
    step "install an older version"
    rpm --root "$root" --nodeps --install "$work/packages/older.rpm" >>"$log" 2>&1
    check_commands 0.0.1
    step "upgrade"
    rpm --root "$root" --nodeps --upgrade "$work/packages/new.rpm" >>"$log" 2>&1
    [ ! -e "$root/usr/lib/helios-desktop/_internal/only-in-older" ] || fail "the upgrade did not remove a file of the older version"
    check_commands "$version"
    check_window "rpm-$1"
    rpm --root "$root" --query --list helios-desktop >"$work/installed"
    step "remove"
    rpm --root "$root" --nodeps --erase helios-desktop >>"$log" 2>&1
    check_nothing_is_left "$work/installed"
}

# The server archive must run with only glibc 2.28. No Debian release that old is still available,
# but conda-forge provides that glibc as a compiler sysroot.
try_cli() {
    local newest file=/tmp/demo.helios sysroot=$work/glibc
    echo "The archive without the window, on glibc 2.28"
    [ -e "$cli_archive" ] || { step "skipped: without micromamba, make package does not build it"; return; }
    if [ ! -e "$sysroot" ]; then
        step "fetching glibc 2.28"
        micromamba create --yes --prefix "$sysroot" --override-channels --channel conda-forge sysroot_linux-64=2.28 >>"$log" 2>&1
    fi
    leave
    mkdir -p "$root/proc" "$root/dev" "$root/tmp"
    cp -a "$sysroot"/*/sysroot/lib64 "$root"
    tar --extract --file "$cli_archive" --directory "$root"
    cp "$root"/helios-desktop-cli/_internal/libz.so.1 "$root/lib64" # present on every distribution
    mount -t proc proc "$root/proc"
    mknod -m 666 "$root/dev/null" c 1 3
    check_resources "$root/helios-desktop-cli"
    step "no file needs a newer glibc"
    # objdump fails on files that are not executables or libraries.
    newest=$({ find "$root/helios-desktop-cli" -type f -exec objdump -T {} + 2>/dev/null || true; } |
        grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)
    [ "$(printf 'GLIBC_2.28\n%s\n' "$newest" | sort -V | tail -n 1)" = GLIBC_2.28 ] || fail "a file needs $newest"
    step "version, record, incidents, report and tail"
    program=(env -i "$(command -v chroot)" "$root" /helios-desktop-cli/helios-desktop)
    [ "$("${program[@]}" --version)" = "helios-desktop $version" ] || fail "helios-desktop --version does not print $version"
    "${program[@]}" record --demo --seed 7 --for 5 --out "$file" >>"$log" 2>&1
    "${program[@]}" incidents "$file" >>"$log" 2>&1
    "${program[@]}" report "$file" --out /tmp/report.html >>"$log" 2>&1
    "${program[@]}" tail "$file" 2>>"$log" | grep -q leader_change || fail "the recording has no leader"
    leave
}

: >"$log"
rm -rf "$work/packages"
mkdir "$work/packages"
ln dist/helios-desktop_"$version"_*.deb "$work/packages/new.deb" || fail "no package of $version found: run make package"
ln dist/helios-desktop-"$version"-*.rpm "$work/packages/new.rpm"
make_older
parts=${PARTS:-cli service bookworm trixie rpm}
for part in $parts; do
    case $part in
        cli) try_cli ;;
        service) try_service ;;
        rpm) try_rpm bookworm ;;
        *) try_deb "$part" ;; # a Debian release name
    esac
done
rm -rf "$work/packages"
echo "Passed: $parts. Screenshots are in build/package/test"
