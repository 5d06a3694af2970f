# SPDX-License-Identifier: Apache-2.0
"""Three installed hosts with the proxy on every host, Pebble with a name server, and the campaign's clients."""

import collections
import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterable, Iterator, Sequence
from types import SimpleNamespace as Record
from typing import Any

import enclosed
import unpacked
from images import entry, tool
from pebble import Pebble
from site_rig import visit
from testbed import Testbed, installed, isolate
from testbed.busybox import busybox_image
from testbed.installed import NET, Installed
from testbed.machine import Machine
from traefik_program import program

VISITOR, FLOATING = Installed.own_address, f"{NET}.100"
HOSTS = [f"{NET}.{number}" for number in (1, 2, 3)]
POST_S = 0.1  # the application's delay
LEDGER_PORT = 9000
BUNDLE = "/etc/ssl/certs/ca-certificates.crt"


def libraries(path: object) -> list[str]:
    return re.findall(r"(/\S+) \(0x", tool("ldd", path))


def failed(records: Iterable[Record]) -> list[Record]:
    return [one for one in records if one.error]


def summary(failures: Iterable[Record]) -> str:
    causes = collections.Counter(f"{one.kind} at {one.host}: {one.error.rpartition(': ')[2]}" for one in failures)
    return "".join(f"\n       {count} x {cause}" for cause, count in causes.most_common(8))


class Ledger:
    """The IDs of the POSTs that reached a copy, and of those that succeeded. The latter reveal lost datagrams."""

    def __init__(self) -> None:
        self.arrivals, self.answered = list[str](), set[str]()
        self._socket = socket.socket(type=socket.SOCK_DGRAM)
        self._socket.bind((VISITOR, LEDGER_PORT))
        threading.Thread(target=self._receive, daemon=True).start()

    def _receive(self) -> None:
        while True:
            self.arrivals.append(self._socket.recv(64).decode())


class Rig(Testbed):
    pebble: Pebble
    hosts: Installed
    ledger: Ledger
    misses = 0
    command_timeout = 600

    def check(self, is_met: object, text: str) -> None:
        """A missed requirement fails the part at its end, so that the other figures are still measured."""
        print("ok    " if is_met else "FAILED", f"[load {os.getloadavg()[0]:.1f}]", text, flush=True)
        self.misses += not is_met

    def install(self) -> None:
        """Adds what the package recommends, and the name server."""
        programs = "/usr/bin/uacme", "/usr/bin/socat", unpacked.program("keepalived")
        files = {f"/usr/bin/{pathlib.Path(path).name}": path for path in programs}
        files |= {path: path for path in (BUNDLE, *(one for path in programs for one in libraries(path)))}
        lines = [f"echo nameserver {VISITOR} >/etc/resolv.conf"]
        for target, source in files.items():
            copy = shutil.copy(source, self.where)
            lines.append(f"[ -e {target} ] || install -D {copy} {target}")
        for host in self.hosts.machines:
            host.run("\n".join(lines))

    def proxy_up(self, *flags: object) -> None:
        acme = "--acme-server", self.pebble.directory, "--acme-ca", self.pebble.certificate
        self.cli("proxy", "up", "--every-host", "--image", self.image, *acme, "--wait", "5m", *flags)

    def service(self, names: Sequence[str], copies: int = 2, version: int = 1, **deploy: object) -> dict[str, Any]:
        """The application, with the default stop signal and drain time."""
        for name in names:
            self.pebble.add_record(name, HOSTS)
        return {
            "image": self.image,
            "command": ["/bin/traffic", "serve", f"{VISITOR}:{LEDGER_PORT}"],
            "environment": {"V": str(version)},
            "expose": [8000],
            "healthcheck": {"x-tcp": True, "interval": "5s", "start_interval": "500ms", "start_period": "1m"},
            "labels": {f"traefik.http.routers.{name.replace('.', '-')}.rule": f"Host(`{name}`)" for name in names},
            "restart": "always",
            "deploy": {"replicas": copies, "update_config": {"monitor": "0s"}, **deploy},
        }

    def deploy(self, stack: str, **services: dict[str, Any]) -> None:
        self.up(stack, {"services": services}, "--wait", "5m")

    def await_sites(self, names: Iterable[str], hosts: Sequence[str] = HOSTS) -> None:
        for name in names:
            for host in hosts:
                self.pebble.visit(host, name, "/")

    def await_copies(self, name: str, count: int) -> None:
        """Waits until every proxy uses exactly this many copies."""

        def is_complete(host: str) -> bool:
            responses = {visit(host, name) for _ in range(2 * count)}
            return len(responses) == count and all(status == 200 for status, _ in responses)

        self.until(f"{count} copies of {name}", lambda: all(map(is_complete, HOSTS)), pause=1)

    def leading_host(self) -> Machine:
        address = self.leader().partition(":")[0]
        return next(host for host in self.hosts.machines if host.address == address)

    def holder(self) -> Machine:
        def find() -> Machine | None:
            found = [host for host in self.hosts.machines if host.run(f"ip address show to {FLOATING}")]
            return found[0] if len(found) == 1 else None

        return self.until("one holder of the floating address", find, pause=0.5)

    @contextlib.contextmanager
    def traffic(self, title: str, interval: str, targets: Iterable[Sequence[str]]) -> Iterator[list[Record]]:
        """Runs a client for each (kind, host, name). Their records go to TITLE.jsonl, and at the end to the list."""
        top, words, records = self.where, [",".join(target) for target in targets], list[Record]()
        path = top / f"{title.replace(' ', '-')}.jsonl"

        def read() -> list[Record]:
            lines = path.read_text().split("\n")[:-1]
            return [Record(**{key.lower(): value for key, value in json.loads(line).items()}) for line in lines]

        def have_all_begun() -> bool:
            return len({(one.kind, one.host, one.name) for one in read()}) == len(words)

        command = [f"{top}/traffic", "clients", str(self.pebble.root), interval, *words]
        with path.open("a") as output, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output):
            self.until("a record of each client", have_all_begun, pause=0.5)
            yield records
        records += read()
        self.ledger.answered |= {one.id for one in records if one.id and not one.error}

    def check_posts(self) -> None:
        posts = self.ledger.arrivals
        twice, lost = len(posts) - len(set(posts)), len(self.ledger.answered - set(posts))
        self.check(not twice and not lost, f"{twice} of {len(posts)} POSTs arrived twice, and the ledger missed {lost}")


@contextlib.contextmanager
def cluster(part: str, lifetime_s: int = 0) -> Iterator[Rig]:
    traefik = program()
    installed.prepare()
    enclosed.cpu_weight_set()
    where = isolate(f"sites_{part}")
    sources = pathlib.Path(__file__).parent.glob("*.go")
    tool("env", "CGO_ENABLED=0", "go", "build", "-o", where / "traffic", *sources)
    files = {"/bin/traefik": traefik, "/bin/traffic": where / "traffic"}
    files |= {path: pathlib.Path(path) for path in libraries("/bin/sh")}
    bed = Rig(where, 3, 3, tls=True, hosts=Installed, agent_flags=("--host-paths", str(where)))
    bed.image = busybox_image(bed.where, *(entry(name[1:], path.read_bytes()) for name, path in files.items()))
    (bed.where / "layer.tar").unlink()
    with bed, Pebble(where, VISITOR, lifetime_s, has_dns=True, is_quiet=True) as bed.pebble:
        bed.install()
        bed.ledger = Ledger()
        yield bed
        crashes = [line for host in bed.hosts.machines for line in host.crashes()]
        bed.check(not crashes, f"crashes of masters and agents: {crashes}")
