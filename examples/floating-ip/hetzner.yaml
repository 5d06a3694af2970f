# SPDX-License-Identifier: Apache-2.0
# Merge this file with compose.yaml to move a Hetzner Cloud floating IP through the API, without VRRP.
services:
  keepalived:
    environment:
      FLOATING_MODE: hook
      FLOATING_HOOK: /hooks/hetzner.sh
      FLOATING_HOOK_CHECK: "true"
      HCLOUD_ENDPOINT: ${HCLOUD_ENDPOINT:-https://api.hetzner.cloud/v1}
    secrets: [hetzner]

secrets:
  hetzner: {environment: HCLOUD_TOKEN}
