# SPDX-License-Identifier: Apache-2.0
# tools/linters/install.sh: prints the directory that holds the pinned linters. They are fetched once for each set of
# versions, and kept below ~/.cache. The page's packages are among them, because tsc reads their types.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
web=$here/../../web

python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable), sys.version)')
versions=$(cat "$here/requirements.txt" "$here/package-lock.json" "$web/package-lock.json" - <<<"$python" | sha256sum)
home=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/conclave/linters-${versions:0:16}

# npm_install FROM TO [OPTION...]: installs the packages that the lock file in FROM names.
npm_install() {
    mkdir -p "$2"
    cp "$1/package.json" "$1/package-lock.json" "$2"
    (cd "$2" && npm ci --ignore-scripts "${@:3}" --prefer-offline --no-audit --no-fund --no-update-notifier)
}

mkdir -p "$(dirname "$home")"
exec 9>"$home.lock"
flock 9
if [ ! -e "$home/installed" ]; then
    rm -rf "$home"
    {
        echo "installing the linters into $home"
        python3 -m venv "$home/venv"
        "$home/venv/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --no-deps \
            --only-binary :all: -r "$here/requirements.txt"
        npm_install "$here" "$home"
        npm_install "$web" "$home/page" --omit=optional
    } >&2
    touch "$home/installed"
fi
printf '%s\n' "$home"
