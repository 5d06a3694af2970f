# SPDX-License-Identifier: Apache-2.0
# tools/dev/dist.sh DIRECTORY: builds the files of a release into DIRECTORY: the six packages, the Spark jar, and a
# validated bill of materials for each architecture. It requires Debian 12 on amd64.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

out=$1
[ "$(dpkg --print-architecture)" = amd64 ] && on_bookworm || die "the packages of a release are built on Debian 12 on amd64"
bash tools/dev/package.sh amd64 arm64
cp build/packages/conclave-* build/conclave-spark.jar "$out"
for pair in amd64:release arm64:arm64; do
    architecture=${pair%:*} build=build/${pair#*:}
    python3 -B tools/check_release.py "$build/conclave" >&2
    python3 -B packaging/sbom.py "$build" "$out/conclave-$architecture".{deb,rpm,tar.gz} >"$out/conclave-$architecture.cdx.json"
    bash tools/dev/validate_sbom.sh "$out/conclave-$architecture.cdx.json"
done
