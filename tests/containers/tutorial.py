# SPDX-License-Identifier: Apache-2.0
"""Types docs/TUTORIAL.md on three empty systemd hosts without DRBD.

The hosts share one kernel, so the test follows the tutorial's advice for such hosts, and its drill cuts off a host that
has no volume. tests/kernels/test_tutorial.py types the same page on hosts with DRBD.

Usage: ./dev containers tutorial"""

import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import enclosed
import traefik_program
from backup_targets import S3, seaweedfs
from changing_host import ChangingHost
from claims import need_root
from pebble import Pebble
from systemd_host import bridge, debian_root, package
from testbed import isolate
from tutorial_steps import Tutorial, mirror, mirror_use, recommended_packages

OUTSIDE, FLOATING = "10.0.0.254", "10.0.0.100"


def follow(tutorial: Tutorial) -> None:
    first = tutorial.first
    tutorial.install()
    tutorial.start_proxy()
    assert first.sh("conclave proxy status", None).count("running on") == 3
    first.sh("conclave agent drain host2")  # This keeps the local volumes off the host of the drill.
    tutorial.save_compose_file()
    assert "DRBD" in first.sh(tutorial.left[0][1], status=1)
    first.sh("sed -i /x-failover/d compose.yaml")
    tutorial.deploy()
    first.sh("conclave agent undrain host2")
    tutorial.back_up()
    assert tutorial.site_host() != "host2"
    tutorial.drill("host2")
    tutorial.restore()
    assert tutorial.pebble.issued() == 1


def main() -> None:
    need_root("tutorial", "hosts of its own")
    root = debian_root(*(name for name in recommended_packages() if name != "drbd-utils"))
    for download in traefik_program.program, seaweedfs:
        download()
    enclosed.enclose()
    where = isolate("tutorial")
    bridge(OUTSIDE)
    built = package(where / "conclave.deb")
    hosts = {name: ChangingHost(where, root, name) for name in ("host1", "host2", "host3")}
    with (
        Pebble(where, OUTSIDE) as pebble,
        mirror(where / "mirror", pebble) as registry,
        S3(where / "s3", OUTSIDE) as storage,
    ):
        for number, host in enumerate(hosts.values(), 1):
            host.boot(f"10.0.0.{number}")
            shutil.copy(built, host.path("/root"))
            mirror_use(host, registry)
        try:
            follow(Tutorial(dict(hosts), FLOATING, pebble, storage))
        finally:
            print(hosts["host1"].sh("conclave status; conclave ps", None))


if __name__ == "__main__":
    main()
