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
    echo "hetzner: ${*//$'\n'/ }" >&2
    sleep 2 # Keeps the retries below the API's rate limit of one request per second.
    exit 1
}

# request PATH CONDITION [CURL_OPTION...]: prints the response, which must be JSON that meets this jq condition.
request() {
    local response status body code message name=${1%%\?*}
    response=$(curl --silent --show-error --max-time 10 --write-out '%{http_code}' "${@:3}" \
        --header 'Content-Type: application/json' --header @<(echo "Authorization: Bearer $token") \
        "${HCLOUD_ENDPOINT%/}/$1" 2>&1) || fail "no response from the API for $name: ${response%%$'\n'*}"
    status=${response: -3} body=${response%???}
    if [[ $status == 2?? ]]; then
        jq -ces "select(length == 1)[0] | select($2)" <<<"$body" 2>/dev/null ||
            fail "$name returned an empty or invalid response (HTTP $status): check HCLOUD_ENDPOINT"
        return
    fi
    read -r code message < <(jq -r '.error | "\(.code) \(.message // "")"' <<<"$body" 2>/dev/null) || true
    # A firewall or an exceeded resource limit also results in 403.
    case $status:$code in
    401:* | 403:forbidden | 403:token_readonly)
        fail "the API rejected the token (HTTP $status): use a token with read and write permission"
        ;;
    429:*) fail "the API's rate limit is exceeded (HTTP 429): try again later" ;;
    5??:*) fail "the API is unavailable (HTTP $status for $name): ${message:-try again later}" ;;
    *) fail "$name returned HTTP $status${message:+: $message}" ;;
    esac
}

# find_by_address COLLECTION FIELD ADDRESS: prints the item that has the address in this field.
find_by_address() {
    local page=1 response item
    while [[ $page != null ]]; do
        # The next page must be the following one, and an empty page must be the last, so that the loop ends.
        response=$(request "$1?per_page=50&page=$page" ".meta.pagination.next_page as \$next | .$1 | arrays
            | all(.id | type == \"number\") and (\$next == null or (length > 0 and \$next == $page + 1))")
        item=$(jq -c --arg address "$3" "first(.$1[] | select($2? == \$address))" <<<"$response")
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
    request "floating_ips/$id" .floating_ip --request PUT --data "$(jq -c '{name}' <<<"$floating")" >/dev/null
    exit 0
fi
[[ $assigned != "$server" ]] || exit 0

is_action='.action | (.id | type == "number") and (.status | type == "string")'
action=$(request "floating_ips/$id/actions/assign" "$is_action" --data "{\"server\": $server}")
action_id=$(jq .action.id <<<"$action")
while status=$(jq -r .action.status <<<"$action") && [[ $status == running ]]; do
    ((SECONDS < 25)) || fail "the API has not finished assigning $floating_ip: action $action_id is still running"
    sleep 1
    action=$(request "actions/$action_id" "$is_action")
done
[[ $status == success ]] ||
    fail "cannot assign $floating_ip: $(jq -r '.action | .error.message? // "status \(.status)"' <<<"$action")"
echo "hetzner: assigned $floating_ip to server $server"
