# SPDX-License-Identifier: Apache-2.0
"""Runs one plan on a new cluster."""

import concurrent.futures
import contextlib
import filecmp
import pathlib
from typing import Any

from buildah_store import builder_set_up, install_slow_builder
from cluster import BINARY
from testbed import Testbed
from testbed.installed import Installed
from testbed.machine import SHORT_TIMERS

from product import remedies, rules
from product.actions.backups import check_next_backup
from product.actions.deployments import repair
from product.actions.sites import set_up_proxy, set_up_site
from product.applications import compile_part
from product.catalog import ACTIONS, FAULTS
from product.interference import issue_proxy_certificate
from product.model import Guarantee, Stack, Violation
from product.plan import PROXY, TENANTS, Plan, Round, Step
from product.proxy import Proxy
from product.trial import Trial
from product.turn import COLLEAGUE, Turn

# Agents read /proc/net/tcp of each container, which scans the machine's whole socket table unless it has its own.
SMALL_SOCKET_TABLES = """f=/proc/sys/net/ipv4/tcp_child_ehash_entries
    echo "w $f - - - - 512" >/etc/tmpfiles.d/sockets.conf; systemd-tmpfiles --create sockets.conf"""


class Runner:
    def __init__(self, trial: Trial, keep_going: bool):
        self.trial, self.keep_going = trial, keep_going
        self.pool = concurrent.futures.ThreadPoolExecutor(8)

    @property
    def is_over(self) -> bool:
        return bool(self.trial.violations) and not self.keep_going

    def for_each_stack(self, function: Any) -> None:
        def judged(stack: Stack) -> None:
            with self.trial.judging(stack):
                function(stack)

        list(self.pool.map(judged, self.trial.stacks.values()))

    def set_up(self) -> None:
        trial = self.trial
        for machine in trial.hosts.machines:
            machine.run(SMALL_SOCKET_TABLES)
        trial.storage.install(role for _, _, role in TENANTS)
        permissions = {user: [f"run {role} in images"] for _, user, role in TENANTS}
        permissions["ada"] = ["run red as root", "host"]
        permissions[COLLEAGUE] = ["run red as root", "run blue as root", "host"]
        for user, granted in permissions.items():
            trial.note(f"{user}=$(conclave user add {user} {' '.join(map(repr, granted))})")
            trial.bed.user(user, *granted)
        trial.bed.cli("config", "set", "webhook_url", trial.webhook.url("alerts"))
        issue_proxy_certificate(trial)
        if trial.proxy:
            set_up_proxy(Turn(trial, Step(0, "set-up")))
        self.for_each_stack(self.set_up_stack)

    def set_up_stack(self, stack: Stack) -> None:
        self.trial.note(f"# {stack.app.name} has: {' '.join(sorted(stack.app.features))}")
        turn = Turn(self.trial, Step(0, "set-up")).on_behalf_of(stack)
        turn.run(f"secret set --role {stack.app.role} token token")
        self.trial.clients[stack.app.name].start()
        repair(turn)
        rules.settle(self.trial, stack)
        set_up_site(turn, stack)

    def prepare_stack(self, turn: Turn) -> None:
        """Most steps get a working stack. The others act on whatever the previous step has left."""
        trial, stack = self.trial, turn.stack
        rules.check_untouched(trial, stack)
        stack.action = turn.step.name
        if not stack.clean:
            stack.disrupt(Guarantee.WEB)
        if turn.rng.random() < 0.75 and not stack.clean:
            repair(turn.on_behalf_of(stack, "a"))
            if trial.calm:
                rules.settle(trial, stack)
        turn.strict &= stack.clean
        stack.fingerprint = None

    def perform(self, step: Step) -> None:
        trial, action, turn = self.trial, ACTIONS[step.name], Turn(self.trial, step)
        stack = turn.stack if action.scope == "site" else None
        with trial.judging(stack):
            if stack:
                self.prepare_stack(turn)
            if step.lane:
                turn.check_out(turn.stack.files)
            try:
                action.run(turn)
            finally:
                if turn.commands:
                    trial.performed.append(step.name)
            if trial.calm and stack:
                rules.settle(trial, stack)
            elif trial.calm:
                rules.check_facts(trial, step.lane)
        if stack and trial.calm:
            stack.action = ""

    def run_lanes(self, steps: list[Step]) -> None:
        def run_lane(lane: str) -> None:
            for step in steps:
                if step.lane == lane and not self.is_over:
                    self.perform(step)

        try:
            list(self.pool.map(run_lane, {step.lane for step in steps}))
        finally:
            self.trial.lanes_done.set()

    def run_fault(self, step: Step) -> None:
        trial, turn = self.trial, Turn(self.trial, step)
        trial.lanes_done.wait(turn.rng.uniform(0, 4))
        with contextlib.contextmanager(FAULTS[step.name].inject)(turn) as is_noticed:
            trial.lanes_done.wait(turn.pick(1, 4, 8, 20))
            if is_noticed and turn.pick(True, False):
                for stack in trial.idle:
                    with trial.judging(stack):
                        rules.watch_outage(trial, stack)
                rules.alarms(trial)
        trial.note(f"# {step.number} All faults are healed.")
        for machine in trial.hosts.all_machines:
            machine.heal()
        trial.faulty.clear()

    def run_round(self, one: Round) -> None:
        trial = self.trial
        disruptive = [step.name for step in one.steps if ACTIONS[step.name].leaves is not None]
        busy = {step.lane for step in one.steps}
        trial.calm = not one.fault and not disruptive
        trial.idle = [stack for name, stack in trial.stacks.items() if stack.clean and name not in busy]
        if disruptive:
            trial.idle = []
        for stack in trial.stacks.values():
            stack.action = " and ".join(disruptive + ([one.fault.name] if one.fault else []))
            for name in disruptive:
                stack.disrupt(ACTIONS[name].leaves)
            if one.fault and not (FAULTS[one.fault.name].harmless and stack in trial.idle):
                stack.disrupt()
        trial.note("# A round begins. Different users act at the same time.")
        trial.lanes_done.clear()
        lanes = self.pool.submit(self.run_lanes, one.steps)
        if one.fault:
            self.run_fault(one.fault)
        lanes.result()
        if not self.is_over:
            self.judge_round()

    def judge_round(self) -> None:
        trial = self.trial
        was_calm, trial.calm = trial.calm, True
        while trial.undo:
            trial.undo.pop(0)()
        trial.eventually(lambda: rules.check_members(trial))
        if trial.proxy:
            trial.proxy.settle(was_calm)
        if not was_calm:
            check_next_backup(Turn(trial, Step(0, "next-backup")))
        trial.eventually(lambda: rules.check_healthy(trial))
        trial.forget_leader()
        self.for_each_stack(self.judge_stack)
        for check in rules.check_facts, remedies.check_advice:
            with trial.judging():
                check(trial)

    def judge_stack(self, stack: Stack) -> None:
        rules.check_untouched(self.trial, stack)
        # Uploads expire after a minute, and a bad release waits for its own deadline.
        self.trial.eventually(lambda: rules.check_completed(self.trial, stack, ("staging", "deploying")))
        rules.settle(self.trial, stack)
        self.trial.eventually(lambda: rules.check_views(self.trial, stack))

    def finish_stack(self, stack: Stack) -> None:
        """Reads the rows once more, even if the stack was left stopped or broken."""
        if not stack.promised:
            repair(Turn(self.trial, Step(0, "last-deployment")).on_behalf_of(stack, "z"))
            rules.settle(self.trial, stack)
        self.trial.eventually(lambda: rules.check_completed(self.trial, stack, ("deploying",)))
        stack.withdraw()
        self.trial.clients[stack.app.name].stopping.set()

    def remove_everything(self) -> None:
        trial, turn = self.trial, Turn(self.trial, Step(0, "removal"))
        lines = []
        if services := trial.get("services").get("services"):
            lines.append(f"down {' '.join(one['name'] for one in services)}")
        for one in trial.get("batches").get("batches", []):
            lines += [f"batch cancel {one['number']}", f"batch rm {one['number']}"]
        for one in trial.get("frameworks?live=1").get("frameworks", []):
            if one.get("principal"):
                lines.append(f"framework teardown {one['id']}")
        for one in trial.get("volumes").get("volumes", []):
            lines.append(f"volume rm --role {one['role']} --machine {one['machine']} {one['name']}")
        if outcomes := [str(turn.attempt(line)) for line in lines]:
            raise Violation("cleanup", "something cannot be removed", "\n".join(outcomes))

    def run(self) -> None:
        trial = self.trial
        with trial.judging():
            self.set_up()
            for one in trial.plan.rounds:
                if not self.is_over:
                    self.run_round(one)
            if not self.is_over:
                self.for_each_stack(self.finish_stack)
                trial.eventually(self.remove_everything)
                trial.eventually(lambda: rules.check_no_leftovers(trial))
                rules.await_alerts_resolved(trial)
        with trial.judging():
            rules.check_no_crashes(trial)


