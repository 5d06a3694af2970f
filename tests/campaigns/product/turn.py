# SPDX-License-Identifier: Apache-2.0
"""What an action works with: one user, who types commands for one step of the plan."""

import contextlib
import dataclasses
import json
import os
import random
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Hashable
from typing import TYPE_CHECKING, Any

from product.applications import Application, Release, compose_file, image_archive, write_checkout
from product.catalog import ACTIONS
from product.interference import OneKill, OneLoss
from product.model import Fact, Outcome, Stack, Violation
from product.trial import Trial

if TYPE_CHECKING:
    from product.plan import Step

COLLEAGUE = "dee"  # may deploy in every tenant's role
Process = subprocess.Popen[bytes]


class Turn:
    def __init__(self, trial: Trial, step: "Step", suffix: str = "", user: str = ""):
        self.trial, self.step = trial, step
        self.label = f"{step.number}{suffix}"  # unique, so it serves as a release number or any other new value
        self.rng = random.Random(f"{trial.plan.seed} {self.label}")
        self.user = user or (self.app.owner if step.lane else "")
        self.is_old = self.rng.random() < trial.plan.old_clients and trial.old_program != trial.bed.program
        if step.lane and self.app.has("worker", "linked-mount"):
            self.is_old = False  # docs/reference/STORAGE.md#nested-mounts: the client resolves the link.
        self.strict = trial.calm  # whether a valid command must succeed
        self.directory = trial.where
        self.commands = 0
        self.changed: Outcome | None = None
        self.rival: Turn | None = None

    @property
    def stack(self) -> Stack:
        return self.trial.stacks[self.step.lane]

    @property
    def app(self) -> Application:
        return self.stack.app

    @property
    def wait(self) -> str:
        return f"--wait {self.trial.patience:.0f}s"

    def on_behalf_of(self, stack: Stack, suffix: str = "", release: Release | None = None) -> "Turn":
        """A turn of the stack's owner, without a client fault or a rival."""
        step = dataclasses.replace(self.step, lane=stack.app.name, client_fault="", rival="")
        turn = Turn(self.trial, step, suffix)
        turn.check_out(release or stack.files)
        return turn

    def pick(self, *choices: Any) -> Any:
        return self.rng.choice(choices)

    def machine(self) -> str:
        return self.pick(*self.trial.hosts.machines).name

    def check_out(self, release: Release) -> None:
        """Continues in a new directory with the stack's files. It stays, so that the transcript can be typed."""
        self.directory = self.trial.where / f"{self.app.name}-{release.number}"
        if not self.directory.exists():
            file = compose_file(self.app, release)
            write_checkout(self.directory, file, release, self.trial.part)

    def file(self, name: str, content: str) -> str:
        (self.directory / name).write_text(content)
        return name

    def push_line(self, name: str, build: str) -> str:
        (self.directory / f"{build}.tar").write_bytes(image_archive(self.trial.part, build))
        return f"image push --role {self.app.role} {build}.tar {name}:{build}"

    def fact(self, subject: str, read: Callable[[], Hashable], initial: Hashable = None) -> Fact:
        """A fact of this lane. The runner compares it with `read()` after the step and after each round."""
        return self.trial.facts.setdefault((self.step.lane, subject), Fact(initial, read))

    def expect(self, what: str, check: Callable[[], object], rule: str = "success") -> None:
        """Waits for the effect of a command, unless a fault or an earlier failure may prevent it."""

        def attempt() -> None:
            if not check():
                raise Violation(rule, f"expected that {what}", self.changed)

        has_succeeded = self.changed and self.changed.ok and self.step.lane and self.stack.promised
        if self.strict or self.trial.calm and has_succeeded:
            self.trial.eventually(attempt)

    def attempt(self, line: str, during: Callable[[Process], object] | None = None, **variables: str) -> Outcome:
        """Runs `conclave LINE`, which may fail."""
        trial = self.trial
        self.commands += 1
        place = "" if self.directory == trial.where else f"cd {self.directory.name}; "
        typed = f"({place}CONCLAVE_TOKEN=${self.user or 'admin'} conclave{'-old' * self.is_old} {line})"
        trial.note(f"{typed}  # {self.label} {self.step.name}")
        words = [trial.old_program if self.is_old else trial.bed.program, *shlex.split(line)]
        environment = os.environ | trial.bed.environment(self.user) | variables
        with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
            process = subprocess.Popen(
                words, cwd=self.directory, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=err
            )
            try:
                if during:
                    during(process)
                process.wait(trial.patience * (2 if self.strict else 0.5))
            except subprocess.TimeoutExpired:
                trial.note(f"# The user of step {self.label} stops waiting.")
            finally:
                process.kill()
            out.seek(0)
            err.seek(0)
            outcome = Outcome(line, process.wait(), out.read(), err.read())
        trial.log(f"# {self.label} exited with {outcome.status}", outcome.output)
        trial.advice.add(outcome.stderr)
        assert outcome.status != 64, outcome
        if outcome.status < 0 and outcome.status != -9:
            raise Violation("cleanup", "the CLI crashed", outcome)
        outcome.rejected = outcome.status > 0 and bool(re.search("(nothing|no service) was changed", outcome.stderr))
        return outcome

    def require(self, outcome: Outcome) -> Outcome:
        if self.strict and not outcome.ok:
            self.trial.report(Violation("success", f"a valid command of {self.step.name} failed", outcome))
        self.strict &= outcome.ok
        return outcome

    def run(self, line: str) -> Outcome:
        """Runs a valid command."""
        return self.require(self.attempt(line))

    def finish_with(self, line: str) -> None:
        """Runs a command that undoes the action. If a fault can defeat it, it is repeated after healing."""
        if not self.run(line).ok or not self.trial.calm:
            self.trial.undo.append(lambda: self.attempt(line))

    def change(self, line: str, may_fail: bool = False, builds: bool = False) -> Outcome:
        """Runs the action's main command, with the step's client fault or rival."""
        if self.step.rival and ACTIONS[self.step.name].scope == "site":
            outcome = self._overlap(line, builds)
        elif self.trial.calm and (self.step.rival or self.step.client_fault == "lost-response"):
            outcome = self._lose_response(line)
        elif self.step.client_fault == "killed-client" and self.trial.calm and self.rng.random() < 0.7:
            outcome = self._kill_at_request(line)
        elif self.step.client_fault == "killed-client":
            outcome = self.attempt(line, self._kill)
        else:
            outcome = self.attempt(line)
        if self.rival and self.rival.changed:
            self.strict = False
            outcome.overtaken = self.rival.changed.ok and self.rival._overtakes(builds)
            outcome.unordered = not outcome.overtaken
        self.changed = outcome
        return outcome if may_fail else self.require(outcome)

    def api(self, method: str, path: str, body: object) -> None:
        url = f"https://$LEADER/conclave/v1/{path}"
        self.trial.note(f"curl --oauth2-bearer $admin -X {method} --json '{json.dumps(body)}' \"{url}\"")
        with contextlib.suppress(OSError):
            self.trial.log(f"# {self.label} returned {self.trial.bed.api(method, path, body).status}")

    def _overtakes(self, during_build: bool) -> bool:
        """Whether this rival replaces the earlier change: docs/reference/STACK-REVISIONS.md#overlapping-deployments"""
        name = self.step.name
        if name == "deploy" or ACTIONS[name].scope != "site":
            return True
        return not self.is_old and (name == "stack-rollback" or name == "update" and during_build)

    def _kill(self, process: Process) -> None:
        seconds = self.pick(0.05, 0.1, 0.3, 1, 3)
        try:
            process.wait(seconds)
        except subprocess.TimeoutExpired:
            process.kill()
            self.strict = False
            self.trial.note(f"# The client of step {self.label} is killed after {seconds} s.")

    def _kill_at_request(self, line: str) -> Outcome:
        def on_start(process: Process) -> None:
            proxy.client = process
            proxy.lock.release()

        with OneKill(self.trial, self.pick(0, 1, 1, 2, 3, 3, 4, 5, 6, 7)) as proxy:
            proxy.lock.acquire()
            try:
                outcome = self.attempt(line, on_start, CONCLAVE_MASTERS=proxy.address)
            finally:
                proxy.shutdown()
        self.strict &= not proxy.has_killed
        return outcome

    def _run_rival(self, strict: bool = False) -> None:
        if not self.step.rival:
            return
        step = dataclasses.replace(self.step, name=self.step.rival, rival="")
        self.rival = Turn(self.trial, step, "b", COLLEAGUE if step.lane else "")
        self.rival.directory, self.rival.strict = self.directory, strict
        with self.trial.judging(self.trial.stacks.get(step.lane)):
            ACTIONS[step.name].run(self.rival)

    def _lose_response(self, line: str) -> Outcome:
        self.is_old = False  # docs/reference/API.md#idempotency-keys: older clients send no key.
        with OneLoss(self.trial, self._run_rival) as proxy:
            try:
                return self.attempt(line, CONCLAVE_MASTERS=proxy.address)
            finally:
                with proxy.lock:
                    proxy.shutdown()

    def _overlap(self, line: str, builds: bool) -> Outcome:
        """Starts the rival during the build, or else once the command has changed a service."""
        gate, before = self.trial.where / f"gate-{self.label}", self.trial.fingerprint(self.stack)
        was_clean = self.stack.clean

        def has_begun() -> bool:
            if builds:
                return gate.with_suffix(".reached").exists()
            return was_clean and self.trial.fingerprint(self.stack) != before

        def during(process: Process) -> None:
            deadline = time.monotonic() + self.trial.patience
            while process.poll() is None and time.monotonic() < deadline:
                if has_begun():
                    self.trial.note(f"# Step {self.label} is still {'building' if builds else 'waiting'}.")
                    self.stack.clean &= builds
                    self._run_rival(self.strict and (builds or self.step.rival == "deploy"))
                    break
                time.sleep(0.3)
            gate.with_suffix(".open").touch()

        return self.attempt(line, during, BUILD_GATE=str(gate) if builds else "")
