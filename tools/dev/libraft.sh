# SPDX-License-Identifier: Apache-2.0
# tools/dev/libraft.sh [amd64|arm64]: prints the prefix of libraft 0.15, the one version that Conclave works with, for this
# machine's processor by default. Only Debian 12 has it, so its header and static library come out of that package, which
# is checked by its SHA-256. They are kept below ~/.cache, and lib.sh shows them to pkg-config.
set -euo pipefail
CONCLAVE_TOP=${CONCLAVE_TOP:-$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
export CONCLAVE_TOP
source "$CONCLAVE_TOP/tools/dev/lib.sh"

architecture=${1:-$(dpkg --print-architecture)}
case $architecture in
amd64) sha256=d0883ccee61281e1f406dcef1a6a296d6bd80f81abd725d24c704d7950ed4fcc ;;
arm64) sha256=f9e6468465f90365b1039ea780ac4cd4705db83d708b58006afba1c9d4b4d305 ;;
*) die "Conclave is built for amd64 and arm64, not for $architecture" ;;
esac
kept=$cache/libraft-0.15.0-$architecture

mkdir -p "$cache"
exec 9>"$kept.lock"
flock 9
if [ ! -d "$kept" ]; then
    part=$(mktemp -d "$kept.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    debian_unpack "r/raft/libraft-dev_0.15.0-1_$architecture.deb" "$sha256" "$part/files"
    usr=$part/files/usr
    mv "$usr"/lib/*-linux-gnu/{libraft.a,pkgconfig} "$usr/lib"
    rm -r "$usr"/lib/*-linux-gnu
    # A static library does not bring the libraries that it uses.
    sed -i -e 's|^prefix=.*|prefix=${pcfiledir}/../..|' -e 's|^libdir=.*|libdir=${prefix}/lib|' \
        -e 's|^Libs:.*|& -luv -llz4|' "$usr/lib/pkgconfig/raft.pc"
    mv "$part/files" "$kept"
fi
printf '%s\n' "$kept/usr"
