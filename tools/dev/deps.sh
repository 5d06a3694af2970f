# SPDX-License-Identifier: Apache-2.0
# ./dev deps [SET...]: installs packages and does nothing else. Without a SET, everything.
# tools/dev/deps.sh --of-bookworm SET...: prints the packages of these sets on Debian 12, for a root of it.
#
# Debian's packages are installed when they are missing; when none is, apt is not asked at all. The tests also require
# Node.js, Go and Python in versions that Debian lacks. Those must be on PATH, and are only checked.
#
# The sets name the packages of Debian 12, and package_here says what other systems take for them.
#
# A package that would enable a daemon or a timer is unpacked below ~/.cache instead, where tests/lib/unpacked.py finds
# it. Only its libraries are installed. Each such package is also a set of its own.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

node_version_min=26
go_version_min=1.27
python_version_min=3.15

# slurm-client has no service of its own, but depends on munge.
service_packages=(docker-registry etcd-server iperf3 keepalived man-db munge openssh-server podman slurm-client slurmctld slurmd)
unpacked=$cache/unpacked-$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)

has_service() { [[ " ${service_packages[*]} " == *" $1 "* ]]; }

packages_of() {
    case $1 in
    build)
        echo gcc libc6-dev cmake ninja-build pkg-config libuv1-dev libtre-dev libraft-dev liblz4-dev libprotobuf-c-dev \
            protobuf-c-compiler node-llhttp libxxhash-dev libcurl4-openssl-dev libssl-dev libyaml-dev tzdata \
            libarchive-dev libjansson-dev libmd-dev musl-dev
        ;;
    package) echo openjdk-17-jdk-headless maven ca-certificates dpkg-dev python3 ;;
    rpm) echo rpm ;;
    arm64) echo gcc-aarch64-linux-gnu qemu-user mmdebstrap iproute2 ;;
    installs) echo python3-pytest git iproute2 util-linux ;;
    dockerfile) echo python3-pytest slirp4netns runc iptables iproute2 ca-certificates ;;
    up) echo python3 ;; # for the first service; tasks do not have the PATH of the caller
    unit) echo libcmocka-dev procps ;;
    lint) echo clang clang-format clang-tidy cppcheck shellcheck git binutils iproute2 util-linux ;;
    integration) echo python3-pytest python3-venv python3-kazoo python3-protobuf python3-jsonschema python3-yaml bind9-dnsutils bash-completion zsh man-db groff-base bsdextrautils dpkg-dev strace util-linux mount iproute2 nftables libfaketime e2fsprogs musl-tools xfsprogs btrfs-progs time ca-certificates curl jq wireguard-go wireguard-tools tcpdump debian-archive-keyring dmsetup pebble uacme restic rclone python3-cryptography lmod openssh-client openssh-server keepalived socat ;;
    browser) echo chromium ;;
    sanitizers) echo clang lld libclang-rt-14-dev binutils python3-pytest util-linux mount iproute2 ca-certificates ;;
    clients) echo ca-certificates curl procps ;;
    containers) echo crun runc skopeo umoci containernetworking-plugins iptables nftables iproute2 docker-registry busybox-static zstd buildah ;;
    stacks) echo crun skopeo umoci nftables iproute2 ;;
    applications) echo python3-pytest ca-certificates ;;
    first_pull | builders) echo python3-pytest podman conmon crun buildah ;;
    mpi) echo mpich libmpich-dev ;;
    submitters) echo python3-pytest python3-venv iproute2 util-linux ;;
    shop) echo python3-pytest curl ;;
    site_recovery | tutorial) packages_of integration ;;
    shop_data) echo python3-pytest python3-yaml ;;
    https_site | wagtail_site) echo python3-pytest openssl pebble uacme buildah ;;
    failover) echo python3-pytest keepalived socat curl jq ;;
    drills) packages_of failover ;;
    proxy_conversion) packages_of failover && packages_of https_site ;;
    sites) echo busybox-static pebble uacme ;;
    kernel_module) echo make flex bison bc xz-utils ;;
    traefik) echo python3-pytest openssl ;;
    tunnel) echo python3-pytest iperf3 wireguard-go wireguard-tools ;;
    jepsen) echo ca-certificates iproute2 nftables procps util-linux mount e2fsprogs xfsprogs strace ;;
    bench) echo chromium etcd-server nghttp2-client curl util-linux procps git openssl ;;
    slurm) echo slurmctld slurmd slurm-client munge slurm-wlm-basic-plugins ;;
    java) echo openjdk-17-jdk-headless maven ca-certificates binutils openssl iproute2 procps util-linux ;;
    releases) echo libsmartcols-dev lz4 procps iproute2 git ;; # to build and run 5b80e55
    roots) echo mmdebstrap debootstrap debian-archive-keyring mount ;;
    hosts) echo qemu-system-x86 qemu-utils genisoimage python3-pytest e2fsprogs zstd binutils iproute2 util-linux git tcpdump ;;
    bare) echo git ;;
    *)
        has_service "$1" || usage_error "unknown set of packages '$1'"
        echo "$1"
        ;;
    esac
}

