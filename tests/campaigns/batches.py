# SPDX-License-Identifier: Apache-2.0
"""One batch runs while leaders and agents are killed and machines are lost. batch_judge.py has the rules."""

import functools
import json
import pathlib
import random
import time

import batch_judge
from claims import equal
from world import World, setting_up, until

# The batch has one stretch of indices for each fault, and a last one. A task ends only when its stretch is open. So
# every fault meets running tasks, however fast the machine is.
TASK = """me="$CONCLAVE_INDEX $CONCLAVE_ATTEMPT ${MESOS_AGENT_ENDPOINT%:*}"
[ "${CONCLAVE_LINE-line $CONCLAVE_INDEX}" = "line $CONCLAVE_INDEX" ] || exit 3
echo "start $me" >>ledger
until [ -e open-$(((CONCLAVE_INDEX - 1) / STRETCH)) ]; do sleep 0.5; done
echo "end $me" >>ledger"""
AGENTS = 4
AGENT_TIMEOUT_MS = 30_000  # a killed agent is back long before that


class Part:
    def __init__(self, world: World, tasks: int, faults: list):
        self.world, self.tasks, self.faults = world, tasks, faults
        self.stretch = tasks // (len(faults) + 1)
        self.number = ""

    def submit(self, from_lines: bool) -> None:
        where = self.world.where
        (where / "lines").write_text("".join(f"line {index}\n" for index in range(1, self.tasks + 1)))
        kind = f"--lines={where / 'lines'}" if from_lines else f"--array=1-{self.tasks}"
        slots = min(16, self.stretch // (2 * AGENTS))  # of each agent
        flags = ["-d", "--key=campaign", kind, f"--cpus={100 // slots}", f"--workdir={where}", "--user=root"]
        self.number = self.world.command("batch", "run", *flags, f"--env=STRETCH={self.stretch}", TASK).strip()

    def brief(self) -> dict:
        return self.world.get(f"batches/{self.number}?brief=1")

    def await_ends(self, count: int) -> None:
        until(f"{count} tasks end", lambda: (now := self.brief())["succeeded"] + now["failed"] >= count, 600, 0.1)

    def kill(self, node) -> None:
        self.world.crash(node)
        time.sleep(random.uniform(0, 0.5))
        node.start()

    def leader(self) -> None:
        self.kill(self.world.leading())

    def agent(self) -> None:
        self.kill(random.choice(self.world.agents))

    def machine(self, until_missed: bool = True) -> None:
        machine = random.choice(self.world.agents)
        self.world.lose(machine)
        if until_missed:
            until("the machine is missed", lambda: self.world.status()["agents"]["active"] < AGENTS, 180)
        self.world.heal()
        machine.start()

    def reboot(self) -> None:
        self.machine(until_missed=False)

    def strike_all(self) -> None:
        for turn, fault in enumerate(self.faults):
            (self.world.where / f"open-{turn}").touch()
            self.await_ends(int(self.stretch * (turn + random.uniform(0.1, 0.5))))
            equal(self.brief()["state"], "running", f"the batch before fault {turn}")
            fault(self)
            self.world.ready(90)
        for turn in range(len(self.faults), self.tasks // self.stretch + 1):
            (self.world.where / f"open-{turn}").touch()
        self.await_ends(self.tasks)


def run(tasks: int, faults: list, from_lines: bool, where: pathlib.Path) -> tuple:
    world = World(where, agents=AGENTS, master_flags=("--agent-timeout-ms", str(AGENT_TIMEOUT_MS)))
    for machine in world.agents:
        machine.boots = True
    part = Part(world, tasks, random.sample(faults, len(faults)))
    world.begin()
    with setting_up():
        part.submit(from_lines)
    part.strike_all()
    world.check_whole()
    shown = json.loads(world.command("batch", "show", part.number, "-o", "json"))
    (where / "shown.json").write_text(json.dumps(shown))
    hosts = {agent.name: agent.host for agent in world.agents}
    broken, twice = batch_judge.judge(world.ledger.path.read_text(), tasks, shown, hosts)
    return broken, {
        "tasks": tasks,
        "leaders_killed": faults.count(Part.leader),
        "agents_killed": faults.count(Part.agent),
        "machines_lost": faults.count(Part.machine) + faults.count(Part.reboot),
        "named_as_lost": len(shown.get("lost", [])),
        "ran_again": twice,
    }


KILLS = [Part.leader] * 10 + [Part.agent] * 4
FULL = {
    "array-1": functools.partial(run, 20_000, [*KILLS, Part.machine], False),
    "lines-1": functools.partial(run, 20_000, [*KILLS, Part.machine], True),
    "array-2": functools.partial(run, 20_000, [*KILLS, Part.reboot], False),
    "lines-2": functools.partial(run, 20_000, [*KILLS, Part.reboot], True),
    "array-3": functools.partial(run, 20_000, [*KILLS, Part.machine], False),
}
SHORT = {"lines": functools.partial(run, 160, [Part.leader, Part.agent, Part.reboot], True)}
