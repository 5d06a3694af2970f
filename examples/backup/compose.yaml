# SPDX-License-Identifier: Apache-2.0
# Nightly backup and on-demand restore of a database and a volume, using restic. See docs/DUMP-BACKUPS.md.
name: site

x-restic: &backup
  build: .
  environment:
    PGHOST: db
    PGUSER: site
    PGDATABASE: site
    RESTIC_PASSWORD_FILE: /run/secrets/restic_password
  secrets: [db_password, restic_password, restic_env]
  depends_on:
    db: {condition: service_healthy}

services:
  # Replace the `db` service and the `files` volume with your application's database and volume.
  db:
    image: postgres:17
    environment:
      POSTGRES_USER: site
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, site]
      start_period: 5m
      start_interval: 1s
    restart: always

  backup:
    <<: *backup
    command: [save]
    volumes: [files:/backup/files:ro]
    x-schedule: {cron: "0 3 * * *"}
    restart: on-failure:2

  # This service runs no copies. It exists only for `conclave stack run restic ...`.
  restic:
    <<: *backup
    volumes: [files:/backup/files]
    deploy: {replicas: 0}

volumes:
  rows:
  files:

secrets:
  db_password: {file: ./secrets/db_password}
  restic_password: {file: ./secrets/restic_password}
  restic_env: {file: ./secrets/restic_env}
