# SPDX-License-Identifier: Apache-2.0
"""What the teams do on tight disks. An action returns False if it does not apply.

A command must succeed if its data fits beside the only copies. Otherwise it may fail, but must delete none of them."""

import contextlib
import json
import time
from collections.abc import Callable
from random import Random

from product.model import Outcome, Violation
from product.tight import rules
from product.tight.ledger import HELD, MANUAL, REPLACED, TRASH, Contents
from product.tight.site import MB, Point, Team, require

TURN_SECONDS = 60  # docs/internals/DESIGN-BACKUPS.md: another role's upload starts after 10 seconds.
RELIEF_SECONDS = 20  # for an agent to notice that a restore point must go, and to move or delete it
SPARSE_MB = 1 << 20


def result(outcome: Outcome, key: str) -> str:
    return str(json.loads(outcome.stdout)["volumes"][0].get(key, ""))


def purge(team: Team, rng: Random) -> bool:
    """Deletes some of the team's local restore points, as the errors about space advise."""
    local = [one["id"] for one in team.points().values() if one["kind"] != "backup" and one["cause"] != "schedule"]
    if not local or team.trial.faulty:
        return False
    for point in rng.sample(local, rng.randint(1, len(local))):
        team.ledger.promises.pop(point, None)
        team.on_volume(f"rm --purge --point {point}")
    return True


def resize_table(team: Team, megabytes: int) -> None:
    """A database's writes displace every restore point, but a fast writer can fill the disk before the agent reacts."""

    def attempt() -> None:
        if error := team.load(megabytes):
            raise Violation("success", "a volume that fits on its disk cannot be loaded", error)

    team.trial.eventually(attempt, RELIEF_SECONDS)
    team.add_row()


def rewrite(team: Team, rng: Random) -> bool:
    resize_table(team, team.profile.size_mb)
    return True


def snapshot(team: Team, rng: Random) -> bool:
    fits = team.site.has_space(team.machines(), team.size_mb) and team.is_within_limit(team.size_mb)
    outcome = team.on_volume("snapshot --json")
    if outcome.ok:
        team.promise(result(outcome, "point"), MANUAL, team.ledger.contents)
        team.add_row()
    elif fits:
        raise Violation("success", "a snapshot that fits has failed", outcome)
    else:
        purge(team, rng)
    return True


def record_restore(team: Team, outcome: Outcome, points: dict[str, Point]) -> None:
    ledger, before = team.ledger, team.ledger.contents
    source = (team.points() | points)[result(outcome, "point")]
    restored = team.read()
    try:
        ledger.check_promise(source["id"], restored)
        ledger.check_freshness(restored, source["created_wall_ms"] / 1000)
    finally:
        ledger.record(restored, time.time())
        if restored.rows[:1] != before.rows[:1]:
            team.last_backup = None
        if team.last_backup and source["created_wall_ms"] < team.last_backup["created_wall_ms"]:
            team.last_backup["is_undone"] = True
        # docs/reference/RESTORE-POINTS.md#restores: such data can be moved back, and its restore point disappears.
        if source["kind"] in ("trash", "replaced"):
            ledger.promises.pop(source["id"], None)
        if replaced := result(outcome, "replaced"):
            team.promise(replaced, REPLACED, before)
    if team.backup_passwords.get(source["id"], team.password) != team.password and "secret" not in outcome.output:
        raise Violation("freshness", "a restore does not say that its data is older than a secret", outcome)


def restore_from(team: Team, rng: Random, point: str) -> bool:
    """Returns whether the restore succeeded. An empty `point` leaves the choice to the command."""
    site, points, line = team.site, team.points(), f"restore --json{f' --from {point}' * bool(point)}"
    sizes = [one.get("bytes", site.disk_mb * MB) for one in points.values() if point in ("", one["id"])]
    needed = max(sizes, default=site.disk_mb * MB) // MB + 1 + team.size_mb * site.is_replicated
    # A spare cannot be deleted while it is the source.
    needed += points.get(point, {}).get("own_bytes", 0) // MB
    fits = bool(point) and site.has_space(team.machines(), needed)
    outcome = team.on_volume(line)
    if not outcome.ok and fits and point in team.points():
        rule = "only-copy" if point in team.ledger.promises else "success"
        raise Violation(rule, "a restore that fits has failed", outcome)
    if not outcome.ok and "--evict" in outcome.output and rng.random() < 0.5:
        rules.check_promises(site)
        for other, promise in list(team.ledger.promises.items()):
            if promise.kind in (TRASH, REPLACED) and other != point:
                del team.ledger.promises[other]
        outcome = team.on_volume(f"{line} --evict")
    if outcome.ok:
        record_restore(team, outcome, points)
        team.add_row()
    return outcome.ok


def usable_points(team: Team) -> list[str]:
    return [one["id"] for one in team.points().values() if team.can_use(one)]