# package_here NAME: what this system installs for a package of Debian 12. Of names with '|' between them, the first that
# apt has is taken.
package_here() {
    if on_bookworm; then
        echo "$1"
        return
    fi
    case $1 in
    libraft-dev) ;; # libraft.sh fetches it.
    clang | clang-format | clang-tidy | cppcheck | shellcheck | lld) packages_of roots ;; # bookworm.sh runs them.
    libclang-rt-14-dev) echo 'binutils-gold|binutils' ;; # Only tsan is built outside that root, with gcc and gold.
    node-llhttp) echo "$1" "libllhttp-dev|$1" ;; # Where that library exists, node-llhttp has no C sources.
    openjdk-17-jdk-headless) echo "$1|default-jdk-headless" ;;
    chromium) echo "$1|chromium-browser" ;;
    *) echo "$1" ;;
    esac
}

tools_of() {
    case $1 in
    build) echo npm-or-pip ;;
    unit | java | applications) echo python ;;
    integration | bench) echo python node ;;
    lint) echo python node go ;;
    clients) echo python node go ;;
    jepsen | sites) echo go ;;
    esac
}

# version_at_least HAVE WANT: compares dotted numbers.
version_at_least() { [ "$(printf '%s\n%s\n' "$1" "$2" | sort -V | head -n 1)" = "$2" ]; }

# tool_require NAME VERSION COMMAND...: fails unless the command prints this version or a later one.
tool_require() {
    local have
    have=$("${@:3}" 2>/dev/null | grep -oE -m 1 '[0-9]+(\.[0-9]+)+' | head -n 1) || true
    version_at_least "${have:-0}" "$2" ||
        die "the tests require $1 $2 or later, but PATH has ${have:-none}: install it, and run the command again"
}

# missing_tool_packages NAME: checks a tool on PATH, and prints the packages that must be installed for it.
missing_tool_packages() {
    case $1 in
    npm-or-pip) # without npm, web/build.sh fetches it with pip
        if ! command -v npm >/dev/null; then
            command -v python3 >/dev/null || echo python3
            python3 -c 'import pip' 2>/dev/null || echo python3-pip-whl ca-certificates
        fi
        ;;
    node)
        tool_require Node.js "$node_version_min" node --version
        command -v npm >/dev/null || die "the tests require npm: install the one that comes with Node.js"
        ;;
    go) tool_require Go "$go_version_min" go version ;;
    python)
        tool_require Python "$python_version_min" python3 --version
        python3 -c 'import venv, ensurepip' 2>/dev/null ||
            die "the tests require the Python modules venv and ensurepip: add them to the python3 on PATH"
        ;;
    esac
}

# A library can be installed for several architectures.
is_installed() { [[ $(dpkg-query -W -f=' ${db:Status-Status}' "$1" 2>/dev/null) == *' installed'* ]]; }

