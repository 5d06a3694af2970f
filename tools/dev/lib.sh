# SPDX-License-Identifier: Apache-2.0
# What the subcommands of ./dev share. Sourced, never run; the caller has done `set -euo pipefail` and stands in the top
# directory of the tree.

# Toolchains must not fetch another version of themselves, nor change a lock file, behind our back.
export GOTOOLCHAIN=local
export GOFLAGS="-mod=readonly -buildvcs=false"
export GOCACHE=${GOCACHE:-$PWD/build/go-cache} # One cache for lint, clients and jepsen, so that Go's own library is compiled once.
export PIP_DISABLE_PIP_VERSION_CHECK=1
export NPM_CONFIG_FUND=false NPM_CONFIG_AUDIT=false NPM_CONFIG_UPDATE_NOTIFIER=false
if [ -z "${CMAKE_C_COMPILER_LAUNCHER:-}" ] && command -v ccache >/dev/null 2>&1; then
    export CMAKE_C_COMPILER_LAUNCHER=ccache
fi

jobs=$(nproc)
logs=$CONCLAVE_TOP/build/test-logs
cache=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/conclave

on_bookworm() { grep -qsx VERSION_CODENAME=bookworm /etc/os-release; }

# Other systems have another libraft. deps.sh fetches ours to this place (libraft.sh).
if ! on_bookworm && command -v dpkg >/dev/null; then
    libraft_pc=$cache/libraft-0.15.0-$(dpkg --print-architecture)/usr/lib/pkgconfig
    [[ ${PKG_CONFIG_PATH:-} == *"$libraft_pc"* ]] || export PKG_CONFIG_PATH=${PKG_CONFIG_PATH:+$PKG_CONFIG_PATH:}$libraft_pc
fi

# Talk goes to stderr: stdout belongs to whoever reads --json.
say() { printf '%s\n' "$*" >&2; }

die() {
    printf './dev: %s\n' "$*" >&2
    exit 1
}

usage_error() {
    printf './dev: %s\n' "$*" >&2
    exit 64
}

# time_note SECONDS AREA/PROGRAM: keeps the time of one part of ./dev test.
time_note() { [ -z "${CONCLAVE_TIMES:-}" ] || printf '%s\t%s\n' "$1" "$2" >>"$CONCLAVE_TIMES"; }

# rerun_in_bookworm ARG...: on another system than Debian 12, runs the calling script in a root of it instead (bookworm.sh).
rerun_in_bookworm() { on_bookworm || exec bash tools/dev/bookworm.sh bash "$0" "$@"; }

# build_preset NAME: configures build/NAME once and builds it; silent unless it fails or something was compiled.
# Two areas may want one preset at the same time: the second waits for the first.
build_preset() (
    local preset=$1 log=$logs/build-$1.log started cause
    mkdir -p "$logs"
    exec 9>"$logs/build-$preset.lock"
    flock 9
    started=$SECONDS
    if ! { cmake --preset "$preset" && cmake --build --preset "$preset" --parallel "$jobs"; } >"$log" 2>&1 9>&-; then
        tail -n 60 "$log" >&2
        cause=$(grep -aiE -m 1 'error[: ]|undefined reference' <(grep -av ' -o ' "$log") || tail -n 1 "$log")
        say "set-up failed: preset $preset does not build (${log#"$CONCLAVE_TOP"/}): ${cause#"$CONCLAVE_TOP"/}"
        return 1
    fi
    sed -n '/^warning: the web page/p' "$log" >&2
    [ $((SECONDS - started)) -lt 10 ] || time_note $((SECONDS - started)) "build/$preset"
    say "built: preset $preset"
)

# build_release: the binary that `up`, the clients, jepsen and the benches run, at build/conclave.
build_release() {
    build_preset release || return 1
    ln -sfn release/conclave build/conclave
}

# sanitizers_configure: sets the options with which the programs of the presets asan and tsan are tested.
# By default ASan maps new shadow memory for each large block, and the tests of the store spend their time in page faults.
sanitizers_configure() {
    export ASAN_OPTIONS=detect_leaks=1:strict_string_checks=1:allow_addr2line=1:clear_shadow_mmap_threshold=67108864
    export UBSAN_OPTIONS=print_stacktrace=1:allow_addr2line=1
}

# at_fixed_addresses COMMAND [ARG...]: runs a command without random addresses, where the machine allows it. Debian 12's
# sanitizers fail at random starts on kernels with many random bits, and addresses steer a fuzzer.
at_fixed_addresses() {
    if setarch -R true 2>/dev/null; then setarch -R "$@"; else "$@"; fi
}

# fetch_for_integration: downloads what the integration tests need, because they have no network in their namespaces.
fetch_for_integration() {
    bash tools/dev/promtool.sh >/dev/null
    bash tools/dev/promtool.sh prometheus >/dev/null
    bash tools/dev/compose_schema.sh >/dev/null
    bash tools/dev/marathon_client.sh >/dev/null
    bash tools/dev/release.sh e321a4b >/dev/null
    bash tests/page/install.sh
    python3 -B tests/java/libmesos.py --install
    [ "$(id -u)" != 0 ] || PYTHONPATH=tests/lib python3 -B -c 'import systemd_host as s; s.debian_root()'
    [ "$(id -u)" != 0 ] || python3 -B tests/lib/postgres.py >/dev/null
}

# debian_sources: 'URI SUITE COMPONENTS' for each of Debian's own archives that this machine's apt reads.
debian_sources() {
    apt-get indextargets --format '$(REPO_URI)|$(CODENAME)|$(COMPONENT)|$(ORIGIN)' 'Created-By: Packages' |
        awk -F'|' '$4 == "Debian" { print $1, $2, $3 }' | sort -u
}

# debian_mirror: a mirror of Debian's archive, which has all its suites. That is CONCLAVE_DEBIAN_MIRROR, or the one that
# this machine's apt reads. Where apt reads none, as on Ubuntu, it is the one that debootstrap takes by default.
debian_mirror() {
    local mirror=${CONCLAVE_DEBIAN_MIRROR:-}
    if [ -z "$mirror" ]; then
        [ -n "$(apt-get indextargets 'Created-By: Packages')" ] || apt-get -q update >&2
        # Not 'mirror+file:', which cloud images use and only apt reads.
        mirror=$(debian_sources | awk '$1 ~ /^https?:/ && $2 !~ /-/ && $3 == "main" && !found++ { print $1 }')
    fi
    if [ -z "$mirror" ]; then
        bash "$CONCLAVE_TOP/tools/dev/deps.sh" roots
        mirror=$(sed -nE 's/^DEF_MIRROR="(.*)"$/\1/p' /usr/sbin/debootstrap)
    fi
    [ -n "$mirror" ] || die "no mirror of Debian is known here: set CONCLAVE_DEBIAN_MIRROR to the URL of one"
    printf '%s\n' "${mirror%/}"
}

# debian_unpack FILE SHA256 DIRECTORY: unpacks a package of Debian's pool, whichever suite this machine has.
debian_unpack() {
    local url said
    url=$(debian_mirror)/pool/main/$1
    # apt's own downloader knows this machine's proxies, and is there before any package is.
    said=$(/usr/lib/apt/apt-helper -o Acquire::Retries=3 -o APT::Sandbox::User="$(id -un)" download-file "$url" "$3.deb" \
        "SHA256:$2" 2>&1) || {
        say "$said"
        die "$url could not be fetched: set CONCLAVE_DEBIAN_MIRROR to a mirror that has Debian 12"
    }
    dpkg-deb --extract "$3.deb" "$3"
}