def restore(team: Team, rng: Random) -> bool:
    """Restores any listed point, the default one, or a promised one."""
    if not (usable := usable_points(team)):
        return False
    promised = [point for point in usable if point in team.ledger.promises] or usable
    if not restore_from(team, rng, rng.choice(("", rng.choice(usable), rng.choice(usable), rng.choice(promised)))):
        purge(team, rng)
    return True


def restore_repeatedly(team: Team, rng: Random) -> bool:
    """A careless user compares several restore points, and never deletes one."""
    if not (usable := usable_points(team)):
        return False
    for _ in range(rng.randint(2, 6)):
        if not (usable := [point for point in usable_points(team) if point in usable]):
            break
        if not restore_from(team, rng, rng.choice(usable)):
            break
        rules.check_promises(team.site)
    return True


def record_backup(team: Team, previous: Point | None) -> None:
    """docs/reference/RESTORE-POINTS.md#off-site-backups: the last backup before a volume shrank by half is held."""
    backup, ledger = team.newest_backup(), team.ledger
    if not backup or backup == previous:
        return
    team.backup_passwords[backup["id"]] = team.password
    last, team.last_backup = team.last_backup, backup | {"contents": ledger.contents}
    if last and previous and last["id"] == previous["id"] and 3 * team.size_mb < last["contents"].table_mb:
        for point in [point for point, promise in ledger.promises.items() if promise.kind == HELD]:
            del ledger.promises[point]  # Only the newest of several holds is certain to stay.
        team.promise(last["id"], HELD, last["contents"])
        rules.expect_alert(team.site, "a volume has shrunk without an alert", "VOLUME_SHRANK", team.volume)


def back_up_once(team: Team) -> bool:
    """A backup needs one temporary copy of each volume."""
    site, homes = team.site, {one: one.machines() for one in team.site.teams}
    needed = {name: sum(one.size_mb for one in site.teams if name in homes[one]) for name in site.machines}
    fits = all(site.has_space([name], megabytes) for name, megabytes in needed.items() if megabytes)
    fits = fits and all(one.is_within_limit(one.size_mb) for one in site.teams)
    previous, began = {one: one.newest_backup() for one in site.teams}, time.time()
    outcome = site.administer("backup run")
    for one in site.teams:
        if (newest := one.newest_backup()) and newest["created_wall_ms"] / 1000 >= began:
            record_backup(one, previous[one])
    if fits and not outcome.ok:
        cause = "a role's limit" if "limit" in outcome.output else "its disk"
        raise Violation("success", f"a backup has failed, although one copy fits in {cause}", outcome)
    return outcome.ok


def back_up(team: Team, rng: Random) -> bool:
    """Some days pass. On each of them, the whole table changes and is backed up."""
    if team.trial.faulty:
        return False
    for _ in range(rng.choice((1, 2, 3, 5))):
        resize_table(team, team.ledger.contents.table_mb)
        rules.check_promises(team.site)
        if not back_up_once(team):
            purge(rng.choice(team.site.teams), rng)
            break
    if team.ledger.contents.table_mb < team.profile.size_mb:
        rewrite(team, rng)
    return True


def drop_table(team: Team, rng: Random) -> bool:
    """The application loses its data, and nobody notices until after the next backups."""
    resize_table(team, 0)
    return True


def preallocate(team: Team, rng: Random) -> bool:
    """Spares take at most a quarter of the space that would be free without them."""
    site, machines = team.site, team.machines()
    if site.is_replicated:
        return False
    megabytes = (site.spare_mb(machines[0]) + site.free_mb(machines[0])) * 2 // 3
    if megabytes < 2 * site.reserve_mb:
        return False
    allocate(team, megabytes, "spare snapshots keep a program from preallocating")
    return True


