# SPDX-License-Identifier: Apache-2.0
# An alternative to compose.yaml that needs no image, because it uses the keepalived and socat of each host.
# `conclave proxy up --address` deploys this file. To deploy it yourself, pass -p floating-ip.
name: floating-ip

services:
  keepalived:
    command: [bash, floating-ip.sh]
    user: root
    environment:
      FLOATING_IP: ${FLOATING_IP:?set it to the IPv4 address that moves between the hosts}
      FLOATING_PEERS: ${FLOATING_PEERS:-}
      FLOATING_PEERS_ALL: ${FLOATING_PEERS_ALL:-} # Tells the next `conclave proxy up` to refresh the list.
      FLOATING_EVERY_HOST: ${FLOATING_EVERY_HOST:-}
      FLOATING_INTERFACE: ${FLOATING_INTERFACE:-}
      FLOATING_ROUTER_ID: ${FLOATING_ROUTER_ID:-}
      FLOATING_READY_FILE: ready
      FLOATING_SECRETS: secrets
      PROXY_PORT: ${PROXY_PORT:-80}
    configs: [{source: script, target: floating-ip.sh}]
    healthcheck: # Lets `up` report invalid settings, and roll back an update that has them.
      test: [CMD, test, -e, ready]
      interval: 1m
      start_period: 1m
      start_interval: 1s
    x-stop-scope: first
    x-drain: 0s
    restart: always
    deploy:
      mode: global
      update_config: {order: stop-first, monitor: 1s}

configs:
  script: {file: floating-ip.sh}
