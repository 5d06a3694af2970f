# SPDX-License-Identifier: Apache-2.0
# A stateless Traefik on several hosts, with certificates from the cluster's state. See docs/HTTPS.md.
name: proxy

services:
  traefik:
    image: traefik:v3.8
    entrypoint: [traefik]
    environment:
      TRAEFIK_PROVIDERS_FILE_DIRECTORY: /run/conclave-proxy
      TRAEFIK_PROVIDERS_PROVIDERSTHROTTLEDURATION: 100ms
      TRAEFIK_ENTRYPOINTS_WEB_ADDRESS: ":80"
      TRAEFIK_ENTRYPOINTS_WEB_ALLOWACMEBYPASS: "true"
      TRAEFIK_ENTRYPOINTS_WEB_HTTP_REDIRECTIONS_ENTRYPOINT_TO: websecure
      TRAEFIK_ENTRYPOINTS_WEB_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT: 2h
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS: ":443"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_ASDEFAULT: "true"
      TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_TLS: "true"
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
      TRAEFIK_GLOBAL_CHECKNEWVERSION: "false"
      TRAEFIK_LOG_LEVEL: INFO
      TRAEFIK_LOG_NOCOLOR: "true"
    ports:
      - {published: 80, target: 80, mode: host}
      - {published: 443, target: 443, mode: host}
    healthcheck: {x-http: /ping, x-port: 8082, interval: 5s, start_period: 1m, start_interval: 500ms}
    x-all-networks: true
    x-proxy: certificates
    restart: always
    deploy:
      mode: global
      labels: {proxy-hosts: "${PROXY_HOSTS:-masters}"} # Each of these hosts holds every private key.
      update_config: {order: start-first}
