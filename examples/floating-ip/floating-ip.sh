#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Keeps FLOATING_IP on a host that runs the proxy. See docs/reference/FLOATING-ADDRESS.md. In the mode `vrrp`,
# keepalived elects the holder. In the mode `hook`, the proxy's host takes the address and tells the cloud. If several
# hosts run the proxy (FLOATING_EVERY_HOST), they first elect one of them over TCP.
set -euo pipefail

ready_file=${FLOATING_READY_FILE:-/run/floating-ip/ready}
# keepalived cannot remove the address if it is killed. The address therefore gets a lifetime, which this script renews
# every second, and after which the kernel removes it. Conclave never takes such an address for the host's own.
lifetime_s=5
handover_port=112
vrrp_protocol=112
every_host=false
[[ ${FLOATING_EVERY_HOST:-} != true ]] || every_host=true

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
    election_port=${FLOATING_ELECTION_PORT:-112} # Tenants cannot publish or bind a port below 1024.
    is_between "$election_port" 1 65535 || fail "invalid FLOATING_ELECTION_PORT '$election_port': expected 1 to 65535"
    router_id=${FLOATING_ROUTER_ID:-$((${FLOATING_IP##*.} ? ${FLOATING_IP##*.} : 255))}
    is_between "$router_id" 1 255 || fail "invalid FLOATING_ROUTER_ID '$router_id': expected 1 to 255"
    [[ -z ${FLOATING_HOOK:=} || -x $FLOATING_HOOK ]] || fail "FLOATING_HOOK '$FLOATING_HOOK' is not an executable file"
    case ${FLOATING_MODE:=vrrp} in
    vrrp) programs+=(keepalived) ;;
    hook) [[ $FLOATING_HOOK ]] || fail "FLOATING_MODE hook requires FLOATING_HOOK" ;;
    *) fail "invalid FLOATING_MODE '$FLOATING_MODE': expected vrrp or hook" ;;
    esac
    if $every_host && [[ $FLOATING_MODE == hook && -z ${FLOATING_PEERS:-} ]]; then
        fail "FLOATING_MODE hook with FLOATING_EVERY_HOST requires FLOATING_PEERS"
    fi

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

# ---- a proxy on every host ----

# Keeps the file `serves` while this host has a working proxy, from the second successful check to the second failed
# one. A timeout takes longer than a refusal, which gives an overloaded host more time. A proxy that is about to stop
# does not count, so the address leaves while it still accepts connections. The agent reports that with a file.
proxy_watch() {
    local now before=false
    while :; do
        now=false
        if [[ -e ${MESOS_SANDBOX:-$run}/floating-ip.drain ]]; then
            handover_announce
        elif proxy_accepts "$host_address" 1; then
            now=true
        fi
        if $now && $before; then
            : >"$run/serves"
        elif ! $now && ! $before && [[ -e $run/serves ]]; then
            rm "$run/serves"
        fi
        [[ $FLOATING_MODE != vrrp ]] || priority_update
        before=$now
        sleep 0.25
    done
}

peer_serves() {
    local peer found
    read -r found < <(for peer in "${peers[@]}"; do proxy_accepts "$peer" && echo "$peer" 2>/dev/null & done)
    [[ $found ]]
}

# Prints a number from 0 to 40, which spreads the peers evenly in the order of their addresses.
seniority_print() {
    local LC_ALL=C peer lower=0
    for peer in "${peers[@]}"; do [[ $peer > $vrrp_address ]] || ((++lower)); done
    echo $((${#peers[@]} ? 40 * lower / ${#peers[@]} : ${host_address##*.} % 41))
}

# Writes what keepalived adds to its priority. The holder's bonus prevents a returning host from taking the address.
# After a partition, both sides have a holder, and the one that has reached a majority keeps the address.
# Backups differ in priority, or they would all take the address at once, and most would lose their first connections.
# A holder without a proxy resigns (-254), because the others would otherwise wait for three advertisements.
priority_update() {
    local bonus=0
    if [[ -e $run/serves ]]; then
        bonus=$((100 + ${seniority:=$(seniority_print)}))
        if [[ -e $run/holds ]]; then bonus=145; fi
        if [[ -e $run/holds && -e $run/majority ]]; then bonus=150; fi
    elif [[ -e $run/holds ]] && ! proxy_accepts "$host_address" && peer_serves; then
        bonus=-254
    fi
    [[ $bonus == "${written_bonus:-0}" ]] || echo "$bonus" >"$run/priority"
    written_bonus=$bonus
}

# It takes two successes, so that a holder whose partition has just ended first receives the other one's advertisement.
majority_watch() {
    local successes=0
    while sleep 1; do
        if [[ -e $run/holds ]] && reaches_majority; then ((++successes)); else successes=0; fi
        if ((successes >= 2)); then : >"$run/majority"; else rm -f "$run/majority"; fi
    done
}

# ---- planned moves ----
#
# A holder that is about to give up the address says so in a broadcast. For the next 30 seconds, the new holder passes
# it the TCP packets of connections that it does not know. The previous holder needs neither the address nor this script
# to serve them, because its kernel still translates their packets for the proxy. A failed host announces nothing, so
# its connections are reset at once. Clouds drop packets with an address that they have moved, so a hook disables this.

hands_over() { $every_host && [[ $FLOATING_MODE == vrrp && -z $FLOATING_HOOK ]]; }

# address_hex FORMAT: prints each byte of the floating address.
address_hex() {
    local octets
    IFS=. read -ra octets <<<"$FLOATING_IP"
    # shellcheck disable=SC2059 # The format is the argument.
    printf "$1" "${octets[@]}"
}

# The announcement contains the address. It comes from a privileged port, so a tenant cannot send it.
# A packet that the previous holder does not know either comes back with a TTL of 2, and then gets its reset.
handover_rules_print() {
    cat <<RULES
table ip floating_ip_${run##*.} {
    flags owner
    map previous { type iface_index : ipv4_addr; flags dynamic, timeout; timeout 30s; size 64; }
    chain note { delete @previous { iif : ip saddr }; update @previous { iif : ip saddr }; }
    chain pass { ip ttl set 4; dup to iif map @previous device "$interface"; drop; }
    chain unknown { iif @previous ip ttl > 2 fib daddr type local goto pass; }
    chain handover {
        type filter hook prerouting priority -150
        iifname != "$interface" accept
        ip daddr 255.255.255.255 ip saddr != $host_address udp sport $handover_port @th,64,32 0x$(address_hex %02x) goto note
        ip daddr $FLOATING_IP tcp flags & syn == 0 ct state new,invalid goto unknown
    }
}
RULES
}

# The table belongs to the nft process, which ends with this script, so not even a kill leaves it behind. Its
# name is unique, because the previous copy may still be stopping.
handover_listen() {
    hands_over || return 0
    if handover_rules_print >"$run/handover.nft" && nft --check --file "$run/handover.nft"; then
        exec {nft_input}> >(HOME=$run exec nft --interactive >/dev/null)
        echo "include \"$run/handover.nft\"" >&"$nft_input"
    else
        echo "floating-ip: cannot add the nftables rules, so a move to this host will reset open connections" >&2
    fi
}

handover_announce() {
    local target=UDP4-DATAGRAM:255.255.255.255:$handover_port,broadcast,so-bindtodevice=$interface
    hands_over && [[ -e $run/holds ]] || return 0
    for _ in 1 2; do
        printf %b "$(address_hex '\\x%02x')" | socat -u - "$target,bind=$host_address:$handover_port,reuseaddr" || true
    done
}

# ---- keepalived ----

# A failed check only lowers the priority, so some host holds the address even if no host can reach the proxy.
# A packet with a TTL of 1 is not forwarded by another host, so it reaches only a proxy on this host.
# socat limits the time to connect. The longer timeout gives an overloaded host time to start socat.
# When a partition ends, two hosts announce the address, and an ARP cache can keep the one that then yields. The holder
# therefore repeats its announcement every second.
# Backups adopt the holder's interval. Until then, three of their own intervals must exceed the longest usual one, which
# is 1 second, or a restarted copy would take the address during an update.
# config_print [INTERVAL]
config_print() {
    local connect interval_s=1 tracked='track_script {\nproxy_reachable\nproxy_local\n}'
    connect="$(command -v socat) -lf /dev/null -u /dev/null TCP4:$host_address:$PROXY_PORT,connect-timeout=0.8"
    if $every_host; then interval_s=0.5 tracked='track_file {\nproxy\n}'; fi
    cat <<CONFIG
global_defs {
    script_user root
    enable_script_security
    vrrp_version 3
    vrrp_notify_fifo $run/states
    vrrp_garp_master_refresh 1
    max_auto_priority -1
}
CONFIG
    if $every_host; then
        printf '%s\n' 'track_file proxy {' "file $run/priority" '}'
    else
        cat <<CONFIG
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
CONFIG
    fi
    cat <<CONFIG
vrrp_instance floating_ip {
    interface $vrrp_interface
    virtual_router_id $router_id
    priority 100
    advert_int ${1:-$interval_s}
    virtual_ipaddress {
        $FLOATING_IP/32 dev $interface
    }
CONFIG
    printf '%b\n' "$tracked"
    if ((${#peers[@]})); then
        printf '%s\n' "unicast_src_ip $vrrp_address" 'unicast_peer {' "${peers[@]}" '}'
    fi
    echo '}'
}

# In an update that adds this host, the holder does not advertise to it before its own copy is replaced. keepalived
# would take that silence for a failure, so it starts only once the holder is heard or the address does not respond.
holder_await() {
    local since_s=$SECONDS
    ((${#peers[@]})) || return 0
    while proxy_accepts "$FLOATING_IP" || proxy_accepts "$FLOATING_IP"; do
        ! timeout 1.2 socat -u "IP4-RECVFROM:$vrrp_protocol,bind=$vrrp_address" /dev/null || break
        ready_report
        if ((SECONDS - since_s >= 60)) && [[ ! -s $run/holder.problem ]]; then
            problem_set holder "the holder's VRRP packets do not arrive; allow IP protocol 112 in the firewall" &
        fi
        sleep 0.2
    done
    problem_set holder &
}

proxy_stays() { [[ ! -e ${MESOS_SANDBOX:-$run}/floating-ip.drain ]] && proxy_accepts "$host_address" 1; }

# A holder that stops beside a working proxy is usually being updated, so it leaves the address to this host's next
# copy. It advertises a long interval, three of which the backups then wait, and kills keepalived before that can
# resign. The wait for that advertisement also gives the agent time to report a drain. Fails if the holder must resign.
keepalived_suspend() {
    proxy_stays && config_print 2.5 >"$run/keepalived.conf" && kill -HUP "$keepalived" || return 1
    sleep 1.5
    proxy_stays && [[ $(ip -4 -o address show to "$FLOATING_IP/32") ]] || return 1
    disown "$keepalived"
    kill -STOP "$keepalived" # It would restart its child.
    kill -KILL "$(<"$run/vrrp.pid")" "$keepalived"
    lifetime_s=7 address_renew
    handover_announce # in case no copy follows
}

# Follows the state changes that keepalived reports, as lines such as: INSTANCE "floating_ip" MASTER 200
# keepalived starts as a backup, so a copy that has inherited the address keeps it for the length of an election.
keepalived_run() {
    local state states has_state=false holds=false stops=false inherits_until_s=0
    config_print >"$run/keepalived.conf"
    if [[ $(ip -4 -o address show to "$FLOATING_IP/32") ]] && proxy_stays; then
        inherits_until_s=$((SECONDS + 6))
        : >"$run/serves"
        address_renew
    else
        holder_await
    fi
    if $every_host; then
        echo 0 >"$run/priority"
        job_start proxy_watch
        job_start majority_watch
    fi
    handover_listen
    mkfifo "$run/states"
    exec {states}<>"$run/states"
    keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$run/keepalived.conf" \
        --pid "$run/keepalived.pid" --vrrp_pid "$run/vrrp.pid" &
    keepalived=$!
    # The trap only wakes the loop. A subshell that it started during `read -t` could hang in Bash 5.2.
    trap 'stops=true; echo >&"$states"' TERM INT
    while kill -0 "$keepalived" 2>/dev/null; do
        if $stops; then
            stops=false
            if $holds && keepalived_suspend; then
                is_suspended=true
                return
            fi
            handover_announce
            kill "$keepalived" || true
        fi
        if read -r -t 1 -u "$states" _ _ state _; then
            case $state in
            MASTER) holds=true inherits_until_s=0 ;;
            BACKUP | FAULT | STOP) holds=false ;;
            esac
            has_state=true
        fi
        if $holds; then
            address_hold
        elif ((SECONDS < inherits_until_s)); then
            address_renew
            continue
        elif [[ -e $run/holds ]]; then
            address_release
        fi
        if $has_state; then ready_report; fi
    done
    wait "$keepalived"
}

# ---- the hook ----

# hook_call [--check]: after a failure, `reason` has the last line of the hook's error output.
hook_call() {
    local status=0 errors=$run/errors$BASHPID
    timeout --foreground 30 "$FLOATING_HOOK" "$@" "$FLOATING_IP" "$host_address" "$interface" 2>"$errors" || status=$?
    ((status != 124)) || echo "the hook timed out after 30 seconds" >>"$errors"
    cat "$errors" >&2
    reason=$(tail -n 1 "$errors")
    : "${reason:=the hook failed with status $status}"
    rm -f "$errors"
    return $status
}

# The first start of a version on a host is its trial: if the hook fails, the copy exits. The masters then roll the
# update back, whether or not a client is waiting. Later starts only report the failure, because a host that the cloud
# already delivers to must keep the address. The record is lost in a reboot, which can cost one more restart.
trial_begin() {
    local record
    is_trial=false
    [[ $FLOATING_HOOK && ${FLOATING_TRIALS:-} && ${CONCLAVE_SERVICE_VERSION:-} ]] || return 0
    record=$({ echo "$CONCLAVE_SERVICE_VERSION $FLOATING_IP $host_address" && cat "$FLOATING_SECRETS"/*; } | sha256sum)
    if (umask 077 && mkdir -p "$FLOATING_TRIALS" && mkdir "$FLOATING_TRIALS/${record%% *}") 2>/dev/null; then
        is_trial=true
    fi
    trap 'fail "the hook does not work: $(<"$run/trial")"' USR1
}

# trial_fail REASON: ends the copy, unless it is too late to roll an update back.
trial_fail() {
    $is_trial && ((SECONDS < 90)) || return 0
    echo "$1" >"$run/trial"
    kill -USR1 $$
    exit 1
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
        if [[ $FLOATING_MODE == hook ]] && ! $every_host && ((successes >= 2)) && ! reaches_majority; then
            options=(--check)
        fi
        if [[ ${options[*]} && ${FLOATING_HOOK_CHECK:-} != true ]] || hook_call "${options[@]}"; then
            touch "$run/assigned" "$run/proven"
            echo >"${MESOS_SANDBOX:-$run}/floating-ip.assigned" || true # `conclave proxy up` waits for this file.
            problem_set hook
            sleep $((++successes == 1 ? 5 : 30))
            due_s=$SECONDS
        else
            echo "floating-ip: $FLOATING_HOOK failed with status $?; retrying in 2 s" >&2 || true
            if ((SECONDS - due_s >= 5)); then
                [[ -e $run/proven ]] || trial_fail "$reason"
                problem_set hook "$reason"
            fi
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
            [[ -e $run/checked ]] || trial_fail "$reason"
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
    : >"$run/holds"
    ip address replace "$FLOATING_IP/32" dev "$interface" valid_lft "$lifetime_s" preferred_lft "$lifetime_s"
}

address_hold() {
    address_renew
    [[ $FLOATING_HOOK && -z $hook_group ]] || return 0
    job_start hook_repeat
    hook_group=$!
}

address_release() {
    hook_stop
    rm -f "$run/holds"
    ip address delete "$FLOATING_IP/32" dev "$interface" 2>/dev/null || true # keepalived has usually removed it.
}

# The cloud delivers to the previous holder until the next one has called the hook. That host therefore keeps the
# address while no proxy runs, and for a few seconds after the proxy has appeared elsewhere.
proxy_follow() {
    local holds=false misses=0 remote=0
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
        ready_report
        sleep 0.5
    done
}

# ---- the election of the mode `hook` ----
#
# Every host serves the line "RANK TERM FOLLOWS ADDRESS" on the election port, and reads those of its peers. The host
# with the highest rank, then term, then address wins. FOLLOWS is 1 if it sees another host that calls the hook.
#
#   0  has no working proxy
#   1  is a candidate
#   2  has won, and is calling the hook
#   3  is a candidate that the cloud may still deliver to, for example after a restart of this script
#   4  is such a host that has won again
#   5  has called the hook successfully
#
# A host never starts to call the hook while it or a peer sees a host that does, so a returning host changes nothing.

calls_hook() { [[ $1 == [245]* ]]; }

# Sets `now_cs` to the hundredths of a second since boot.
clock_read() {
    read -r now_cs _ </proc/uptime
    now_cs=$((10#${now_cs/./}))
}

election_serve() {
    while :; do
        socat -U "TCP4-LISTEN:$election_port,bind=$vrrp_address,reuseaddr,fork,backlog=128" "OPEN:$run/vote" || true
        sleep 1
    done
}

# Prints "PEER VOTE", "PEER restarts" if only its proxy responds, "PEER refuses", or nothing.
vote_fetch() {
    local vote
    vote=$(socat -T 0.5 -u "TCP4:$1:$election_port,connect-timeout=0.5" - 2>&1) || true
    if [[ $vote =~ ^[0-5]\ [0-9]{9}\ [01]\ [0-9.]+$ ]]; then
        echo "$1 $vote"
    elif [[ $vote == *refused* ]]; then
        if calls_hook "${votes[$1]:-}" && proxy_accepts "$1"; then echo "$1 restarts"; else echo "$1 refuses"; fi
    fi
}

# votes_refresh PEER...: a vote remains valid for 1.5 seconds without a response. That of a holder whose copy has
# stopped beside a working proxy remains valid for 2 seconds, which bridges an update.
votes_refresh() {
    local peer vote
    while read -r peer vote; do
        clock_read
        case $vote in
        restarts) valid_until[$peer]=$((heard[$peer] + 200)) ;;
        refuses) votes[$peer]="0 000000000 0 $peer" valid_until[$peer]=$((now_cs + 150)) ;;
        *) votes[$peer]=$vote heard[$peer]=$now_cs valid_until[$peer]=$((now_cs + 150)) ;;
        esac
    done < <(for peer; do vote_fetch "$peer" & done)
    clock_read
    for peer in "${!votes[@]}"; do ((now_cs < valid_until[$peer])) || unset "votes[$peer]"; done
}

# Sets `best` to the highest "RANK TERM ADDRESS" of a peer, `claimant` to a peer that calls the hook, `is_followed` to
# whether a peer sees such a host, and `surplus` to the number of reachable hosts minus that of the others.
votes_count() {
    local peer rank peer_term follows
    best='' claimant='' is_followed=false surplus=$((2 * (${#votes[@]} + 1) - ${#peers[@]} - 1))
    for peer in "${!votes[@]}"; do
        read -r rank peer_term follows _ <<<"${votes[$peer]}"
        if [[ "$rank $peer_term $peer" > $best ]]; then best="$rank $peer_term $peer"; fi
        if calls_hook "$rank"; then claimant=$peer; fi
        if ((follows)); then is_followed=true; fi
        if ((10#$peer_term > latest_term)); then latest_term=$((10#$peer_term)); fi
    done
}

rank_update() {
    rank=$((1 + has_won + 2 * is_delivered))
    if ((has_won)) && [[ -e $run/assigned ]]; then rank=5 is_delivered=1; fi
    [[ -e $run/serves ]] || rank=0
    printf -v own '%d %09d' $rank $term
}

# Exactly half of the hosts cannot tell a failure from a partition, so they take only an address that does not respond.
may_win() {
    ((rank > 0 && surplus >= 0)) && [[ -z $claimant && $best < "$own $vrrp_address" ]] && ! $is_followed || return 1
    ((surplus > 0)) || { ((!is_delivered)) && ! proxy_accepts "$FLOATING_IP"; }
}

# election_decide ASKED_ALL
election_decide() {
    rank_update
    if ((has_won)) && { ((rank == 0 || surplus < 0)) || [[ $best > "$own $vrrp_address" ]]; }; then
        echo "floating-ip: this host no longer moves $FLOATING_IP" || true
        has_won=0
    elif ((!has_won)) && $1 && may_win; then
        echo "floating-ip: this host was elected, and takes $FLOATING_IP" || true
        rm -f "$run/assigned"
        has_won=1 term=$((latest_term + 1)) latest_term=$term
    fi
    # The cloud delivers to the previous holder until the hook of the next one has succeeded.
    if ((!has_won)) && [[ $best == 5* ]]; then is_delivered=0; fi
    rank_update
}

election_apply() {
    local follows=0
    # Another claimant may have called its hook last, so the winner calls its own again when that host yields.
    if [[ $previous_claimant && -z $claimant ]]; then hook_stop; fi
    previous_claimant=$claimant
    if ((has_won && (surplus > 0 || rank < 5))); then
        address_hold
    elif ((is_delivered)); then
        hook_stop
        address_renew
    elif [[ -e $run/holds ]]; then
        address_release
    fi
    [[ -z $claimant ]] || follows=1
    echo "$own $follows $vrrp_address" 1<>"$run/vote" # The length is constant, so a reader never sees a partial line.
}

election_run() {
    local LC_ALL=C
    local -A votes=() heard=() valid_until=()
    local has_won=0 term=0 latest_term=0 rank own best claimant='' previous_claimant='' is_followed
    local surplus now_cs begun_cs asks_all=true majority_s=$SECONDS
    is_delivered=0
    if [[ $(ip -4 -o address show to "$FLOATING_IP/32") ]]; then
        is_delivered=1
        address_renew
    fi
    if proxy_accepts "$host_address" 1; then : >"$run/serves"; fi
    job_start proxy_watch
    rank_update
    echo "$own 0 $vrrp_address" >"$run/vote"
    job_start election_serve
    while :; do
        clock_read
        begun_cs=$now_cs
        if $asks_all; then votes_refresh "${peers[@]}"; else votes_refresh "$claimant"; fi
        votes_count
        election_decide $asks_all
        election_apply
        ready_report
        # While the holder responds, the other hosts ask only that one.
        asks_all=true
        if [[ $claimant ]] && ((!has_won && ${heard[$claimant]} >= begun_cs)); then asks_all=false; fi
        if ((surplus >= 0)) || [[ $claimant ]]; then
            if [[ -s $run/election.problem ]]; then problem_set election & fi
            majority_s=$SECONDS
        elif ((SECONDS - majority_s >= 10)) && [[ ! -s $run/election.problem ]]; then
            problem_set election "most peers are unreachable at TCP port $election_port; check the firewall" &
        fi
        ((now_cs - begun_cs >= 50)) || sleep 0.3
    done
}

# ---- main ----

# A deployment waits for the result of the first credential check. In a trial, it also waits for the holder's hook.
ready_await() {
    until [[ -e $run/checked || ${FLOATING_HOOK_CHECK:-} != true ]]; do sleep 0.2; done
    while $is_trial && ((SECONDS < 45)) && [[ -e $run/holds && ! -e $run/proven ]]; do sleep 0.2; done
    touch "$ready_file"
}

ready_report() {
    $ready_reported || job_start ready_await
    ready_reported=true
}

clean_up() {
    local job
    trap '' USR1
    # Unless it is released, the address's lifetime bridges the time until the next copy or another host takes over.
    if $is_suspended; then
        :
    elif [[ $FLOATING_MODE == vrrp ]] || { $every_host && [[ ${is_delivered:-1} == 0 ]]; }; then
        address_release
    elif $every_host && [[ -e $run/holds ]]; then
        lifetime_s=9 address_renew || true # In a drain, the proxy serves until the next holder's hook has succeeded.
    fi
    for job in $(jobs -p); do kill -- "-$job" 2>/dev/null || kill "$job" 2>/dev/null || true; done
    rm -rf "$run"
}

settings_read
mkdir -p "$(dirname "$ready_file")"
if [[ ($FLOATING_MODE == vrrp || $every_host == true) && ${listed[*]} && -z $vrrp_address ]]; then
    # This host would receive no advertisements, and would claim the address although another host has it.
    echo "floating-ip: this host ($host_address) is not in FLOATING_PEERS, so it will not hold $FLOATING_IP"
    touch "$ready_file"
    exec sleep infinity
fi

run=$(mktemp -d /dev/shm/floating-ip.XXXXXX)
hook_group='' ready_reported=false is_suspended=false
trap clean_up EXIT
trap 'exit 0' TERM INT
trial_begin
[[ $FLOATING_HOOK ]] || job_start delivery_watch
[[ ${FLOATING_HOOK_CHECK:-} != true ]] || job_start hook_check_repeat
case $FLOATING_MODE:$every_host in
hook:false) proxy_follow ;;
hook:true) election_run ;;
vrrp:*) keepalived_run ;;
esac
