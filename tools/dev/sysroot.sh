# SPDX-License-Identifier: Apache-2.0
# tools/dev/sysroot.sh: makes build/sysroot-arm64 lead to Debian 12's headers and libraries for arm64.
# They are unpacked below ~/.cache, so this machine's apt never hears of another architecture.
# packages.tsv in that directory has the name and the version of each package.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ "$(dpkg --print-architecture)" = amd64 ] && on_bookworm || die "cross-compiling for arm64 needs Debian 12 on amd64"
packages=libc6-dev,libuv1-dev,libtre-dev,libraft-dev,liblz4-dev,libprotobuf-c-dev,libxxhash-dev,libcurl4-openssl-dev
packages+=,libssl-dev,libyaml-dev,libarchive-dev,libjansson-dev,libmd-dev,musl-dev,libcmocka-dev
root=$cache/sysroot-arm64-$(sha256sum <<<"$packages packages.tsv" | cut -c 1-16)

mkdir -p "$cache" build
exec 9>"$root.lock"
flock 9
if [ ! -d "$root" ]; then
    say "fetching Debian 12's libraries for arm64 (once, about half a minute)"
    rm -rf --one-file-system "$root.part"
    debian_mirror >/dev/null
    debian_sources | sed 's/^/deb /' | mmdebstrap --mode=chrootless --variant=extract --architectures=arm64 \
        --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' --include="$packages" \
        --extract-hook='for deb in "$1"/var/cache/apt/archives/*.deb; do dpkg-deb --show "$deb"; done >"$1/packages.tsv"' \
        bookworm "$root.part" - >"$root.log" 2>&1 || {
        tail -n 20 "$root.log" >&2
        die "mmdebstrap failed; its whole output is in $root.log"
    }
    # qemu-user looks for every file in here first, so nothing may stay that would hide one of this machine.
    find "$root.part" "$root.part/usr" -mindepth 1 -maxdepth 1 ! -name usr ! -name lib ! -name include ! -name packages.tsv \
        -exec rm -rf {} +
    find "$root.part" -type l -lname '/*' | while read -r link; do
        ln -sfnr "$root.part$(readlink "$link")" "$link"
    done
    mv "$root.part" "$root"
fi
ln -sfn "$root" build/sysroot-arm64
