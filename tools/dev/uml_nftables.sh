# SPDX-License-Identifier: Apache-2.0
# tools/dev/uml_nftables.sh [SUITE]: prints a directory with the nftables modules that the User-Mode Linux of a Debian
# suite (bookworm by default) lacks. Stack networks need the ip family, tenants' tasks the inet family, and drills the
# netdev family. The first call builds the modules from Debian's unmodified source, which takes about two minutes.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

suite=${1:-bookworm}
kernel=$(bash "$CONCLAVE_TOP/tools/dev/uml_kernel.sh" "$suite")
version=$(basename "$kernel"/modules/*)
modules=$kernel/nftables-$(sha256sum <"${BASH_SOURCE[0]}" | cut -c1-8)

exec 9>"$modules.lock"
flock 9
if [ ! -d "$modules" ]; then
    bash "$CONCLAVE_TOP/tools/dev/deps.sh" kernel_module >&2
    work=$(mktemp -d "$kernel.XXXXXX")
    trap 'rm -rf "$work"' EXIT
    debian_suite_unpack "$suite" "$work" "linux-source-${version%.*}"
    cd "$work"
    tar -xf root/usr/src/linux-source-*.tar.xz --strip-components=1 --exclude='*/drivers/*.[ch]'
    "$kernel/linux" --showconfig >.config
    scripts/config --enable NF_TABLES_NETDEV --enable NF_TABLES_INET --module NFT_NAT --module NFT_FIB_IPV4
    # The kernel is not built, so its symbols are resolved only when a module is loaded. Debian rebuilds User-Mode Linux
    # less often than it updates the source, which can therefore be a later stable update of the same series.
    make=(make -s -j"$(nproc)" ARCH=um KCFLAGS=-g0 KBUILD_MODPOST_WARN=1 SUBLEVEL="${version##*.}")
    "${make[@]}" olddefconfig modules_prepare >&2
    "${make[@]}" M=net/netfilter nf_tables.ko nft_chain_nat.ko nft_nat.ko nft_fib.ko \
        nf_nat.ko nft_masq.ko nft_reject_inet.ko >&2
    "${make[@]}" M=net/ipv4/netfilter nft_fib_ipv4.ko nft_reject_ipv4.ko >&2
    mkdir built
    mv net/netfilter/*.ko net/ipv4/netfilter/*.ko built
    mv built "$modules"
fi
printf '%s\n' "$modules"
