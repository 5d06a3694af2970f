#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Loses two of three machines in each phase of a replicated volume's life, and then runs the commands that the messages
name. The service must end up running on the newest data that is left. It uses real DRBD under User-Mode Linux.

An interrupted campaign resumes with the cases that have not passed, unless the binary or kernel has changed."""

import argparse
import concurrent.futures
import contextlib
import hashlib
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "kernels"))
from cluster import BINARY
from replica_site import SERVICE, VOLUME, BackedUpSite, until
from results import RUNS
from stage import say
from testbed import ANY
from testbed.machine import Machine
from uml.kit import DEFAULT_KERNEL

ROLES = "primary", "secondary", "third"
BACKUP_ROWS, OLD_ROWS, NEW_ROWS = 10, 20, 30
RECOVERY_S = 240
SIZE = "64M"
SLOW = "1mbit"
# A conversion copies the files with cp. This one waits until the losses have happened.
HOLD_COPY = """cp /bin/cp /run/cp; touch /run/hold; cat >/run/held-cp <<'END'
#!/bin/sh
case $2 in /proc/*/.) echo row >$3/rows; touch /run/held; while [ -e /run/hold ]; do sleep 1; done ;; esac
exec /run/cp "$@"
END
chmod +x /run/held-cp; mount --bind /run/held-cp /bin/cp"""
# The guests end with this PID namespace. The shell reaps them, so their CPU time is counted.
ENCLOSE = "unshare", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", '"$@"; exit $?', "sh"
COMMAND = re.compile(
    rf"[Rr]un:? conclave (volume choose {VOLUME} h\d|volume restore {VOLUME}(?: --from \w+)?|backup restore --missing"
    rf"|volume abandon {VOLUME}|stack rollback app|agent gone h\d|agent release-brake)"
)


@dataclass
class Scene:
    site: BackedUpSite
    primary: Machine
    secondary: Machine
    third: Machine
    rows: dict[str, int] = field(default_factory=dict)  # of the consistent data that each machine has
    first_step: str = ""  # the command that the operator wants to run; "": the service only has to run
    holds: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)  # These end after the first losses.

    def write(self, rows: int, *holders: Machine) -> None:
        self.site.write(rows)
        self.rows |= {machine.name: rows for machine in holders}

    def back_up(self, rows: int) -> None:
        self.site.write(rows)
        self.site.back_up()
        self.rows["backup"] = rows

    def hold_sync(self) -> None:
        """Reconnects the replicas, and keeps their sync from finishing."""
        self.site.fill(10)
        self.holds.enter_context(self.site.lan.slow(self.secondary.name, SLOW))
        self.site.lan.heal()
        until("the sync runs", lambda: "cs:SyncTarget" in drbd(self.secondary))
        self.rows.pop(self.secondary.name, None)

    def hold_conversion(self, size: str) -> None:
        self.primary.run(HOLD_COPY)
        self.holds.callback(lambda: self.primary.is_on and self.primary.run("rm /run/hold"))
        self.site.deploy(size, "-d")
        until("the conversion copies files", lambda: self.primary.attempt("test -e /run/held")[0] == 0)

    def write_after_recovery(self, rows: int) -> None:
        """The kernels say which machines have the new rows, so that a wrong state of the masters cannot hide a loss.
        Both must agree, because a secondary may not have noticed yet that its link is cut."""
        home = self.site.machine(self.site.volume()["machine"])
        self.write(rows, home)
        linked = [one for one in self.site.machines if one.is_on and "ds:UpToDate/UpToDate" in drbd(one)]
        if home in linked:
            self.rows |= {machine.name: rows for machine in linked}

    def lose(self, machines: list[Machine]) -> None:
        """A survivor's data is gone too if a sync has begun to overwrite it, or if a conversion has deleted it."""
        for machine in machines:
            machine.power_cut()
        row = self.site.volume()
        for machine in self.site.machines:
            is_converted = row and "replication" not in row and row["machine"] != machine.name
            if not machine.is_on or is_converted or "ds:Inconsistent" in drbd(machine):
                self.rows.pop(machine.name, None)
        self.holds.close()


def drbd(machine: Machine) -> str:
    return machine.attempt("cat /proc/drbd")[1]


def begin(site: BackedUpSite, phase: str) -> Scene:
    """Deploys the service, and gives it a backup and newer rows. Two phases come before the volume is redundant."""
    if phase == "syncing":
        for one, other in itertools.combinations(site.machines, 2):
            site.lan.cut(one.name, other.name)
    site.deploy("" if phase == "converting" else SIZE)
    if phase == "converting":
        primary = site.machine(site.volume()["machine"])
        secondary = site.third(primary)
    elif phase == "syncing":
        row = until("the volume has a secondary", lambda: (one := site.volume()).get("secondary") and one)
        primary, secondary = site.machine(row["machine"]), site.machine(row["secondary"])
    else:
        primary, secondary = site.sides()
    scene = Scene(site, primary, secondary, site.third(primary, secondary))
    scene.back_up(BACKUP_ROWS)
    scene.write(OLD_ROWS, primary, *[secondary] * (phase not in ("converting", "syncing")))
    return scene


def converting(scene: Scene) -> None:
    """A local volume becomes a replicated one. It has no secondary yet, so that role is just another machine."""
    scene.hold_conversion(SIZE)


def converting_back(scene: Scene) -> None:
    current(scene)
    scene.hold_conversion("")


def syncing(scene: Scene) -> None:
    """The first sync of a new volume."""
    scene.hold_sync()


def current(scene: Scene) -> None:
    scene.write(NEW_ROWS, scene.primary, scene.secondary)


def stale(scene: Scene) -> None:
    scene.site.lan.cut(scene.primary.name, scene.secondary.name)
    scene.site.await_state("stale")
    scene.write(NEW_ROWS, scene.primary)


def stale_and_backed_up(scene: Scene) -> None:
    """The backup is newer than the secondary."""
    stale(scene)
    scene.back_up(NEW_ROWS)


def resyncing(scene: Scene) -> None:
    stale(scene)
    scene.hold_sync()


def moving(scene: Scene) -> None:
    """The new secondary cannot finish its sync."""
    scene.site.lan.cut(scene.primary.name, scene.third.name)
    scene.site.do("volume", "move", VOLUME, scene.third.name, "--detach")
    until("the new secondary has a disk", lambda: "ds:Inconsistent" in drbd(scene.third))
    scene.write(NEW_ROWS, scene.primary)


def growing(scene: Scene) -> None:
    current(scene)
    scene.site.deploy("128M", "-d")
    until("the device is being resized", lambda: "action=resize" in scene.primary.logs(), pause=0.05)


def restoring(scene: Scene) -> None:
    """The restore has only just begun, and would not change the number of rows."""
    current(scene)
    scene.site.do("volume", "snapshot", VOLUME)
    scene.site.do("volume", "restore", VOLUME, "--detach")


def installing(scene: Scene) -> None:
    """The restore is past its point of no return, and has emptied the volume. Both machines have its restore point."""
    site = scene.site
    current(scene)
    site.fill(10)
    site.do("volume", "snapshot", VOLUME)
    mirror = {"machine": scene.secondary.name, "state": "available"}
    until("the secondary has the snapshot", lambda: mirror in site.await_point("manual").get("mirrors", []))
    scene.holds.enter_context(site.lan.slow(scene.secondary.name, SLOW))
    site.do("volume", "restore", VOLUME, "--detach")
    until("the restore installs the data", lambda: "(installing" in site.volume()["reason"])
    until("the secondary receives it", lambda: " pe:0 " not in drbd(scene.primary))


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
    for phase in (
        *(converting, syncing, current, stale, stale_and_backed_up, resyncing),
        *(moving, growing, restoring, installing, trashed, undone, converting_back),
    )
}
# "a+b": both machines are lost at once. "a,b": the operator has recovered from the first loss before the second.
# The cases that lose the primary come first, because they need the most recovery.
LOSSES = ["+".join(pair) for pair in itertools.combinations(ROLES, 2)]
LOSSES += [",".join(pair) for pair in itertools.permutations(ROLES, 2)]
LOSSES.sort(key=lambda losses: "primary" not in losses)
CASES = [f"{phase}:{losses}" for losses in LOSSES for phase in PHASES]


def is_running(site: BackedUpSite) -> bool:
    if site.cli("ps", SERVICE, status=ANY).returncode == 1 or site.volume().get("restore_job"):
        return False
    view = site.view(SERVICE)
    copies = [copy for copy in view.get("copies", []) if copy.get("ready") and site.machine(copy["host"]).is_on]
    return bool(copies) and view["services"][0]["phase"] != "updating"


def follow_messages(scene: Scene) -> None:
    """The lost machines never return, so advice to start them is skipped. A command that fails names the next one, or
    else is repeated."""
    site, end = scene.site, time.monotonic() + RECOVERY_S
    step = shown = ""
    while step or scene.first_step or not is_running(site):
        assert time.monotonic() < end, "the messages did not lead to a running service"
        step = step or scene.first_step
        if not step:
            text = site.text("volume", "show", VOLUME, status=ANY)
            if text != shown:
                say(shown := text)
            advice = COMMAND.search(text) or COMMAND.search(site.text("status", status=ANY))
            step = advice[1] if advice else ""
        if step:
            words = step.split() + ["--yes"] * step.startswith("backup")
            done = site.cli(*words, status=ANY, timeout=RECOVERY_S)
            say(f"conclave {step}: {done.returncode}\n{done.stdout}{done.stderr}")
            advice = COMMAND.search(re.sub(r".*to undo this.*", "", done.stdout + done.stderr))
            if step == scene.first_step and done.returncode == 0:
                scene.first_step = ""
            step = advice[1] if advice else ""
        time.sleep(1)


def run_case(case: str, where: pathlib.Path) -> None:
    phase, losses = case.split(":")
    with BackedUpSite(where / "c") as site:
        scene = begin(site, phase)
        PHASES[phase](scene)
        for group in losses.split(","):
            scene.lose([getattr(scene, role) for role in group.split("+")])
            say(f"lost {group}; the rows that are left: {scene.rows}")
            follow_messages(scene)
            found, best = site.rows(), max(scene.rows.values())
            assert found >= best, f"the service has {found} rows, although {scene.rows} are left"
            scene.write_after_recovery(found + NEW_ROWS)


def run_in_child(records: pathlib.Path, case: str) -> bool:
    """A site moves its process into the network of the guests, so each case needs a process of its own. The directory
    of a failed case is kept."""
    where = pathlib.Path(tempfile.mkdtemp(prefix="replica-losses-"))
    where.chmod(0o755)
    record, log, begun = records / f"{case}.passed", records / f"{case}.log", time.monotonic()
    record.unlink(missing_ok=True)
    with log.open("wb") as output:
        command = [*ENCLOSE, sys.executable, "-B", __file__, "--case", case, str(where)]
        child = subprocess.Popen(command, stdout=output, stderr=output)
    _, child.returncode, usage = os.wait4(child.pid, 0)
    if child.returncode == 0:
        record.touch()
        shutil.rmtree(where)
    verdict = f"FAILED, see {log} and {where}" if child.returncode else "passed"
    times = f"{time.monotonic() - begun:.0f} s, {usage.ru_utime + usage.ru_stime:.0f} s of CPU"
    print(f"{case}: {verdict} ({times})\n", end="", flush=True)
    return child.returncode == 0


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev campaign replica-losses", description=__doc__)
    parser.add_argument("--only", default="", help="run the cases that match this expression, such as '^moving:'")
    parser.add_argument("--fresh", action="store_true", help="ignore earlier progress")
    parser.add_argument("--jobs", type=int, choices=range(1, 17), default=1, metavar="N", help="cases at a time (1)")
    parser.add_argument("--case", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if os.geteuid():
        parser.error("the network of the guests needs root")
    if options.case:
        run_case(options.case[0], pathlib.Path(options.case[1]))
        return
    digest = hashlib.sha256(pathlib.Path(BINARY).read_bytes()).hexdigest()[:16]
    records = RUNS / f"replica-losses-{DEFAULT_KERNEL}-{digest}"
    records.mkdir(parents=True, exist_ok=True)
    cases = list(filter(re.compile(options.only).search, CASES))
    cases = [case for case in cases if options.fresh or not (records / f"{case}.passed").exists()]
    # A case inherits the CPU of its thread. A guest's system calls take much longer across CPUs.
    cpus = itertools.cycle(os.sched_getaffinity(0))
    with concurrent.futures.ThreadPoolExecutor(options.jobs, "", lambda: os.sched_setaffinity(0, {next(cpus)})) as pool:
        results = list(pool.map(lambda case: run_in_child(records, case), cases))
    failed = [case for case, has_passed in zip(cases, results, strict=True) if not has_passed]
    print(f"{len(list(records.glob('*.passed')))} of {len(CASES)} cases have passed with this binary and kernel")
    sys.exit(f"failed: {' '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
