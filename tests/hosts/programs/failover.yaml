# SPDX-License-Identifier: Apache-2.0
# An ordinary Compose file with one Conclave key. Redis has only the VOLUME of its image.
name: store
x-failover: {volume-size: 128M}

services:
  web:
    image: acme/shop
    command: sh -c "shop migrate && exec shop web"
    environment: &environment
      DATABASE: host=db user=shop dbname=shop
      QUEUE: redis://queue:6379
    secrets: [db_password, receipt_key]
    expose: [8000]
    labels:
      traefik.http.routers.store.rule: Host(`store.example.com`)
      traefik.http.routers.store.entrypoints: websecure
    depends_on:
      db: {condition: service_healthy}
      queue: {condition: service_started}
    restart: always

  worker:
    image: acme/shop
    command: shop worker
    environment: *environment
    secrets: [db_password]
    depends_on: [web]
    restart: always

  db:
    image: postgres:15
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: [orders:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]
      start_period: 5m
      start_interval: 2s
    restart: always

  queue:
    image: redis:7
    command: redis-server --appendonly yes --appendfsync always --protected-mode no
    restart: always

volumes:
  orders:

secrets:
  db_password: {file: ./password}
  receipt_key: {file: ./password}
