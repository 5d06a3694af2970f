# SPDX-License-Identifier: Apache-2.0
# Scenarios that exist to provoke a row of docs/reference/COMPOSE-COMMANDS.md#differences-from-docker-compose.
missing-directory:
  files:
    compose.yaml: {services: {web: {image: $PLAIN, volumes: ["./missing:/seed"]}}}
  differs: {Empty directories: [web.1 file /seed*]}
  steps: [compose up -d]

image-volume-below-a-mount:
  files:
    compose.yaml:
      services:
        db: {image: $DB, volumes: ["all:/var"]}
        view: {image: $PLAIN, volumes: ["all:/view:ro"], depends_on: [db]}
      volumes: {all: }
  differs: {Image volumes: [view.1 file /view/db/written]}
  steps: [compose up -d, "@write /var/db"]

mount-options:
  files:
    compose.yaml: {services: {web: {image: $PLAIN, tmpfs: /cache, volumes: ["rows:/rows:RO"]}}, volumes: {rows: }}
  steps:
    - compose up -d
    - run: compose exec -T web awk '$2 == "/cache" || $2 == "/rows" {print $4}' /proc/mounts
      differs: {Mount options: [stdout]}

unpublished-port:
  files:
    compose.yaml: {services: {web: {image: $PLAIN, ports: ["8000"]}}}
  differs: {Task environment: [web.1 env PORT*]}
  steps: [compose up -d, "compose port web 8000 | grep -c ':[1-9]'"]

killed-by-another-signal:
  files:
    compose.yaml: {services: {web: {image: $PLAIN, restart: always}}}
  steps:
    - compose up -d
    - {run: compose kill -s TERM, differs: {Signals: [web running-since, web starts, web stops-first]}}

finished-containers:
  files:
    compose.yaml: {services: {web: {image: $PLAIN}}}
  steps:
    - compose up -d && compose stop
    - {run: "compose cp web:/build .", differs: {Exited containers: [status]}}
    - compose run web true
    - {run: compose ps -aq | wc -l, differs: {Exited containers: [stdout]}}

ignored-key:
  files:
    compose.yaml: {services: {web: {image: $PLAIN}}}
  steps:
    - compose up -d
    - {run: compose up -d, files: {compose.yaml: {services: {web: {image: $PLAIN, logging: {driver: local}}}}}}
