# SPDX-License-Identifier: Apache-2.0
# Traefik serves the sites of all stacks over HTTPS, with certificates from Let's Encrypt. See docs/HTTPS.md.
name: proxy
x-failover: {volume-size: 128M} # Requires DRBD on two machines. Otherwise, also pass -f no-failover.yaml.

services:
  traefik:
    image: traefik:v3.7
    # Traefik requests missing certificates at startup and does not retry, so its ports must already be reachable.
    # It therefore starts after a short delay, and has no health check, which would keep the ports closed.
    entrypoint: [sh, -ec]
    command:
      - |
        export TRAEFIK_PROVIDERS_HTTP_HEADERS_AUTHORIZATION="Bearer $$(cat /run/secrets/token)"
        sleep 2
        exec traefik
    environment:
      TRAEFIK_PROVIDERS_HTTP_ENDPOINT: https://masters.conclave.internal:5050/conclave/v1/traefik
      TRAEFIK_PROVIDERS_HTTP_TLS_CA: /ca.pem
      TRAEFIK_PROVIDERS_HTTP_POLLINTERVAL: 2s
      TRAEFIK_ENTRYPOINTS_WEB_ADDRESS: ":80"
      TRAEFIK_ENTRYPOINTS_WEB_HTTP_REDIRECTIONS_ENTRYPOINT_TO: websecure
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS: ":443"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ASDEFAULT: "true"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_TLS_CERTRESOLVER: le
      TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_STORAGE: /acme/acme.json
      TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_HTTPCHALLENGE_ENTRYPOINT: web
      TRAEFIK_GLOBAL_CHECKNEWVERSION: "false"
      TRAEFIK_LOG_LEVEL: INFO
      TRAEFIK_LOG_NOCOLOR: "true"
    ports: ["80:80", "443:443"]
    x-all-networks: true # Lets Traefik reach every labeled service, so stacks do not need to join a proxy network.
    x-drain: 0s          # Skip draining, because there is no other copy to send clients to.
    secrets: [token]
    configs: [{source: ca, target: /ca.pem}]
    volumes: [certificates:/acme]
    restart: always

volumes:
  certificates:

secrets:
  token: {external: true, name: proxy-token}

configs:
  ca: {environment: CONCLAVE_CA_PEM} # The CLI sets this variable to the CA certificate of the cluster.
