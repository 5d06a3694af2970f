#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Replaces the CA and the keys three times under traffic, with real systemd and the real package. Needs root."""

import os
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from changing_host import stack_host_root
from claims import need_root, run
from cluster import TOP
from enclosed import enclose
from upkeep_site import STACK, UpkeepSite, Visitors


def rotations_fail_no_request_and_restart_nothing(site: UpkeepSite) -> None:
    site.cli("secret", "set", "--config", "motd", stdin="hello")
    site.up("app", STACK)
    site.await_health()
    first, tasks = site.host("h1"), site.tasks()
    with Visitors([host.address for host in site.machines]).browsing():
        for _ in range(3):
            old = first.sh("conclave cert bundle")
            print(first.sh("conclave key rotate 2>&1 && conclave cert rotate --no-other-clients 2>&1"))
            [new] = {host.sh("cat /etc/conclave/ca.pem") for host in site.machines}
            assert new != old and new == first.sh("conclave cert bundle")
    pathlib.Path(site.environment()["CONCLAVE_CA"]).write_text(f"{new}\n")
    site.await_health()
    assert site.tasks() == tasks
    assert site.must("secret", "show", "motd") == "hello"


def main() -> int:
    need_root("rotations_on_hosts", "hosts of its own")
    root = stack_host_root()
    enclose()
    where = TOP / "build" / f"rotations-run-{os.urandom(3).hex()}"
    with UpkeepSite(where, root, masters=3, hosts=4) as site:
        step = rotations_fail_no_request_and_restart_nothing
        status = run([(step.__name__, lambda: step(site))])
        for host in site.hosts.running() if status else []:
            (where / f"{host.name}.journal").write_text(host.journal())
    if status == 0:
        shutil.rmtree(where, ignore_errors=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
