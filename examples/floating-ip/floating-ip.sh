#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Keeps FLOATING_IP on the host that runs the proxy. See docs/FLOATING-IP.md. In the mode `vrrp`, keepalived elects the
# holder. In the mode `hook`, there is no election: the proxy's host takes the address and tells the cloud.
set -euo pipefail

ready_file=${FLOATING_READY_FILE:-/run/floating-ip/ready}
# keepalived cannot remove the address if it is killed. The address therefore gets a lifetime, which this script renews
# every second, and after which the kernel removes it. Conclave never takes such an address for the host's own.
lifetime_s=5

fail() {
    echo "floating-ip: $*" >&2
    exit 1
}

is_ipv4() {
    local octet='(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])'
    [[ $1 =~ ^($octet\.){3}$octet$ ]]
}

is_between() { [[ $1 =~ ^[1-9][0-9]{0,4}$ ]] && (($2 <= $1 && $1 <= $3)); }

# Prints the interface of the most specific route to the address. `ip route get` would name the loopback interface
# while this host still has the address.
interface_find() {
    ip -4 -o route show to match "$FLOATING_IP" | awk '
        { bits = $1 == "default" ? 0 : split($1, parts, "/") == 2 ? parts[2] + 0 : 32 }
        name == "" || bits > best { for (i = 1; i < NF; i++) if ($i == "dev") { name = $(i + 1); best = bits } }
        END { print name }'
}

