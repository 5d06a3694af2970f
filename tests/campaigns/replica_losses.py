#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Loses two of three machines in each phase of a replicated volume's life, and then runs the commands that the messages
name. The service must end up running on the newest data that is left. It uses real DRBD under User-Mode Linux.

An interrupted campaign resumes with the cases that have not passed, unless the binary has changed."""

import argparse
import hashlib
import itertools
import os
import pathlib
import re
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass, field

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "kernels"))
from cluster import BINARY
from replica_site import SERVICE, VOLUME, ReplicaSite, until
from results import RUNS
from testbed import ANY
from testbed.machine import Machine

ROLES = "primary", "secondary", "third"
BACKUP_ROWS, OLD_ROWS, NEW_ROWS = 10, 20, 30
RECOVERY_S = 240
SLOW = "1mbit"
COMMAND = re.compile(
    rf"[Rr]un:? conclave (volume choose {VOLUME} h\d|volume restore {VOLUME}(?: --from \w+)?|backup restore --missing"
    rf"|volume abandon {VOLUME}|stack rollback app|agent gone h\d)"
)


@dataclass
class Scene:
    site: ReplicaSite
    primary: Machine
    secondary: Machine
    third: Machine
    rows: dict[str, int] = field(default_factory=dict)  # of the consistent data that each machine has
    first_step: str = ""  # the command that the operator wants to run; "": the service only has to run

    def write(self, rows: int, *holders: Machine) -> None:
        self.site.write(rows)
        self.rows |= {machine.name: rows for machine in holders}

    def throttle(self, machine: Machine) -> None:
        """Keeps a sync to the machine from finishing, until the losses."""
        self.throttled = self.site.lan.slow(machine.name, SLOW)
        self.throttled.__enter__()

    def unthrottle(self) -> None:
        if throttled := vars(self).pop("throttled", None):
            throttled.__exit__(None, None, None)


def current(scene: Scene) -> None:
    scene.write(NEW_ROWS, scene.primary, scene.secondary)


def stale(scene: Scene) -> None:
    scene.site.lan.cut(scene.primary.name, scene.secondary.name)
    scene.site.await_state("stale")
    scene.write(NEW_ROWS, scene.primary)


def stale_and_backed_up(scene: Scene) -> None:
    """The backup is newer than the secondary."""
    stale(scene)
    scene.site.back_up()
    scene.rows["backup"] = NEW_ROWS


def resyncing(scene: Scene) -> None:
    stale(scene)
    scene.site.fill(20)
    scene.throttle(scene.secondary)
    scene.site.lan.heal()
    until("the resync runs", lambda: "ds:Inconsistent" in scene.secondary.run("cat /proc/drbd"))
    del scene.rows[scene.secondary.name]


def moving(scene: Scene) -> None:
    """The new secondary cannot finish its sync."""
    scene.site.lan.cut(scene.primary.name, scene.third.name)
    scene.site.do("volume", "move", VOLUME, scene.third.name, "--detach")
    until("the new secondary has a disk", lambda: "ds:Inconsistent" in scene.third.attempt("cat /proc/drbd")[1])
    scene.write(NEW_ROWS, scene.primary)


def growing(scene: Scene) -> None:
    current(scene)
    scene.site.deploy("128M", "-d")


def restoring(scene: Scene) -> None:
    """The restore has only just begun, and would not change the number of rows."""
    current(scene)
    scene.site.do("volume", "snapshot", VOLUME)
    scene.site.do("volume", "restore", VOLUME, "--detach")


def trashed(scene: Scene) -> None:
    current(scene)
    scene.site.remove()
    scene.first_step = "stack rollback app"


def undone(scene: Scene) -> None:
    """The secondary's image is either still in the trash, or being resynced."""
    trashed(scene)
    scene.site.do("stack", "rollback", "app")
    scene.first_step = ""
    del scene.rows[scene.secondary.name]


