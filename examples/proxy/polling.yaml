# SPDX-License-Identifier: Apache-2.0
# Merge this file with compose.yaml if the cluster is below feature level 6. Traefik then polls the masters for routes.
services:
  traefik:
    x-proxy: !reset null
    command:
      - |
        export TRAEFIK_PROVIDERS_HTTP_HEADERS_AUTHORIZATION="Bearer $$(cat /run/secrets/token)"
        sleep 2
        exec traefik
    environment:
      TRAEFIK_PROVIDERS_HTTP_ENDPOINT: https://masters.conclave.internal:5050/conclave/v1/traefik
      TRAEFIK_PROVIDERS_HTTP_TLS_CA: /ca.pem
      TRAEFIK_PROVIDERS_HTTP_POLLINTERVAL: 2s
      TRAEFIK_PROVIDERS_FILE_DIRECTORY: !reset null
      TRAEFIK_PROVIDERS_PROVIDERSTHROTTLEDURATION: !reset null
      TRAEFIK_ENTRYPOINTS_CONCLAVE_ADDRESS: !reset null
      TRAEFIK_PING_MANUALROUTING: !reset null
