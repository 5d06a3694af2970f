# SPDX-License-Identifier: Apache-2.0
"""For every command that changes a stack, kills the client at each request and the leader in each phase. Needs root."""

import itertools
import signal
import sys

import pytest
from deployment_kills import (
    STAGING_S,
    STORIES,
    Stack,
    kill_leader_in_each_phase,
    next_deployment,
    promised,
    reference,
    run_killed,
    slow_commits,
)
from testbed import PATIENCE, Testbed, isolate

RESOURCES = "cpus:64;mem:65536;disk:65536;ports:[31000-31999]"


@pytest.fixture(scope="module")
def where():
    return isolate("deployment_kills")


@pytest.mark.parametrize("name", STORIES)
def test_a_killed_client(where, name):
    with Testbed(where / f"client-{name}", images=True, resources=RESOURCES) as bed:
        new, changes = reference(bed, STORIES[name])
        allowed = {}
        for point, number in itertools.product(range(2 * len(changes)), (signal.SIGKILL, signal.SIGINT)):
            stack = Stack(bed, STORIES[name])
            status, errors, _ = run_killed(stack, point, number)
            allowed[stack] = promised(stack, new, status, errors)
            print(f"{stack.name}: {number.name} at {point} of {changes}: {status}: {errors}")
        ends = [stack.ends_as(*allowed[stack], seconds=STAGING_S + PATIENCE) for stack in allowed]
        assert new in ends and any(end != new for end in ends)
        assert "deployment_part" not in bed.must("state", "show")


@pytest.mark.parametrize("name", [name for name in STORIES if name != "rollback"])  # That is a single command.
def test_a_killed_leader(where, name):
    with Testbed(where / f"leader-{name}", masters=3, images=True) as bed:
        new, _ = reference(bed, STORIES[name])
        stack, number = Stack(bed, STORIES[name]), next_deployment(bed)
        with slow_commits(bed), stack.spawn() as client:
            phases, status = kill_leader_in_each_phase(bed, number)
            errors = client.communicate(timeout=3 * PATIENCE)[1]
        print(f"{name}: killed in {phases}")
        assert phases and client.returncode == 0 and "failure" not in status, (errors, status)
        stack.ends_as(new)


if __name__ == "__main__":
    sys.exit(pytest.main(["-p", "no:cacheprovider", *sys.argv]))
