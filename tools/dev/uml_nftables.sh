# SPDX-License-Identifier: Apache-2.0
# tools/dev/uml_nftables.sh: prints a directory with the nftables modules that Debian's User-Mode Linux 6.1 lacks. Stack
# networks need the ip family, tenants' tasks the inet family, and drills the netdev family. The first call builds the
# modules from Debian's unmodified source, which takes about two minutes.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

kernel=$(bash "$CONCLAVE_TOP/tools/dev/uml_kernel.sh" bookworm)
modules=$kernel/nftables-$(sha256sum <"${BASH_SOURCE[0]}" | cut -c1-8)

exec 9>"$modules.lock"
flock 9
if [ ! -d "$modules" ]; then
    bash "$CONCLAVE_TOP/tools/dev/deps.sh" kernel_module >&2
    work=$(mktemp -d "$kernel.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    debian_suite_unpack bookworm "$work" linux-source-6.1
    cd "$work"
    tar -xf root/usr/src/linux-source-6.1.tar.xz --strip-components=1 --exclude='*/drivers/*.[ch]'
    [ -d "$kernel/modules/$(make -s kernelversion)" ] ||
        die "Debian's kernel source does not match the kernel in $kernel; delete that directory and try again"
    "$kernel/linux" --showconfig >.config
    scripts/config --enable NF_TABLES_NETDEV --enable NF_TABLES_INET --module NFT_NAT --module NFT_FIB_IPV4
    # The kernel is not built, so its symbols are resolved only when a module is loaded.
    make=(make -s -j"$(nproc)" ARCH=um KCFLAGS=-g0 KBUILD_MODPOST_WARN=1)
    "${make[@]}" olddefconfig modules_prepare >&2
    "${make[@]}" M=net/netfilter nf_tables.ko nft_chain_nat.ko nft_nat.ko nft_fib.ko \
        nf_nat.ko nft_masq.ko nft_reject_inet.ko >&2
    "${make[@]}" M=net/ipv4/netfilter nft_fib_ipv4.ko nft_reject_ipv4.ko >&2
    mkdir built
    mv net/netfilter/*.ko net/ipv4/netfilter/*.ko built
    mv built "$modules"
fi
printf '%s\n' "$modules"