# first_known NAME|NAME...: the first of these packages that apt's lists have, or else the last.
first_known() {
    local name
    for name in ${1//|/ }; do
        [[ $1 != *'|'* || $(apt-cache show "$name" 2>/dev/null) != *Package:* ]] || break
    done
    echo "$name"
}

as_root() {
    if [ "$(id -u)" = 0 ]; then
        env DEBIAN_FRONTEND=noninteractive "$@"
    elif command -v sudo >/dev/null; then
        sudo env DEBIAN_FRONTEND=noninteractive "$@"
    else
        die "packages are missing ($*), and neither root nor sudo is at hand to install them"
    fi
}

# apt_retry ARG...: mirrors and locks fail for a moment at times; three tries, then it is a fault.
apt_retry() {
    local try
    for try in 1 2 3; do
        if as_root apt-get -q -o Acquire::Retries=3 -o DPkg::Lock::Timeout=120 -o Dpkg::Use-Pty=0 "$@" >&2; then
            return 0
        fi
        say "apt-get $1 failed (try $try of 3)"
        sleep $((try * 5))
    done
    die "apt-get $1 failed three times"
}

update_lists_once() {
    [ -n "${lists_updated:-}" ] || apt_retry update
    lists_updated=1
}

# unpack PACKAGE: its files and its control data go to $unpacked/PACKAGE. None of its scripts runs.
unpack() (
    say "unpacking $1 into $unpacked"
    mkdir -p "$unpacked"
    part=$(mktemp -d "$unpacked/$1.XXXXXX")
    trap 'rm -rf "$part"' EXIT
    cd "$part"
    apt_retry -o APT::Sandbox::User=root download "$1"
    dpkg-deb --raw-extract ./*.deb root
    for program in root/usr/sbin/*-wlm; do # Slurm's scripts would create these names with update-alternatives.
        [ ! -e "$program" ] || ln -s "${program##*/}" "${program%-wlm}"
    done
    mv -T root "$unpacked/$1" || [ -d "$unpacked/$1" ] # Another ./dev may have been faster.
)

libraries_of() { sed -n 's/^Depends://p' "$unpacked/$1/DEBIAN/control" | tr ',' '\n' | awk '$1 ~ /^lib/ { print $1 }'; }

if [ "${1:-}" = --of-bookworm ]; then
    for set_name in "${@:2}"; do packages_of "$set_name"; done | tr ' ' '\n' | sort -u
    exit
fi
[ $# -gt 0 ] || set -- build up unit lint sanitizers integration browser roots clients java jepsen bench releases bare
command -v dpkg-query >/dev/null && command -v apt-get >/dev/null ||
    die "this needs Debian 12 or 13, or a child of them such as Ubuntu: dpkg and apt-get are not here"

wanted=()
for set_name in "$@"; do
    names=$(packages_of "$set_name")
    case $set_name in integration | clients | bench) names+=" $(packages_of containers)" ;; esac
    for name in $(for theirs in $names; do package_here "$theirs"; done); do
        if ! has_service "$name"; then
            is_installed "${name%%|*}" || is_installed "$(first_known "$name")" || wanted+=("$name")
            continue
        fi
        if [ ! -d "$unpacked/$name" ]; then
            update_lists_once
            unpack "$name"
        fi
        for library in $(libraries_of "$name"); do
            is_installed "$library" || wanted+=("$library")
        done
    done
    for tool in $(tools_of "$set_name"); do
        names=$(missing_tool_packages "$tool")
        for name in $names; do
            is_installed "$name" || wanted+=("$name")
        done
    done
done
if [ ${#wanted[@]} -gt 0 ]; then
    update_lists_once
    mapfile -t wanted < <(for name in "${wanted[@]}"; do first_known "$name"; done | sort -u)
    say "installing packages: ${wanted[*]}"
    apt_retry install -y --no-install-recommends "${wanted[@]}"
fi
if [[ " $* " == *" build "* ]] && ! on_bookworm; then
    bash "$CONCLAVE_TOP/tools/dev/libraft.sh" >/dev/null
fi
