# SPDX-License-Identifier: Apache-2.0
"""Reboots, upgrades and rotations under traffic. See "Patch day" in docs/internals/CAMPAIGNS.md."""

import argparse
import contextlib
import itertools
import pathlib
import sys
import time
from collections.abc import Iterator

sys.path += [str(pathlib.Path(__file__).resolve().parents[2] / one) for one in ("lib", "containers", "campaigns/sites")]
import postgres
from claims import need_root
from cluster_rig import FLOATING, failed, summary
from production import DATABASE, SITES, Production, production
from testbed import until
from workloads import TASKS, Tether

SETTLE_S = 5  # of traffic after a command, in which a late effect would show


@contextlib.contextmanager
def visitors(bed: Production, title: str, reboots: bool) -> Iterator[None]:
    """A WebSocket ends with its copy, so a roll has none."""
    kinds = ["h1", "h2", "fresh"] + ([] if reboots else ["ws"])
    with bed.traffic(title, "200ms", itertools.product(kinds, [FLOATING], SITES)) as records:
        yield
    failures, slowest = failed(records), max(one.ended - one.began for one in records)
    text = f"{len(failures)} of {len(records)} requests failed, and the slowest took {slowest:.1f} s"
    bed.check(not failures, text + summary(failures))
    if not reboots:
        reopened = {(one.kind, one.name) for one in records if one.kind != "fresh" and one.connections > 1}
        bed.check(not reopened, f"{len(reopened)} open connections were closed")


@contextlib.contextmanager
def rows(bed: Production, writer: postgres.Writer, reboots: bool) -> Iterator[None]:
    def started() -> list[str]:
        with postgres.Connection((FLOATING, postgres.PORT)) as server:
            return list(server.query("select pg_postmaster_start_time()"))

    before, count = until("the database", started), len(writer.acknowledged)
    with postgres.Connection((FLOATING, postgres.PORT)) as session:
        yield
        if not reboots:
            bed.check(session.query("select pg_postmaster_start_time()") == before, "a database session stayed open")
    end = len(writer.acknowledged)
    until("the database takes rows", lambda: len(writer.acknowledged) > end)
    missing = writer.missing((FLOATING, postgres.PORT))
    text = f"{len(missing)} of {len(writer.acknowledged)} acknowledged rows are missing; {end - count} are new"
    bed.check(not missing and len(writer.systems) == 1 and (started() != before) == reboots, text)


@contextlib.contextmanager
def batch(bed: Production, reboots: bool) -> Iterator[None]:
    """Its tasks run until the command has ended. A roll must requeue them."""
    tether = Tether()
    number = bed.must("batch", "run", "--detach", "--array", f"1-{TASKS}", tether.command("CONCLAVE_INDEX")).strip()
    until("the batch runs", lambda: len(tether.connected()) == TASKS)
    until("its tasks are listed", lambda: sum(task.startswith(f"batch-{number}.") for task in bed.tasks()) == TASKS)
    yield
    until("the batch still runs", lambda: len(tether.connected()) == TASKS)
    tether.release()
    bed.cli("batch", "wait", number, "--timeout", "2m")
    starts = len(tether.starts)
    bed.check((starts > TASKS) == reboots, f"the batch succeeded, with {starts} starts of its {TASKS} tasks")


@contextlib.contextmanager
def framework(bed: Production, reboots: bool) -> Iterator[None]:
    """A roll must report each task that it stops, and offer resources for its replacement."""
    scheduler = bed.framework
    until("the framework's tasks run", scheduler.is_complete)
    before, starts = scheduler.states(), len(scheduler.tether.starts)
    yield
    until("the framework's tasks still run", scheduler.is_complete)
    ended = [state for task, state in scheduler.states().items() if state not in ("TASK_RUNNING", before.get(task))]
    new = len(scheduler.tether.starts) - starts
    is_right = set(ended) == {"TASK_KILLED"} and new >= TASKS if reboots else not ended and not new
    text = f"the framework has {len(scheduler.ids())} ID; {new} tasks started, and these ended: {ended}"
    bed.check(is_right and len(scheduler.ids()) == 1 and scheduler.process.poll() is None, text)


