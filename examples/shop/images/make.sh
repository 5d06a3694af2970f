# SPDX-License-Identifier: Apache-2.0
# make.sh ROOT LAYOUT: makes the shop's images in a new OCI layout. ROOT is a Debian 12 with the packages that
# tools/dev/shop.sh names. An image gets BusyBox, its own programs, and the libraries that those need.
set -euo pipefail
root=$1 layout=$2
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
files=$layout/files

# take PATTERN...: copies these paths of the root.
take() {
    local paths
    mapfile -t paths < <(cd "$root" && for pattern; do compgen -G "${pattern#/}" || echo "$pattern"; done)
    tar -c -C "$root" --numeric-owner "${paths[@]}" | tar -x -C "$files" --numeric-owner
}

begin() {
    mkdir -p "$files"/{usr/{bin,sbin,lib,lib64},run,var}
    mkdir -m 1777 "$files/tmp"
    ln -s ../run "$files/var/run"
    for name in bin sbin lib lib64; do ln -s "usr/$name" "$files/$name"; done
    take /etc/passwd /etc/group /etc/nsswitch.conf /usr/bin/busybox
    chroot "$files" /bin/busybox --install -s /usr/bin
}

libraries_take() {
    local programs library
    mapfile -t programs < <(cd "$files" && find usr -type f \( -perm -u+x -o -name '*.so' \) -printf '/%p\n')
    # ldd fails for scripts and static programs, which need no library.
    { chroot "$root" ldd "${programs[@]}" 2>/dev/null || true; } | grep -oP '/\S+(?= \(0x)' | sort -u |
        while read -r library; do
            install -D "$root$(chroot "$root" realpath "$library")" "$files$library"
        done
}

# finish TAG SETTING...: the settings are those of `umoci config`.
finish() {
    local image=$layout:$1 settings=("${@:2}")
    libraries_take
    tar -c -f "$layout/layer.tar" -C "$files" --numeric-owner .
    umoci new --image "$image"
    umoci raw add-layer --image "$image" "$layout/layer.tar"
    umoci config --image "$image" "${settings[@]/#/--config.}"
    rm -r "$files" "$layout/layer.tar"
}

umask 022
umoci init --layout "$layout"

begin
take /usr/sbin/gosu /usr/lib/postgresql/15/bin/{initdb,pg_dump,pg_isready,pg_restore,postgres,psql} \
    /usr/share/postgresql/15 /usr/lib/postgresql/15/lib/{dict_snowball,plpgsql}.so \
    /usr/share/zoneinfo/{Etc,GMT,UTC} /usr/lib/locale/C.utf8
mkdir -p "$files/var/lib/postgresql/data"
install "$here/postgres.sh" "$files/entrypoint"
finish postgres entrypoint=/entrypoint cmd=postgres stopsignal=SIGINT env=TZ=UTC env=LANG=C.UTF-8 \
    env=PGDATA=/var/lib/postgresql/data env=PATH=/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin

begin
take /usr/sbin/gosu /usr/bin/redis-{server,check-rdb,cli}
mkdir "$files/data"
install "$here/redis.sh" "$files/entrypoint"
finish redis entrypoint=/entrypoint cmd=redis-server workingdir=/data

begin
take /usr/sbin/nginx /usr/bin/openssl /etc/ssl/openssl.cnf /usr/lib/ssl/openssl.cnf
mkdir -p "$files"/{etc/nginx/tls,var/lib/nginx,var/log/nginx}
install "$here/nginx.sh" "$files/entrypoint"
finish nginx entrypoint=/entrypoint cmd=nginx cmd=-g 'cmd=daemon off;' stopsignal=SIGQUIT

begin
take /usr/bin/python3{,.11} /usr/lib/python3.11 /usr/lib/python3/dist-packages /etc/python3.11
install -D -m 644 -t "$files/opt/shop" "$here/../app/page.html"
install "$here/../app/shop.py" "$files/opt/shop"
ln -s /opt/shop/shop.py "$files/usr/bin/shop"
finish app-1 user=nobody env=RELEASE=1
umoci config --image "$layout:app-1" --tag app-2 --config.env RELEASE=2

umoci gc --layout "$layout"
chmod -R a+rX "$layout"
