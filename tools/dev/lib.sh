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
    export CCACHE_SLOPPINESS=${CCACHE_SLOPPINESS:-pch_defines,time_macros} # It caches nothing with a precompiled header otherwise.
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

# pass_note AREA/PROGRAM: tells ./dev test that a program has passed, so that a resumed run leaves it out.
pass_note() { [ -z "${CONCLAVE_PASSED:-}" ] || echo "$1" >>"$CONCLAVE_PASSED"; }

# rerun_in_bookworm ARG...: on another system than Debian 12, runs the calling script in a root of it instead (bookworm.sh).
rerun_in_bookworm() { on_bookworm || exec bash tools/dev/bookworm.sh bash "$0" "$@"; }

# build_preset NAME [TARGET... | --configure-only]: configures build/NAME and builds it, or only these targets of it.
# Two commands may want one preset at the same time: the second waits for the first.
build_preset() (
    local preset=$1 log=$logs/build-$1.log cause
    shift
    local compile=(cmake --build --preset "$preset" --parallel "$jobs" ${1:+--target "$@"})
    [ "${1:-}" != --configure-only ] || compile=(true)
    mkdir -p "$logs"
    exec 9>"$logs/build-$preset.lock"
    flock 9
    if ! { cmake --preset "$preset" && "${compile[@]}"; } >"$log" 2>&1 9>&-; then
        tail -n 60 "$log" >&2
        cause=$(grep -aiE -m 1 'error[: ]|undefined reference' <(grep -av ' -o ' "$log") || tail -n 1 "$log")
        say "set-up failed: preset $preset does not build (${log#"$CONCLAVE_TOP"/}): ${cause#"$CONCLAVE_TOP"/}"
        return 1
    fi
    sed -n '/^warning: the web page/p' "$log" >&2
    [ "${1:-}" = --configure-only ] || say "built: preset $preset"
)

# build_program trial|release: builds the program with that preset, and makes build/conclave lead to it.
build_program() {
    build_preset "$1" || return 1
    ln -sfn "$1/conclave" build/conclave
    ln -sfn "$1/slurm" build/slurm
}

# build_release: the program that packages, campaigns and benches take.
build_release() { build_program release; }

# prepare_scripts FILE...: installs and downloads all that these Python tests need, except Conclave itself.
prepare_scripts() {
    bash tools/dev/deps.sh build unit integration
    python3 -B tools/suite/prepare_for.py --scripts "$@"
}

# use_dev_build [TARGET]: builds the preset dev and sets CONCLAVE_BIN, unless the caller has chosen a binary.
use_dev_build() {
    [ -z "${CONCLAVE_BIN:-}" ] || return 0
    build_preset dev
    export CONCLAVE_BIN=$CONCLAVE_TOP/build/dev/${1:-conclave}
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

# debian_archive: where Debian keeps the suites that have left its mirrors. That is CONCLAVE_DEBIAN_ARCHIVE, or the
# location that debootstrap uses for such a suite.
debian_archive() {
    local archive=${CONCLAVE_DEBIAN_ARCHIVE:-}
    if [ -z "$archive" ]; then
        bash "$CONCLAVE_TOP/tools/dev/deps.sh" roots
        archive=$(sed -n 's/^default_mirror //p' /usr/share/debootstrap/scripts/etch)
    fi
    printf '%s\n' "${archive%/}"
}

# debian_unpack FILE SHA256 DIRECTORY: verifies and unpacks a package of Debian's pool, whichever suite this machine has.
# It comes from the directory CONCLAVE_DEBIAN_PACKAGES if it is there, or else from the mirror, or else from the archive.
debian_unpack() {
    local local_file=${CONCLAVE_DEBIAN_PACKAGES:+$CONCLAVE_DEBIAN_PACKAGES/${1##*/}} origin output=''
    if [ -f "$local_file" ]; then
        [ "$(sha256sum <"$local_file")" = "$2  -" ] || die "$local_file does not have the SHA-256 checksum $2: download it again"
        dpkg-deb --extract "$local_file" "$3"
        return
    fi
    for origin in debian_mirror debian_archive; do
        # apt's own downloader knows this machine's proxies, and is there before any package is.
        if output+=$'\n'$(/usr/lib/apt/apt-helper -o Acquire::Retries=3 -o APT::Sandbox::User="$(id -un)" download-file \
            "$($origin)/pool/main/$1" "$3.deb" "SHA256:$2" 2>&1); then
            dpkg-deb --extract "$3.deb" "$3"
            return
        fi
    done
    say "$output"
    die "cannot download ${1##*/}: set CONCLAVE_DEBIAN_MIRROR to a mirror that has Debian 12," \
        "or CONCLAVE_DEBIAN_PACKAGES to a directory that contains the file"
}

# debian_suite_unpack SUITE DIRECTORY PACKAGE...: unpacks the suite's current version of each package, without its
# dependencies, into DIRECTORY/root. The rest of DIRECTORY is scratch space. The host's apt state is not changed.
debian_suite_unpack() {
    local suite=$1 work=$2 package
    local apt=(apt-get -q -o Acquire::Retries=3 -o Acquire::Languages=none -o APT::Sandbox::User=root
        -o Dir::Etc::SourceParts=- -o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::State::Lists=$work/lists"
        -o Dir::State::status=/dev/null -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache=)
    shift 2
    mkdir -p "$work/lists/partial" "$work/root"
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $(debian_mirror) $suite main" >"$work/sources.list"
    (cd "$work" && "${apt[@]}" update && "${apt[@]}" download "$@") >&2
    for package in "$work"/*.deb; do
        dpkg-deb -x "$package" "$work/root"
    done
}
