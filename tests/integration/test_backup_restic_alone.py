# SPDX-License-Identifier: Apache-2.0
"""The manual's commands recover a volume and the state with restic alone, after the cluster is gone."""

import os
import re
import subprocess

from backup_targets import Directory, fast_restic
from marks import needs_root
from run_cli import TOP, run_cli
from testbed import Testbed, isolate

STACK = """
services:
  db:
    image: IMAGE
    command: [sh, -c, "echo 42 orders > /data/orders && exec sleep 3600"]
    healthcheck: {test: [CMD, test, -s, /data/orders], interval: 1s}
    volumes: [data:/data]
volumes: {data: {}}
"""


@needs_root
def test_the_manual_recovers_a_volume_without_conclave(monkeypatch):
    where = isolate("backup-restic-alone")
    target = Directory(where / "storage")
    monkeypatch.setenv("PATH", str(fast_restic(where / "bin")), prepend=os.pathsep)
    with Testbed(where / "c", images=True) as bed:
        bed.up("shop", STACK)
        key = bed.json("backup", "setup", target.url, "--no-run")["key"]
        bed.cli("backup", "run")
        [volume] = bed.json("volume", "ls")["volumes"]
    stored = target.files()
    manual = (TOP / "docs/reference/BACKUP-TARGETS.md").read_text()
    script = "".join(re.findall(r"```sh\n(.*?)```", manual, re.S))
    env = {"PATH": "/usr/bin:/bin", "HOME": str(where), "URL": target.url, "KEY": key,
           "ROLE": volume["role"], "VOLUME": volume["name"]}

    subprocess.run(["sh", "-euc", script], cwd=where, env=env, check=True)

    assert (where / "volume/data/orders").read_text() == "42 orders\n"
    run_cli("snapshot", "verify", where / "cluster/state")
    assert target.files() == stored
