# The keys that came with feature level 5, in a stack. surface.py applies it; no copy runs.
name: newest
x-backup: {schedule: "0 3 29 2 *", keep: 5}
services:
  every:
    image: registry.example/app:1
    x-run-write: true
    volumes: ["rows:/rows", "scratch:/scratch"]
    deploy: {replicas: 0}
volumes:
  rows: {x-backup: {max-pause: 30s}}
  scratch: {x-backup: false}
