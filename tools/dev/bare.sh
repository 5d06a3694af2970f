# SPDX-License-Identifier: Apache-2.0
# ./dev bare [--suite bookworm|trixie] [--up-only | --all] [--keep] [--cache DIRECTORY]: proves the two commands on a machine
# that has nothing. Makes a Debian root of only the essential packages and apt, clones HEAD into it at an unusual path, and
# runs `./dev up` and `./dev package deb` there, then `./dev test unit clients`. Only the tests get this machine's Go,
# Node.js and Python, because Debian's are too old for them. Needs root or sudo.
#   --up-only, --all    no tests, or `./dev test all`
#   --keep              the root stays, and its directory is printed
#   --cache DIRECTORY   keeps the packages that apt fetches and the home directory, with its downloads and a ccache
# ./dev bare --enter KEPT [--cache DIRECTORY] [COMMAND]: runs a shell command, or a shell, in the clone of a kept root.
#
# What the commands say goes to build/test-logs/bare-SUITE. A network that needs proxies, private certificates or registry
# settings needs them in there too: what this machine has of them is carried in, and nothing else is.
set -euo pipefail
source "$CONCLAVE_TOP/tools/dev/lib.sh"

arguments=("$@")
suite=bookworm tests='unit clients' keep='' kept_cache='' root='' command='bash -i'
while [ $# -gt 0 ]; do
    [[ $1 != @(--suite|--cache|--enter) || $# -gt 1 ]] || usage_error "$1 needs a value"
    case $1 in
    --suite) suite=$2 && shift ;;
    --up-only) tests=none ;;
    --all) tests=all ;;
    --keep) keep=1 ;;
    --cache) kept_cache=$(realpath -m "$2") && shift ;;
    --enter) root=$(realpath -m "$2") && shift ;;
    *)
        [[ -n $root && $# -eq 1 && $1 != -* ]] ||
            usage_error "bare takes --suite, --up-only, --all, --keep, --cache and --enter, not '$1'"
        command=$1
        ;;
    esac
    shift
done
if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || die "bare needs root or sudo"
    exec sudo --preserve-env bash "$CONCLAVE_TOP/tools/dev/bare.sh" "${arguments[@]}"
fi
inside="/opt/an unusual place/conclave"

# Settings of proxies and certificates.
settings=()
while IFS='=' read -r name value; do
    case $name in
    *_proxy | *_PROXY | GOPROXY | GOSUMDB | GONOSUMDB | GONOSUMCHECK | GOINSECURE | GOPRIVATE | NPM_CONFIG_REGISTRY | npm_config_registry | \
        PIP_INDEX_URL | PIP_EXTRA_INDEX_URL | PIP_TRUSTED_HOST | PIP_DEFAULT_TIMEOUT | PIP_CERT | SSL_CERT_FILE | CURL_CA_BUNDLE | \
        REQUESTS_CA_BUNDLE | NODE_EXTRA_CA_CERTS | NPM_CONFIG_CAFILE | npm_config_cafile | GIT_SSL_CAINFO | CI)
        settings+=("$name=$value")
        ;;
    esac
done < <(env)

binds=()
if [ -n "$kept_cache" ]; then
    mkdir -p "$kept_cache/home" "$kept_cache/apt/partial"
    binds=(--bind "$kept_cache/home" /root --bind "$kept_cache/apt" /var/cache/apt/archives)
fi

path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

# toolchains_lend: makes this machine's Go, Node.js and Python available to the later commands in the root.
toolchains_lend() {
    local node python
    node=$(node --print 'path.resolve(process.execPath, "../..")')
    python=$(python3 -c 'import os, sys; print(os.path.realpath(sys.base_prefix))')
    binds+=(--bind "$(go env GOROOT)" /opt/lent/go --bind "$python" /opt/lent/python --bind "$node" /opt/lent/node)
    mkdir -p "$root/opt/lent/bin"
    ln -sf ../go/bin/{go,gofmt} ../python/bin/python3 ../node/bin/{node,npm} "$root/opt/lent/bin"
    path=/opt/lent/bin:$path
}

in_root() { # in_root COMMAND: runs it in the clone, with a bare environment
    bash tools/dev/enter.sh "${binds[@]}" "$root" "$inside" env -i HOME=/root TERM=dumb LANG=C.UTF-8 \
        PATH="$path" "${settings[@]}" bash -euc "$1"
}

if [ -n "$root" ]; then
    [ -d "$root$inside" ] || usage_error "$root is not a root that ./dev bare --keep has left"
    toolchains_lend
    in_root "$command"
    exit
fi

# carry_in: gives the root this machine's way to the network.
carry_in() {
    local file home=${kept_cache:+$kept_cache/home}
    for file in /etc/apt/apt.conf.d/* /etc/apt/auth.conf.d/* /etc/apt/auth.conf; do
        if [ -f "$file" ] && { [[ $file == */auth.conf* ]] || grep -qE '^ *Acquire(::| *\{)' "$file"; }; then
            install -D -m 644 "$file" "$root$file"
        fi
    done
    for file in .npmrc .config/pip/pip.conf .pip/pip.conf .config/go/env .m2/settings.xml; do
        [ ! -f "${HOME:-/root}/$file" ] || install -D -m 644 "${HOME:-/root}/$file" "${home:-$root/root}/$file"
    done
    for file in /etc/pip.conf /etc/npmrc /etc/resolv.conf /etc/hosts "${settings[@]#*=}"; do
        [[ $file != /* || ! -f $file ]] || install -D -m 644 "$file" "$root$file"
    done
    if [ -d /usr/local/share/ca-certificates ]; then
        mkdir -p "$root/usr/local/share/ca-certificates"
        cp -rL /usr/local/share/ca-certificates/. "$root/usr/local/share/ca-certificates/"
    fi
}

# step NAME LIMIT_S COMMAND: runs it in the root, and prints one line, or the end of its output if it fails.
step() {
    local log=$said/$1.log started=$SECONDS
    if ! in_root "timeout --kill-after=10 $2 bash -euc $(printf %q "$3")" </dev/null >"$log" 2>&1; then
        tail -n 60 "$log" | cut -c 1-300 | tail -c 6000 >&2
        die "in the bare $suite, the step '$1' failed; its whole output is in ${log#"$CONCLAVE_TOP"/}"
    fi
    say "bare $suite: $1 took $((SECONDS - started)) s"
}

clean_up() {
    [ ! -d "$root$inside/build/test-logs" ] || cp -r "$root$inside/build/test-logs" "$said/"
    if [ -z "$keep" ]; then rm -rf --one-file-system "$root"; else say "kept: ./dev bare --enter $root"; fi
}

if (exec 3<>/dev/tcp/127.0.0.11/5050) 2>/dev/null; then
    die "a cluster listens on 127.0.0.11:5050 already, and the bare root shares this machine's loopback: stop it first"
fi
said=$logs/bare-$suite
rm -rf "$said"
mkdir -p "$said"
if ! { bash tools/dev/deps.sh bare && empty=$(bash tools/dev/root.sh --suite "$suite" mount); } 2>"$said/root.log"; then
    tail -n 25 "$said/root.log" >&2
    exit 1
fi
[ -z "$(git status --porcelain)" ] || say "note: HEAD is tested; uncommitted changes are not"

root=$(mktemp -d "${TMPDIR:-/var/tmp}/conclave-bare.XXXXXX") # /tmp may be in memory, and the tests need a disk
trap clean_up EXIT
trap 'exit 130' INT
trap 'exit 143' TERM
cp -a "$empty/." "$root"
carry_in
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d" # The services of packages do not start.
chmod 755 "$root/usr/sbin/policy-rc.d"
git clone -q --no-hardlinks --no-local -c advice.detachedHead=false "$CONCLAVE_TOP" "$root$inside"

[ -z "$kept_cache" ] || step ccache 600 'apt-get -q update && apt-get -q install -y --no-install-recommends ccache'
step up 1800 './dev up
    exec 3<>/dev/tcp/127.0.0.11/5050
    printf "GET / HTTP/1.0\r\nHost: 127.0.0.11\r\nAccept: text/html\r\n\r\n" >&3
    timeout 20 grep -q /page/main.js <&3 || { cat build/page/fetch.log; echo "the master serves no web page"; exit 1; }
    build/conclave dev down'
step package 900 './dev package deb'
if [ "$tests" != none ]; then
    toolchains_lend
    step test 4200 "./dev test $tests"
    grep -aE ' s of CPU +[0-9]+ passed' "$said/test.log" >&2
    tail -n 1 "$said/test.log" >&2
fi
say "bare $suite: all well"
