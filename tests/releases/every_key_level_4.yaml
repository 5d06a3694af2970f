# The keys that came with feature level 4, in a stack. surface.py applies it; no copy runs.
name: latest
x-failover: {volume-size: 64M}
services:
  every:
    image: registry.example/app:1
    tty: true
    stdin_open: true
    x-socket-families: [AF_VSOCK]
    deploy: {replicas: 0}
