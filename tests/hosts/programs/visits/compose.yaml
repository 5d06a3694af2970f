# SPDX-License-Identifier: Apache-2.0
services:
  web:
    build: .
    expose: [8000]
    secrets: [password]
    labels:
      traefik.http.routers.visits.rule: Host(`visits.example.com`)
      traefik.http.routers.visits.entrypoints: websecure
    depends_on: {db: {condition: service_healthy}}
    deploy: {replicas: 2}
  db:
    image: postgres:15
    environment: {POSTGRES_USER: visits, POSTGRES_PASSWORD_FILE: /run/secrets/password}
    secrets: [password]
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1, -U, visits], start_period: 10m}
volumes:
  rows: {x-replicated: true, x-size: 128M}
secrets:
  password: {file: ../password}
