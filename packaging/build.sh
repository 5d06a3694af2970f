# SPDX-License-Identifier: Apache-2.0
# packaging/build.sh BUILD_DIR FILE [PROGRAM VERSION]: packs what BUILD_DIR installs into FILE, which is a .deb, an .rpm
# or a .tar.gz. All three run the same postinst, prerm and postrm. Tests of upgrades give another PROGRAM and VERSION.
# The bytes of FILE do not depend on the time, the user, the host, the locale, the umask or the file system.
set -euo pipefail
export LC_ALL=C TZ=UTC
umask 022

here=$(cd -P "$(dirname "${BASH_SOURCE[0]}")" && pwd)
build=$1 file=$2 program=${3:-}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
ufw_profile=/etc/ufw/applications.d/conclave
needrestart_conf=/etc/needrestart/conf.d/conclave.conf

last_commit() {
    git -C "$here" log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format="$1" 2>/dev/null
}

# In a tree from `git archive`, each file has the time of the commit.
SOURCE_DATE_EPOCH=$(last_commit %ct || stat -c %Y "$here/../CMakeLists.txt")
export SOURCE_DATE_EPOCH

# A later commit gives a higher version, so that apt and dnf take it for an upgrade. A hash alone would not sort.
numbers=$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' "$build/CMakeCache.txt")
# The length of git's own abbreviation depends on the clone.
suffix=$(last_commit '+git%cd.%H' | sed -E 's/(\..{8}).*/\1/' || true)
version=${4:-$numbers$suffix}
maintainer="${DEBFULLNAME:-Conclave} <${DEBEMAIL:-conclave@localhost}>"
case $(readelf --file-header "$build/conclave") in
*AArch64*) architecture=arm64 processor=aarch64 ;;
*X86-64*) architecture=amd64 processor=x86_64 ;;
*) echo "Packages are made for amd64 and arm64, and $build/conclave is for neither." >&2 && exit 1 ;;
esac

# stage PREFIX UNIT_DIR: puts all files below $root.
stage() {
    local top=$root$1 doc=$root$1/share/doc/conclave
    DESTDIR=$root flock "$build" cmake --install "$build" --prefix "$1" --strip >/dev/null
    [ -z "$program" ] || install -s "$program" "$top/bin/conclave"
    gzip -9n "$top"/share/man/man1/*.1
    install -D -m 644 -t "$root$2" "$here"/*.service "$here"/*.path
    install -D -m 644 "$here/system-slice.conf" "$root$2/system.slice.d/10-conclave.conf"
    install -D -m 644 "$here/sysusers.conf" "$top/lib/sysusers.d/conclave.conf"
    install -D -m 644 "$here/tmpfiles.conf" "$top/lib/tmpfiles.d/conclave.conf"
    install -D -m 644 -t "$top/share/conclave" "$here/conclave.conf"
    install -m 644 -t "$doc" "$here/copyright"
    bash "$here/notices.sh" "$build" "$version" >"$doc/NOTICES"
    # The README and the index are one page here, and of the source only the licence is there.
    { sed -E -e 's,(\]\(|src=")docs/,\1,g' -e '/^## The manual/,$d' "$here/../README.md" &&
        cat "$here/../docs/README.md"; } >"$doc/README.md"
    unlink_source '' "$doc"/*.md
    unlink_source '\.\./' "$doc"/*/*.md
}

