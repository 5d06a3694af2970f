# SPDX-License-Identifier: Apache-2.0
"""CPU binding holds in containers, also with the runtimes that reset the affinity of their processes."""

import os

import pytest
from current_runtimes import runtimes
from marks import needs_root
from testbed import Testbed, isolate, until

pytestmark = [needs_root, pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="one CPU shows no binding")]


@pytest.fixture(scope="module")
def programs():
    return runtimes()


@pytest.fixture(scope="module")
def where(programs):
    """The downloads come first, because the namespace has no network."""
    return isolate("test_cpu_binding")


@pytest.mark.parametrize("runtime", ["crun", "runc"])
def test_a_container_and_its_further_commands_are_bound(programs, where, runtime, monkeypatch):
    monkeypatch.setenv("PATH", f"{programs[runtime].parent}:{os.environ['PATH']}")
    with Testbed(where / runtime, images=True, agent_flags=("--runtime", runtime)) as bed:
        bed.cli("role", "set", "lab", "--cpu-binding", "on")
        for role, count in ("lab", 1), ("free", len(os.sched_getaffinity(0))):
            words = "--role", role, "--cpus", 1, "--image", bed.image, "--grace", "0s", "nproc; exec sleep 900"
            number = bed.must("batch", "run", "-d", *words).strip()
            task = f"batch-{number}.1.1"
            assert int(until(task, lambda task=task: bed.must("task", "logs", task, status=None))) == count
            until("it runs", lambda task=task: bed.get(f"tasks?task={task}")["tasks"][0]["state"].endswith("RUNNING"))
            assert int(bed.must("task", "exec", task, "nproc")) == count
            assert int(bed.must("task", "exec", "--user", "1000", task, "nproc")) == count
        specs = list(bed.agents[0].dir.glob("containers/*/*/spec"))
        assert specs and all(bytes(programs[runtime]) in spec.read_bytes() for spec in specs)
