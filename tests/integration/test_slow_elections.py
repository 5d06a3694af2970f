# SPDX-License-Identifier: Apache-2.0
"""Masters with default timers keep a leader and replace a lost one, on slow disks and far apart. Needs root.

Each case has a cluster of its own. They mostly wait, so all run side by side, in a network namespace that this process
makes for itself. Their directories are in memory, so that a sync takes what the case says and no more."""
import concurrent.futures
import contextlib
import ctypes
import http.client
import itertools
import json
import pathlib
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

import pytest
import releases
from cluster import Cluster, Node, wait_until
from cluster import request as ask
from distance import CLONE_NEWNET, Distance
from marks import needs_root
from run_cli import BINARY
from slow_sync import SlowDisk

pytestmark = needs_root

CALM_S = 60
_numbers = itertools.count(1)


class Masters:
    def __init__(self, where: pathlib.Path, count: int):
        number = next(_numbers)
        self.cluster = Cluster(where / str(number), masters=count, agents=0, net=f"10.48.{number}", patient=False,
                               master_flags=("--segment-mb", "4"))
        self.nodes = self.cluster.masters
        self.disks = {node: SlowDisk(where / f"{number}-{node.name}.sync") for node in self.nodes}
        self.distance = Distance(seed=number)
        for node in self.nodes:
            subprocess.run(["ip", "address", "add", node.host, "dev", "lo"], check=True)
            node.arguments[:0] = self.disks[node].prefix()

    def slow(self, ms: int, nodes: list[Node] | None = None) -> None:
        for node in nodes or self.nodes:
            self.disks[node].set(ms)

    def far(self, round_trip_ms: int) -> None:
        for node in self.nodes:
            self.distance.attach(node.host, [other.host for other in self.nodes if other is not node])
        self.distance.set(round_trip_ms, loss=0.01)

    def start(self, seconds: float = 30) -> Node:
        for node in self.nodes:
            node.start()
        self.await_write(self.nodes, seconds)
        return self.cluster.leading()

    def await_write(self, nodes: list[Node], seconds: float) -> float:
        """A client at each master tries until its write is taken. Returns how long the first of them needed."""
        began = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(len(nodes)) as threads:
            done: list[float] = []
            for node in nodes:
                threads.submit(self._offer, node, began + seconds, done)
        assert done and min(done) - began <= seconds, f"no write within {seconds} s\n{self.cluster.tails()}"
        return min(done) - began

    @staticmethod
    def _offer(node: Node, end: float, done: list[float]) -> None:
        while not done and time.monotonic() < end:
            body = json.dumps({"command": f"true {time.monotonic_ns()}", "deploy": {"replicas": 0}})
            with contextlib.suppress(OSError, http.client.HTTPException):
                if ask(node.host, "PUT", "/conclave/v1/services/pen", body, timeout=end - time.monotonic())[0] < 300:
                    done.append(time.monotonic())
            time.sleep(0.05)

    def calm(self, leader: Node, seconds: float, write_s: float) -> None:
        """Writes go on, and nobody is elected."""
        term, end = self.cluster.status(leader)["term"], time.monotonic() + seconds
        while time.monotonic() < end:
            self.await_write([leader], write_s)
            time.sleep(0.3)
        assert [self.cluster.status(node)["term"] for node in self.nodes] == [term] * len(self.nodes)

    def lose(self, leader: Node, how: signal.Signals, seconds: float) -> str:
        leader.kill(how)
        return f"{self.await_write([node for node in self.nodes if node is not leader], seconds):.1f} of {seconds} s"


def bound(sync_ms: int) -> float:
    return 2 + 12 * sync_ms / 1000


def slow_leader_is_lost(masters: Masters, sync_ms: int, how: signal.Signals, calm_s: int) -> str:
    leader = masters.start()
    masters.slow(sync_ms)
    masters.calm(leader, calm_s, bound(sync_ms))
    return masters.lose(leader, how, bound(sync_ms))


def far_leader_is_killed(masters: Masters, round_trip_ms: int, calm_s: int) -> str:
    masters.far(round_trip_ms)
    leader = masters.start()
    masters.calm(leader, calm_s, 5)
    assert masters.distance.lost > 0
    return masters.lose(leader, signal.SIGKILL, 5)


