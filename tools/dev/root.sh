# SPDX-License-Identifier: Apache-2.0
# tools/dev/root.sh [--suite SUITE] [PACKAGE...]: prints the directory of a Debian root (bookworm by default) that
# has these packages, for tests that need a machine of their own: they lay an overlay over it and change nothing in it.
# Making it takes about half a minute and a mirror (debian_mirror in lib.sh); after that it is kept, below ~/.cache, under a
# hash of its suite and packages.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

suite=bookworm
if [ "${1:-}" = --suite ]; then
    suite=${2:-}
    [[ $suite =~ ^(bookworm|trixie|forky)$ ]] || usage_error "--suite takes bookworm, trixie or forky, not '$suite'"
    shift 2
fi
[ "$(id -u)" = 0 ] || die "making a Debian root needs root, for device files and owners"
packages=$(printf '%s\n' "$@" | sort -u | paste -sd, -)
root=$cache/root-$(printf '%s %s' "$suite" "$packages" | sha256sum | cut -c 1-16)

mkdir -p "$cache"
exec 9>"$root.lock"
flock 9
if [ ! -d "$root" ]; then
    bash "$CONCLAVE_TOP/tools/dev/deps.sh" roots
    mirror=$(debian_mirror)
    say "making a root of Debian $suite${packages:+ with $packages} (once)"
    rm -rf --one-file-system "$root.part"
    # The root uses this machine's mirror, so it also follows this machine's policy for the age of a mirror's index.
    check_age=true
    eval "$(apt-config shell check_age Acquire::Check-Valid-Until/b)"
    mmdebstrap --variant=apt --dpkgopt=force-unsafe-io --aptopt='Acquire::Languages "none"' --aptopt='Acquire::Retries "3"' \
        --aptopt="Acquire::Check-Valid-Until \"$check_age\"" --keyring=/usr/share/keyrings/debian-archive-keyring.gpg \
        ${packages:+"--include=$packages"} "$suite" "$root.part" "deb $mirror $suite main" >"$root.log" 2>&1 || {
        tail -n 20 "$root.log" >&2
        die "mmdebstrap failed; its whole output is in $root.log"
    }
    mv "$root.part" "$root"
fi
printf '%s\n' "$root"
