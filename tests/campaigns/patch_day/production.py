# SPDX-License-Identifier: Apache-2.0
"""Three masters' hosts and a worker with the proxy on every host, two sites, PostgreSQL, backups and a framework."""

import contextlib
from collections.abc import Iterator

import enclosed
import postgres
import traefik_program
from backup_targets import S3, seaweedfs
from cluster import TOP
from cluster_rig import FLOATING, VISITOR, Ledger, Rig
from images import Registry, entry, tool
from pebble import Pebble
from systemd_host import debian_root
from testbed import isolate
from tutorial_steps import mirror, mirror_use, recommended_packages
from upkeep_site import UpkeepSite
from workloads import Framework

SITES = {"shop.test": 2, "blog.test": 3}  # with their numbers of copies
DATABASE = "data-db"
DATA_STACK = f"""
services:
  db:
    image: postgres:15
    ports: ["{postgres.PORT}:{postgres.PORT}"]
    volumes: ["rows:{postgres.DATA}"]
    healthcheck: {{x-tcp: true, interval: 5s, start_interval: 500ms, start_period: 2m}}
    restart: always
volumes:
  rows:
"""


class Production(UpkeepSite, Rig):
    framework: Framework
    recovery_keys: list[str]  # the output or the file that has each key

    def images_push(self, registry: Registry, database_image: str) -> None:
        sources = (TOP / "tests/campaigns/sites").glob("*.go")
        tool("env", "CGO_ENABLED=0", "go", "build", "-o", self.where / "traffic", *sources)
        registry.push("traffic", entry("bin/traffic", (self.where / "traffic").read_bytes()))
        self.image = "traffic:1"
        for source, name in (f"oci:{registry.layout}:traffic", self.image), (database_image, "postgres:15"):
            target = f"docker://{registry.address}/library/{name}"
            tool("skopeo", "copy", "-q", "--dest-tls-verify=false", source, target)

    def workloads_start(self) -> None:
        self.ledger = Ledger()
        acme = "--acme-server", self.pebble.directory, "--acme-ca", self.pebble.certificate
        self.cli("proxy", "up", "--every-host", "--address", FLOATING, *acme, "--wait", "10m")
        self.cli("secret", "set", "--config", "motd", stdin="hello")
        for name, copies in SITES.items():
            self.deploy(name.partition(".")[0], web=self.service([name], copies))
            self.pebble.add_record(name, [FLOATING])
        self.up("data", DATA_STACK, "--wait", "10m")
        self.await_sites(SITES, [FLOATING])
        self.cli("config", "set", "plain_http", f"{VISITOR}/32")  # The framework does not use TLS.
        self.framework = Framework(self.where, f"mesos:{self.user('mesos', 'run * as root')}")
        self.await_health()

    def backups_start(self, storage: S3) -> None:
        self.recovery_keys = [self.text("backup", "setup", storage.url, "--no-run", **storage.env)]
        self.cli("backup", "run")
        self.await_health()

    def evidence_save(self) -> None:
        for host in self.hosts.running():
            report = "journalctl -o short-unix; conclave operation show; conclave status; conclave ps; conclave events"
            (self.where / f"{host.name}.journal").write_text(host.sh(report, None))


def downloads() -> tuple[str, str]:
    """Fetches all that needs the network. Returns the hosts' root directory, and the image of PostgreSQL."""
    root = debian_root("wireguard-go", *(name for name in recommended_packages() if name != "drbd-utils"))
    traefik_program.program()
    seaweedfs()
    return root, postgres.image()


@contextlib.contextmanager
def production() -> Iterator[Production]:
    root, database_image = downloads()
    enclosed.enclose()
    enclosed.cpu_weight_set()
    where = isolate("patch_day")
    with (
        Production(where, root, masters=3, hosts=4) as bed,
        Pebble(where, VISITOR, has_dns=True, is_quiet=True) as bed.pebble,
        mirror(where / "mirror", bed.pebble) as registry,
        S3(where / "s3", VISITOR) as storage,
    ):
        try:
            for host in bed.machines:
                mirror_use(host, registry)
                host.sh(f"echo nameserver {VISITOR} >/etc/resolv.conf")
            bed.images_push(registry, database_image)
            bed.workloads_start()
            bed.backups_start(storage)
            yield bed
        finally:
            bed.evidence_save()
