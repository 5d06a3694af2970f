# SPDX-License-Identifier: Apache-2.0
"""A cluster with users, in namespaces of its own, and a user whose only right is `run shop in images`."""

import contextlib
import json
import os

from apart import enter
from cluster import request, wait_until
from fake_registry import FakeRegistry
from framework import Framework
from images import BUSYBOX, link, tool
from rig import PATIENCE, WHERE, Tasks
from secured import SecuredCluster

OPEN = WHERE / "open"  # The agent lets all other tasks mount it.
SECRET = OPEN / "secret"
TEXT = "of-the-host"


class Tenant:
    def __init__(self, cluster: SecuredCluster, registry: FakeRegistry):
        self.cluster, self.registry = cluster, registry
        self.secret = cluster.user("ada", "run shop in images")
        self.host = cluster.at(cluster.leading(), self.secret)
        self.image = self.push("box")

    def push(self, name: str, *entries: tuple, **config) -> str:
        applets = [link(f"bin/{word}", "busybox") for word in tool(BUSYBOX, "--list").split() if word != "busybox"]
        self.registry.push(name, "1", *applets, *entries, packing="", **config)
        return f"{self.registry.address}/{name}"

    def cli(self, *words, status: int | None = 0) -> str:
        done = self.cluster.cli(self.secret, *words, status=status, timeout=PATIENCE)
        return done.stdout + done.stderr

    def get(self, path: str) -> dict:
        return json.loads(request(self.host, "GET", f"/conclave/v1/{path}", timeout=PATIENCE)[2])

    def page(self, service: str) -> bytes:
        """What the service answers where discovery sends a client."""
        endpoint = self.get(f"services/{service}/endpoints")["endpoints"][0]
        address = f"{endpoint['address']}:{endpoint['port']}"
        return wait_until(f"{service} answers", PATIENCE, lambda: request(address, "GET", "/")[2])

    @contextlib.contextmanager
    def tasks(self, secret: str = ""):
        """Those of a framework of this user, or of another."""
        host = self.cluster.at(self.cluster.leading(), secret or self.secret)
        with Framework(host, role="shop", user="root") as framework:
            yield Tasks(self.cluster, framework)


@contextlib.contextmanager
def tenant_of(name: str):
    enter(name)
    os.environ["no_proxy"] = "*"
    OPEN.mkdir()
    SECRET.write_text(TEXT)
    cluster = SecuredCluster(WHERE / "c", masters=1, agents=1, resources="cpus:64;mem:32768;ports:[31000-31999]")
    cluster.agents[0].arguments += ["--host-paths", str(OPEN)]
    registry = FakeRegistry()
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        yield Tenant(cluster, registry)
    finally:
        print(cluster.tails())
        cluster.stop()
        registry.close()
