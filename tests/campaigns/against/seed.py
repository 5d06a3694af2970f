# SPDX-License-Identifier: Apache-2.0
"""Runs one plan on one program, in namespaces of its own: seed.py DIRECTORY PROGRAM OLD_CLIENT PART

Reads DIRECTORY/plan.json, prints a transcript, and leaves run.json, the Compose files and the logs there."""

import json
import os
import pathlib
import random
import shutil
import sys
import traceback

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parent), str(HERE.parents[1] / "lib")]
import enclosed

if __name__ == "__main__":
    enclosed.enclose()  # This restarts the program, so it precedes the expensive imports.

from buildah_store import builder_set_up, install_slow_builder
from images import private_run_directory, tool
from product.applications import image_archive
from results import prefer_to_compilers
from testbed import Testbed
from testbed.isolation import WHERE
from testbed.machine import CRASH
from testbed.namespaces import OUTSIDE
from webhook_receiver import Receiver

from against.application import FLAGS, IMAGES, other_stack
from against.hosts import STORAGE, WORKERS, Hosts
from against.plan import ACTIONS
from against.user import User

MASTER_FLAGS = "--heartbeat-ms 250 --election-ms 1000 --agent-timeout-ms 8000 --agent-brake-ms 8000".split()


def set_up(user: User) -> None:
    bed = user.bed
    bed.cli("config", "set", "webhook_url", user.webhook.url("alerts"))
    for name in IMAGES:
        (bed.where / "image.tar").write_bytes(image_archive(bed.where / "part", f"{name}-image"))
        bed.cli("image", "push", bed.where / "image.tar", f"{name}:1")
    flag = user.hosts.host_path(STORAGE, f"{FLAGS}/bystander")
    flag.parent.mkdir()
    flag.touch()
    (bed.where / "other.yaml").write_text(json.dumps(other_stack("bystander")))
    bed.cli("compose", "-f", bed.where / "other.yaml", "up", "-d")
    user.edit()


def perform(user: User, seed: int, actions: list[str]) -> None:
    """An exception is an observation too, because only one of the programs may cause it."""
    try:
        set_up(user)
        for user.step, user.action in enumerate(actions, 1):
            user.note(f"# ---- step {user.step}: {user.action}")
            user.rng = random.Random(f"{seed} {user.step}")
            ACTIONS[user.action].run(user)
        logs = "".join(log.read_text(errors="replace") for log in user.bed.where.glob("*.log"))
        user.record("logs", {"crash": "yes" if CRASH.search(logs) else "no"})
    except Exception as error:
        traceback.print_exc()
        user.record("exception", {"exception": type(error).__name__})


def cpu_seconds() -> float:
    """Of all processes of this run, or 0 without version 2 of cgroups."""
    files = [group / "cpu.stat" for group in enclosed.groups() if (group / "cgroup.controllers").exists()]
    return sum(int(file.read_text().split()[1]) for file in files) / 1e6


def main(directory: pathlib.Path, program: str, old_client: str, part: str) -> None:
    plan = json.loads((directory / "plan.json").read_text())
    prefer_to_compilers()
    private_run_directory()
    tool("mount", "--mkdir", "-t", "tmpfs", "-o", "mode=755", "tmpfs", WHERE)
    (WHERE / "builder").mkdir()
    builder_set_up(WHERE / "builder")
    install_slow_builder(WHERE / "builder")
    os.environ.update(XDG_CONFIG_HOME=str(WHERE / "config"), CONCLAVE_BUILDER="buildah")
    bed = Testbed(WHERE / "c", agents=len(WORKERS) + 1, master_flags=MASTER_FLAGS, program=program, hosts=Hosts)
    shutil.copy(part, bed.where / "part")
    user = User(bed, Receiver(OUTSIDE), old_client, frozenset(plan["features"]))
    try:
        bed.start()  # Everything ends with this process, whose PID namespace it shares.
        perform(user, plan["seed"], plan["actions"])
    finally:
        for log in bed.where.glob("*.log"):
            shutil.copy(log, directory)
        for file in bed.where.glob("shop-*/compose.yaml"):
            shutil.copy(file, directory / f"{file.parent.name}.yaml")
    run = {"observations": user.observations, "cpu_seconds": cpu_seconds()}
    (directory / "run.tmp").write_text(json.dumps(run))
    (directory / "run.tmp").rename(directory / "run.json")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), *sys.argv[2:])
