#!/bin/sh
# Keep recordings and configuration, and the gateway's system user, which owns some of those files.
set -e
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
