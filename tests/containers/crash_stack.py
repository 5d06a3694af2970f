# SPDX-License-Identifier: Apache-2.0
"""The scenarios `stack` and `unstack` of crash_matrix.py: a stack with a network and a public port comes up, and goes.

A case passes if the port answers in the end, a running copy has learnt a new name, no copy has started twice, and the
kernel has nothing of the stack after `down`."""

import functools
import pathlib

from claims import equal
from cluster import Timeout, wait_until
from images import BUSYBOX
from rig import PATIENCE, WHERE
from stack_hosts import Stacks, fetch, kernel_inventory
from testbed.external import External

SCENARIOS = ("stack", "unstack")
MARKS = {
    "stack": ("nft", "networks", "joined", "hosts", "address", "elements"),
    "unstack": ("nft", "networks", "elements"),
}
TIMES = {"elements": 1}
SERVICE = """
  {name}:
    command: echo $$MESOS_TASK_ID >>{ledger}/starts; exec {busybox} httpd -f -p 0.0.0.0:8000 -h /etc
    networks: [default]
    ports: ["{port}:8000"]
    x-drain: 1s
    deploy: {{restart_policy: {{delay: 100ms}}, update_config: {{monitor: 0s}}}}
"""


def stack_cases(scenario: str, seen: dict) -> list:
    """How often the rules change depends on timing, but they always do twice. So does the presence of a shim."""
    points = [point for point in seen if point[1] in MARKS[scenario] and point[2] <= TIMES.get(point[1], 2)]
    return [(point, victim) for point in points for victim in seen[point] if victim != "shim"]


def backend_withdraw(stacks: Stacks, points) -> None:
    """The agent may learn of the whole `down` at once, and then it neither saves its views nor changes an element."""
    stacks.cli("scale", "s-two", "0", status=None)
    wait_until("a changed element", PATIENCE, lambda: points.struck or points.counts["after", "elements"], 0.05)


def stack_case(matrix, ledger: pathlib.Path, scenario: str, point: tuple, victim: str) -> None:
    stacks = Stacks(WHERE, hosts=functools.partial(External, variables={"CONCLAVE_MASTERS": matrix.cluster.http}))
    one, two = (
        SERVICE.format(name=name, port=port, ledger=ledger, busybox=BUSYBOX)
        for name, port in (("one", 8001), ("two", 8002))
    )
    names_of = functools.partial(fetch, matrix.agent.host, path="/hosts", timeout=1)
    (ledger / "starts").write_text("")
    matrix.points.aim(*((point, victim) if scenario == "stack" else ("later", "")))
    stacks.up("s", f"services:{one}", "--detach", status=0)
    wait_until("the first port", PATIENCE, lambda: b" s-one" in names_of(8001), 0.1)
    stacks.up("s", f"services:{one}{two}", "--detach", status=0)
    wait_until("the new name", PATIENCE, lambda: all(b" s-two" in names_of(port) for port in (8001, 8002)), 0.1)
    if scenario == "unstack":
        matrix.points.aim(point, victim)
        if not point or point[1] != "nft":
            backend_withdraw(stacks, matrix.points)
    stacks.down("s", status=None)
    try:
        wait_until("nothing is left", PATIENCE, lambda: not matrix.leftovers() and not kernel_inventory(), 0.1)
    except Timeout:
        equal([*matrix.leftovers(), *kernel_inventory()], [], "left behind")
    with matrix.points.lock:
        matrix.points.point = "over"
    starts = (ledger / "starts").read_text().split()
    equal(sorted(starts), sorted(set(starts)), "the copies that started")
    if victim in ("", "agent"):
        equal(len(starts), 2, "the death of an agent costs no copy")
