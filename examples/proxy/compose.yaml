# SPDX-License-Identifier: Apache-2.0
# A single Traefik serves all sites, and keeps its own certificates on a volume. See docs/reference/PROXY.md.
name: proxy
x-failover: {volume-size: 128M} # Requires DRBD on two machines. Otherwise, also pass -f no-failover.yaml.

services:
  traefik:
    image: traefik:v3.8
    # Traefik requests missing certificates at startup and does not retry, so its ports must already be reachable.
    # It therefore starts after a short delay, and has no health check, which would keep the ports closed.
    entrypoint: [sh, -ec]
    command:
      - |
        sleep 2
        exec traefik
    environment:
      TRAEFIK_PROVIDERS_FILE_DIRECTORY: /run/conclave-proxy
      TRAEFIK_PROVIDERS_PROVIDERSTHROTTLEDURATION: 100ms
      TRAEFIK_ENTRYPOINTS_WEB_ADDRESS: ":80"
      TRAEFIK_ENTRYPOINTS_WEB_HTTP_REDIRECTIONS_ENTRYPOINT_TO: websecure
      TRAEFIK_ENTRYPOINTS_WEB_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT: 2h
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS: ":443"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ASDEFAULT: "true"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_TLS_CERTRESOLVER: le
      TRAEFIK_ENTRYPOINTS_WEBSECURE_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT: 2h
      TRAEFIK_ENTRYPOINTS_CONCLAVE_ADDRESS: ":8082"
      TRAEFIK_PING_MANUALROUTING: "true"
      # The agent reads these metrics for conclave stats. No other container can reach them.
      TRAEFIK_ENTRYPOINTS_CONCLAVESTATS_ADDRESS: "127.0.0.1:19082"
      TRAEFIK_METRICS_PROMETHEUS_ENTRYPOINT: conclavestats
      TRAEFIK_METRICS_PROMETHEUS_ADDROUTERSLABELS: "true"
      TRAEFIK_METRICS_PROMETHEUS_ADDSERVICESLABELS: "false"
      TRAEFIK_METRICS_PROMETHEUS_ADDENTRYPOINTSLABELS: "false"
      TRAEFIK_METRICS_PROMETHEUS_BUCKETS: "0.005,0.025,0.1,0.25,0.5,1,2.5,10"
      TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_STORAGE: /acme/acme.json
      TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_HTTPCHALLENGE_ENTRYPOINT: web
      TRAEFIK_GLOBAL_CHECKNEWVERSION: "false"
      TRAEFIK_LOG_LEVEL: INFO
      TRAEFIK_LOG_NOCOLOR: "true"
    ports: ["80:80", "443:443"]
    x-all-networks: true # Lets Traefik reach every labeled service, so stacks do not need to join a proxy network.
    x-proxy: routes      # The agent writes the routes into /run/conclave-proxy.
    x-drain: 0s          # Skip draining, because there is no other copy to send clients to.
    secrets: [token]     # The token and the CA give access to the API, which polling.yaml uses.
    configs: [{source: ca, target: /ca.pem}]
    volumes: [certificates:/acme]
    restart: always

volumes:
  certificates:

secrets:
  token: {external: true, name: proxy-token}

configs:
  ca: {environment: CONCLAVE_CA_PEM} # The CLI sets this variable to the CA certificate of the cluster.
