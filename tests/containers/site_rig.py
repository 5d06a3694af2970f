# SPDX-License-Identifier: Apache-2.0
"""A cluster with the real Traefik on every host, uacme, and Pebble in the place of Let's Encrypt."""

import contextlib
import http.client
import pathlib
import re
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from typing import Any, Self

from images import entry, tool
from pebble import Pebble
from testbed import Namespaces, Testbed, isolate
from testbed.backend import PATIENCE
from testbed.busybox import busybox_image
from testbed.namespaces import OUTSIDE
from traefik_program import program

PROXY = "proxy-traefik"
# It keeps connections open, names its copy and the visitor, and exits at once on SIGTERM.
ANSWER = """
while read -r line; do
  case $$line in X-Forwarded-For:*) visitor=$${line#* } ;; esac
  [ $${#line} -gt 1 ] && continue
  sleep 0.05
  body="$$MESOS_TASK_ID $$V $$visitor"
  printf 'HTTP/1.1 200 OK\\r\\nContent-Length: %s\\r\\n\\r\\n%s' $${#body} "$$body"
done
"""


def site_stack(labels: dict[str, str], copies: int = 1, value: str = "1") -> dict:
    """A stack with the service `web`. The labels are relative to traefik.http.routers."""
    web = {
        "image": "IMAGE",
        "command": "nc -ll -p 8000 -e sh /answer",
        "configs": [{"source": "answer", "target": "/answer"}],
        "environment": {"V": value},
        "expose": [8000],
        "healthcheck": {"x-tcp": True, "interval": "1s", "start_interval": "200ms", "start_period": "1m"},
        "stop_signal": "SIGKILL",
        "labels": {key if key.startswith("traefik.") else f"traefik.http.routers.{key}": labels[key] for key in labels},
        "x-drain": "2s",
        "deploy": {"replicas": copies, "update_config": {"monitor": "0s"}},
    }
    return {"services": {"web": web}, "configs": {"answer": {"content": ANSWER}}}


def connect(host: str, name: str) -> http.client.HTTPConnection:
    """The certificate is not verified."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    connection = http.client.HTTPConnection(name)
    connection.sock = context.wrap_socket(socket.create_connection((host, 443), PATIENCE), server_hostname=name)
    return connection


def ask(connection: http.client.HTTPConnection, method: str = "GET", path: str = "/") -> tuple[int, str]:
    connection.request(method, path)
    response = connection.getresponse()
    return response.status, response.read().decode()


def visit(host: str, name: str, path: str = "/") -> tuple[int, str]:
    with contextlib.closing(connect(host, name)) as connection:
        return ask(connection, path=path)


class Outages:
    """Requests a site through each host, and records the longest time between two verified responses."""

    def __init__(self, pebble: Pebble, hosts: list[str], name: str):
        self.pebble, self.name, self.longest_s = pebble, name, dict.fromkeys(hosts, 0.0)
        self._ending = threading.Event()
        self._threads = [threading.Thread(target=self._watch, args=(host,)) for host in hosts]

    def _watch(self, host: str) -> None:
        last, is_last = time.monotonic(), False
        while not is_last:
            is_last = self._ending.wait(0.05)
            try:
                socket.create_connection((host, 443), 0.5).close()  # A lost SYN must not hide the recovery.
                self.pebble.get(host, self.name, "/")
                works = True
            except (OSError, http.client.HTTPException):
                works = False
            now = time.monotonic()
            self.longest_s[host] = max(self.longest_s[host], round(now - last, 2))
            last = now if works else last

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        for thread in self._threads:
            thread.join()


class Sites(Testbed):
    pebble: Pebble
    traefik_image: str

    def proxy_up(self, *flags: object, **options: Any) -> str:
        """Deploys a new proxy with the local image and Pebble."""
        acme = "--acme-server", self.pebble.directory, "--acme-ca", self.pebble.certificate
        return self.text("proxy", "up", "--image", self.traefik_image, *acme, *flags, **options)

    def site(self, name: str) -> dict:
        return self.until(f"the site {name}", lambda: [s for s in self.get("sites")["sites"] if s["name"] == name])[0]

    def problem(self, name: str, code: str) -> dict:
        def found() -> dict | None:
            problem = self.site(name).get("problem", {})
            return problem if problem.get("code") == code else None

        return self.until(f"{code} for {name}", found, pause=0.3)

    def proxy_process(self, agent: int = 0) -> int:
        """Other tests run proxies too, but not with this agent's directory."""
        work = self.agents[agent].dir.stat()
        own = pathlib.Path(f"/run/conclave-proxies/{work.st_dev:x}-{work.st_ino:x}/mounted")
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process / "comm").read_text() == "traefik\n" and own.samefile(process / "root/run/conclave-proxy"):
                    return int(process.name)
        return 0

    def hosts_of_proxy(self) -> list[str]:
        return [str(agent.host) for agent in self.agents]


@contextlib.contextmanager
def sites(
    name: str,
    masters: int = 1,
    agents: int = 2,
    lifetime_s: int = 0,
    with_proxy: bool = True,
    own_disks: bool = False,
    **options: Any,
) -> Iterator[Sites]:
    traefik = program().read_bytes()
    where = isolate(name)
    files = {path[1:]: pathlib.Path(path).read_bytes() for path in re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))}
    (where / "traefik").mkdir()
    image = busybox_image(where / "traefik", entry("bin/traefik", traefik), *(entry(*file) for file in files.items()))
    flags = "--host-paths", str(where)
    bed = Sites(where / "c", masters, agents, agent_flags=flags, tls=True, images=True, hosts=Namespaces, **options)
    bed.traefik_image = image
    for agent in bed.agents if own_disks else ():
        agent.dir.mkdir(parents=True, exist_ok=True)
        tool("mount", "-t", "tmpfs", "-o", "size=16G", "agent", agent.dir)
    with Pebble(where, OUTSIDE, lifetime_s) as bed.pebble, bed:
        if with_proxy:
            bed.proxy_up("--every-host", "--hosts", "all")
        try:
            yield bed
        finally:
            print(bed.cli("logs", PROXY, status=None).stdout[-6000:])
