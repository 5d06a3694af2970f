# SPDX-License-Identifier: Apache-2.0
"""The nights, and the work that the operator starts with one command."""

import pathlib
from typing import TYPE_CHECKING

from testbed import until

from year import rules
from year.record import DATABASE
from year.rules import Effects
from year.wall_clock import DAY_S
from year.year_site import NIGHT_S, VOLUME

if TYPE_CHECKING:
    from year.life import Life

ROUTINE = "routine"
PUBLISH_GAP_S = 30  # The leader leaves this much wall time between two cluster backups.
TASKS = 4
# After the step to the next night, the hourly backup is late until it has been written.
NIGHT = Effects(alerts="alarm BACKUP_LATE")


def night(life: "Life") -> None:
    """Steps to the time of the schedules, and waits for what they start. It runs no command."""
    site, record = life.site, life.record
    night_s = record.start_s + record.day * DAY_S + NIGHT_S
    site.clock.advance_to(night_s)
    until("the nightly job", lambda: site.alerts.beats_of(f"/job/{night_s}"))
    if "target-down" in record.ongoing:
        life.await_alert("alarm BACKUP_FAILED")
        return

    def is_published() -> bool:
        volumes = site.get("backups/status")["volumes"]
        return any(one["name"] == VOLUME and int(one.get("backup_wall_ms", 0)) >= night_s * 1000 for one in volumes)

    def is_written() -> bool:
        return int(site.get("backups/status")["target"].get("backup_wall_ms", 0)) >= night_s * 1000

    until("the upload of the database", lambda: max(site.volume_backups().values()) >= night_s, 300, 0.5)
    until("the hourly backup", is_written, 300, 0.5)
    site.clock.advance_to(site.clock.now() + PUBLISH_GAP_S)
    until("a cluster backup with the database", is_published, 300, 0.5)


def _team(choice: int) -> str:
    return ("shop", "blog")[choice % 2]


def _await_version(life: "Life", team: str) -> None:
    responses, version = life.outsiders.versions[f"{team}.test"], life.record.versions[team]
    until(f"{team} serves only version {version}", lambda: set(responses.copy()) == {version}, 300, 0.5)


def deploy(life: "Life", choice: int) -> None:
    site, team = life.site, _team(choice)
    life.record.versions[team] += 1
    site.order(ROUTINE, *site.up_words(team, team, site.stack(team, life.record.versions[team])), user=team)
    _await_version(life, team)


def bad_deploy(life: "Life", choice: int) -> None:
    site, team = life.site, _team(choice)
    stack = site.stack(team, 0)
    stack["services"]["web"]["command"] = ["false"]
    done = site.command(ROUTINE, *site.up_words(team, team, stack), user=team)
    life.record.check(done.returncode != 0, "success", "the deployment of a version that exits was reported as done")
    life.await_alert(f"service {team}-web")
    _await_version(life, team)


def interrupted_deploy(life: "Life", choice: int) -> None:
    """The client is killed when the first new copy exists. The masters must finish the deployment."""
    site, team = life.site, _team(choice)
    life.record.versions[team] += 1

    def tasks() -> set[str]:
        return {copy.get("task") for copy in site.view(f"{team}-web")["copies"]} - {None}

    before, words = tasks(), site.up_words(team, team, site.stack(team, life.record.versions[team]))
    with site.spawn(*words, user=team) as client:
        try:
            until("a new copy", lambda: tasks() - before)
        finally:
            client.kill()
    site.note(ROUTINE, words, client.returncode)
    _await_version(life, team)


def batch(life: "Life", choice: int) -> None:
    site, path = life.site, f"batch/{life.record.day}"
    flags = "--array", f"1-{TASKS}", "--image", site.image, "--role", "blog"
    site.order(ROUTINE, "batch", "run", *flags, site.callback(f"{path}/$CONCLAVE_INDEX"), user="blog")
    runs = [len(site.alerts.beats_of(f"/{path}/{index + 1}")) for index in range(TASKS)]
    life.record.check(runs == [1] * TASKS, "jobs", f"the tasks of the batch ran {runs} times")


def roll(life: "Life", choice: int) -> None:
    site = life.site
    site.reboots, site.most_hosts_off = [], 0
    site.order(ROUTINE, "maintenance", "roll", "--reboot")
    is_right = sorted(site.reboots) == sorted(host.name for host in site.machines) and site.most_hosts_off == 1
    life.record.check(is_right, "roll", f"{site.reboots} rebooted, and up to {site.most_hosts_off} were off at once")


def drill(life: "Life", choice: int) -> None:
    life.site.order(ROUTINE, "drill", "leader", "--yes")


def restore_test(life: "Life", choice: int) -> None:
    """Runs the cluster's own test of the latest backup, and compares any kept backup with the ledger."""
    site = life.site
    site.order(ROUTINE, "backup", "test", "shop", user="shop")
    backups = sorted(site.volume_backups().items(), key=lambda backup: backup[1])
    point, point_s = backups[choice % len(backups)]
    with site.opened_backup(ROUTINE, point) as server:
        rules.check_freshness(life.record, server, "orders", point, point_s)


def upgrade(life: "Life", choice: int) -> None:
    """The new version is the same build under a higher number."""
    site, version = life.site, f"9.0.{life.record.day % 10}"
    package = site.package_variant(version)
    site.order(ROUTINE, "upgrade", "apply", package)
    package.replace(site.where / "conclave.deb")  # for hosts that join later
    agents = [one for one in site.json("agent", "ls") if one["status"] != "gone"]
    versions = {*site.versions().values(), *(one["version"] for one in agents)}
    life.record.check(versions == {version}, "success", f"after the upgrade, the hosts have the versions {versions}")


def cert_rotate(life: "Life", choice: int) -> None:
    site, file = life.site, pathlib.Path(life.site.environment()["CONCLAVE_CA"])
    old, host = file.read_text(), site.leading_host()
    site.order_on(host, ROUTINE, "cert", "rotate", "--no-other-clients")
    file.write_text(host.sh("conclave cert bundle"))
    trusted = {one.sh("cat /etc/conclave/ca.pem") for one in site.machines}
    life.record.check(not any(old in text for text in trusted), "success", "a host still trusts the old CA")


def key_rotate(life: "Life", choice: int) -> None:
    file = life.site.where / f"recovery-{life.record.day}.key"
    life.site.order(ROUTINE, "key", "rotate", "--save-key", file)
    life.site.recovery_key_adopt()
    life.record.backups.clear()  # The new repositories begin empty.


EVENTS = {
    "deploy": (deploy, Effects()),
    "bad-deploy": (bad_deploy, Effects(alerts="service (shop|blog)-web")),
    "interrupted-deploy": (interrupted_deploy, Effects()),
    "batch": (batch, Effects()),
    "roll": (roll, Effects(outages=[DATABASE])),
    "drill": (drill, Effects(alerts=r"master \d+")),
    "restore-test": (restore_test, Effects()),
    "upgrade": (upgrade, Effects()),
    "cert-rotate": (cert_rotate, Effects()),
    "key-rotate": (key_rotate, Effects()),
}
