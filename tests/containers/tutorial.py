# SPDX-License-Identifier: Apache-2.0
"""Types docs/TUTORIAL.md on three empty systemd hosts, with a registry mirror, Pebble and an S3 server.

The hosts share one kernel, so the test follows the tutorial's advice for hosts without DRBD, and its drill cuts off a
host that has no volume. tests/kernels/test_drill.py runs a drill with a replicated volume. BusyBox stands in for nginx.

Usage: ./dev containers tutorial"""

import contextlib
import pathlib
import re
import shlex
import shutil
import sys
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import enclosed
import traefik_program
from backup_targets import S3, seaweedfs
from changing_host import ChangingHost
from claims import need_root
from cluster import TOP
from images import Registry, entry, tool
from operating_manual import PROMPT, TOKEN
from pebble import Pebble
from systemd_host import bridge, debian_root, package
from testbed import isolate, until

PAGE = (TOP / "docs/TUTORIAL.md").read_text()
SITE, OUTSIDE, FLOATING = "shop.example.com", "10.0.0.254", "10.0.0.100"
PAGES = "/usr/share/nginx/html"
MIRROR = f'[[registry]]\nprefix = "docker.io"\nlocation = "{OUTSIDE}:5000"\ninsecure = true\n'


def recommended_packages() -> list[str]:
    """The hosts have no package mirror, so their root contains what apt would add, except for DRBD."""
    (listed,) = re.findall(r"^Recommends: (.*)", (TOP / "packaging/control").read_text(), re.M)
    return [choice.split()[0] for choice in listed.split(",") if "drbd" not in choice]


@contextlib.contextmanager
def mirror(where: pathlib.Path, pebble: Pebble) -> Iterator[None]:
    """Traefik's image has Pebble's address and certificate, so `proxy up` needs no additional flag."""
    registry = Registry(where, f"{OUTSIDE}:5000")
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
        yield
    finally:
        registry.stop()


class Tutorial:
    def __init__(self, hosts: dict[str, ChangingHost], pebble: Pebble, storage: S3):
        self.hosts, self.first, self.pebble = hosts, hosts["host1"], pebble
        self.left = re.findall(r"^(host\d)# (.*?)(?: +# .*)?$", PAGE, re.M)
        self.stands_for = {
            "203.0.113.10": FLOATING,
            "s3:s3.example.com/backups/production": storage.url,
            "KEY_ID": storage.env["AWS_ACCESS_KEY_ID"],
            "SECRET": storage.env["AWS_SECRET_ACCESS_KEY"],
            "30s": "30s --yes --tolerance 2m",  # A busy test machine must not fail the drill.
        }

    def _type(self, part: str) -> str:
        """Types the next command, which must contain this text and succeed."""
        host, line = self.left.pop(0)
        assert part in line, line
        for word, value in self.stands_for.items():
            line = re.sub(rf"\b{re.escape(word)}\b", value, line)
        output: str = self.hosts[host].sh(shlex.join(["bash", "-c", PROMPT, "bash", line]))
        print(f"{host}# {line}\n{output}", flush=True)
        return output

    def install(self) -> None:
        self._type("apt-get")
        for token in TOKEN.findall(self._type("init")):
            self.stands_for["TOKEN"] = token
            self._type("CONCLAVE_JOIN")

    def deploy(self) -> None:
        self.pebble.names_point({SITE: FLOATING})
        self.first.sh("conclave agent drain host2")  # This keeps the local volumes off the host of the drill.
        assert "DRBD" in self._type("proxy up")
        (text,) = re.findall(r"```yaml\n(.*?)```", PAGE, re.S)
        self.first.path("/root/compose.yaml").write_text(text)
        assert "DRBD" in self.first.sh(self.left[0][1], status=1)
        self.first.sh("sed -i /x-failover/d compose.yaml")
        assert f"at https://{SITE}/" in self._type("compose up")
        self.first.sh("conclave agent undrain host2")
        assert self.pebble.visit(FLOATING, SITE, "/")[1] == "Welcome"
        status = self._type("proxy status")
        assert SITE in status and FLOATING in status

    def back_up(self) -> None:
        self._type("export")
        assert "recovery key" in self._type("backup setup").lower()

    def drill(self) -> None:
        assert re.search("host[13]", self._type("ps shop-web"))
        plan = "conclave drill machine host2 --plan && echo accepted"
        until("the cluster accepts a drill", lambda: self.first.sh(plan, None).endswith("accepted\n"), pause=1)
        assert "drill 1 passed" in self._type("drill machine")

    def restore(self) -> None:
        for part in "echo tea", "backup run", "rm /usr":
            self._type(part)
        assert "orders" not in self.first.sh(f"conclave compose exec web ls {PAGES}")
        self.stands_for["POINT"] = re.findall(r"^(\w+) .*\bbackup\b", self._type("volume history"), re.M)[0]
        self._type("volume restore")
        assert self.pebble.visit(FLOATING, SITE, "/orders.txt")[1] == "tea\n"
        assert self.pebble.issued() == 1


def main() -> None:
    need_root("tutorial", "hosts of its own")
    root = debian_root(*recommended_packages())
    for download in traefik_program.program, seaweedfs:
        download()
    enclosed.enclose()
    where = isolate("tutorial")
    bridge(OUTSIDE)
    built = package(where / "conclave.deb")
    hosts = {name: ChangingHost(where, root, name) for name in ("host1", "host2", "host3")}
    for number, host in enumerate(hosts.values(), 1):
        host.boot(f"10.0.0.{number}")
        shutil.copy(built, host.path("/root"))
        host.path("/etc/containers/registries.conf").write_text(MIRROR)
    with Pebble(where, OUTSIDE) as pebble, mirror(where / "mirror", pebble), S3(where / "s3", OUTSIDE) as storage:
        tutorial = Tutorial(hosts, pebble, storage)
        try:
            for step in tutorial.install, tutorial.deploy, tutorial.back_up, tutorial.drill, tutorial.restore:
                step()
        finally:
            print(tutorial.first.sh("conclave status; conclave ps", None))
        assert tutorial.left == []


if __name__ == "__main__":
    main()
