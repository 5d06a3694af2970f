# SPDX-License-Identifier: Apache-2.0
"""Faults on tight disks. Each is a generator: the round's steps run while it yields, and the runner then heals."""

import contextlib
import functools
import re
from collections.abc import Callable, Iterator
from random import Random

from product import rules as common_rules
from product.model import Outcome, Violation
from product.tight import rules
from product.tight.ledger import REPLACED
from product.tight.site import MB, REPLICA_MARGIN_MB, Point, Site, Team, require

RECOVERY_ATTEMPTS = 3
COPY_SECONDS = 20  # for a restore point to reach another machine


def inject(site: Site, name: str, method: str) -> None:
    site.trial.note(f"# Fault on {name}: {method}")
    site.trial.faulty.add(name)
    site.expect_replicas()
    getattr(site.trial.hosts.machine(name), method)()
    site.trial.forget_leader()


def heal(site: Site) -> None:
    trial = site.trial
    if not trial.faulty:
        return
    trial.note("# All faults are healed.")
    for machine in trial.hosts.all_machines:
        machine.heal()
    trial.faulty.clear()
    trial.eventually(lambda: common_rules.check_members(trial))
    trial.forget_leader()
    site.expect_replicas()
    for team in site.teams:
        trial.eventually(functools.partial(rules.check_available, team))
    rules.check_all(site)


def reboot(site: Site, rng: Random) -> Iterator[None]:
    """A restarted agent has forgotten which restore points are spares."""
    inject(site, rng.choice(site.teams).row()["machine"], "power_cut")
    heal(site)
    yield


def is_mirrored(point: Point) -> bool:
    return any(one["state"] == "available" for one in point.get("mirrors", []))


def redundant_points(site: Site) -> list[Point]:
    """The promised points that must survive a machine. A lack of space for a second copy only raises a warning."""
    points = [one for team in site.teams for one in team.promised_points() if one["kind"] in ("snapshot", "replaced")]
    needed = sum(one.get("bytes", 0) for one in points if not is_mirrored(one)) // MB
    return points if site.has_space(site.machines, needed) else list(filter(is_mirrored, points))


def check_mirrored(site: Site) -> None:
    if single := [one for one in redundant_points(site) if not is_mirrored(one)]:
        raise Violation("only-copy", "a restore point is on one machine", single)


def check_survived(team: Team, redundant: list[str]) -> None:
    if lost := [one for one in team.promised_points() if one["id"] in redundant and not team.can_use(one)]:
        raise Violation("only-copy", "a restore point of a replicated volume is lost with one machine", lost)


def lost_primary(site: Site, rng: Random) -> Iterator[None]:
    """A restore point is as redundant as its volume. The teams then continue without the machine."""
    trial = site.trial
    with contextlib.suppress(Violation):  # The loss itself decides whether the rule holds.
        trial.eventually(lambda: check_mirrored(site), COPY_SECONDS)
    redundant = [one["id"] for one in redundant_points(site)]
    inject(site, rng.choice(site.teams).row()["machine"], "power_cut")
    for team in site.teams:
        with trial.judging():
            trial.eventually(functools.partial(check_survived, team, redundant), COPY_SECONDS)
    rules.check_all(site)
    yield


def discarded_primary(site: Site, rng: Random) -> Iterator[None]:
    """After `volume choose` has selected a stale replica, the newer rows become a restore point."""
    trial, team = site.trial, rng.choice(site.teams)
    row, known = team.row(), team.points()
    primary, secondary = row["machine"], row["replication"]["secondary"]
    if not site.has_space([primary], team.replica_mb + REPLICA_MARGIN_MB - site.floor_mb):
        yield
        return
    inject(site, secondary, "cut_link")
    team.add_row()
    newer = team.ledger.contents
    inject(site, primary, "power_cut")
    inject(site, secondary, "restore_link")
    trial.faulty.remove(secondary)
    line = f"volume choose --role {team.role} {team.volume} {secondary}"
    trial.eventually(lambda: require(team.attempt(line), "a stale replica cannot be chosen"))
    team.observe()
    heal(site)

    def find() -> None:
        if not (found := [one for one in team.points().values() if one["id"] not in known and is_set_aside(one)]):
            raise Violation("only-copy", "the rows that volume choose has discarded are overwritten", newer)
        team.promise(found[0]["id"], REPLACED, newer)

    if team.ledger.contents != newer:
        with trial.judging():
            trial.eventually(find, 30)
    yield


def is_set_aside(point: Point) -> bool:
    return point["kind"] not in ("snapshot", "backup")


def recover(team: Team, lost_machine: str) -> Outcome:
    """Restore points that have moved can fill the remaining machines. The error names the flag and the points."""
    outcome = team.site.administer("backup restore --missing --yes")
    for _ in range(RECOVERY_ATTEMPTS):
        if team.row().get("machine") not in (None, lost_machine) or "not enough disk space" not in outcome.output:
            break
        for one in team.site.teams:
            for point in one.points().values():
                if point["id"] in outcome.output and point["kind"] != "backup":
                    one.on_volume(f"rm --purge --point {point['id']}")
        outcome = team.site.administer("backup restore --missing --yes --evict")
    return outcome


def lose_machine(team: Team) -> None:
    """Ends a seed: a volume that had a backup is recovered from that one, or from a later one. If the volume has since
    been restored to earlier data, a backup of that data is as good."""
    site, backup, machine = team.site, team.last_backup, team.row()["machine"]
    if not backup:
        return
    for one in site.teams:
        one.machine_constraint = ""
        one.up()
    inject(site, machine, "power_cut")
    site.trial.get("backups/recovery")  # It waits for an election.
    outcome = recover(team, machine)
    if team.row().get("machine") in (None, machine):
        raise Violation("only-copy", "a volume that had a backup is not recovered", outcome)
    stated = re.search(rf"{team.volume} on \w+: restored to \S+ \(restore point (\w+)\)", outcome.output)
    if not stated:
        raise Violation("freshness", "a recovery does not say which backup it has restored", outcome)
    source_ms = team.points()[stated[1]]["created_wall_ms"]
    team.ledger.check_freshness(team.read(), source_ms / 1000)
    if source_ms < backup["created_wall_ms"] and not backup.get("is_undone"):
        raise Violation("freshness", "a recovery has ignored a newer backup", outcome)


Fault = Callable[[Site, Random], Iterator[None]]
LOCAL_WEIGHTS: dict[Fault, float] = {reboot: 1}
REPLICATED_WEIGHTS: dict[Fault, float] = {reboot: 1, lost_primary: 4, discarded_primary: 1}
