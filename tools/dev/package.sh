# SPDX-License-Identifier: Apache-2.0
# ./dev package [deb|rpm|tarball]... [amd64|arm64]...: builds the release, and packs it into build/packages. Without a
# word it makes every format for both processors, and with only formats it makes them for this machine's.
# build/conclave.deb is the Debian package for this machine.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

formats=() architectures=()
for word in "$@"; do
    case $word in
    deb | rpm) formats+=("$word") ;;
    tarball) formats+=(tar.gz) ;;
    amd64 | arm64) architectures+=("$word") ;;
    *) usage_error "./dev package takes deb, rpm, tarball, amd64 and arm64, not '$word'" ;;
    esac
done
own=$(dpkg --print-architecture)
[[ $# -gt 0 || $own != amd64 ]] || architectures=(amd64 arm64)
[ ${#architectures[@]} -gt 0 ] || architectures=("$own")
[ ${#formats[@]} -gt 0 ] || formats=(deb rpm tar.gz)

sets=(build package)
[[ ${formats[*]} != *rpm* ]] || sets+=(rpm)
for architecture in "${architectures[@]}"; do
    [ "$architecture" != "$own" ] || continue
    [ "$architecture" = arm64 ] && on_bookworm ||
        die "packages for $architecture cannot be built here: use Debian 12 on amd64, or say ./dev package $own"
    sets+=(arm64)
done
bash tools/dev/deps.sh "${sets[@]}"

out=build/packages
rm -rf "$out"
mkdir -p "$out"
bash spark/build.sh jar build/conclave-spark.jar
for architecture in "${architectures[@]}"; do
    if [ "$architecture" = "$own" ]; then
        preset=release
        build_release
    else
        preset=arm64
        bash tools/dev/sysroot.sh
        build_preset arm64
    fi
    if ! python3 -B packaging/needs.py check "build/$preset/conclave" "build/$preset/libmesos.so"; then
        ! on_bookworm || die "these programs would not start on Ubuntu 22.04 or RHEL 9 (docs/INSTALL.md)"
        say "warning: these packages are for systems as new as this one; those built on Debian 12 run on older ones too"
    fi
    cp build/conclave-spark.jar "build/$preset"
    for format in "${formats[@]}"; do
        bash packaging/build.sh "build/$preset" "$out/conclave-$architecture.$format"
        say "made: $out/conclave-$architecture.$format"
    done
done
(cd "$out" && sha256sum conclave-* >SHA256SUMS)

if [ -f "$out/conclave-$own.deb" ]; then
    cp "$out/conclave-$own.deb" build/conclave.deb
    say "made: build/conclave.deb, version $(dpkg-deb --field build/conclave.deb Version)"
fi
