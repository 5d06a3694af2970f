# SPDX-License-Identifier: Apache-2.0
# tools/dev/enter.sh [--overlay] [--bind FROM TO]... ROOT DIRECTORY COMMAND [ARG...]: runs a command in DIRECTORY of another
# root file system, with this machine's network, devices and control groups. Its mounts and processes are its own, and end
# with it. With --overlay, ROOT is left as it is, and what is written outside the bound directories is lost.
#
# chroot would not do: the kernel gives it no user namespaces, and a container's runtime cannot change its root in one.
set -euo pipefail
if [ $$ != 1 ]; then
    # unshare ignores SIGTERM while it waits, so that is turned into the signal that ends it and its child.
    # Packages look for container= in the first process, and without it would apply their sysctls to the machine.
    container=conclave unshare --mount --pid --fork --kill-child bash "${BASH_SOURCE[0]}" "$@" <&0 &
    trap 'kill -KILL $!' TERM INT HUP
    wait $!
    exit
fi

unset container
overlay='' binds=()
while [[ $1 == --* ]]; do
    case $1 in
    --overlay) overlay=1 && shift ;;
    --bind) binds+=("$2" "$3") && shift 3 ;;
    *) echo "enter.sh: unknown option $1" >&2 && exit 64 ;;
    esac
done
root=$1 directory=$2
shift 2

if [ -n "$overlay" ]; then
    # The overlay is put together in the root's own /mnt, which it does not see itself.
    mount -t tmpfs tmpfs "$root/mnt"
    cd "$root/mnt"
    mkdir upper work root
    mount -t overlay overlay -o lowerdir=..,upperdir=upper,workdir=work root
    cd root
else
    mount --bind "$root" "$root"
    cd "$root"
fi
mount -t proc proc proc
mount -t tmpfs -o mode=755 tmpfs run
mount --rbind /sys sys
mount --rbind /dev dev
for ((i = 0; i < ${#binds[@]}; i += 2)); do
    mkdir -p ".${binds[i + 1]}"
    mount --bind "${binds[i]}" ".${binds[i + 1]}"
done
[ -z "$overlay" ] || cp -L --remove-destination /etc/hosts /etc/resolv.conf etc/ 2>/dev/null || true
mkdir run/old-root
pivot_root . run/old-root
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
cd /
umount --lazy /run/old-root
rmdir /run/old-root
cd "$directory"
"$@" || exit # This shell stays, and reaps what the command leaves behind.
