# SPDX-License-Identifier: Apache-2.0
# Merge this file with compose.yaml to move an OpenStack floating IP through the Networking API.
services:
  keepalived:
    environment:
      FLOATING_HOOK: /hooks/openstack.sh
      FLOATING_HOOK_CHECK: "true"
      OS_AUTH_URL: ${OS_AUTH_URL:?set it to the URL of the Identity API}
      OS_APPLICATION_CREDENTIAL_ID: ${OS_APPLICATION_CREDENTIAL_ID:?create an application credential}
      OS_REGION_NAME: ${OS_REGION_NAME:-}
    secrets: [openstack]

secrets:
  openstack: {environment: OS_APPLICATION_CREDENTIAL_SECRET}
