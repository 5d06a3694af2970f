# SPDX-License-Identifier: Apache-2.0
# tools/dev/uml_nftables.sh: prints the path of an nf_tables module with the netdev family for User-Mode Linux 6.1.
# Drills need that family, and Debian enables it only in its other kernels. The first call builds the module from
# Debian's unmodified source, which takes about two minutes.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

kernel=$(bash "$CONCLAVE_TOP/tools/dev/uml_kernel.sh" bookworm)
module=$kernel/nf_tables.ko

exec 9>"$module.lock"
flock 9
if [ ! -e "$module" ]; then
    bash "$CONCLAVE_TOP/tools/dev/deps.sh" kernel_module >&2
    work=$(mktemp -d "$kernel.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    debian_suite_unpack bookworm "$work" linux-source-6.1
    cd "$work"
    tar -xf root/usr/src/linux-source-6.1.tar.xz --strip-components=1 --exclude='*/drivers/*.[ch]'
    [ -d "$kernel/modules/$(make -s kernelversion)" ] ||
        die "Debian's kernel source does not match the kernel in $kernel; delete that directory and try again"
    "$kernel/linux" --showconfig >.config
    scripts/config --enable NF_TABLES_NETDEV
    make -s -j"$(nproc)" ARCH=um KCFLAGS=-g0 olddefconfig modules_prepare >&2
    # The kernel is not built, so its symbols are resolved only when the module is loaded.
    make -s -j"$(nproc)" ARCH=um KCFLAGS=-g0 KBUILD_MODPOST_WARN=1 M=net/netfilter nf_tables.ko >&2
    mv net/netfilter/nf_tables.ko "$module"
fi
printf '%s\n' "$module"