settings_read() {
    local assigned own program programs=(ip socat timeout)
    is_ipv4 "${FLOATING_IP:-}" ||
        fail "invalid FLOATING_IP '${FLOATING_IP:-}': expected an IPv4 address without a prefix"
    is_between "${PROXY_PORT:=80}" 1 65535 || fail "invalid PROXY_PORT '$PROXY_PORT': expected 1 to 65535"
    router_id=${FLOATING_ROUTER_ID:-$((${FLOATING_IP##*.} ? ${FLOATING_IP##*.} : 255))}
    is_between "$router_id" 1 255 || fail "invalid FLOATING_ROUTER_ID '$router_id': expected 1 to 255"
    [[ -z ${FLOATING_HOOK:=} || -x $FLOATING_HOOK ]] || fail "FLOATING_HOOK '$FLOATING_HOOK' is not an executable file"
    case ${FLOATING_MODE:=vrrp} in
    vrrp) programs+=(keepalived) ;;
    hook) [[ $FLOATING_HOOK ]] || fail "FLOATING_MODE hook requires FLOATING_HOOK" ;;
    *) fail "invalid FLOATING_MODE '$FLOATING_MODE': expected vrrp or hook" ;;
    esac

    interface=${FLOATING_INTERFACE:-$(interface_find)}
    [[ $interface ]] || fail "this host has no route to $FLOATING_IP: set FLOATING_INTERFACE"
    assigned=$(ip -4 -o address show dev "$interface" scope global) ||
        fail "interface '$interface' not found: check FLOATING_INTERFACE"
    # Only a /32 address can be left over from an earlier run. Removing any other would disconnect the host, and so
    # would removing a /32 that has a DHCP lease.
    own=$(awk -v floating="$FLOATING_IP/32" '$4 != floating || /valid_lft [0-9][0-9]+sec/ { print $4 }' <<<"$assigned" |
        cut -d / -f 1)
    [[ $own ]] || fail "interface $interface has no IPv4 address other than $FLOATING_IP: check FLOATING_INTERFACE"
    ! grep -qxF "$FLOATING_IP" <<<"$own" ||
        fail "$FLOATING_IP belongs to this host: set FLOATING_IP to an unused address"
    host_address=${own%%$'\n'*}
    peers_read
    for program in "${programs[@]}"; do
        hash "$program" 2>/dev/null || fail "$program is not installed on this host: install its package"
    done
}

# VRRP uses the interface on which this host has its address in FLOATING_PEERS. That is often a private network, and
# not the interface of the floating address.
peers_read() {
    local peer found
    IFS=', ' read -ra listed <<<"${FLOATING_PEERS:-}"
    peers=() vrrp_interface=$interface vrrp_address=
    for peer in "${listed[@]}"; do
        is_ipv4 "$peer" || fail "invalid address '$peer' in FLOATING_PEERS: expected IPv4 addresses"
        read -r _ found _ <<<"$(ip -4 -o address show to "$peer/32")"
        if [[ -z $found ]]; then
            peers+=("$peer")
        elif [[ $found == "$interface" ]]; then
            host_address=$peer vrrp_address=$peer vrrp_interface=$found
        elif [[ -z $vrrp_address ]]; then
            vrrp_address=$peer vrrp_interface=$found
        fi
    done
}

# ---- problems ----

# problem_set SOURCE [TEXT]: sets or clears a problem. The agent raises an alarm for the first line of the file in the
# sandbox. Only background jobs call this, so a full or hung disk cannot stop the holder.
problem_set() {
    local file=${MESOS_SANDBOX:-$run}/floating-ip.problem text=${2:-}
    [[ $text || -s $run/$1.problem || -s $file ]] || return 0
    printf %s "$text${text:+$'\n'}" >"$run/$1.problem" || true
    if cat "$run"/*.problem >"$file.$1"; then mv "$file.$1" "$file" || true; fi
}

# proxy_accepts ADDRESS [TTL]
proxy_accepts() { socat -u /dev/null "TCP4:$1:$PROXY_PORT,connect-timeout=0.8,ttl=${2:-64}" 2>/dev/null; }

# Most clouds ignore the announcements of keepalived, which only the other hosts can notice.
delivery_watch() {
    local failures=0
    while sleep 5; do
        if ! proxy_accepts "$FLOATING_IP" && proxy_accepts "$host_address"; then
            ((++failures < 5)) ||
                problem_set delivery "the proxy is unreachable at this address; in a cloud, use --cloud or --hook"
        else
            failures=0
            problem_set delivery
        fi
    done
}

# ---- keepalived ----

# A failed check only lowers the priority, so some host holds the address even if no host can reach the proxy.
# A packet with a TTL of 1 is not forwarded by another host, so it reaches only a proxy on this host.
# socat limits the time to connect. The longer timeout gives an overloaded host time to start socat.
# When a partition ends, two hosts announce the address, and an ARP cache can keep the one that then yields. The holder
# therefore repeats its announcement every second.
config_print() {
    local connect
    connect="$(command -v socat) -lf /dev/null -u /dev/null TCP4:$host_address:$PROXY_PORT,connect-timeout=0.8"
    cat <<CONFIG
global_defs {
    script_user root
    enable_script_security
    vrrp_version 3
    vrrp_notify_fifo $run/states
    vrrp_garp_master_refresh 1
    max_auto_priority -1
}
vrrp_script proxy_reachable {
    script "$connect,ttl=64"
    timeout 5
    weight 50
    fall 3
}
vrrp_script proxy_local {
    script "$connect,ttl=1"
    timeout 5
    weight 50
    fall 3
}
vrrp_instance floating_ip {
    interface $vrrp_interface
    virtual_router_id $router_id
    priority 100
    virtual_ipaddress {
        $FLOATING_IP/32 dev $interface
    }
    track_script {
        proxy_reachable
        proxy_local
    }
CONFIG
    if ((${#peers[@]})); then
        printf '%s\n' "unicast_src_ip $vrrp_address" 'unicast_peer {' "${peers[@]}" '}'
    fi
    echo '}'
}

# Follows the state changes that keepalived reports, as lines such as: INSTANCE "floating_ip" MASTER 200
keepalived_run() {
    local state states holds=false
    config_print >"$run/keepalived.conf"
    mkfifo "$run/states"
    exec {states}<>"$run/states"
    keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$run/keepalived.conf" \
        --pid "$run/keepalived.pid" --vrrp_pid "$run/vrrp.pid" &
    keepalived=$!
    trap 'kill "$keepalived"' TERM INT
    while kill -0 "$keepalived" 2>/dev/null; do
        if read -r -t 1 -u "$states" _ _ state _; then
            ready_report
            case $state in
            MASTER) holds=true ;;
            BACKUP | FAULT | STOP)
                holds=false
                address_release
                ;;
            esac
        fi
        if $holds; then address_hold; fi
    done
    wait "$keepalived"
}

# ---- the hook ----

# hook_call [--check]: after a failure, `reason` has the last line of the hook's error output.
hook_call() {
    local status=0 errors=$run/errors$BASHPID
    timeout --foreground 30 "$FLOATING_HOOK" "$@" "$FLOATING_IP" "$host_address" "$interface" 2>"$errors" || status=$?
    cat "$errors" >&2
    reason=$(tail -n 1 "$errors")
    : "${reason:=the hook failed with status $status}"
    rm -f "$errors"
    return $status
}

# A host that is cut off may still run an old proxy. It must not take the address back from the replacement.
reaches_majority() {
    local peer error reached=1 hosts=$((${#peers[@]} + 1))
    for peer in "${peers[@]}"; do
        ((2 * reached <= hosts)) || break
        if error=$(socat -u /dev/null "TCP4:$peer:$PROXY_PORT,connect-timeout=0.8" 2>&1) ||
            [[ $error == *refused* ]]; then
            ((++reached))
        fi
    done
    ((2 * reached > hosts))
}

# The hook also runs after it has succeeded, because a late request from the previous holder can undo its work.
hook_repeat() {
    local successes=0 due_s=$SECONDS options
    while :; do
        options=()
        if [[ $FLOATING_MODE == hook ]] && ((successes >= 2)) && ! reaches_majority; then options=(--check); fi
        if [[ ${options[*]} && ${FLOATING_HOOK_CHECK:-} != true ]] || hook_call "${options[@]}"; then
            problem_set hook
            sleep $((++successes == 1 ? 5 : 30))
            due_s=$SECONDS
        else
            echo "floating-ip: $FLOATING_HOOK failed with status $?; retrying in 2 s" >&2 || true
            ((SECONDS - due_s < 5)) || problem_set hook "$reason"
            sleep 2
        fi
    done
}

# Verifies that this host could take the address. Clouds limit the request rate, so a success lasts for 10 minutes.
hook_check_repeat() {
    local pause_s
    while :; do
        if hook_call --check || hook_call --check; then
            problem_set check
            pause_s=600
        else
            problem_set check "$reason"
            pause_s=60
        fi
        touch "$run/checked"
        sleep $pause_s
    done
}

# job_start FUNCTION: the job gets its own process group, so that its children can be stopped with it.
job_start() {
    set -m
    "$1" &
    set +m
}

hook_stop() {
    [[ $hook_group ]] || return 0
    kill -- "-$hook_group" || true
    hook_group=
    problem_set hook &
}

# ---- the address ----

address_renew() {
    ip address replace "$FLOATING_IP/32" dev "$interface" valid_lft $lifetime_s preferred_lft $lifetime_s
}

address_hold() {
    address_renew
    [[ $FLOATING_HOOK && -z $hook_group ]] || return 0
    job_start hook_repeat
    hook_group=$!
}

address_release() {
    hook_stop
    ip address delete "$FLOATING_IP/32" dev "$interface" 2>/dev/null || true # keepalived has usually removed it.
}

# The cloud delivers to the previous holder until the next one has called the hook. That host therefore keeps the
# address while no proxy runs, and for a few seconds after the proxy has appeared elsewhere.
proxy_follow() {
    local holds=false misses=0 remote=0
    trap 'exit 0' TERM INT
    ready_report
    while :; do
        if proxy_accepts "$host_address" 1; then
            $holds || echo "floating-ip: the proxy runs on this host, which takes $FLOATING_IP" || true
            holds=true misses=0 remote=0
            address_hold
        elif $holds; then
            address_renew
            ((++misses < 3)) || hook_stop
            if proxy_accepts "$host_address" && ((++remote >= 4)); then
                holds=false
                address_release
            fi
        fi
        sleep 0.5
    done
}

# A deployment waits for the result of the first credential check, but does not depend on it.
ready_await() {
    until [[ -e $run/checked || ${FLOATING_HOOK_CHECK:-} != true ]]; do sleep 0.2; done
    touch "$ready_file"
}

ready_report() {
    $ready_reported || job_start ready_await
    ready_reported=true
}

clean_up() {
    local job
    # Without VRRP no other host takes over, so the address's lifetime bridges the time until the next copy starts.
    [[ $FLOATING_MODE == hook ]] || address_release
    for job in $(jobs -p); do kill -- "-$job" 2>/dev/null || kill "$job" 2>/dev/null || true; done
    rm -rf "$run"
}

settings_read
mkdir -p "$(dirname "$ready_file")"
if [[ $FLOATING_MODE == vrrp && ${listed[*]} && -z $vrrp_address ]]; then
    # This host would receive no advertisements, and would claim the address although another host has it.
    echo "floating-ip: this host ($host_address) is not in FLOATING_PEERS, so it will not hold $FLOATING_IP"
    touch "$ready_file"
    exec sleep infinity
fi

run=$(mktemp -d /dev/shm/floating-ip.XXXXXX)
hook_group='' ready_reported=false
trap clean_up EXIT
[[ $FLOATING_HOOK ]] || job_start delivery_watch
[[ ${FLOATING_HOOK_CHECK:-} != true ]] || job_start hook_check_repeat
if [[ $FLOATING_MODE == hook ]]; then proxy_follow; else keepalived_run; fi