# firewalls_stage: puts the profile for ufw and the services for firewalld where these look for those of packages.
firewalls_stage() {
    install -D -m 644 "$here/firewalls/conclave.ufw" "$root$ufw_profile"
    install -D -m 644 -t "$root/usr/lib/firewalld/services" "$here"/firewalls/*.xml
}

# unlink_source UP PAGE...: turns links that leave the manual into text. UP matches the way from the pages to its top.
unlink_source() {
    sed -i -E -e 's,\]\(('"$1"')\.\./(LICENSE|README\.md),](\1\2,g' \
        -e 's,\[([^]]+)\]\('"$1"'\.\./([^)#]+)[^)]*\),\1 (`\2` in the source),g' "${@:2}"
}

# fill TEMPLATE NAME VALUE...: prints the template with each @NAME@ replaced.
fill() {
    local text
    text=$(<"$here/$1")
    shift
    while [ $# -gt 0 ]; do
        text=${text//"@$1@"/"$2"}
        shift 2
    done
    printf '%s\n' "$text"
}

# reset_times DIRECTORY: gives every file the time of the commit.
reset_times() { find "$1" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +; }

# installed_kib: Debian's estimate, which counts each file in whole KiB and anything else as 1. du would depend on the
# file system.
installed_kib() {
    find "$root" -type f -printf '%s\n' -o -printf '1\n' | awk '{ kib += int(($1 + 1023) / 1024) } END { print kib }'
}

pack_deb() {
    local programs libraries size
    stage /usr /lib/systemd/system
    firewalls_stage
    install -D -m 644 "$here/needrestart.conf" "$root$needrestart_conf"
    mapfile -t programs < <(find "$root" -type f \( -path "$root/usr/bin/*" -o -name '*.so' \))
    libraries=$(python3 -B "$here/needs.py" depends "${programs[@]}")
    size=$(installed_kib)
    install -D -m 755 -t "$root/DEBIAN" "$here/postinst" "$here/prerm" "$here/postrm"
    printf '%s\n' "$ufw_profile" "$needrestart_conf" >"$root/DEBIAN/conffiles"
    (cd "$root" && find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    fill control VERSION "$version" ARCHITECTURE "$architecture" MAINTAINER "$maintainer" \
        SIZE "$size" LIBRARIES "$libraries" >"$root/DEBIAN/control"
    reset_times "$root"
    dpkg-deb --root-owner-group -Zgzip -z6 --build "$root" "$file" >/dev/null
}

scriptlet() { sed 's/%/%%/g' "$here/$1"; }

pack_rpm() {
    stage /usr /usr/lib/systemd/system
    firewalls_stage
    install -D -m 644 "$here/needrestart.conf" "$root$needrestart_conf"
    mv "$root"/usr/share/zsh/{vendor-completions,site-functions}
    rm "$root/usr/share/doc/conclave/copyright" # It points to a file of Debian.
    find "$root/usr/lib/conclave" -name '*.so' -exec chmod 755 {} + # or rpm does not read what it needs
    find "$root" ! -type d -printf '/%P\n' -o -path "$root/*/conclave*" -printf '%%dir /%P\n' | sort >"$work/files"
    sed -i -E "s,^($ufw_profile|$needrestart_conf)$,%config(noreplace) &," "$work/files"
    fill conclave.spec VERSION "$version" MAINTAINER "$maintainer" FILES "$work/files" \
        POSTINST "$(scriptlet postinst)" PRERM "$(scriptlet prerm)" POSTRM "$(scriptlet postrm)" >"$work/conclave.spec"
    reset_times "$root"
    rpmbuild -bb --quiet --target "$processor-linux" --buildroot "$root" --dbpath "$work/db" \
        --define "_topdir $work/rpm" "$work/conclave.spec" >/dev/null
    cp "$work"/rpm/RPMS/*/*.rpm "$file"
}

pack_tarball() {
    local top=$root/usr/local own=$root/usr/local/lib/conclave
    stage /usr/local /usr/local/lib/systemd/system
    rm "$top/share/doc/conclave/copyright"
    install -D -m 755 -t "$own" "$here"/{postinst,prerm,postrm} "$here/uninstall.sh"
    sed -i -E 's,/usr/(bin|share|share/doc)/conclave,/usr/local/\1/conclave,g' \
        "$top"/lib/systemd/system/*.service "$own"/p*
    install -D -m 644 -t "$top/share/conclave/firewalls" "$here"/firewalls/*
    install -m 644 -t "$top/share/conclave" "$here/needrestart.conf"
    : >"$own/files"
    find "$top" ! -type d -printf '%P\n' | sort -o "$own/files"
    install -m 755 -t "$top" "$here/install.sh"
    mv "$top" "$work/conclave"
    reset_times "$work/conclave"
    tar --create --format=gnu --owner=root:0 --group=root:0 --sort=name --directory "$work" conclave | gzip -n >"$file"
}

case $file in
*.deb) pack_deb ;;
*.rpm) pack_rpm ;;
*.tar.gz) pack_tarball ;;
*) echo "The name of the package must end with .deb, .rpm or .tar.gz, and $file does not." >&2 && exit 64 ;;
esac
