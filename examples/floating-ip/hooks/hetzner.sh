#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# hetzner.sh [--check] FLOATING_IP HOST_ADDRESS INTERFACE: assigns a Hetzner Cloud floating IP to this server, unless it
# is already assigned. --check only verifies that this is possible. The token never appears on a command line.
set -euo pipefail
shopt -s inherit_errexit
check=false
if [[ $1 == --check ]]; then
    check=true
    shift
fi
floating_ip=$1 host_address=$2

fail() {
    echo "hetzner: $*" >&2
    sleep 2 # Keeps the retries below the API's rate limit of one request per second.
    exit 1
}

# request PATH [CURL_OPTION...]: prints the response.
request() {
    local response
    response=$(curl --silent --show-error --max-time 10 --write-out '%{http_code}' "${@:2}" \
        --header 'Content-Type: application/json' --header @<(echo "Authorization: Bearer $token") \
        "${HCLOUD_ENDPOINT%/}/$1") || fail "cannot reach $HCLOUD_ENDPOINT"
    case ${response: -3} in
    2??) echo "${response%???}" ;;
    401 | 403) fail "the API rejected the token (HTTP ${response: -3}): use a token with read and write permission" ;;
    *) fail "${1%%\?*} returned HTTP ${response: -3}: $(jq -r .error.message <<<"${response%???}" 2>/dev/null)" ;;
    esac
}

# find_by_address COLLECTION FIELD ADDRESS: prints the item that has the address in this field.
find_by_address() {
    local page=1 response item
    while [[ $page != null ]]; do
        response=$(request "$1?per_page=50&page=$page")
        item=$(jq -c --arg address "$3" "first(.$1[] | select($2 == \$address))" <<<"$response")
        if [[ $item ]]; then
            echo "$item"
            return
        fi
        page=$(jq .meta.pagination.next_page <<<"$response")
    done
    fail "$3 is not among the ${1/_ips/ IPs} in the token's project"
}

hash curl jq || fail "install curl and jq on this host"
token=$(<"${FLOATING_SECRETS:-/run/secrets}/hetzner")
floating=$(find_by_address floating_ips .ip "$floating_ip")
server=$(find_by_address servers .public_net.ipv4.ip "$host_address" | jq .id)
read -r id assigned <<<"$(jq -r '"\(.id) \(.server)"' <<<"$floating")"

if $check; then
    # A read-only token passes every lookup, so the check writes the current name back.
    request "floating_ips/$id" --request PUT --data "$(jq -c '{name}' <<<"$floating")" >/dev/null
    exit 0
fi
[[ $assigned != "$server" ]] || exit 0

action=$(request "floating_ips/$id/actions/assign" --data "{\"server\": $server}")
while status=$(jq -r .action.status <<<"$action") && [[ $status == running ]]; do
    sleep 1
    action=$(request "actions/$(jq .action.id <<<"$action")")
done
[[ $status == success ]] || fail "cannot assign $floating_ip: $(jq -r .action.error.message <<<"$action")"
echo "hetzner: assigned $floating_ip to server $server"