def run_plan(plan: Plan, where: pathlib.Path, old_program: str, keep_going: bool) -> dict[str, Any]:
    """Returns the violations and the figures. The process must be in its own namespaces."""
    compile_part(where / "part")
    (where / "builder").mkdir()
    builder_set_up(where / "builder")
    install_slow_builder(where / "builder")
    if filecmp.cmp(old_program, BINARY, shallow=False):
        old_program = str(BINARY)
    timers = () if plan.default_timers else SHORT_TIMERS
    with Testbed(where / "cluster", 3, plan.agents, tls=True, hosts=Installed, master_flags=timers) as bed:
        trial = Trial(plan, bed, where, old_program)
        trial.proxy = Proxy(trial) if plan.applications[0].has(PROXY) else None
        try:
            with trial.proxy.pebble if trial.proxy else contextlib.nullcontext():
                Runner(trial, keep_going).run()
        finally:
            for stack in trial.stacks.values():
                stack.withdraw()
    clients = trial.clients.values()
    figures = {
        "actions": len(trial.performed),
        "faults": sum(bool(one.fault) for one in plan.rounds),
        "guaranteed_requests": sum(client.guaranteed for client in clients),
        "guaranteed_proxy_requests": trial.proxy.guaranteed if trial.proxy else 0,
        "rows": sum(len(rows) for client in clients for rows in client.rows.values()),
    }
    return {"violations": trial.violations, "figures": figures}