PHASES: dict[str, Callable[[Scene], None]] = {
    phase.__name__.replace("_", "-"): phase
    for phase in (current, moving, resyncing, stale, trashed, stale_and_backed_up, undone, restoring, growing)
}
# "a+b": both machines are lost at once. "a,b": the operator has recovered from the first loss before the second.
LOSSES = ["+".join(pair) for pair in itertools.combinations(ROLES, 2)]
LOSSES += [",".join(pair) for pair in itertools.permutations(ROLES, 2)]
CASES = [f"{phase}:{losses}" for losses in LOSSES for phase in PHASES]


def is_running(site: ReplicaSite) -> bool:
    if site.cli("ps", SERVICE, status=ANY).returncode == 1 or site.volume().get("restore_job"):
        return False
    return any(site.machine(copy["host"]).is_on for copy in site.copies(SERVICE))


def follow_messages(scene: Scene) -> None:
    """The lost machines never return, so advice to start them is skipped. A command that fails names the next one, or
    else is repeated."""
    site, end = scene.site, time.monotonic() + RECOVERY_S
    step = ""
    while step or scene.first_step or not is_running(site):
        assert time.monotonic() < end, "the messages did not lead to a running service"
        step = step or scene.first_step
        if not step:
            advice = COMMAND.search(site.text("volume", "show", VOLUME, status=ANY))
            step = advice[1] if advice else ""
        if step:
            words = step.split() + ["--yes"] * step.startswith("backup")
            done = site.cli(*words, status=ANY, timeout=RECOVERY_S)
            print(f"conclave {step}: {done.returncode}\n{done.stdout}{done.stderr}", flush=True)
            advice = COMMAND.search(re.sub(r".*to undo this.*", "", done.stdout + done.stderr))
            if step == scene.first_step and done.returncode == 0:
                scene.first_step = ""
            step = advice[1] if advice else ""
        time.sleep(1)


def run_case(where: pathlib.Path, case: str) -> None:
    phase, losses = case.split(":")
    with ReplicaSite(where) as site:
        site.deploy()
        primary, secondary = site.sides()
        scene = Scene(site, primary, secondary, site.third(primary, secondary), {"backup": BACKUP_ROWS})
        site.write(BACKUP_ROWS)
        site.back_up()
        scene.write(OLD_ROWS, primary, secondary)
        PHASES[phase](scene)
        for group in losses.split(","):
            for role in group.split("+"):
                machine = getattr(scene, role)
                machine.power_cut()
                scene.rows.pop(machine.name, None)
            scene.unthrottle()
            follow_messages(scene)
            found, best = site.rows(), max(scene.rows.values())
            assert found >= best, f"the service has {found} rows, although {scene.rows} are left"
            site.write(found)  # It accepts writes.


def run_in_child(case: str) -> bool:
    """A site moves its process into the network of the guests."""
    if pid := os.fork():
        return os.waitpid(pid, 0)[1] == 0
    where = pathlib.Path(tempfile.mkdtemp(prefix="replica-losses-"))
    status = 1
    try:
        where.chmod(0o755)
        run_case(where / "c", case)
        shutil.rmtree(where)
        status = 0
    except Exception:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        os._exit(status)


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev campaign replica-losses", description=__doc__)
    parser.add_argument("--only", default="", help="run the cases that match this expression, such as '^moving:'")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier progress")
    options = parser.parse_args()
    if os.geteuid():
        parser.error("the network of the guests needs root")
    records = RUNS / f"replica-losses-{hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:16]}"
    records.mkdir(parents=True, exist_ok=True)
    failed = []
    for case in filter(re.compile(options.only).search, CASES):
        record, begun = records / case, time.monotonic()
        if record.exists() and not options.fresh:
            continue
        record.unlink(missing_ok=True)
        if run_in_child(case):
            record.touch()
        else:
            failed.append(case)
        print(f"{case}: {'passed' if record.exists() else 'FAILED'} ({time.monotonic() - begun:.0f} s)", flush=True)
    print(f"{len(list(records.iterdir()))} of {len(CASES)} cases have passed with this binary")
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
