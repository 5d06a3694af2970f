# SPDX-License-Identifier: Apache-2.0
# tools/dev/marathon_client.sh: prints a directory with the client `marathon` from PyPI, and with what that needs. It is
# kept below ~/.cache.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

version=0.13.0
packages=$cache/marathon-$version

mkdir -p "$cache"
exec 9>"$packages.lock"
flock 9
if [ ! -d "$packages" ]; then
    part=$(mktemp -d "$packages.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    python3 -m venv "$part/venv"
    "$part/venv/bin/pip" install --quiet --target "$part/files" --python-version 3.11 --only-binary :all: \
        "marathon==$version" requests==2.32.3 requests-toolbelt==1.0.0 >&2
    mv "$part/files" "$packages"
fi
printf '%s\n' "$packages"
