# SPDX-License-Identifier: Apache-2.0
# Saves a database and a volume each night with restic, and restores them. docs/BACKUPS.md says how.
name: site

x-backup: &backup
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
  # `db`, and the volume `files`, stand for those of your application.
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

  # It has no copies, and is only for `conclave stack run restic ...`.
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
