# Every key of a Compose file that the releases read. surface.py applies it; no copy runs.
name: keys
services:
  every:
    image: registry.example/app:1
    entrypoint: [/bin/app]
    command: [serve]
    env_file: [every_key.env]
    environment: {A: b}
    labels: {c: d}
    user: nobody
    working_dir: /srv
    stop_signal: SIGINT
    stop_grace_period: 5s
    ports: ["8080"]
    volumes: ["pages:/srv:ro"]
    tmpfs: ["/run:size=64m"]
    read_only: true
    network_mode: bridge
    x-host: true
    x-drain: 1s
    x-role: shop
    healthcheck: {test: [CMD, /bin/true], interval: 3s, timeout: 2s, start_period: 4s, retries: 5}
    deploy:
      replicas: 0
      resources:
        reservations: {cpus: "0.5", memory: 64M}
        limits: {cpus: "1", memory: 128M}
      placement: {constraints: [node.attributes.rack != r9], max_replicas_per_node: 1}
      restart_policy: {condition: on-failure, delay: 2s, max_attempts: 3, window: 9s}
      update_config: {parallelism: 2, order: stop-first, monitor: 2s, delay: 1s, failure_action: pause, x-deadline: 50s}
      rollback_config: {parallelism: 2, order: stop-first, monitor: 2s, delay: 1s, failure_action: pause, x-deadline: 50s}
  http:
    command: serve
    ports: [http]
    restart: always
    healthcheck: {x-http: /health}
    deploy: {replicas: 0, resources: {reservations: {x-resources: "cpus:1;mem:64"}}}
  tcp:
    command: serve
    ports: [http]
    healthcheck: {x-tcp: true}
    deploy: {replicas: 0}
  unchecked:
    command: serve
    healthcheck: {disable: true}
    deploy: {replicas: 0}
  report:
    command: [df]
    x-schedule: {cron: "0 3 29 2 *", zone: UTC, overlap: queue, keep: 3, timeout: 1h}
