# The keys that came with feature level 3, in a stack. surface.py applies it; no copy runs, so nothing is mounted.
name: most
services:
  every:
    image: registry.example/app:1
    # Beside `image` these keys are read, but nothing is built.
    build:
      context: .
      dockerfile_inline: FROM scratch
      additional_contexts: {more: .}
      args: {A: b}
      labels: {c: d}
      target: last
      network: none
      no_cache: true
      pull: true
      secrets: [token]
    volumes:
      - pages:/pages
      - /srv/shared:/shared
      - {type: bind, source: /srv/existing, target: /existing, bind: {create_host_path: false}}
    networks: [sealed]
    x-shared-paths: [/srv/shared]
    x-all-networks: true
    x-exclusive: true
    x-exclusive-lease: 20s
    deploy: {replicas: 0}
  other:
    image: registry.example/app:1
    build: {context: ., dockerfile: Otherfile}
    volumes: ["rows:/rows"]
    deploy: {replicas: 0, restart_policy: {x-unreachable-after: 30s}}
volumes:
  pages: {driver_opts: {type: nfs, device: ":/pages", o: addr=files.example}}
  rows: {x-replicated: true, x-size: 64M}
networks: {sealed: {driver_opts: {encrypted: "true"}}}
secrets: {token: {file: ./every_key.env}}
