# SPDX-License-Identifier: Apache-2.0
# tools/dev/celery.sh: prints a directory with Celery and its client of Redis from PyPI, for the Python of Debian 12. It is
# kept below ~/.cache.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

version=5.4.0
packages=$cache/celery-$version

mkdir -p "$cache"
exec 9>"$packages.lock"
flock 9
if [ ! -d "$packages" ]; then
    part=$(mktemp -d "$packages.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    python3 -m venv "$part/venv"
    # pip judges conditions by its own Python, so it may miss async-timeout, which only 3.11.2 and older need.
    "$part/venv/bin/pip" install --quiet --target "$part/files" --python-version 3.11 --only-binary :all: \
        "celery==$version" kombu==5.4.2 billiard==4.2.1 redis==5.2.1 async-timeout==5.0.1 >&2
    mv "$part/files" "$packages"
fi
printf '%s\n' "$packages"
