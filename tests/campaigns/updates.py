# SPDX-License-Identifier: Apache-2.0
"""A bad update goes back by itself and a good one goes through. No request fails, even if the leader dies at each step.

Five updates are bad and three are good. In the parts named -killed the masters talk through step_killer.py. A lookup by `endpoints`
goes round the masters for up to 5 s. The rules:

  failed-request, wrong-version  No lookup and no request fails, and the right version serves in the end.
  leader-survived                The log shows that each step ended its leader's term."""
import collections
import functools
import shlex
import time

import judges
from claims import check
from clients import Clients, dns, endpoints_patiently
from judges import Span
from step_killer import StepKiller, steps_in_log
from world import World, until

# The versions that follow the first, the one that must run in the end, and steps that must be taken on the way.
Story = collections.namedtuple("Story", "versions final steps")
STORIES = {
    "exits": Story(["exits"], 1, "begin launch undo finish complete"),
    "fails-its-check": Story(["fails-its-check"], 1, "begin launch undo finish complete"),
    "never-healthy": Story(["never-healthy"], 1, "begin launch time_out undo finish complete"),
    "cannot-be-placed": Story(["cannot-be-placed"], 1, "begin time_out undo finish complete"),
    "third-copy-exits": Story(["third-copy-exits"], 1, "begin launch withdraw kill undo finish complete"),
    "good": Story(["good"], 2, "grow begin launch withdraw kill finish complete retire shrink forget"),
    "no-room": Story(["one-a-machine"], 2, "begin make_room kill launch finish complete"),
    "overtaken": Story(["never-healthy", "good"], 3, "begin launch discard retarget withdraw kill finish complete"),
}


def spec_of(world: World, kind: str, count: int, short: bool) -> dict:
    """The full campaign leaves the times of an update at their defaults."""
    spec = world.spec({"exits": "exit", "fails-its-check": "sick", "never-healthy": "sick"}.get(kind, "serve"))
    health, deploy = {"x-http": "/"}, {"replicas": count}
    if kind == "never-healthy":
        health["retries"] = 1000
    elif kind == "cannot-be-placed":
        deploy["placement"] = {"constraints": ["node.hostname == nowhere"]}
    elif kind == "one-a-machine":
        deploy["placement"] = {"max_replicas_per_node": 1}
    elif kind == "third-copy-exits":
        spec["command"] = f"test $CONCLAVE_SLOT != 3 && exec {shlex.join(spec['command'])}"
    if short:
        deploy["update_config"] = {"monitor": "1s", "x-deadline": "6s" if kind in ("never-healthy", "cannot-be-placed") else "60s"}
    return {**spec, "ports": ["http"], "labels": {"kind": kind}, "healthcheck": health, "deploy": deploy}


def wait_steady(world: World, count: int) -> None:
    until("the service is steady", lambda: (web := world.services()["web"])["phase"] == "steady" and web["ready"] == count, seconds=300)


def load_begin(world: World, pause_s: float) -> Clients:
    clients = Clients(["web"], pause_s)
    for master in world.masters:
        until(f"{master.name} has caught up", lambda: world.status(master)["applied"] >= world.get("status")["commit"])
    for agent in world.agents:
        clients.visit(dns, [agent], "web")
        clients.add(dns, [agent])
        clients.add(endpoints_patiently, world.masters)
    return clients


def part(story: Story, kills: bool, short: bool, where) -> tuple:
    count = 1 if short else 3
    world = World(where, count)
    killer = StepKiller(world) if kills else None
    world.begin()
    world.put("web", spec_of(world, "first", count, short))
    wait_steady(world, count)
    clients, begun = load_begin(world, pause_s=0.04), time.time()
    for version, kind in enumerate(story.versions, 2):
        until("the version before has a copy", lambda: any(life.version == version - 1 for life in world.ledger.running()))
        world.put("web", spec_of(world, kind, count, short), world.services()["web"]["revision"])
    wait_steady(world, count)
    update = Span("web", begun, time.time())
    time.sleep(1 if short else 6)       # agents keep their answers for 5 s
    visits = clients.stop(where / "visits.jsonl")
    versions = [life.version for life in world.ledger.running()]
    world.remove("web")
    world.check_whole()
    steps = steps_in_log(world)
    names = collections.Counter(name for _, _, name in steps)
    broken = [*judges.failed_requests(visits), *judges.too_many(world.ledger.lives(), count, [], [update])]
    if versions != [story.final] * count or visits[-1].version != story.final:
        broken.append(f"wrong-version: the copies have {versions}, and the last answer came from {visits[-1].version}")
    if kills:
        broken += judges.steps_survived(steps, world.get("status")["term"])
    check(broken or set(story.steps.split()) <= set(names), f"these steps were taken: {steps}")
    return broken, {"requests": len(visits), "max_update_s": round(update.end - begun, 1),
                    **({"leaders_killed": killer.kills, **{f"at_{name}": n for name, n in names.items()}} if kills else {})}


FULL = {name + "-killed" * kills: functools.partial(part, story, kills, False) for kills in (True, False) for name, story in STORIES.items()}
SHORT = {f"{name}-killed": functools.partial(part, STORIES[name], True, True) for name in ("good", "exits", "never-healthy", "cannot-be-placed")}
