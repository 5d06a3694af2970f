# SPDX-License-Identifier: Apache-2.0
"""What large networks of stacks cost the leader, and an agent."""

import dataclasses
import json
import os
import pathlib
import statistics
import time

from cluster import request
from flows import Clients, everything_is_local, list_fill
from rig import CPUS, Failed, ScaleTestbed, Setup, process_cpu_us
from size import Size, Span
from verdicts import Figure

ON_NETWORK = {"x-stack": "big", "networks": ["big_default"], "x-drain": "0s", "restart": "always"}
ROUNDS = 15
COST = "all CPU of the agent and nft, for a backend that"
TOGETHER = 500  # services in one request


def _put(rig: ScaleTestbed, name: str, copies: int, where: str, cpus: float = 0.1, **keys) -> None:
    deploy = {"placement": {"constraints": [f"node.hostname {where}"]}, "update_config": {"monitor": "0s"}}
    rig.put_service(name, copies=copies, cpus=cpus, deploy=deploy, **ON_NETWORK, **{"x-stack-service": name}, **keys)


def _put_many(rig: ScaleTestbed, names: list) -> None:
    """Each has one copy on an emulated agent."""
    deploy = {
        "placement": {"constraints": ["node.hostname != a1"]},
        "update_config": {"monitor": "0s"},
        "resources": {"reservations": {"cpus": "0.1", "memory": "256M"}},
        "replicas": 1,
    }
    bodies = {name: {"command": "serve", **ON_NETWORK, "x-stack-service": name, "deploy": deploy} for name in names}
    body = json.dumps({"services": bodies})
    status, _, text = request(rig.leading().host, "PUT", "/conclave/v1/services", body, timeout=60)
    if status != 200:
        raise Failed(f"PUT services: {status} {text.decode()}")


def _sent(rig: ScaleTestbed) -> float:
    return rig.metrics(rig.leading())["conclave_network_sent_bytes_total"]


def _await_rest(rig: ScaleTestbed, tasks: int) -> None:
    rig.until(f"{tasks} copies run", lambda: rig.count()["running"] == tasks, 600)
    before = -1.0
    while before != (before := _sent(rig)):
        time.sleep(2)


def network(setup: Setup, size: Size):
    """5,000 agents on one network, whose copies end and are replaced."""
    with ScaleTestbed(setup) as rig:
        rig.add_agents(size.agents)
        joined = rig.metrics(rig.leading())["conclave_loop_long_turns_total"]
        for first in range(0, size.tasks, 100):
            _put(rig, f"s{first}", min(100, size.tasks - first), "!= a1", CPUS * size.agents // size.tasks * 0.9)
        _await_rest(rig, size.tasks)
        yield Figure("machines with a copy", sum(map(bool, rig.tasks_by_host())), least=0.9 * size.agents)
        yield Figure("sent until all have their views", _sent(rig) / 1e6, "MB")
        span, sent = Span(rig), _sent(rig)
        rig.churn(size.rate)
        time.sleep(size.seconds)
        rig.churn(0)
        yield Figure(
            f"CPU while {size.rate} copies end in a second", span.cpu_us() / span.seconds() / 1e4, "% of a core"
        )
        yield Figure("sent meanwhile", (_sent(rig) - sent) / span.seconds() / 1e6, "MB/s")
        _await_rest(rig, size.tasks)
        metrics = rig.metrics(rig.leading())
        yield Figure(
            "turns over 10 ms since the agents joined", metrics["conclave_loop_long_turns_total"] - joined, most=0
        )
        yield Figure("the longest turn since the start", 1000 * metrics["conclave_loop_cpu_max_seconds"], "ms")
        yield Figure("links of agents that were lost", rig.count()["links_lost"], most=0)


def _agent_cpu_ms(pid: int) -> float:
    """With that of the children that have ended, which are the runs of nft."""
    children = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
    return process_cpu_us(pid) / 1000 + sum(map(int, children)) * 1000 / os.sysconf("SC_CLK_TCK")


def backends(setup: Setup, size: Size):
    """A real agent on a network of 10,000 services, one of which changes. It needs root."""
    with ScaleTestbed(dataclasses.replace(setup, masters=1, real_agents=1)) as rig:
        agent, others = rig.cluster.agents[0], size.tasks - 1

        def has(count: int) -> bool:
            return rig.metrics(agent, 5051)["conclave_agent_network_backends"] == count

        def transactions() -> float:
            return rig.metrics(agent, 5051)["conclave_agent_network_transactions_total"]

        rig.add_agents(size.agents)
        for first in range(0, others, TOGETHER):
            _put_many(rig, [f"s{number}" for number in range(first, min(first + TOGETHER, others))])
        _await_rest(rig, others)
        used = _agent_cpu_ms(agent.pid)
        _put(rig, "own", 1, "== a1", command="sleep 9999")
        rig.until("the agent has all backends", lambda: has(size.tasks), 300)
        yield Figure("CPU to join the network", _agent_cpu_ms(agent.pid) - used, "ms")

        def change(copies: int) -> float:
            used = _agent_cpu_ms(agent.pid)
            _put(rig, "s0", copies, "!= a1")
            time.sleep(1)  # The agent pays for each question too.
            rig.until("the agent has the change", lambda: has(others + copies), 60)
            return _agent_cpu_ms(agent.pid) - used

        def departure_in_use() -> float:
            change(2)
            with Clients(address) as clients:
                cost = change(1)
                moved.append(clients.moved())
            return cost

        before, moved = transactions(), []
        comes, goes = zip(*((change(2), change(1)) for _ in range(ROUNDS)), strict=True)
        yield Figure("transactions for a backend that comes or goes", (transactions() - before) / (2 * ROUNDS))
        yield Figure(f"{COST} comes", statistics.mean(comes), "ms", most=20)
        yield Figure(f"{COST} goes", statistics.mean(goes), "ms", most=20)
        address = json.loads(rig.cli("ps", "s0", "-o", "json").stdout)["services"][0]["virtual_address"]
        everything_is_local()
        in_use = [departure_in_use() for _ in range(ROUNDS)]
        yield Figure(f"{COST} goes while it is in use", statistics.mean(in_use), "ms", most=20)
        list_fill(address)
        crowded = [departure_in_use() for _ in range(ROUNDS)]
        yield Figure("the same when the list of flows is full", statistics.mean(crowded), "ms", aim=20)
        for what, counts in zip(("UDP flows", "unanswered connections"), zip(*moved, strict=True), strict=True):
            yield Figure(f"{what} that moved from such a backend to the other, at the least", min(counts), least=1)
        yield Figure("repairs of the table", rig.metrics(agent, 5051)["conclave_agent_network_repairs_total"], most=0)
