#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Legal but unusual values: names that an error text cuts inside a character, attributes like `inf`, a strict umask."""
import os
import pathlib
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run_on  # noqa: E402
from cluster import Cluster  # noqa: E402
from framework import Framework  # noqa: E402
from scheduler_api import task_info  # noqa: E402

CUT_SOMEWHERE = ["é" * 120, "x" + "é" * 120]       # wherever a text is cut, one of them is cut inside a character


class OddValues:
    def __init__(self, cluster: Cluster):
        self._cluster = cluster

    def _end_of(self, more: dict) -> dict:
        with Framework(self._cluster.leading().host) as framework:
            offer = framework.offer()
            equal(framework.accept(offer, {**task_info(offer, "odd", "true"), **more}), 202, "ACCEPT")
            return framework.update("odd", "TASK_ERROR", "TASK_FAILED", "TASK_FINISHED")

    def attributes_that_are_no_finite_numbers_are_texts(self) -> None:
        with Framework(self._cluster.leading().host) as framework:
            equal([one["type"] for one in framework.offer()["attributes"]], ["TEXT", "TEXT", "SCALAR"], "types")

    def a_refusal_that_quotes_half_a_character_leaves_the_log_readable(self) -> None:
        for name in CUT_SOMEWHERE:
            equal(self._end_of({"labels": {"labels": [{"key": f"conclave.{name}", "value": "1"}]}})["state"], "TASK_ERROR")
        ran = self._cluster.conclave("snapshot", "save", str(self._cluster.where / "backup"))
        equal(ran.returncode, 0, ran.stderr)

    def a_failure_that_quotes_half_a_character_can_be_acknowledged(self) -> None:
        for name in CUT_SOMEWHERE:
            status = self._end_of({"command": {"shell": False, "value": f"/{name}/{name}"}})
            check("uuid" in status and "éé" in status["message"], f"{status}")

    def the_umask_of_the_agent_does_not_lock_a_task_out_of_its_sandbox(self) -> None:
        equal(self._end_of({"command": {"user": "nobody", "value": 'touch "$MESOS_SANDBOX/file"'}})["state"], "TASK_FINISHED")


def main() -> int:
    need_root("odd_values", "a task of another user")
    with tempfile.TemporaryDirectory(dir="/run") as where:      # that user may not enter the source tree
        os.chmod(where, 0o755)
        cluster = Cluster(pathlib.Path(where) / "cluster", masters=1, agents=1, master_flags=("--segment-mb", "1"))
        agent = cluster.agents[0]
        agent.arguments = ["sh", "-c", 'umask 077; exec "$@"', "sh", *agent.arguments, "--attributes", "a:inf;b:12e4567;c:1.5"]
        return run_on(cluster, OddValues)


if __name__ == "__main__":
    sys.exit(main())
