# SPDX-License-Identifier: Apache-2.0
# A small web shop. Run `./dev shop` to build the images and generate the two secrets and the .env file.
name: shop
x-failover: {volume-size: 1G} # Survive the loss of any one machine. Docker Compose ignores this key.

x-app: &app
  image: ${IMAGES:?run ./dev shop first}:app-${RELEASE:-1}
  environment:
    DATABASE: host=db user=shop dbname=shop
    QUEUE: redis://queue:6379
  networks: [back]
  secrets: [db_password]

x-health: &health
  interval: 10s
  timeout: 10s
  start_period: 5m
  start_interval: 2s

services:
  proxy:
    image: ${IMAGES}:nginx
    ports:
      - "${HTTP_PORT:-80}:80"
      - "${HTTPS_PORT:-443}:443"
    networks: [front]
    volumes:
      - ./nginx.conf:/etc/nginx/nginx.conf:ro
    depends_on:
      web: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: [CMD, wget, -qO-, "http://127.0.0.1/health"]
    restart: always
    deploy:
      replicas: 2

  web:
    <<: *app
    command: shop web
    networks: [front, back]
    secrets: [db_password, receipt_key]
    depends_on:
      migrate: {condition: service_completed_successfully}
      queue: {condition: service_healthy}
    healthcheck:
      <<: *health
      test: [CMD, wget, -qO-, "http://127.0.0.1:8000/health"]
    restart: always
    deploy:
      replicas: 3
      update_config: {order: start-first}

  worker:
    <<: *app
    command: shop worker
    depends_on:
      migrate: {condition: service_completed_successfully}
      queue: {condition: service_healthy}
    restart: always

  migrate:
    <<: *app
    command: shop migrate
    depends_on:
      db: {condition: service_healthy}

  db:
    image: ${IMAGES}:postgres
    environment:
      POSTGRES_USER: shop
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    networks: [back]
    secrets: [db_password]
    volumes:
      - orders:/var/lib/postgresql/data
    healthcheck:
      <<: *health
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, shop]
    restart: always

  queue:
    image: ${IMAGES}:redis
    command: redis-server --appendonly yes --protected-mode no
    networks: [back]
    volumes:
      - queue:/data
    healthcheck:
      <<: *health
      test: [CMD, redis-cli, ping]
    restart: always

  backup:
    image: ${IMAGES}:postgres
    command:
      - sh
      - -ec
      - |
        PGPASSWORD=$$(cat /run/secrets/db_password) pg_dump -h db -U shop -f /backups/next.part
        mv /backups/next.part /backups/$$(date +%A).sql
        ls -l /backups
    networks: [back]
    secrets: [db_password]
    volumes:
      - backups:/backups
    x-schedule: {cron: "0 3 * * *"} # Docker Compose ignores this key and runs the backup on every `up`.
    depends_on:
      db: {condition: service_healthy}

networks:
  front:
  back:
    internal: true

volumes:
  orders:
  queue:
  backups:

secrets:
  db_password:
    file: ./secrets/db_password
  receipt_key:
    file: ./secrets/receipt_key
