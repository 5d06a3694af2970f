#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# The first process of a guest. The kernel's command line gives it $kit, $modules, $shared, $name and $address.
# shellcheck disable=SC2154
set -eu
export PATH=/usr/sbin:/usr/bin
busybox=$kit/usr/bin/busybox

# The root is this machine's, with the kit over it. What is written to it stays in memory.
$busybox mount -t tmpfs root /mnt
$busybox mkdir /mnt/kit /mnt/upper /mnt/work /mnt/root
$busybox mount -t hostfs -o "ro,$kit" kit /mnt/kit
$busybox insmod "$modules"/*/kernel/fs/overlayfs/overlay.ko
$busybox mount -t overlay -o lowerdir=/mnt/kit:/,upperdir=/mnt/upper,workdir=/mnt/work root /mnt/root
cd /mnt/root
$busybox mount -t hostfs -o "ro,$modules" modules usr/lib/modules
$busybox mount -t proc proc proc
$busybox mount --move /dev dev
$busybox pivot_root . mnt
cd /
busybox umount -l /mnt

busybox sh -eu <<SETUP
mount -t sysfs sys /sys
mount -t cgroup2 cgroup /sys/fs/cgroup
echo +cpu +memory +pids +io >/sys/fs/cgroup/cgroup.subtree_control
mkdir -p /dev/pts /dev/shm /disk
mount -t devpts devpts /dev/pts
mount -t tmpfs shm /dev/shm
mount -t tmpfs -o mode=755 run /run
mkdir /run/lock
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mount -t hostfs -o "$shared" shared "$shared"
hostname "$name"
echo "$name" | md5sum | cut -c-32 >/etc/machine-id
echo "127.0.0.1 localhost $name" >/etc/hosts
: >/etc/resolv.conf

# The disk is behind the device mapper, so that it can fail. No udev makes the nodes of modules that load on demand.
modprobe -a dm-mod loop
dmsetup create disk --noudevsync --table "0 \$(cat /sys/block/ubda/size) linear /dev/ubda 0"
mount -t ext4 /dev/dm-0 /disk

ip link set lo up
ip address add "$address/24" dev vec0
ip link set vec0 up
SETUP

# A shell that waits also reaps orphans.
busybox nc -ll -p 23 -e /bin/sh &
wait
