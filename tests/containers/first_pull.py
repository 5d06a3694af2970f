# SPDX-License-Identifier: Apache-2.0
"""Measures a first pull beside Podman's, in turns, and then a build with one more small layer. It needs quiet cores.

The image is Debian with PostgreSQL, in one layer, from a registry on loopback. Our times are from the launch to the end
of `true`, so they have the start of a container and the sync of the disk. Podman's is that of `podman pull` alone."""

import os
import statistics
import subprocess
import sys
import time

from rig import WHERE, Tasks, docker
from apart import enter, one_agent
from cluster import TOP
from images import Registry, entry, tool
from trees import by_umoci, in_task
from unpacked import program

TURNS = 3
LEFT_OUT = "./dev/*", "./var/cache/*", "./var/lib/apt", "./var/lib/postgresql/*"
PODMAN = program("podman"), f"--root={WHERE}/podman", f"--runroot={WHERE}/podman-run", "--storage-driver=overlay"


def seconds_of(function, *arguments) -> float:
    os.sync()
    begun = time.monotonic()
    function(*arguments)
    return time.monotonic() - begun


def megabytes(path) -> float:
    return int(tool("du", "-sk", path).split()[0]) / 1024


def turn(tasks: Tasks, first: str, second: str) -> dict:
    store = tasks.agent.dir / "cache/images"
    tool("rm", "-rf", store)
    figures = {"Podman's pull, s": seconds_of(tool, *PODMAN, "pull", "-q", "--tls-verify=false", first)}
    tool(*PODMAN, "rmi", "--all")
    figures["the first build, s"] = seconds_of(tasks.output, "true", docker(first))
    figures["the first build, MB"] = megabytes(store)
    figures["the second build, s"] = seconds_of(tasks.output, "true", docker(second))
    return figures | {"the second build, MB": megabytes(store) - figures["the first build, MB"]}


def main() -> int:
    variables = {**os.environ, "CONCLAVE_TOP": str(TOP)}
    root = subprocess.check_output(["bash", TOP / "tools/dev/root.sh", "postgresql-15"], text=True, env=variables)
    enter("first_pull")
    os.environ["no_proxy"] = "*"
    registry, layer = Registry(WHERE / "registry"), WHERE / "layer.tar"
    try:
        tool("tar", "--numeric-owner", "-cf", layer, *(f"--exclude={one}" for one in LEFT_OUT), "-C", root.strip(), ".")
        print(f"the large layer, MB: {megabytes(layer):.0f}")
        tool("umoci", "new", "--image", f"{registry.layout}:base")
        tool("umoci", "raw", "add-layer", "--image", f"{registry.layout}:base", layer)
        first, second = (registry.push(name, entry("build", name.encode())) for name in ("first", "second"))
        with one_agent("c") as tasks:
            turns = [turn(tasks, first, second) for _ in range(TURNS)]
            same = in_task(tasks, second, "usr") == by_umoci(second, "usr")
    finally:
        registry.stop()
    median = {what: statistics.median(one[what] for one in turns) for what in turns[0]}
    for what, value in median.items():
        print(f"{what}: {value:.2f} ({', '.join(f'{one[what]:.2f}' for one in turns)})")
    bounds = (
        ("the first build over Podman's pull", median["the first build, s"] / median["Podman's pull, s"], 1.25),
        ("the second build over the first", median["the second build, s"] / median["the first build, s"], 0.2),
        ("the second build, MB", median["the second build, MB"], 20),
        ("trees of /usr that differ from umoci's", int(not same), 0),
    )
    for what, value, most in bounds:
        print(f"{'ok' if value <= most else 'MISSED':6} {what}: {value:.2f} (must be at most {most})")
    return int(any(value > most for _, value, most in bounds))


if __name__ == "__main__":
    sys.exit(main())
