#!/busybox sh
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=dash
# The initramfs: loads the drivers, gives a new disk the files that make it this guest, and starts systemd.
set -e
/busybox mount -t devtmpfs dev /dev
for module in /modules/*; do /busybox insmod "$module"; done
/busybox mount -t ext4 -o noatime /dev/vda /disk
if [ ! -e /disk/usr/local/lib/guest ]; then
    /busybox tar -x -f /guest.tar -C /disk
    /busybox sync
fi
exec /busybox switch_root -c /dev/console /disk /lib/systemd/systemd
