# SPDX-License-Identifier: Apache-2.0
# keepalived keeps one public IP address on a live host. See docs/FLOATING-IP.md.
name: floating-ip

services:
  keepalived:
    build: .
    environment:
      FLOATING_IP: ${FLOATING_IP:?set it to the IPv4 address that moves between the hosts}
      FLOATING_PEERS: ${FLOATING_PEERS:-}
      FLOATING_EVERY_HOST: ${FLOATING_EVERY_HOST:-}
      FLOATING_INTERFACE: ${FLOATING_INTERFACE:-}
      FLOATING_ROUTER_ID: ${FLOATING_ROUTER_ID:-}
      PROXY_PORT: ${PROXY_PORT:-80}
    network_mode: host
    cap_add: [NET_ADMIN, NET_RAW]
    healthcheck: # Lets `up` report invalid settings, and roll back an update that has them.
      test: [CMD, test, -e, /run/floating-ip/ready]
      interval: 1m
      start_period: 1m
      start_interval: 1s
    restart: always
    deploy:
      mode: global
