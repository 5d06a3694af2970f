# SPDX-License-Identifier: Apache-2.0
"""Types the commands of docs/TUTORIAL.md, with a registry mirror, Pebble and an S3 server in place of the internet.

BusyBox stands in for nginx."""

import contextlib
import pathlib
import re
import shlex
from collections.abc import Iterator
from typing import Protocol

import traefik_program
from backup_targets import S3
from cluster import TOP
from images import Registry, entry, tool
from operating_manual import PROMPT, TOKEN
from pebble import Pebble
from testbed import until

PAGE = (TOP / "docs/TUTORIAL.md").read_text()
SITE = "shop.example.com"
PAGES = "/usr/share/nginx/html"


class Host(Protocol):
    address: str

    def sh(self, line: str, status: int | None = 0) -> str: ...


def recommended_packages() -> list[str]:
    """The hosts have no package mirror, so their root must contain what apt would add."""
    (listed,) = re.findall(r"^Recommends: (.*)", (TOP / "packaging/control").read_text(), re.M)
    return [choice.split()[0] for choice in listed.split(",")]


def file_write(host: Host, path: str, text: str) -> None:
    host.sh(f"printf %s {shlex.quote(text)} >{path}")


def mirror_use(host: Host, registry: Registry) -> None:
    settings = f'[[registry]]\nprefix = "docker.io"\nlocation = "{registry.address}"\ninsecure = true\n'
    file_write(host, "/etc/containers/registries.conf", settings)


@contextlib.contextmanager
def mirror(where: pathlib.Path, pebble: Pebble) -> Iterator[Registry]:
    """Traefik's image has Pebble's address and certificate, so a single proxy needs no additional flag."""
    registry = Registry(where, f"{pebble.address}:5000")
    try:
        tool("strip", "-o", where / "traefik", traefik_program.program())
        files = {path: path for path in re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))}
        files |= {"/bin/traefik": where / "traefik", "/acme.pem": pebble.certificate}
        entries = [entry(name[1:], pathlib.Path(source).read_bytes()) for name, source in files.items()]
        server = f"env=TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_CASERVER={pebble.directory}"
        registry.push("traefik", *entries, config=(server, "env=LEGO_CA_CERTIFICATES=/acme.pem"))
        serve = tuple(f"cmd={word}" for word in ("httpd", "-f", "-p", "0.0.0.0:80", "-h", PAGES))
        registry.push("nginx", entry(f"{PAGES[1:]}/index.html", b"Welcome"), config=serve)
        for name, tag in re.findall(r"image: (\w+):(\S+)", PAGE + (TOP / "examples/proxy/compose.yaml").read_text()):
            target = f"docker://{registry.address}/library/{name}:{tag}"
            tool("skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{registry.layout}:{name}", target)
        yield registry
    finally:
        registry.stop()


class Tutorial:
    """The steps that do not depend on DRBD. Each host must have conclave.deb in root's home directory."""

    def __init__(self, hosts: dict[str, Host], floating: str, pebble: Pebble, storage: S3):
        self.hosts, self.first, self.floating, self.pebble = hosts, hosts["host1"], floating, pebble
        self.left = re.findall(r"^(host\d)# (.*?)(?: +# .*)?$", PAGE, re.M)
        self.stands_for = {
            "10.0.0.1": self.first.address,
            "203.0.113.10": floating,
            "s3:s3.example.com/backups/production": storage.url,
            "KEY_ID": storage.env["AWS_ACCESS_KEY_ID"],
            "SECRET": storage.env["AWS_SECRET_ACCESS_KEY"],
            "30s": "30s --yes --tolerance 2m",  # A busy test machine must not fail the drill.
        }
        pebble.names_point({SITE: floating})

    def type(self, part: str, typed_on: str = "", repeats: bool = False) -> str:
        """Types the next command, which must contain this text and succeed. With `repeats`, it may fail at first."""
        host, line = self.left.pop(0)
        assert part in line, line
        for word, value in self.stands_for.items():
            line = re.sub(rf"\b{re.escape(word)}\b", value, line)
        typed = f"for _ in $(seq 60); do {line} && exit; sleep 2; done; exit 1" if repeats else line
        output = self.hosts[typed_on or host].sh(shlex.join(["bash", "-c", PROMPT, "bash", typed]))
        print(f"{typed_on or host}# {line}\n{output}", flush=True)
        return output

    def install(self) -> None:
        self.type("apt-get")
        for token in TOKEN.findall(self.type("init")):
            self.stands_for["TOKEN"] = token
            self.type("CONCLAVE_JOIN")

    def start_proxy(self) -> None:
        file_write(self.first, "pebble.pem", self.pebble.certificate.read_text())
        self.stands_for["every-host"] = f"every-host --acme-server {self.pebble.directory} --acme-ca pebble.pem"
        assert "DRBD" not in self.type("proxy up --every-host")

    def save_compose_file(self) -> None:
        (text,) = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)
        file_write(self.first, "compose.yaml", text)

    def deploy(self) -> None:
        assert f"at https://{SITE}/" in self.type("compose up")
        assert self.pebble.visit(self.floating, SITE, "/")[1] == "Welcome"
        status = self.type("proxy status", repeats=True)  # The address may still be following the proxy.
        assert SITE in status and self.floating in status

    def back_up(self) -> None:
        self.type("export")
        assert "recovery key" in self.type("backup setup").lower()

    def site_host(self) -> str:
        (host,) = set(re.findall(r"\bhost\d\b", self.type("ps shop-web")))
        return str(host)

    def drill(self, target: str) -> None:
        self.stands_for["host2"] = target
        plan = f"conclave drill machine {target} --plan && echo accepted"
        until("the cluster accepts a drill", lambda: self.first.sh(plan, None).endswith("accepted\n"), 600, 2)
        assert "drill 1 passed" in self.type("drill machine", typed_on="host2" if target == "host1" else "")

    def restore(self) -> None:
        for part in "echo tea", "backup run", "rm /usr":
            self.type(part)
        assert "orders" not in self.first.sh(f"conclave compose exec web ls {PAGES}")
        self.stands_for["POINT"] = re.findall(r"^(\w+) .*\bbackup\b", self.type("volume history"), re.M)[0]
        self.type("volume restore")
        assert self.pebble.visit(self.floating, SITE, "/orders.txt")[1] == "tea\n"
        assert self.left == []
