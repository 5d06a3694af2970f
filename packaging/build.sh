# SPDX-License-Identifier: Apache-2.0
# packaging/build.sh BUILD_DIR FILE [PROGRAM VERSION]: packs what BUILD_DIR installs into the Debian package FILE.
# Tests of upgrades give another PROGRAM and VERSION.
set -euo pipefail
umask 022

here=$(cd -P "$(dirname "${BASH_SOURCE[0]}")" && pwd)
build=$1 file=$2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/debian/conclave

last_commit() { TZ=UTC git -C "$here" log -1 --date=format-local:%Y%m%d%H%M%S --format="$1" 2>/dev/null; }

DESTDIR=$root flock "$build" cmake --install "$build" --prefix /usr --strip >/dev/null
[ $# -lt 3 ] || install -s "$3" "$root/usr/bin/conclave"
gzip -9n "$root"/usr/share/man/man1/*.1
install -D -m 644 -t "$root/lib/systemd/system" "$here"/*.service
install -D -m 644 "$here/sysusers.conf" "$root/usr/lib/sysusers.d/conclave.conf"
install -D -m 644 "$here/tmpfiles.conf" "$root/usr/lib/tmpfiles.d/conclave.conf"
install -D -m 644 -t "$root/usr/share/conclave" "$here/conclave.conf"
install -D -m 644 -t "$root/usr/share/doc/conclave" "$here/copyright" "$here/../README.md"
install -D -m 755 -t "$root/DEBIAN" "$here/postinst" "$here/prerm" "$here/postrm"
(cd "$root" && find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)

# A later commit gives a higher version, so that apt takes it for an upgrade. A hash alone would not sort.
numbers=$("$root/usr/bin/conclave" --version | cut -d ' ' -f 2 | cut -d + -f 1)
version=${4:-$numbers$(last_commit '+git%cd.%h' || true)}
# Whoever builds the package maintains it, as with Debian's own tools.
maintainer="${DEBFULLNAME:-Conclave, built by $(id -un)} <${DEBEMAIL:-$(id -un)@$(uname -n)}>"
touch "$work/debian/control"
libraries=$(cd "$work" && find debian -type f \( -path '*/bin/*' -o -name '*.so' \) -exec dpkg-shlibdeps --warnings=0 -O {} +)

control=$(<"$here/control")
control=${control/@VERSION@/"$version"}
control=${control/@ARCHITECTURE@/"$(dpkg --print-architecture)"}
control=${control/@MAINTAINER@/"$maintainer"}
control=${control/@SIZE@/"$(du -sk "$root" | cut -f 1)"}
printf '%s\n' "${control/@LIBRARIES@/"${libraries#shlibs:Depends=}"}" >"$root/DEBIAN/control"
dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$file" >/dev/null
