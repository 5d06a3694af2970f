# SPDX-License-Identifier: Apache-2.0
"""Machines with stack networks, and a user who can only run confined tasks in the roles `lab` and `shop`."""

import contextlib
import json
import socket
from collections.abc import Iterator
from typing import Any

from apart import enter
from cluster import wait_until
from fake_registry import FakeRegistry
from images import BUSYBOX, entry, link, tool
from rig import PATIENCE, WHERE
from stack_hosts import StackHosts, network_inside, network_of


class TenantHosts:
    """The user's services run on a1."""

    def __init__(self, name: str, agents: int = 1) -> None:
        enter(name)
        self.hosts = StackHosts(agents=agents, tls=True)
        self.cluster, self.agent = self.hosts.cluster, self.hosts.agents[0]
        self.token = self.image = ""
        self._namespaces: dict[str, str] = {}

    @contextlib.contextmanager
    def running(self, *files: Any) -> Iterator["TenantHosts"]:
        """The user's image has BusyBox and these tar entries."""
        with network_of(self.hosts.namespace(self.agent)):
            registry = FakeRegistry()
        with contextlib.closing(registry), self.hosts:
            applets = [link(f"bin/{word}", "busybox") for word in tool(BUSYBOX, "--list").split() if word != "busybox"]
            registry.push("box", "1", *applets, entry("www/large"), *files, packing="")
            self.image = f"{registry.address}/box"
            self.token = self.cluster.user("eve", "run lab in images", "run shop in images")
            yield self

    def up(self, name: str, role: str, stack: bool = False, admin: bool = False, status: int = 0, **keys: Any) -> str:
        """Deploys the service NAME, or NAME-main in a stack. Returns the command's output."""
        deploy = {"placement": {"constraints": ["node.hostname == a1"]}, "update_config": {"monitor": "0s"}}
        body = {"image": self.image, "command": ["sleep", "1000"], "stop_signal": "SIGKILL", "x-drain": "0s"}
        path = WHERE / f"{name}.yaml"
        service = {**body, "x-role": role, "deploy": deploy, **keys}
        path.write_text(json.dumps({"services": {"main" if stack else name: service}}))
        words = "up", "-f", path, *(("-p", name) if stack else ())
        done = self.cluster.cli(self.cluster.admin if admin else self.token, *words, status=status, timeout=PATIENCE)
        return str(done.stdout + done.stderr)

    def socket_in(self, service: str, kind: int = socket.SOCK_STREAM, family: int = socket.AF_INET) -> socket.socket:
        """A socket in the network namespace of the service's first copy."""
        if service not in self._namespaces:
            self._namespaces[service] = network_inside(self.hosts, self.hosts.copies(service)[0])
        with network_of(self._namespaces[service]):
            made = socket.socket(family, kind)
        made.settimeout(PATIENCE)
        return made

    def restart_agent(self, service: str) -> None:
        """Returns when a command runs in that service again."""
        self.agent.kill()
        self.agent.reap(PATIENCE)
        self.agent.start()
        wait_until("a session", PATIENCE, lambda: self.hosts.inside(service, "echo ok", None) == "ok\n", 0.2)
