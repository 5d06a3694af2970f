#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# openstack.sh [--check] FLOATING_IP HOST_ADDRESS INTERFACE: associates an OpenStack floating IP with this host's port,
# unless it is already associated. --check only authenticates and finds both. The credential and the token never appear
# on a command line.
set -euo pipefail
check=false
if [[ $1 == --check ]]; then
    check=true
    shift
fi
floating_ip=$1 host_address=$2 interface=$3

fail() {
    echo "openstack: $*" >&2
    exit 1
}

request() { curl --silent --show-error --fail --max-time 10 --header 'Content-Type: application/json' "$@"; }

# network PATH [CURL_OPTION...]: sends a request to the Networking API.
network() { request --header @<(echo "X-Auth-Token: $token") "${@:2}" "$endpoint/v2.0/$1"; }

hash curl jq || fail "install curl and jq on this host"
identity=${OS_AUTH_URL%/}
response=$(
    jq -n --rawfile secret "${FLOATING_SECRETS:-/run/secrets}/openstack" '{auth: {identity: {
        methods: ["application_credential"],
        application_credential: {id: env.OS_APPLICATION_CREDENTIAL_ID, secret: ($secret | rtrimstr("\n"))}}}}' |
        request --include --data @- "${identity%/v3}/v3/auth/tokens" | tr -d '\r'
) || fail "cannot authenticate at $identity: check OS_AUTH_URL and the application credential"
token=$(awk 'tolower($1) == "x-subject-token:" { print $2 }' <<<"$response")
endpoint=$(sed -n '/^{/,$p' <<<"$response" | jq -er '(env.OS_REGION_NAME // "") as $region
    | [.token.catalog[] | select(.type == "network") | .endpoints[]
        | select(.interface == "public" and ($region == "" or .region_id == $region))]
    | select(length == 1)[0].url | rtrimstr("/") | rtrimstr("/v2.0")') ||
    fail "expected one public network endpoint in the service catalog: check OS_REGION_NAME"

# Several networks in a project can use the same fixed address, so the MAC address identifies the port.
mac=$(ip -json link show dev "$interface" | jq -r '.[0].address')
port=$(network "ports?mac_address=$mac" | jq -er '.ports | select(length == 1)[0].id') ||
    fail "cannot find the port of $interface ($mac) in the credential's project"
floating=$(network "floatingips?floating_ip_address=$floating_ip" | jq -e '.floatingips[0]') ||
    fail "cannot find the floating IP $floating_ip in the credential's project"
if $check; then exit 0; fi
[[ $(jq -r .port_id <<<"$floating") != "$port" ]] || exit 0

body=$(jq -n --arg port "$port" --arg fixed "$host_address" '{floatingip: {port_id: $port, fixed_ip_address: $fixed}}')
network "floatingips/$(jq -r .id <<<"$floating")" --request PUT --data "$body" >/dev/null ||
    fail "cannot associate $floating_ip with port $port: check that the port has no other floating IP"
echo "openstack: associated $floating_ip with port $port"
