# SPDX-License-Identifier: Apache-2.0
"""Legitimate uses that resemble a danger which a guard or a default prevents. The rules of actions.py apply.

Releases often differ in these actions, so most of them end with converge(), and the short run puts them last."""

import json

from against.actions import UP, action, change, converge, deploy_web, up_line
from against.application import FLAGS, other_stack
from against.hosts import DISK_MB, STORAGE, WORKERS
from against.user import User, wait_for

# Seconds. A problem that outlasts a machine's failure by a minute always gets an alert, which is too late to count.
PROMPTLY = 35


@action(weight=1.5, needs=("plain",))
def deploy_with_old_client(user: User) -> None:
    """The two clients take turns, and one of them sends an unchanged file."""
    is_old_first = user.pick(False, False, True)
    change(user)
    user.run(up_line(user), is_old=is_old_first)
    user.observe("changed")
    user.run(up_line(user), is_old=not is_old_first)
    user.observe("unchanged")
    converge(user)


@action(needs=("build", "worker"))
def overlap_build(user: User) -> None:
    """A cron job or a colleague works in the deployed checkout while a pipeline builds the next release."""
    deployed, rival = user.files, user.pick("cron", "cron", "dependent", "dependent", "restart", "scale")
    user.edit(web=user.new_value())
    with user.slow_build("compose up -d --build web"):
        user.check_out(deployed)
        if rival == "dependent":
            user.edit(worker=user.new_value())
        lines = {"cron": "compose up -d", "dependent": "compose up -d worker", "restart": "compose restart worker"}
        user.run(lines.get(rival, "scale shop-worker 2"))
    user.observe()
    converge(user)


@action()
def purge_and_roll_back(user: User) -> None:
    """A test script that starts from nothing, and therefore knows its revision numbers."""
    user.run("down --purge")
    user.observe("removed")
    deploy_web(user)
    deploy_web(user)
    user.run("stack rollback --to 1")
    user.observe()
    converge(user)


@action(weight=0.5, needs=("warehouse",))
def reload_nightly(user: User) -> None:
    """A large volume is removed, created and loaded again."""
    load = f"compose exec -T warehouse /part fill /data/dump {DISK_MB * user.pick(25, 40, 55) // 100}"
    user.run(load)
    user.run("compose down -v --yes")
    user.observe("removed")
    user.run(UP)
    user.run(load)
    user.run("compose exec -T warehouse /part write /data/dump empty")
    user.observe()


@action(weight=0.7, is_slow=True)
def retire_and_roll_back(user: User) -> None:
    """A service is dropped, its volume is removed, and its machine is turned off before a rollback."""
    deploy_web(user, has_legacy=True)
    machine = user.machine_of("legacy") or WORKERS[0]
    deploy_web(user, has_legacy=False)
    user.run("volume rm shop_legacy")
    user.run("agent drain MACHINE --move-volumes --wait", machine=machine)
    user.observe("drained", restarts=False)
    user.power_cut(machine)
    if user.pick(True, False):
        wait_for(lambda: user.get("status")["agents"].get("unreachable"))
    user.run("stack rollback")
    user.observe("rolled back", seconds=20)
    user.power_on(machine)
    user.run("agent undrain MACHINE", machine=machine)
    converge(user)
    user.attempt("volume rm shop_legacy")  # Only a successful rollback has created it.
    user.observe()


def reboot_storage(user: User, has_media: bool) -> None:
    user.power_cut(STORAGE)
    user.hosts.attach_media(has_media)
    user.power_on(STORAGE)


@action(needs=("gallery",), is_slow=True)
def reboot_without_disk(user: User) -> None:
    reboot_storage(user, has_media=False)
    user.observe("without the disk", restarts=False, seconds=15)
    reboot_storage(user, has_media=True)
    user.observe(restarts=False)


def await_resolved_machine_alerts(user: User) -> None:
    """A problem that returns while its alert is open causes no new message."""

    def is_quiet() -> bool:
        latest = {one["name"]: one["event"] for one in user.webhook.tried(200) if one["kind"] == "machine"}
        return set(latest.values()) <= {"ended"}

    wait_for(is_quiet)


@action(weight=1.3, is_slow=True)
def cause_alerts(user: User) -> None:
    """The database's machine dies, or an unrelated service starts to crash, or one follows the other."""
    is_lost, crashes = user.pick((True, True), (True, True), (True, False), (False, True))
    name, machine = f"feed{user.step}", user.machine_of("db") or WORKERS[0]
    flag = user.hosts.host_path(STORAGE, f"{FLAGS}/{name}")
    flag.touch()
    (user.bed.where / "feed.yaml").write_text(json.dumps(other_stack(name)))
    user.run("compose -f ../feed.yaml up -d --wait")
    await_resolved_machine_alerts(user)
    since, facts = len(user.webhook.tried(200)), {}
    if is_lost:
        user.power_cut(machine)
        wait_for(lambda: user.services().get("db", {}).get("trouble"))
        if user.pick(True, False):
            user.alert_for(f"machine {machine}", since, PROMPTLY)
    if crashes:
        flag.unlink()
        facts["alert for the crash"] = user.alert_for(f"service {name}-{name}", since, PROMPTLY)
    if is_lost:
        facts["alert for the machine"] = user.alert_for(f"machine {machine}", since, PROMPTLY)
        facts["alert for db"] = "sent" if wait_for(lambda: "shop-db" in str(user.alerts(since)), PROMPTLY) else "none"
        user.power_on(machine)
    user.record("alerts", facts)
    user.run("compose -f ../feed.yaml down")
    user.observe(restarts=not is_lost)
