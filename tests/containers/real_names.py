#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Debian's nginx and etcd use the names that Docker would give them, on three machines. nginx follows a backend through
an update, and three members of etcd find each other before any is healthy. The arguments are pytest's."""

import functools
import os
import sys

import pytest
from rig import PATIENCE, WHERE

from apart import enter
from application_images import UNNEEDED, tool
from cluster import wait_until
from enclosed import enclose
from stack_hosts import Load, StackHosts, who

PACKAGES = "etcd-client", "etcd-server", "nginx-light"
SITE = """
services:
  proxy:
    image: DEBIAN
    command: [nginx, -c, /etc/proxy.conf]
    ports: ["80:80"]
    configs: [{source: proxy, target: /etc/proxy.conf}]
  web:
    image: IMAGE
    command: SERVE
    environment: {V: VERSION}
    stop_signal: SIGKILL
    expose: [8000]
    healthcheck: {x-tcp: true, interval: 1s, timeout: 60s}
    deploy: {replicas: 2, update_config: {monitor: 0s}}
configs:
  proxy:
    content: |
      daemon off;
      error_log stderr;
      events {}
      http {
        resolver 127.0.0.11;
        server { listen 80; set $$backend BACKEND; location / { proxy_pass http://$$backend:8000; } }
      }
"""
MEMBER = """
x-member: &member
  image: DEBIAN
  command: [etcd, --data-dir=/tmp/data, --listen-peer-urls=http://0.0.0.0:2380, --listen-client-urls=http://0.0.0.0:2379]
  healthcheck:
    {test: [CMD, etcdctl, endpoint, health], interval: 2s, start_interval: 1s, start_period: 30s, timeout: 20s}
  stop_signal: SIGKILL
  x-drain: 0s
services:
"""
SETTINGS = """
    environment:
      ETCD_NAME: "{name}"
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://{name}:2380"
      ETCD_ADVERTISE_CLIENT_URLS: "http://{name}:2379"
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
"""
THREE_SERVICES = "".join(f"  etcd{n}:\n    <<: *member" + SETTINGS.format(name=f"etcd{n}") for n in (1, 2, 3))
THREE_COPIES = """
  etcd:
    <<: *member
    hostname: "etcd{{.Task.Slot}}"
    deploy: {replicas: 3}""" + SETTINGS.format(name="etcd{{.Task.Slot}}")


@pytest.fixture(scope="module")
def hosts():
    enter("real_names")
    layout, layer = WHERE / "debian", WHERE / "debian.tar"
    tool("tar", "-c", "-f", layer, "--numeric-owner", "-C", os.environ["CONCLAVE_DEBIAN_ROOT"], "--anchored",
         *(f"--exclude=./{path}" for path in UNNEEDED), ".")
    tool("umoci", "init", "--layout", layout)
    tool("umoci", "new", "--image", f"{layout}:base")
    tool("umoci", "raw", "add-layer", "--image", f"{layout}:base", layer)
    with StackHosts() as made:
        yield made


def up(hosts: StackHosts, name: str, text: str) -> None:
    hosts.up(name, text.replace("DEBIAN", f"oci:{WHERE / 'debian'}:base"))


@pytest.mark.parametrize("backend", ["web", "tasks.web", "site-web-1"])
def test_nginx_follows_a_backend_through_an_update(hosts, backend):
    site, machines = SITE.replace("BACKEND", backend), [agent.host for agent in hosts.agents]
    up(hosts, "site", site.replace("VERSION", "one"))
    try:
        proxy = hosts.copies("site-proxy")[0]["task"]
        for machine in machines:
            assert wait_until("nginx", PATIENCE, functools.partial(who, machine))[1] == "one"
        with Load(machines) as load:
            load.goes_on()
            up(hosts, "site", site.replace("VERSION", "two"))
            load.goes_on()
        assert not load.failures
        assert load.answers[0][1] == "one" and {answer[1] for answer in load.answers[-10:]} == {"two"}
        assert hosts.copies("site-proxy")[0]["task"] == proxy
    finally:
        hosts.down("site")


@pytest.mark.parametrize("stack, services", [("three", THREE_SERVICES), ("one", THREE_COPIES)],
                         ids=["services", "copies"])
def test_three_members_of_etcd_find_each_other(hosts, stack, services):
    names = [f"three-etcd{n}" for n in (1, 2, 3)] if stack == "three" else ["one-etcd"]
    up(hosts, stack, MEMBER + services)
    tasks = [copy["task"] for name in names for copy in hosts.copies(name)]
    assert len(tasks) == 3 and all(task.endswith(".1") for task in tasks), "a member had to start again"
    assert hosts.inside(names[0], "etcdctl member list").count(", started, ") == 3
    hosts.inside(names[0], "etcdctl put greeting hello")
    for member in "etcd1", "etcd2", "etcd3":
        told = hosts.inside(names[-1], f"etcdctl --endpoints {member}:2379 get greeting")
        assert told.split() == ["greeting", "hello"]
    hosts.down(stack)


if __name__ == "__main__":
    os.environ["CONCLAVE_DEBIAN_ROOT"] = tool("bash", "tools/dev/root.sh", *PACKAGES)  # while there is a way out
    enclose()
    sys.exit(pytest.main(["-v", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
