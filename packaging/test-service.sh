#!/bin/bash
# Follow docs/how-to/recorder.md as an administrator would, on a new machine with systemd. Called by test-packages.sh, which
# enters the password at each prompt. The cluster is Debian's etcd, configured to require client certificates.
# Then test each way of connecting to a cluster, with both the installed package and the server archive.
set -euxo pipefail
cd /root

ip address add 10.0.0.1/32 dev lo
echo "127.0.0.1 localhost recorder.example $(hostname)" >/etc/hosts
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=orders -keyout orders-ca.key -out orders-ca.crt
for name in server client; do
    # Omit the common name, which etcd would treat as a username.
    openssl req -newkey rsa:2048 -nodes -subj /O=orders -addext subjectAltName=IP:10.0.0.1,IP:127.0.0.1 -keyout "orders-$name.key" |
        openssl x509 -req -copy_extensions copy -CA orders-ca.crt -CAkey orders-ca.key -out "orders-$name.crt"
done
install -o etcd -m 600 orders-ca.crt orders-server.crt orders-server.key /var/lib/etcd
cat >/etc/default/etcd <<'END'
ETCD_LISTEN_CLIENT_URLS=https://10.0.0.1:2379,https://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=https://10.0.0.1:2379
ETCD_CERT_FILE=/var/lib/etcd/orders-server.crt
ETCD_KEY_FILE=/var/lib/etcd/orders-server.key
ETCD_TRUSTED_CA_FILE=/var/lib/etcd/orders-ca.crt
ETCD_CLIENT_CERT_AUTH=true
END
systemctl restart etcd

# The documented command runs until interrupted, so add a timeout.
helios-desktop() { timeout --foreground 10 /usr/bin/helios-desktop "$@" || [ $? = 124 ]; }
. ./page.sh
unset -f helios-desktop

journalctl --unit helios-gateway | grep "open https://recorder.example:8443 in a browser"
systemctl reload helios-gateway
helios-desktop check https://recorder.example:8443 --user ada --cacert recorder.crt --watch 1
helios-desktop fetch https://recorder.example:8443 --user ada --cacert recorder.crt --since 1h --out night.helios
helios-desktop tail night.helios | grep leader
get() { curl --fail --silent --show-error --cacert recorder.crt "https://recorder.example:8443$1"; }
for file in / /page/page.css /page/{page,list}.js /page/icon.svg; do get "$file" >/dev/null; done
ls /usr/share/helios-desktop/helios-{rules.yml,dashboard.json}
systemctl stop helios-gateway
[ "$(systemctl show --property Result --value helios-gateway)" = success ]

# Mimic a kubeadm control plane node.
pki=/etc/kubernetes/pki/etcd
install -D orders-ca.crt $pki/ca.crt
for kind in crt key; do install -m 600 "orders-client.$kind" "$pki/healthcheck-client.$kind"; done

for program in /usr/bin/helios-desktop helios-desktop-cli/helios-desktop; do
    [ -e $program ] || continue
    $program check etcd --watch 1
    $program report night.helios --out report.html
    timeout 20 $program etcd >overview || [ $? = 124 ]
    grep -w Leader overview
done
