#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The first process of a Debian guest. It does the work of udev and of the network configuration, and starts systemd.
# The kernel's command line gives it $shared, $name and $address.
# shellcheck disable=SC2154
set -eu
export PATH=/usr/sbin:/usr/bin

mount -t tmpfs -o mode=755 run /run # systemd would otherwise cover a shared directory below it
mkdir -p "$shared"
mount -t hostfs -o "$shared" shared "$shared"
echo "$name" >/etc/hostname
printf '127.0.0.1 localhost\n%s %s\n' "$address" "$name" >/etc/hosts
: >/etc/resolv.conf

modprobe tun
! modinfo ipv6 >/dev/null 2>&1 || modprobe ipv6 # Newer kernels have it built in.
ip address add "$address/24" dev vec0
ip link set vec0 up
[ ! -e /etc/rc.early ] || sh -e /etc/rc.early
exec /lib/systemd/systemd