def leader_and_follower_are_slow(masters: Masters) -> str:
    leader = masters.start()
    masters.slow(500, [leader, next(node for node in masters.nodes if node is not leader)])
    masters.calm(leader, 30, bound(500))
    return "no election"


def disks_turn_slow_with_the_failover(masters: Masters, sync_ms: int) -> str:
    leader = masters.start()
    masters.slow(sync_ms)
    return masters.lose(leader, signal.SIGKILL, bound(sync_ms))


def slow_cluster_begins_and_restarts(masters: Masters, sync_ms: int) -> str:
    masters.slow(sync_ms)
    masters.start(45)
    for node in masters.nodes:
        node.kill()
        node.reap()
    began = time.monotonic()
    masters.start(20)
    return f"{time.monotonic() - began:.1f} s after the restart"


def slow_leader_stops(masters: Masters, sync_ms: int) -> str:
    leader = masters.start()
    masters.slow(sync_ms)
    masters.calm(leader, 5, bound(sync_ms))
    took = masters.lose(leader, signal.SIGTERM, bound(sync_ms))
    assert leader.reap(30) == 0
    assert "what=transfer" in leader.log.read_text() and "status=ERR" not in leader.log.read_text()
    return took


def one_survivor_is_older(masters: Masters, sync_ms: int, older: int) -> str:
    """Master 1 leads. Of the two that remain, master 2 campaigns first."""
    at = masters.nodes[0].arguments.index("master") - 1
    for node in masters.nodes:
        node.arguments[at] = releases.program("16dffd8b")
    masters.start()
    for node in masters.nodes[:older - 1] + masters.nodes[older:]:
        node.kill()
        node.reap()
        node.arguments[at] = BINARY
        node.start()
        masters.cluster.leading()

    def first_leads() -> bool:
        masters.cluster.conclave("members", "transfer", "1")
        return masters.cluster.leading() is masters.nodes[0]

    wait_until("master 1 leads", 20, first_leads, pause=0.5)
    masters.slow(sync_ms)
    masters.calm(masters.nodes[0], 3, bound(sync_ms))
    return masters.lose(masters.nodes[0], signal.SIGKILL, bound(sync_ms))


# name: masters, the case, its arguments
CASES: dict[str, tuple] = {
    **{f"syncs_of_{ms}_ms_and_a_killed_leader": (3, slow_leader_is_lost, ms, signal.SIGKILL, CALM_S)
       for ms in (30, 100, 250, 1000)},
    **{f"syncs_of_{ms}_ms_and_a_frozen_leader": (3, slow_leader_is_lost, ms, signal.SIGSTOP, 10)
       for ms in (30, 100, 250, 1000)},
    **{f"masters_{ms}_ms_apart": (3, far_leader_is_killed, ms, 30) for ms in (160, 300)},
    "the_leader_and_one_follower_are_slow": (3, leader_and_follower_are_slow),
    "five_disks_turn_slow_with_the_failover": (5, disks_turn_slow_with_the_failover, 1000),
    "a_slow_cluster_begins_and_restarts": (3, slow_cluster_begins_and_restarts, 250),
    "a_slow_leader_hands_over_when_it_stops": (3, slow_leader_stops, 500),
    "the_first_candidate_is_of_an_older_release": (3, one_survivor_is_older, 250, 2),
    "the_voter_is_of_an_older_release": (3, one_survivor_is_older, 250, 3),
}


def run(masters: Masters, case: Callable[..., str], *arguments: object) -> str:
    try:
        return case(masters, *arguments)
    finally:
        masters.cluster.stop()
        masters.distance.close()


@pytest.fixture(scope="module", name="outcomes")
def run_all(request: pytest.FixtureRequest) -> Iterator[dict[str, concurrent.futures.Future]]:
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0, "a network namespace needs root"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as where, \
            concurrent.futures.ThreadPoolExecutor(len(CASES)) as threads:
        outcomes = {}
        for name in (item.callspec.params["name"] for item in request.session.items):
            outcomes[name] = threads.submit(run, Masters(pathlib.Path(where), CASES[name][0]), *CASES[name][1:])
            time.sleep(0.3)
        yield outcomes


@pytest.mark.parametrize("name", CASES)
def test_writes_go_on(outcomes: dict[str, concurrent.futures.Future], name: str) -> None:
    print(name, outcomes[name].result())
