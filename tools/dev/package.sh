# SPDX-License-Identifier: Apache-2.0
# ./dev package: builds the release, and packs it as build/conclave.deb.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

[ $# -eq 0 ] || usage_error "./dev package takes no arguments"
bash tools/dev/deps.sh build package
build_release
bash packaging/build.sh build/release build/conclave.deb
say "made: build/conclave.deb, version $(dpkg-deb --field build/conclave.deb Version)"
