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

# request PATH FILTER [CURL_OPTION...]: sets `values` to the array that this jq filter makes of the response. Each
# response gets only one jq process, because jq 1.6 is slow to start, and a busy host gives a task little CPU.
request() {
    local response status body lines code message name=${1%%\?*}
    response=$(curl --silent --show-error --max-time 10 --write-out '%{http_code}' "${@:3}" \
        --header 'Content-Type: application/json' --header @<(echo "Authorization: Bearer $token") \
        "${HCLOUD_ENDPOINT%/}/$1" 2>&1) || fail "no response from the API for $name: ${response%%$'\n'*}"
    status=${response: -3} body=${response%???}
    if [[ $status == 2?? ]]; then
        lines=$(jq -crs --arg floating "$floating_ip" --arg host "$host_address" "select(length == 1)[0] | $2 | .[]" \
            <<<"$body" 2>/dev/null) || true
        [[ $lines ]] || fail "$name returned an empty or invalid response (HTTP $status): check HCLOUD_ENDPOINT"
        mapfile -t values <<<"$lines"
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

# find_item COLLECTION ADDRESS FILTER: sets `values` to what this jq filter makes of the item that it selects.
find_item() {
    local page=1
    while [[ $page != null ]]; do
        # The next page must be the following one, and an empty page must be the last, so that the loop ends.
        request "$1?per_page=50&page=$page" ".meta.pagination.next_page as \$next | .$1 | arrays
            | select(all(.id | type == \"number\") and (\$next == null or (length > 0 and \$next == $page + 1)))
            | [\$next] + (first(.[] | $3) // [])"
        page=${values[0]} values=("${values[@]:1}")
        ((${#values[@]} == 0)) || return 0
    done
    fail "$2 is not among the ${1/_ips/ IPs} in the token's project"
}

hash curl jq || fail "install curl and jq on this host"
token=$(<"${FLOATING_SECRETS:-/run/secrets}/hetzner")
find_item floating_ips "$floating_ip" "select(.ip? == \$floating) | [.id, .server, {name}]"
id=${values[0]} assigned=${values[1]} same_name=${values[2]}
find_item servers "$host_address" "select(.public_net.ipv4.ip? == \$host) | [.id]"
server=${values[0]}

if $check; then
    # A read-only token passes every lookup, so the check writes the current name back.
    request "floating_ips/$id" '[.floating_ip | objects]' --request PUT --data "$same_name"
    exit 0
fi
[[ $assigned != "$server" ]] || exit 0

action='.action | select((.id | type == "number") and (.status | type == "string"))
    | [.id, .status, .error.message? // "status \(.status)"]'
request "floating_ips/$id/actions/assign" "$action" --data "{\"server\": $server}"
action_id=${values[0]}
while [[ ${values[1]} == running ]]; do
    ((SECONDS < 25)) || fail "the API has not finished assigning $floating_ip: action $action_id is still running"
    sleep 1
    request "actions/$action_id" "$action"
done
[[ ${values[1]} == success ]] || fail "cannot assign $floating_ip: ${values[*]:2}"
echo "hetzner: assigned $floating_ip to server $server"
