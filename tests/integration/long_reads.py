#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Long reads: many clients read the whole state at once, and the cluster goes on. ./dev bench reads is the large form.

Usage: CONCLAVE_BIN=build/conclave python3 tests/integration/long_reads.py PATH-OF-register_load"""
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run_on  # noqa: E402
from cluster import HTTP, LINK, TOP, USUAL_ELECTIONS, Cluster, request, wait_until  # noqa: E402
from framework import Framework  # noqa: E402

WHERE = TOP / "build" / "long-reads-run" / os.urandom(3).hex()
AGENTS, CLIENTS, ROUNDS = 1000, 20, 3


def agents_in(body: bytes) -> int:
    return len(json.loads(body)["slaves"])


def metric(host: str, name: str) -> float:
    _, _, body = request(host, "GET", "/metrics")
    return next(float(line.split()[1]) for line in body.decode().splitlines() if line.startswith(f"{name} "))


class LongReads:
    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        program = sys.argv[1] if sys.argv[1:] else str(TOP / "build" / "dev" / "tests" / "bench" / "register_load")
        # For a moment a new leader welcomes nobody. Once it has committed a change, it does.
        wait_until("a change", 20, lambda: request(cluster.leading().host, "PUT", "/conclave/v1/config", "{}", {"Content-Type": "application/json"})[0] == 200)
        run = subprocess.run([program, cluster.leading().host, str(LINK), "1", str(AGENTS)], capture_output=True, text=True, check=True)
        check(json.loads(run.stdout)["welcome"] == AGENTS, f"agents were refused: {run.stdout}")

    def many_clients_read_the_state_and_nobody_else_waits(self) -> None:
        leader = self.cluster.leading()
        term, long_turns = self.cluster.status()["term"], metric(leader.host, "conclave_loop_long_turns_total")
        answers = []

        def read() -> None:
            for _ in range(ROUNDS):
                answers.append(request(leader.host, "GET", "/state", timeout=60))
        clients = [threading.Thread(target=read) for _ in range(CLIENTS)]
        for client in clients:
            client.start()
        writes = 0
        while any(client.is_alive() for client in clients):
            check(request(leader.host, "PUT", "/conclave/v1/config", "{}", {"Content-Type": "application/json"})[0] == 200, "a write failed")
            writes += 1
        check([status for status, _, _ in answers] == [200] * CLIENTS * ROUNDS, f"answered {[status for status, _, _ in answers]}")
        check({agents_in(body) for _, _, body in answers[::CLIENTS]} == {AGENTS}, "an answer lacks agents")
        check(writes > 0 and self.cluster.status()["term"] == term, "reading cost an election")
        more = metric(leader.host, "conclave_loop_long_turns_total") - long_turns
        check(more == 0, f"the state thread worked for more than 10 ms at once, {more} times")

    def an_answer_has_all_that_was_done_before_it_was_asked_for(self) -> None:
        leader = self.cluster.leading()
        for number in range(5):
            with Framework(leader.host, f"new-{number}") as framework:
                state = json.loads(request(leader.host, "GET", "/state")[2])
                ours = [one for one in state["frameworks"] if one["id"] == framework.id]
                check(ours and ours[0]["connected"], "a framework does not find itself")

    def a_follower_answers_what_the_leader_has_committed(self) -> None:
        follower = next(master for master in self.cluster.masters if master is not self.cluster.leading())
        committed = self.cluster.status()["commit"]
        status, headers, body = request(follower.host, "GET", "/slaves", headers={"Conclave-Read": "linearizable"})
        check(status == 200 and agents_in(body) == AGENTS, f"the follower answered {status}")
        check(int(headers["Conclave-Index"]) >= int(committed), "the follower's answer is old")

    def who_reads_slowly_holds_nobody_up_nor_the_masters_end(self) -> None:
        leader = self.cluster.leading()
        slow = http.client.HTTPConnection(leader.host, HTTP, timeout=30)
        slow.request("GET", "/state")
        slow.getresponse().read(1000)
        check(request(leader.host, "GET", "/state", timeout=30)[0] == 200, "another client waits")
        leader.process.terminate()
        check(leader.process.wait(timeout=30) == 0, "the master did not end well")
        wait_until("another leader", 20, lambda: self.cluster.leading() is not leader)
        slow.close()


if __name__ == "__main__":
    shutil.rmtree(WHERE, ignore_errors=True)
    sys.exit(run_on(Cluster(WHERE, masters=3, agents=0, master_flags=(*USUAL_ELECTIONS, "--agent-timeout-ms", "86400000")), LongReads))
