# SPDX-License-Identifier: Apache-2.0
# Fetches Playwright and axe-core into build/page-tests, once. The tests themselves have no network.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
mkdir -p "$here/../../build/page-tests"
cd "$here/../../build/page-tests"
exec 9>lock
flock 9

wanted=$(cat "$here/requirements.txt" "$here/package-lock.json" <(python3 --version) | sha256sum)
[ "$wanted" != "$(cat installed 2>/dev/null)" ] || exit 0
rm -rf installed venv python
python3 -m venv venv
venv/bin/python -m pip install --quiet --disable-pip-version-check --target python -r "$here/requirements.txt" >&2
cp "$here/package.json" "$here/package-lock.json" .
npm ci --ignore-scripts --no-audit --no-fund >&2
printf '%s\n' "$wanted" >installed