def roll(bed: Production) -> None:
    bed.reboots, bed.most_hosts_off = [], 0
    print(bed.text("maintenance", "roll", "--reboot", "--within", "10s"))
    is_right = sorted(bed.reboots) == [host.name for host in bed.machines] and bed.most_hosts_off == 1
    bed.check(is_right, f"the hosts rebooted one at a time: {bed.reboots}")
    down = {one["service"]: int(one["measured_ms"]) for one in bed.json("operation", "show")["downtimes"]}
    bed.check(list(down) == [DATABASE], f"milliseconds without a ready copy: {down}")


def upgrade(bed: Production) -> None:
    version = f"9.0.{len(bed.get('operations').get('operations', []))}"
    print(bed.text("upgrade", "apply", bed.package_variant(version)))
    versions = {*bed.versions().values(), *(one["version"] for one in bed.json("agent", "ls"))}
    bed.check(versions == {version}, f"the packages and agents have the versions {versions}")


def cert(bed: Production) -> None:
    first = bed.host("h1")
    old = first.sh("conclave cert bundle")
    print(first.sh("conclave cert rotate --no-other-clients"))
    new = first.sh("conclave cert bundle")
    pathlib.Path(bed.environment()["CONCLAVE_CA"]).write_text(new)
    trusted = {host.sh("cat /etc/conclave/ca.pem") for host in bed.machines}
    bed.check(trusted == {new} and old not in new, "every host trusts only the new CA")


def key(bed: Production) -> None:
    file = bed.where / f"recovery-{len(bed.recovery_keys)}.key"
    print(bed.text("key", "rotate", "--save-key", file))
    bed.check(file.read_text().strip() not in "".join(bed.recovery_keys), "the recovery key is new")
    bed.recovery_keys.append(file.read_text())
    bed.check(bed.must("secret", "show", "motd") == "hello", "a secret from before still opens")


PARTS = {"roll": roll, "upgrade": upgrade, "cert": cert, "key": key}


def run(bed: Production, writer: postgres.Writer, part: str, title: str) -> None:
    print(f"\n==== {title}", flush=True)
    reboots, troubles = part == "roll", len(bed.troubles())
    with framework(bed, reboots), batch(bed, reboots), rows(bed, writer, reboots), visitors(bed, title, reboots):
        tasks, began = bed.tasks(), time.time()
        PARTS[part](bed)
        print(f"{title} began at {began:.1f}, and took {time.time() - began:.0f} s")
        time.sleep(SETTLE_S)
        bed.await_health()
        if not reboots:
            changed = tasks ^ bed.tasks()
            bed.check(not changed, f"{len(tasks)} tasks ran before; these began or ended: {sorted(changed)}")
    bed.check(not bed.troubles()[troubles:], f"alerts: {bed.troubles()[troubles:]}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign patch-day", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(PARTS)} (default: all)")
    parser.add_argument("--rounds", type=int, default=3, help="how often each command runs in a row (default: 3)")
    options = parser.parse_args()
    if set(options.parts) - set(PARTS) or options.rounds < 1:
        parser.error(f"the parts are {', '.join(PARTS)}, and --rounds must be at least 1")
    need_root("patch-day", "hosts of its own")
    with production() as bed:
        writer = postgres.Writer(lambda: [(FLOATING, postgres.PORT)])
        for part, number in itertools.product(dict.fromkeys(options.parts) or PARTS, range(1, options.rounds + 1)):
            run(bed, writer, part, f"{part} {number}")
        if not options.parts:
            run(bed, writer, "roll", "a roll with the new package, CA and keys")
        writer.stop()
        bed.check(bed.pebble.issued() == len(SITES), f"{bed.pebble.issued()} site certificates were ordered")
        bed.check_posts()
        bed.framework.tether.release()
        bed.check(bed.framework.process.wait(120) == 0, "the framework saw its tasks finish, and tore itself down")
    print(f"{bed.misses} requirements missed; the logs and records are in build/patch_day-run")
    return 1 if bed.misses else 0


if __name__ == "__main__":
    sys.exit(main())
