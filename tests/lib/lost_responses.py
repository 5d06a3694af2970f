# SPDX-License-Identifier: Apache-2.0
"""Runs the steps of lost_response_cases.py, and checks that each change is applied once."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import time
from collections.abc import Callable

from cluster import BINARY, request
from images import empty_image
from command_table import SLURM
from lossy_proxy import PATIENCE, Loss, LossyProxy
from lost_response_cases import COMPOSE_FILE, FUNCTIONS, Step
from testbed import Testbed


def comparable(loss: Loss, response: tuple[int, bytes]) -> tuple:
    """Removes the parts that a repeated response takes from the current state."""
    status, body = response
    if status == 200 and "/batches" in loss.name:
        return status, json.loads(body) | {"batch": None}
    return response


class LossyTestbed(Testbed):
    """Ada works through the proxy. The administrator is her colleague, and works directly."""

    def start(self) -> None:
        self.cluster.hold_ca_key()
        super().start()
        self.ada = self.user("ada", "admin")
        self.proxy = LossyProxy(self.cluster, "ada")
        self.on_election: Callable[[], None] = lambda: None
        self.home = self.where / "shop"
        (self.home / "bin").mkdir(parents=True)
        for name in "conclave", *SLURM:
            (self.home / "bin" / name).symlink_to(BINARY)
        (self.home / "compose.yaml").write_text(COMPOSE_FILE)
        empty_image(self.home)

    def bash(self, command: str, status: int = 0, as_ada: bool = False) -> str:
        variables = self.environment("ada" if as_ada else "admin") | {
            "PATH": f"{self.home}/bin:{os.environ['PATH']}",
            "IMAGE": str(self.home / "image"),
            "NET": self.masters[0].host.rpartition(".")[0],
        }
        if as_ada:
            variables["CONCLAVE_MASTERS"] = self.proxy.address
        words = ["timeout", str(PATIENCE), "bash", "-ec", f"exec 2>&1 </dev/null; {FUNCTIONS} {command}"]
        done = subprocess.run(words, cwd=self.home, env=os.environ | variables, stdout=subprocess.PIPE, check=False)
        output = re.sub(r"cv\w_\S+", "TOKEN", done.stdout.decode(errors="replace"))
        assert done.returncode == status, f"{command}: exit status {done.returncode}: {output}"
        return output

    def restart_leader(self) -> None:
        leader = self.leading()
        leader.kill()
        leader.reap()
        leader.start()  # After a demotion, the election needs its vote.
        self.until("the master", lambda: request(leader.host, "GET", "/conclave/v1/whoami")[0] == 200)
        self.leading()
        self.on_election()

    def step(self, step: Step) -> None:
        actions = [step.meanwhile] if step.meanwhile else []

        def on_loss(loss: Loss) -> None:
            self.restart_leader()
            is_main = actions and not loss.name.endswith("/deployments") and len(self.proxy.losses) > step.skips
            self.bash(actions.pop() if is_main else "conclave role set other --weight $((RANDOM + 1))")

        began = time.monotonic()
        self.bash(step.before or ":")
        self.proxy.losses, self.proxy.errors, self.proxy.on_loss = {}, [], on_loss
        try:
            output = self.bash(step.command, step.status, as_ada=True)
        finally:  # This failure explains more than a wrong exit status.
            losses = list(self.proxy.losses.values())
            twice = {loss.name: loss.applied_again for loss in losses if loss.applied_again}
            assert not twice, f"applied twice: {twice}"
        print(f"{time.monotonic() - began:5.1f} s  {len(losses)} lost  {step.command}", flush=True)
        assert not self.proxy.errors
        assert losses and not actions, f"{step.command} sent no change: {output}"
        assert step.says in output, output
        for loss in losses:
            assert loss.second, f"{loss.name} was not resent"
            assert step.differs or comparable(loss, loss.first) == comparable(loss, loss.second), loss
        self.bash(step.after or ":")

    def hashes_agree(self) -> bool:
        return len(set(self.cluster.hashes(self.until("all masters catch up", self.cluster.same_applied)))) == 1


@contextlib.contextmanager
def running_site(where: pathlib.Path, agents: int, *master_flags: str):
    with LossyTestbed(where, 3, agents, master_flags=master_flags, tls=True) as site, site.proxy:
        yield site
        site.proxy.shutdown()
