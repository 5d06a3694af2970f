# SPDX-License-Identifier: Apache-2.0
"""The starting point of docs/TUTORIAL.md: three empty Debian guests with DRBD, and the services of the internet."""

import contextlib
import dataclasses
import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import traefik_program
from backup_targets import S3, seaweedfs
from cluster import TOP
from images import Registry, private_run_directory
from pebble import Pebble
from systemd_host import debian_root, package
from tutorial_steps import mirror, mirror_use, recommended_packages
from uml.debian_host import PACKAGES, DebianHost, bootable
from uml.kit import CACHE
from uml.lan import NET, OUTSIDE, Lan

FLOATING = f"{NET}.100"


@dataclasses.dataclass(frozen=True)
class Surroundings:
    hosts: dict[str, DebianHost]
    pebble: Pebble
    registry: Registry
    storage: S3

    def favor_proxy(self, lost: str) -> None:
        """Gives a CPU of its own to a guest that holds the address without the host `lost`. Traefik needs all of it."""
        [address] = json.loads(self.hosts["host1"].sh("conclave proxy status --json", None))["floating_ips"]
        favored = next(name for name in (*address["holders"], *sorted(self.hosts, reverse=True)) if name != lost)
        for name, host in self.hosts.items():
            host.pin_now(name != favored)


@contextlib.contextmanager
def empty_hosts(where: Path = CACHE / "tutorial") -> Iterator[Surroundings]:
    """The caller must have its own mount namespace. After a failure, `where` has each host's journal."""
    shutil.rmtree(where, ignore_errors=True)
    where.mkdir(parents=True)
    subprocess.run([TOP / "dev", "deps", "tutorial"], check=True)
    root = debian_root(*PACKAGES, *recommended_packages())
    for download in traefik_program.program, seaweedfs:
        download()
    built = package(where / "conclave.deb")
    with contextlib.ExitStack() as stack:
        with bootable(root) as files:
            lan = stack.enter_context(contextlib.closing(Lan()))
            hosts = {f"host{n}": DebianHost(lan, files, where, f"host{n}", f"{NET}.1{n}") for n in (1, 2, 3)}
        private_run_directory()
        for index, host in enumerate(hosts.values()):
            stack.callback(host.power_off)
            host.pin(index)
            host.switch_on()
        pebble = stack.enter_context(Pebble(where, OUTSIDE))
        registry = stack.enter_context(mirror(where / "mirror", pebble))
        storage = stack.enter_context(S3(where / "s3", OUTSIDE))
        for host in hosts.values():
            host.await_boot()
            host.sh(f"cp {built} .")
            mirror_use(host, registry)
        try:
            yield Surroundings(hosts, pebble, registry, storage)
        except BaseException:
            for host in hosts.values():
                with contextlib.suppress(OSError):
                    host.sh(f"journalctl -o short-precise >{where}/{host.name}.journal", None)
            raise
    shutil.rmtree(where)
