# SPDX-License-Identifier: Apache-2.0
"""Hosts with systemd and the Debian package that come back when they reboot, for tests of rolls and upgrades."""

import contextlib
import functools
import http.client
import itertools
import pathlib
import re
import shutil
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from changing_host import PATIENCE
from images import tool
from systemd_host import package
from testbed import ANY, Testbed, until
from testbed.packaged import Packaged, PackagedHost
from webhook_receiver import Receiver

WEB_PORT = 8080
STACK = f"""
services:
  web:
    image: oci:/srv/image:base
    x-host: true
    command: [httpd, -f, -p, "0.0.0.0:8000", -h, /www]
    ports: ["{WEB_PORT}:8000"]
    stop_signal: SIGKILL
    deploy: {{replicas: 2, update_config: {{monitor: 0s}}}}
  ledger:
    image: oci:/srv/image:base
    x-host: true
    command: [sh, -c, "trap 'echo stop >>/data/log; exit' TERM; echo start >>/data/log; while sleep 0.2; do :; done"]
    volumes: ["data:/data"]
volumes:
  data:
"""
CRASHING_MASTER = """#!/bin/sh
[ "$1" != master ] || kill -SEGV $$
exec /usr/lib/conclave/program "$@"
"""
Report = dict[str, Any]


class UpkeepSite(Testbed):
    """The hosts are h1, h2 and so on. A host in `stays_off` does not come back from its next reboot."""

    command_timeout = 10 * PATIENCE

    def __init__(self, where: pathlib.Path, root: str, masters: int, hosts: int, suffix: str = "deb"):
        names = [f"h{number}" for number in range(1, hosts + 1)]
        backend = functools.partial(Packaged, root=root, names=names, suffix=suffix)
        super().__init__(where, masters, hosts, hosts=backend)
        self.stays_off: set[str] = set()
        self.reboots: list[str] = []
        self.most_hosts_off = 0
        self._stopping, self._power = threading.Event(), threading.Lock()
        self._firmware = threading.Thread(target=self._boot_rebooted_hosts)

    def start(self) -> None:
        super().start()
        self._firmware.start()
        self.alerts = Receiver("10.0.0.254")
        self.cli("config", "set", "webhook_url", self.alerts.url("hook"))
        self.alerts.hears("test", "webhook", "")

    def stop(self) -> None:
        self._stopping.set()
        if self._firmware.is_alive():
            self._firmware.join()
        super().stop()

    def _boot_rebooted_hosts(self) -> None:
        """Hosts die with the thread that boots them."""
        while not self._stopping.wait(0.1):
            self.most_hosts_off = max(self.most_hosts_off, sum(not host.is_on() for host in self.machines))
            for host in self.machines:
                with self._power:
                    if host.take_reboot():
                        host.unplug()
                        self.reboots.append(host.name)
                        if host.name not in self.stays_off:
                            host.boot(host.address)

    def cut_power(self, host: PackagedHost) -> None:
        """This also works for a host that is rebooting."""
        with self._power:
            self.stays_off.add(host.name)
            host.unplug()

    def restore_power(self, host: PackagedHost) -> None:
        with self._power:
            host.boot(host.address)
            self.stays_off.remove(host.name)

    def host(self, name: str) -> PackagedHost:
        return next(host for host in self.machines if host.name == name)

    def leading_host(self) -> PackagedHost:
        address = self.leader().partition(":")[0]
        return next(host for host in self.machines if host.address == address)

    def await_health(self) -> None:
        until("the cluster is healthy", lambda: self.cli("status", status=ANY).returncode == 0, 3 * PATIENCE, 0.5)

    def operation(self) -> Report:
        return until("the operation", lambda: self.get("operations").get("operations"))[0]

    def await_step(self, text: str) -> Report:
        def found() -> Report | None:
            operation = self.operation()
            return operation if re.search(text, f"{operation['message']}; {operation.get('waiting_for')}") else None

        return until(f"the operation's step is '{text}'", found, 3 * PATIENCE)

    def troubles(self) -> list[str]:
        return [post["message"] for post in self.alerts.tried(200) if post["event"] == "began"]

    def runs(self, marker: str) -> dict[str, int]:
        """How often a roll's command has appended a line to /root/MARKER, by host."""
        return {host.name: int(host.sh(f"cat /root/{marker} 2>/dev/null | wc -l")) for host in self.machines}

    def is_in_service(self) -> bool:
        return not any(agent.get("drained") or agent.get("held_by_operation") for agent in self.json("agent", "ls"))

    def tasks(self) -> set[str]:
        return {task["id"] for task in self.json("task", "ls") if task["state"] == "TASK_RUNNING"}

    def versions(self) -> dict[str, str]:
        """The version of the installed package, by host."""
        return {host.name: host.sh("dpkg-query -Wf '${Version}' conclave").strip() for host in self.machines}

    def package_variant(self, version: str, change: Callable[[pathlib.Path], object] = bool) -> pathlib.Path:
        """Repacks the build's package. The program reports `version`, and `change` may edit the unpacked files."""
        tree, file = self.where / "variant", self.where / f"conclave-{version}.deb"
        shutil.rmtree(tree, ignore_errors=True)
        tool("dpkg-deb", "--raw-extract", self.where / "conclave.deb", tree)
        program, control = tree / "usr/bin/conclave", tree / "DEBIAN/control"
        version_patch(program, version)
        control.write_text(re.sub(r"(?m)^Version: .*", f"Version: {version}", control.read_text()))
        change(tree)
        tool("dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", tree, file)
        return file

    def package_of(self, program: str, version: str) -> pathlib.Path:
        return package(self.where / f"conclave-{version}.deb", program, version)


def version_patch(program: pathlib.Path, version: str) -> None:
    built = tool(program, "--version").split()[1].encode()
    program.write_bytes(program.read_bytes().replace(built + b"\0", version.encode().ljust(len(built) + 1, b"\0")))


def crash_master(tree: pathlib.Path) -> None:
    program = tree / "usr/bin/conclave"
    program.rename(tree / "usr/lib/conclave/program")
    program.write_text(CRASHING_MASTER)
    program.chmod(0o755)


class Visitors:
    """Like a browser with several A records, a visitor tries the next address only if it cannot connect."""

    def __init__(self, addresses: Sequence[str]):
        self.served, self.failures = 0, []
        self._addresses, self._stop = addresses, threading.Event()

    def _request(self, first: int) -> None:
        for address in [*self._addresses[first:], *self._addresses[:first]]:
            with contextlib.closing(http.client.HTTPConnection(address, WEB_PORT, timeout=1)) as connection:
                try:
                    connection.connect()
                except OSError:
                    continue
                connection.sock.settimeout(PATIENCE)
                connection.request("GET", "/cgi-bin/who")
                assert connection.getresponse().status == 200
                return
        raise AssertionError("no host accepts connections")

    def _run(self) -> None:
        for turn in itertools.cycle(range(len(self._addresses))):
            if self._stop.wait(0.05):
                return
            try:
                self._request(turn)
                self.served += 1
            except (OSError, AssertionError, http.client.HTTPException) as error:
                self.failures.append(f"{self._addresses[turn]}: {error!r}")

    @contextlib.contextmanager
    def browsing(self) -> Iterator[None]:
        """Fails if any request fails."""
        thread = threading.Thread(target=self._run, daemon=True)
        thread.start()
        try:
            yield
        finally:
            self._stop.set()
            thread.join()
        print(f"{len(self.failures)} of {self.served + len(self.failures)} requests failed")
        assert self.served and not self.failures, self.failures
