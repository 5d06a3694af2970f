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

# request API URL CONDITION [CURL_OPTION...]: sets `headers` and `body`, which must be JSON that meets this jq
# condition.
request() {
    local api="the $1 API" response status message
    response=$(curl --silent --show-error --max-time 10 --include --write-out '%{http_code}' \
        --header 'Content-Type: application/json' "${@:4}" "$2" 2>&1) ||
        fail "no response from $api: $(grep -ao -m 1 'curl: .*' <<<"$response")"
    status=${response: -3} response=${response%???}
    headers=${response%$'\r\n\r\n'*} body=${response##*$'\r\n\r\n'}
    if [[ $status == 2?? ]]; then
        jq -es "select(length == 1)[0] | $3" <<<"$body" &>/dev/null ||
            fail "$api returned an empty or invalid response (HTTP $status)"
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

# network PATH CONDITION [CURL_OPTION...]
network() { request Networking "$endpoint/v2.0/$1" "$2" --header @<(echo "X-Auth-Token: $token") "${@:3}"; }

hash curl jq || fail "install curl and jq on this host"
identity=${OS_AUTH_URL%/}
login=$(jq -n --rawfile secret "${FLOATING_SECRETS:-/run/secrets}/openstack" '{auth: {identity: {
    methods: ["application_credential"],
    application_credential: {id: env.OS_APPLICATION_CREDENTIAL_ID, secret: ($secret | rtrimstr("\n"))}}}}')
request Identity "${identity%/v3}/v3/auth/tokens" '.token.catalog | arrays' --data @<(echo "$login")
token=$(tr -d '\r' <<<"$headers" | awk 'tolower($1) == "x-subject-token:" { print $2 }')
[[ $token ]] || fail "the response of the Identity API has no X-Subject-Token header"
# A read-only credential passes every lookup.
if $check && jq -e '[.token.roles[]?.name] == ["reader"]' <<<"$body" >/dev/null; then
    fail "the application credential has only the reader role: create one with the member role"
fi
endpoint=$(jq -er '(env.OS_REGION_NAME // "") as $region
    | [.token.catalog[] | select(.type == "network") | .endpoints[]
        | select(.interface == "public" and ($region == "" or .region_id == $region))]
    | select(length == 1)[0].url | rtrimstr("/") | rtrimstr("/v2.0")' <<<"$body") ||
    fail "expected one public network endpoint in the service catalog: check OS_REGION_NAME"

# Several networks in a project can use the same fixed address, so the MAC address identifies the port.
mac=$(ip -json link show dev "$interface" | jq -r '.[0].address')
network "ports?mac_address=$mac" '.ports | arrays | all(.id)'
port=$(jq -er '.ports | select(length == 1)[0].id' <<<"$body") ||
    fail "cannot find the port of $interface ($mac) in the credential's project"
network "floatingips?floating_ip_address=$floating_ip" '.floatingips | arrays | all(.id)'
floating=$(jq -e '.floatingips[0]' <<<"$body") ||
    fail "cannot find the floating IP $floating_ip in the credential's project"
if $check; then exit 0; fi
[[ $(jq -r .port_id <<<"$floating") != "$port" ]] || exit 0

change=$(jq -n --arg port "$port" --arg ip "$host_address" '{floatingip: {port_id: $port, fixed_ip_address: $ip}}')
network "floatingips/$(jq -r .id <<<"$floating")" .floatingip --request PUT --data "$change"
echo "openstack: associated $floating_ip with port $port"
