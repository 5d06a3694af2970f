# SPDX-License-Identifier: Apache-2.0
# tools/dev/compose_schema.sh: prints the path of the JSON schema of Compose files, by which the manual's examples are judged.
# It comes out of Debian 12's docker-compose, because later versions have it only inside their program. It is kept below
# ~/.cache.
set -euo pipefail
CONCLAVE_TOP=${CONCLAVE_TOP:-$(cd -P "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
export CONCLAVE_TOP
source "$CONCLAVE_TOP/tools/dev/lib.sh"

schema=$cache/compose-1.29.2.json

mkdir -p "$cache"
exec 9>"$schema.lock"
flock 9
if [ ! -f "$schema" ]; then
    part=$(mktemp -d "$schema.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    debian_unpack d/docker-compose/docker-compose_1.29.2-3_all.deb \
        440943efa28c1fa6c785c61de98413dcf6ba9052e712199f1b0be7a08d4b4963 "$part/files"
    mv "$part/files/usr/lib/python3/dist-packages/compose/config/compose_spec.json" "$schema"
fi
printf '%s\n' "$schema"
