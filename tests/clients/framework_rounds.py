# SPDX-License-Identifier: Apache-2.0
"""Frameworks that others wrote for Docker, and that add options of `docker run` by themselves. Each runs one task."""

import os
import pathlib
import subprocess

from claims import check
from cluster import HTTP, Cluster
from images import Registry, entry, own_network
from operator_tools import HERE, PYTHON

FRAMEWORKS = {"tfmesos2": ("0.4.0", [PYTHON, str(HERE / "tfmesos2" / "job.py")])}
# The task is `/usr/bin/python3 -m tfmesos2.server TASK HOST:PORT`. This only reports a port, as that does.
WORKER = rb"""#!/bin/sh
until { printf 'PUT /v0/task/%s/port/2222 HTTP/1.0\r\n\r\n' "$3"; sleep 1; } | nc "${4%:*}" "${4#*:}" | grep -q 200; do
    sleep 1
done
exec sleep 600
"""


class FrameworkRound:
    """A round of harness.py for one of FRAMEWORKS."""

    def __init__(self, name: str, where: pathlib.Path):
        own_network()
        self.name, self.where = name, where
        self.cluster = Cluster(where, masters=1, agents=1)
        self.registry = Registry(where / "registry")

    def run(self) -> dict:
        image = self.registry.push("worker", entry("usr/bin/python3", WORKER))
        self.cluster.start()
        self.cluster.ready()
        variables = {**os.environ, "DOCKER_IMAGE": image, "MESOS_MASTER": f"{self.cluster.leading().host}:{HTTP}"}
        words = FRAMEWORKS[self.name][1]
        done = subprocess.run(words, env=variables, capture_output=True, text=True, timeout=400, check=False)
        check(f"ready {self.cluster.agents[0].host}:2222" in done.stdout and not done.returncode, str(done))
        return {"tasks": 1}

    def stop(self) -> None:
        self.cluster.stop()
        self.registry.stop()