def fill(team: Team, rng: Random) -> bool:
    """The table grows until the disk is almost full, and shrinks again once the agent has reacted."""
    site, before, machines = team.site, team.ledger.contents.table_mb, team.machines()
    if site.is_replicated:
        return False

    def check_relieved() -> None:
        if site.free_mb(machines[0]) < site.floor_mb:
            raise Violation("availability", "the disk is full")

    team.load(before + max(site.free_mb(machines[0]) - site.floor_mb * 3 // 4, 0))
    with contextlib.suppress(Violation):  # The agent may have nothing to delete.
        team.trial.eventually(check_relieved, 5)
    resize_table(team, before)
    return True


def remove_volume(team: Team) -> str:
    """Returns the ID of the volume's entry in the trash."""
    before, found = team.points(), []

    def find() -> None:
        found.extend(one for one in team.points().values() if one["cause"] == "removal" and one["id"] not in before)
        if not found:
            raise Violation("only-copy", "a removed volume is not in the trash", team.volume)

    require(team.on_stack("down -v --yes"), "a stack cannot be removed")
    team.trial.eventually(find)
    team.promise(found[0]["id"], TRASH, team.ledger.contents)
    return str(found[0]["id"])


def can_remove(team: Team) -> bool:
    """docs/reference/RESTORE-POINTS.md#kinds-and-retention: a full disk empties its trash within seconds."""
    site = team.site
    return all(one not in site.shortages and site.free_mb(one) >= site.reserve_mb for one in team.machines())


def remove_and_undo(team: Team, rng: Random) -> bool:
    """The undo reuses the removed data, so it needs no space."""
    if not can_remove(team):
        return False
    expected = team.ledger.contents
    remove_volume(team)
    points = team.points()
    outcome = require(team.on_volume("restore --json"), "the removal of a volume cannot be undone", "only-copy")
    try:
        team.up()
    except Violation as failure:
        raise Violation("only-copy", "the removal of a volume cannot be undone", failure.details) from None
    record_restore(team, outcome, points)
    if team.ledger.contents != expected:
        details = f"{team.ledger.contents} instead of {expected}; {outcome}"
        raise Violation("freshness", "the undo of a removal brings back older data", details)
    team.add_row()
    return True


def allocate(team: Team, megabytes: int, summary: str) -> None:
    """A failed allocation frees its space at once, so the disk never looks full. The database logs the error."""

    def attempt() -> None:
        team.site.expect_growth(team, team.machines(), megabytes)
        try:
            team.request(f"allocate {megabytes}")
        except Violation as failure:
            raise Violation("success", summary, failure.details) from None

    team.trial.eventually(attempt, RELIEF_SECONDS)


def reload(team: Team, rng: Random) -> bool:
    """A nightly job removes the volume, creates it again and loads it. The trash must make way for it."""
    if not can_remove(team):
        return False
    site, size, summary = team.site, team.profile.size_mb, "a volume cannot be reloaded while it is in the trash"
    fits = not site.is_replicated and team.machines() == site.machines[:1]
    fits = fits and site.free_mb(site.machines[0]) + team.size_mb - size >= site.reserve_mb
    remove_volume(team)
    team.last_backup = None
    team.ledger.record(Contents(), time.time())
    team.create()
    rules.check_contents(team)
    team.add_row()
    if fits and rng.random() < 0.5:
        allocate(team, size, summary)
    if fits and (error := team.load(size)):
        raise Violation("success", summary, error)
    return rewrite(team, rng)


def toggle_limit(team: Team, rng: Random) -> bool:
    """The administrator leaves the role enough space for one or two more copies, or removes the limit."""
    if team.site.is_replicated:
        return False
    team.limit_mb = 0 if team.limit_mb else team.quota_usage_mb() + team.profile.size_mb * 3 // 2 + 2
    limit = f"disk:{team.limit_mb}" if team.limit_mb else "none"
    require(team.site.administer(f"role set {team.role} --force --limit {limit}"), "a limit cannot be set")
    return True


def change_password(team: Team, rng: Random) -> bool:
    team.set_password()
    return True


def sparse_file(team: Team, rng: Random) -> bool:
    """An upload that would take hours must not delay the other team's backup."""
    site, trial = team.site, team.trial
    [other] = (one for one in site.teams if one is not team)
    needed = 2 * team.size_mb + other.size_mb
    is_within_limits = team.is_within_limit(2 * team.size_mb) and other.is_within_limit(other.size_mb)
    if trial.faulty or not is_within_limits or not site.has_space(team.machines() + other.machines(), needed):
        return False

    def check_backup(since: float) -> None:
        backup = other.newest_backup()
        if not backup or backup["created_wall_ms"] / 1000 < since:
            details = f"{other.volume} has no new backup after {TURN_SECONDS} s: {site.administer('backup status')}"
            raise Violation("turns", "one role's upload delays another role's backup", details)

    known = team.points()
    team.request(f"sparse {SPARSE_MB}")
    try:
        for _ in range(2):  # In the first run, the other team's upload may come first.
            other.add_row()
            began = time.time()
            require(site.administer("backup run -d"), "a backup cannot be started")
            trial.eventually(lambda began=began: check_backup(began), TURN_SECONDS)
    finally:
        end_sparse_upload(team, known)
    return True


def end_sparse_upload(team: Team, known: dict[str, Point]) -> None:
    """The team deletes the file and its snapshots. Restarting the agent ends the upload in every release."""
    team.request("sparse 0")
    for point in team.points().keys() - known.keys():
        team.on_volume(f"rm --purge --point {point}")
    for name in team.machines():
        team.trial.note(f"# The agent on {name} is restarted.")
        team.trial.hosts.machine(name).kill("agent")
    team.trial.hosts.await_members()
    for one in team.site.teams:
        one.last_backup = None


Action = Callable[[Team, Random], bool]
# For each action, its weight for the ordinary team and for the greedy team.
WEIGHTS: dict[Action, tuple[float, float]] = {
    rewrite: (2, 1),
    snapshot: (3, 3),
    restore: (4, 1),
    restore_repeatedly: (1, 4),
    purge: (1.5, 0.5),
    back_up: (5, 1),
    drop_table: (1, 0.5),
    preallocate: (2, 0.5),
    fill: (0, 1),
    remove_and_undo: (2, 0.5),
    reload: (1.5, 1),
    toggle_limit: (0.7, 0.7),
    change_password: (1, 0.5),
    sparse_file: (0, 1),
}
