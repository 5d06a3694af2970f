# SPDX-License-Identifier: Apache-2.0
"""What users do. Each action leaves the machines on, and tries to leave the application running.

An action makes its choices with `user.pick`, and never branches on a result, so that both programs get the same
commands. It uses only commands and flags that the oldest compared release has."""

import dataclasses
from collections.abc import Callable

from against.hosts import STORAGE, WORKERS
from against.user import User, wait_for

Function = Callable[[User], None]
UP = "compose up -d --wait"


@dataclasses.dataclass(frozen=True)
class Action:
    run: Function
    weight: float
    needs: tuple[str, ...]  # features of the application
    is_slow: bool  # It waits for one of the product's long timers, so the short run omits it.


ACTIONS: dict[str, Action] = {}


def action(weight: float = 1, needs: tuple[str, ...] = (), is_slow: bool = False) -> Callable[[Function], Function]:
    def register(function: Function) -> Function:
        ACTIONS[function.__name__.replace("_", "-")] = Action(function, weight, needs, is_slow)
        return function

    return register


def up_line(user: User) -> str:
    compose = "compose up -d" + user.pick("", "", " --build")
    waiting = f"{compose} --wait"
    line = user.pick("up --wait 60s", compose, waiting, f"{waiting} --wait-timeout 20", f"{waiting} --wait-timeout 28")
    return line + user.pick("", "", " --atomic", " --remove-orphans")


def change(user: User) -> None:
    """Edits one or two things."""
    value = user.new_value()
    edits = [{"web": value}, {"web": value}, {"db": value}, {"replicas": 3 - user.files.replicas}]
    edits += [{name: value} for name in ("worker", "secret", "config") if user.has(name)]
    user.edit(**(user.pick(*edits) | user.pick(*edits)))


def deploy_web(user: User, **changes: object) -> None:
    user.edit(web=user.new_value(), **changes)
    user.run(f"{UP} --remove-orphans")
    user.observe("deployed")


def converge(user: User) -> None:
    """Builds and deploys a new release, so that the comparison can resume after an accepted difference."""
    user.edit(web=user.new_value())
    user.run(f"{UP} --build --remove-orphans")
    user.observe("converged")


def record_placement(user: User) -> None:
    facts = {}
    for feature, volume in ("queue", "queue"), ("backup", "dumps"):
        if user.has(feature):
            facts[f"volume {volume}"] = "beside db" if user.machine_of(volume) == user.machine_of("db") else "apart"
    user.record("placement", facts)


# ---- deployments ----


@action(weight=0)
def install(user: User) -> None:
    """The first action of every seed."""
    user.run(up_line(user))
    user.observe()
    record_placement(user)


@action(weight=5)
def deploy(user: User) -> None:
    change(user)
    user.run(up_line(user))
    user.observe()


@action(weight=2)
def deploy_unchanged(user: User) -> None:
    user.run(up_line(user))
    user.observe()


@action(is_slow=True)
def deploy_broken(user: User) -> None:
    working = user.files
    user.edit(web=user.new_value(), flaw=user.pick("crash", "unhealthy"))
    user.run(user.pick("up --wait 60s", UP) + user.pick("", " --atomic"), should_fail=True)
    user.observe("failed")
    user.check_out(working)
    user.run("up --wait 60s")
    user.observe("repaired")


@action()
def deploy_on_tight_disks(user: User) -> None:
    user.hosts.fill_disks(user.pick(70, 80, 88))
    deploy(user)
    user.hosts.fill_disks(0)


# ---- overlapping commands ----


@action(weight=0.5, needs=("build",))
def overtake_build(user: User) -> None:
    """Of two pipelines, the one that began later finishes first. The earlier one must not replace its release."""
    user.edit(web=user.new_value())
    with user.slow_build("compose up -d --build web", should_fail=True):
        user.edit(web=user.new_value())
        user.run("compose up -d --build web")
    user.observe()
    user.run(UP)
    user.observe("deployed again")
    converge(user)


