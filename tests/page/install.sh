# SPDX-License-Identifier: Apache-2.0
# Fetches Playwright and axe-core into build/page-tests, once. The tests themselves have no network.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "$here/../../build/page-tests"
cd "$here/../../build/page-tests"
exec 9>lock
flock 9

# Playwright has a compiled dependency, and the pytest files run under Debian's Python instead of the one on PATH.
versions=$(for python in python3 /usr/bin/python3; do "$python" -c 'import sys; print("%d.%d" % sys.version_info[:2])'; done | sort -u)
wanted=$(cat "$here/requirements.txt" "$here/package-lock.json" - <<<"$versions" | sha256sum)
[ "$wanted" != "$(cat installed 2>/dev/null)" ] || exit 0
rm -rf installed venv python*
python3 -m venv venv
for version in $versions; do
    venv/bin/python -m pip install --quiet --disable-pip-version-check --no-compile --only-binary :all: \
        --python-version "$version" --target "python$version" -r "$here/requirements.txt" >&2
done
cp "$here/package.json" "$here/package-lock.json" .
npm ci --ignore-scripts --no-audit --no-fund >&2
printf '%s\n' "$wanted" >installed
