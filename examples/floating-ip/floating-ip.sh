#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Configures and runs keepalived, which elects the host that holds FLOATING_IP. See docs/FLOATING-IP.md.
set -euo pipefail

run=/run/floating-ip
# keepalived cannot remove the address if it is killed. The address therefore gets a lifetime, which this script renews
# every second, and after which the kernel removes it.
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
    local assigned peer
    is_ipv4 "${FLOATING_IP:-}" || fail "invalid FLOATING_IP '${FLOATING_IP:-}': expected an IPv4 address without a prefix"
    is_between "${PROXY_PORT:=80}" 1 65535 || fail "invalid PROXY_PORT '$PROXY_PORT': expected 1 to 65535"
    router_id=${FLOATING_ROUTER_ID:-$((${FLOATING_IP##*.} ? ${FLOATING_IP##*.} : 255))}
    is_between "$router_id" 1 255 || fail "invalid FLOATING_ROUTER_ID '$router_id': expected 1 to 255"
    [[ -z ${FLOATING_HOOK:=} || -x $FLOATING_HOOK ]] || fail "FLOATING_HOOK '$FLOATING_HOOK' is not an executable file"

    interface=${FLOATING_INTERFACE:-$(interface_find)}
    [[ $interface ]] || fail "this host has no route to $FLOATING_IP: set FLOATING_INTERFACE"
    assigned=$(ip -4 -o address show dev "$interface" scope global | awk '{ print $4 }') ||
        fail "interface '$interface' not found: check FLOATING_INTERFACE"
    # Only a /32 address can be left over from an earlier run. Removing any other would disconnect the host.
    own=$(grep -vxF "$FLOATING_IP/32" <<<"$assigned" | cut -d / -f 1) || true
    [[ $own ]] || fail "interface $interface has no IPv4 address other than $FLOATING_IP: check FLOATING_INTERFACE"
    ! grep -qxF "$FLOATING_IP" <<<"$own" || fail "$FLOATING_IP belongs to this host: set FLOATING_IP to an unused address"

    IFS=', ' read -ra listed <<<"${FLOATING_PEERS:-}"
    host_address=${own%%$'\n'*} peers=()
    for peer in "${listed[@]}"; do
        is_ipv4 "$peer" || fail "invalid address '$peer' in FLOATING_PEERS: expected IPv4 addresses"
        if grep -qxF "$peer" <<<"$own"; then
            host_address=$peer
        else
            peers+=("$peer")
        fi
    done
}

# A failed check only lowers the priority, so some host holds the address even if no host can reach the proxy.
# A packet with a TTL of 1 is not forwarded by another host, so it reaches only a proxy on this host.
# When a partition ends, two hosts announce the address, and an ARP cache can keep the one that then yields. The holder
# therefore repeats its announcement every second.
config_print() {
    local connect="/usr/bin/socat -lf /dev/null -u /dev/null TCP4:$host_address:$PROXY_PORT,connect-timeout=0.8"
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
    weight 50
    fall 3
}
vrrp_script proxy_local {
    script "$connect,ttl=1"
    weight 50
    fall 3
}
vrrp_instance floating_ip {
    interface $interface
    virtual_router_id $router_id
    priority 100
    virtual_ipaddress {
        $FLOATING_IP/32
    }
    track_script {
        proxy_reachable
        proxy_local
    }
CONFIG
    if ((${#peers[@]})); then
        printf '%s\n' "unicast_src_ip $host_address" 'unicast_peer {' "${peers[@]}" '}'
    fi
    echo '}'
}

# The hook also runs after it has succeeded, because a late request from the previous holder can undo its work.
hook_repeat() {
    local pause_s=5
    while :; do
        if timeout --foreground 30 "$FLOATING_HOOK" "$FLOATING_IP" "$host_address" "$interface"; then
            sleep "$pause_s"
            pause_s=30
        else
            echo "floating-ip: $FLOATING_HOOK failed with status $?; retrying in 2 s" >&2
            sleep 2
        fi
    done
}

address_hold() {
    ip address replace "$FLOATING_IP/32" dev "$interface" valid_lft $lifetime_s preferred_lft $lifetime_s
    if [[ $FLOATING_HOOK && -z $hook_group ]]; then
        set -m # The hook gets its own process group, so that its children can be stopped with it.
        hook_repeat &
        hook_group=$!
        set +m
    fi
}

address_release() {
    [[ -z $hook_group ]] || kill -- "-$hook_group" || true
    hook_group=
    ip address delete "$FLOATING_IP/32" dev "$interface" 2>/dev/null || true # keepalived has usually removed it.
}

# Follows the state changes that keepalived reports, as lines such as: INSTANCE "floating_ip" MASTER 200
states_follow() {
    local state holds=false
    while kill -0 "$keepalived" 2>/dev/null; do
        if read -r -t 1 -u "$states" _ _ state _; then
            touch $run/ready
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
}

settings_read
mkdir -p $run
if ((${#listed[@]} > 0 && ${#listed[@]} == ${#peers[@]})); then
    # This host would receive no advertisements, and would claim the address although another host has it.
    echo "floating-ip: this host ($host_address) is not in FLOATING_PEERS, so it will not hold $FLOATING_IP"
    touch $run/ready
    exec sleep infinity
fi

config_print >$run/keepalived.conf
mkfifo $run/states
exec {states}<>$run/states
hook_group=
keepalived --dont-fork --log-console --no-syslog --vrrp --use-file $run/keepalived.conf &
keepalived=$!
trap 'kill "$keepalived"' TERM INT
trap address_release EXIT
states_follow
wait "$keepalived"