@action(weight=1.5)
def overlap_wait(user: User) -> None:
    """A second command runs while a deployment waits for a copy that starts slowly."""
    version = user.services().get("web", {}).get("version")
    user.edit(web=user.new_value(), web_delay=2)
    first = user.start(up_line(user))
    wait_for(lambda: user.services().get("web", {}).get("version") != version or first.process.poll() is not None)
    user.run(user.pick("compose up -d", UP, "compose up -d db", "compose exec -T db /part read /data/rows"))
    user.finish(first)
    user.observe()


# ---- rollbacks and removals ----


@action(weight=2)
def roll_back(user: User) -> None:
    previous = user.files
    deploy_web(user, **user.pick({}, {"db": user.new_value()}, {"secret": user.new_value()}))
    user.run(user.pick("stack rollback --from-files", "stack rollback", "rollback shop-web"))
    user.observe()
    user.check_out(previous)


@action()
def down_and_back(user: User) -> None:
    user.run(user.pick("down", "compose down", "down --purge"))
    user.observe("removed")
    user.run(up_line(user))
    user.observe()


@action(weight=0.7)
def undo_down(user: User) -> None:
    user.run(user.pick("down", "compose down"))
    user.observe("removed")
    user.run("stack rollback --from-files")
    user.observe()


@action()
def reinstall(user: User) -> None:
    user.run("compose down -v --yes")
    user.observe("removed")
    install(user)


# ---- daily work ----


@action(weight=1.5)
def scale(user: User) -> None:
    user.run(user.pick("scale shop-web {}", "compose scale web={}").format(user.pick(1, 2, 3)))
    user.observe()


@action(weight=1.5)
def restart(user: User) -> None:
    user.run(user.pick("restart shop-web", "compose restart", "compose restart db", f"{UP} --force-recreate web"))
    user.observe()


@action()
def stop_and_start(user: User) -> None:
    user.run(user.pick("compose stop", "compose stop db", "compose kill web", "stop shop-web"))
    user.observe("stopped")
    user.run(user.pick("compose start --wait", UP))
    user.observe()


@action()
def run_one_off(user: User) -> None:
    command = user.pick("compose run --rm -T", "stack run -T", "compose exec -T")
    user.run(f"{command} db /part read /build /data/rows", output_has="db-image")
    user.observe()


@action(weight=0.7, needs=("report",))
def run_job(user: User) -> None:
    before = user.services().get("report", {}).get("last_run")
    user.run("job run shop-report")
    wait_for(lambda: user.services().get("report", {}).get("last_run") != before)
    user.observe()


@action(weight=0.7, needs=("secret",))
def rotate_secret(user: User) -> None:
    user.edit(secret=user.new_value())
    user.run("secret set shop_token token")
    user.observe()


@action(weight=0.7)
def copy_volume(user: User) -> None:
    user.run(f"volume save --live shop_db {user.step}.tar")
    user.run(f"volume load --machine {user.pick(*WORKERS)} copy {user.step}.tar")
    user.observe("loaded")
    user.run("volume rm copy")
    user.observe()


@action()
def inspect(user: User) -> None:
    for line in "ps", "compose ps", "compose logs web", "stack history", "up --plan", "volume ls", "why shop-web":
        user.run(line)
    user.record("health", {"cluster": "healthy" if wait_for(lambda: user.attempt("status")) else "not healthy"})


# ---- machines ----


@action()
def drain(user: User) -> None:
    machine = user.pick(user.machine_of("db") or WORKERS[0], user.pick(*WORKERS))
    user.run("agent drain MACHINE --move-volumes --wait", machine=machine)
    user.observe("drained", restarts=False)
    user.run("agent undrain MACHINE", machine=machine)


@action(weight=0.7)
def restart_master(user: User) -> None:
    [master] = user.bed.masters
    master.kill()
    master.reap()
    master.start()
    user.bed.leading()
    deploy(user)


@action()
def reboot(user: User) -> None:
    machine = user.pick(user.machine_of("db") or WORKERS[0], user.pick(*WORKERS, STORAGE))
    user.power_cut(machine)
    user.power_on(machine)
    user.observe(restarts=False)
