# SPDX-License-Identifier: Apache-2.0
# tools/dev/promtool.sh [prometheus]: prints the path of promtool, which judges metrics and alerts, or of the server.
# It comes out of Debian's package of that name, or on Debian 12 out of `prometheus`, which is not installed, because
# that would start a server here. Fetching it takes some seconds and the mirror that this machine's apt uses; after that
# it is kept below ~/.cache.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

name=${1:-promtool}
tool=$cache/$name-$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
[ "$name" != promtool ] || tool=${CONCLAVE_PROMTOOL:-$tool}

mkdir -p "$cache"
exec 9>"$tool.lock"
flock 9
if [ ! -x "$tool" ]; then
    debian_mirror >/dev/null # it reads the lists of packages if there are none
    package=$name
    [[ $(apt-cache show "$name" 2>/dev/null) == *Package:* ]] || package=prometheus
    part=$(mktemp -d "$tool.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    (cd "$part" && apt-get -q -o Acquire::Retries=3 -o APT::Sandbox::User=root download "$package" >&2)
    dpkg-deb --fsys-tarfile "$part"/*.deb | tar -x -C "$part" "./usr/bin/$name"
    mv "$part/usr/bin/$name" "$tool"
fi
printf '%s\n' "$tool"
