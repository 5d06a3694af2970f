#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# openstack.sh [--check] FLOATING_IP HOST_ADDRESS INTERFACE: associates an OpenStack floating IP with this host's port,
# unless it is already associated. --check only authenticates and finds both. The credential and the token never appear
# on a command line.
set -euo pipefail
shopt -s inherit_errexit
check=false
if [[ $1 == --check ]]; then
    check=true
    shift
fi
floating_ip=$1 host_address=$2 interface=$3

fail() {
    echo "openstack: ${*//$'\n'/ }" >&2
    exit 1
}

# request API URL FILTER [CURL_OPTION...]: sets `headers`, and `values` to the array that this jq filter makes of the
# body. Each response gets only one jq process, because jq 1.6 is slow to start, and a busy host gives a task little CPU.
request() {
    local api="the $1 API" response status body lines message
    response=$(curl --silent --show-error --max-time 10 --include --write-out '%{http_code}' \
        --header 'Content-Type: application/json' "${@:4}" "$2" 2>&1) ||
        fail "no response from $api: $(grep -ao -m 1 'curl: .*' <<<"$response")"
    status=${response: -3} response=${response%???}
    headers=${response%$'\r\n\r\n'*} body=${response##*$'\r\n\r\n'}
    if [[ $status == 2?? ]]; then
        lines=$(jq -crs --arg host "$host_address" "select(length == 1)[0] | $3 | .[]" <<<"$body" 2>/dev/null) || true
        [[ $lines ]] || fail "$api returned an empty or invalid response (HTTP $status)"
        mapfile -t values <<<"$lines"
        return
    fi
    message=$(jq -r '(.NeutronError // .error).message // empty' <<<"$body" 2>/dev/null) || true
    case $1:$status in
    Identity:401) fail "$api rejected the application credential (HTTP 401): check its ID and secret" ;;
    Identity:404) fail "$api returned HTTP 404: check OS_AUTH_URL and the credential's ID${message:+: $message}" ;;
    *:429) fail "the rate limit of $api is exceeded (HTTP 429): try again later" ;;
    *:5??) fail "$api is unavailable (HTTP $status): ${message:-try again later}" ;;
    *) fail "$api returned HTTP $status${message:+: $message}" ;;
    esac
}

# network PATH FILTER [CURL_OPTION...]
network() { request Networking "$endpoint/v2.0/$1" "$2" --header @<(echo "X-Auth-Token: $token") "${@:3}"; }

hash curl jq || fail "install curl and jq on this host"
identity=${OS_AUTH_URL%/}
login=$(jq -n --rawfile secret "${FLOATING_SECRETS:-/run/secrets}/openstack" '{auth: {identity: {
    methods: ["application_credential"],
    application_credential: {id: env.OS_APPLICATION_CREDENTIAL_ID, secret: ($secret | rtrimstr("\n"))}}}}')
# shellcheck disable=SC2016 # The variables belong to jq.
request Identity "${identity%/v3}/v3/auth/tokens" '(env.OS_REGION_NAME // "") as $region
    | .token | select(.catalog | arrays) | [[.roles[]?.name] == ["reader"]] +
        [.catalog[] | select(.type == "network") | .endpoints[]
        | select(.interface == "public" and ($region == "" or .region_id == $region))
        | .url | rtrimstr("/") | rtrimstr("/v2.0")]' --data @<(echo "$login")
token=$(tr -d '\r' <<<"$headers" | awk 'tolower($1) == "x-subject-token:" { print $2 }')
[[ $token ]] || fail "the response of the Identity API has no X-Subject-Token header"
# A read-only credential passes every lookup.
if $check && [[ ${values[0]} == true ]]; then
    fail "the application credential has only the reader role: create one with the member role"
fi
((${#values[@]} == 2)) || fail "expected one public network endpoint in the service catalog: check OS_REGION_NAME"
endpoint=${values[1]}

# Several networks in a project can use the same fixed address, so the MAC address identifies the port.
[[ $(ip -oneline link show dev "$interface") =~ \ link/[a-z]+\ ([0-9a-f:]+) ]] || fail "$interface has no MAC address"
mac=${BASH_REMATCH[1]}
# shellcheck disable=SC2016 # The variable belongs to jq.
network "ports?mac_address=$mac" '.ports | arrays | select(all(.id))
    | [length, .[0].id, {floatingip: {port_id: .[0].id, fixed_ip_address: $host}}]'
[[ ${values[0]} == 1 ]] || fail "cannot find the port of $interface ($mac) in the credential's project"
port=${values[1]} change=${values[2]}

network "floatingips?floating_ip_address=$floating_ip" \
    '.floatingips | arrays | select(all(.id)) | [length, .[0].port_id, .[0].id]'
[[ ${values[0]} != 0 ]] || fail "cannot find the floating IP $floating_ip in the credential's project"
if $check || [[ ${values[1]} == "$port" ]]; then exit 0; fi

network "floatingips/${values[2]}" '[.floatingip | objects]' --request PUT --data "$change"
echo "openstack: associated $floating_ip with port $port"
