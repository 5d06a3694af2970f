# The keys that came with feature level 2, in a stack. surface.py applies it; no copy runs.
name: more
services:
  every:
    image: registry.example/app:1
    pull_policy: missing
    user: app
    group_add: ["77"]
    hostname: every
    domainname: example
    container_name: one
    labels: {a: b}
    volumes:
      - rows:/rows
      - index:/index
      - thumbnails:/thumbnails
      - {type: volume, source: empty, target: /empty, volume: {nocopy: true}}
      - {type: tmpfs, target: /scratch, tmpfs: {size: 1m, mode: 0700}}
    shm_size: 32m
    cap_add: [NET_ADMIN]
    cap_drop: [MKNOD]
    security_opt: [no-new-privileges]
    sysctls: {net.core.somaxconn: 512}
    ulimits: {nofile: {soft: 1024, hard: 2048}}
    pids_limit: 100
    depends_on: {other: {condition: service_started, required: false}}
    secrets: [{source: token, target: token, uid: "1", gid: "1", mode: 0400}]
    configs: [{source: motd, target: /motd}]
    networks: {inner: {aliases: [alias]}, outer: {}}
    links: ["other:linked"]
    extra_hosts: ["printer=192.0.2.9"]
    dns: [192.0.2.53]
    dns_search: [example]
    dns_opt: ["ndots:2"]
    ports: [{target: 80, published: 8081, protocol: tcp}]
    expose: ["81"]
    healthcheck: {test: [CMD, /bin/true], start_period: 9s, start_interval: 2s}
    x-stop-scope: all
    x-fetch: [{uri: "https://files.example/a.tar", path: a.tar, executable: false, extract: false, cache: true}]
    deploy:
      replicas: 0
      labels: {c: d}
      endpoint_mode: dnsrr
      resources: {reservations: {x-disk: 64M}}
      placement: {x-rules: [node.attributes.rack spread 3]}
      restart_policy: {x-growth-percent: 150, x-max-delay: 1m, x-unreachable-delay: 30s}
  other:
    image: registry.example/app:1
    networks: [outer]
    ports: ["80", "81"]
    healthcheck: {x-http: /health, x-port-index: 1, x-https: true, x-also: [{x-http: /also, x-port-index: 0}]}
    x-readiness: {x-http: /ready, interval: 1s, timeout: 1s, x-statuses: ["200"]}
    deploy:
      replicas: 0
      restart_policy: {x-unreachable-kept: true}
      update_config: {x-min-healthy-percent: 50, x-max-over-percent: 50, failure_action: retry}
  everywhere:
    image: registry.example/app:1
    x-confined: true
    x-pull-secret: shop_password
    deploy: {mode: global, placement: {constraints: [node.hostname == nowhere]}}
volumes: {rows: {}, index: {x-per-copy: true}, thumbnails: {x-keep: false}, empty: {name: blank}}
networks: {inner: {internal: true}, outer: {}}
secrets: {token: {file: ./every_key.env}}
configs: {motd: {content: hello}}
