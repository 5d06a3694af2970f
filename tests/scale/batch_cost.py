# SPDX-License-Identifier: Apache-2.0
"""What a batch costs its leader, beside frameworks that run the same tasks on the same cluster."""

import json
import statistics
import time

from cluster import request
from rig import Failed, ScaleTestbed, Setup, resident_mib
from size import Size, Span
from verdicts import Figure

MILLION = 1_000_000
SHORT_MS, LONG_MS = 100, 2000  # an agent tells that a batch's task runs only when it has lived for a second


def _post(rig: ScaleTestbed, path: str, body: dict) -> dict:
    status, _, text = request(rig.leading().host, "POST", f"/conclave/v1/{path}", json.dumps(body), timeout=60)
    if status != 200:
        raise Failed(f"POST {path}: {status} {text.decode()}")
    return json.loads(text)


def _submit(rig: ScaleTestbed, task_ms: int, **terms) -> int:
    deploy = {"resources": {"reservations": {"cpus": "1", "memory": "256M"}}}
    return _post(rig, "batches", {"task": {"command": f"sleep {task_ms / 1000}", "deploy": deploy}, **terms})["number"]


def _waiting(setup: Setup):
    """Without agents, nothing else writes to the log."""
    with ScaleTestbed(setup) as rig:
        leader = rig.leading()
        _submit(rig, SHORT_MS)  # The first request pages code in, and starts the reader.
        index, memory = rig.metrics(leader)["conclave_applied_index"], resident_mib(leader.pid, "RssAnon")
        _submit(rig, SHORT_MS, array=f"1-{MILLION}")
        time.sleep(1)
        entries = rig.metrics(leader)["conclave_applied_index"] - index
        yield Figure("entries of the log for an array of a million", entries, most=1)
        grown = (resident_mib(leader.pid, "RssAnon") - memory) * 2**20 / 1e6
        yield Figure("memory of the leader while they wait", grown, "MB", most=1)


def _finish(rig: ScaleTestbed, span: Span, tasks: int) -> tuple:
    def done() -> bool:
        return span.counted("finished") >= tasks and rig.count()["unacknowledged"] == 0

    rig.until(f"{tasks} tasks have finished", done, 120 + tasks / 500)
    measured = span.cpu_us() / tasks, tasks / span.seconds()
    if span.counted("launched") != tasks or rig.count()["links_lost"]:
        raise Failed("tasks were repeated, or the leader has changed; on a busy machine give a longer --election-ms")
    return measured


def _turn(setup: Setup, size: Size, task_ms: int) -> tuple:
    """The batch comes first, because frameworks that are done would go on declining offers."""
    each = size.tasks // size.frameworks
    tasks = each * size.frameworks
    with ScaleTestbed(setup) as rig:
        rig.add_agents(size.agents)
        span = Span(rig)
        _submit(rig, task_ms, array=f"1-{tasks}")
        of_batch = _finish(rig, span, tasks)
        span = Span(rig)
        rig.add_frameworks(size.frameworks, total=each, shortest_ms=task_ms, longest_ms=task_ms)
        return of_batch + _finish(rig, span, tasks)


def batch(setup: Setup, size: Size, turns: int):
    """5,000 agents run 300,000 tasks as a batch, and then as the tasks of 10 frameworks."""
    yield from _waiting(setup)
    for task_ms in SHORT_MS, LONG_MS:
        measured = [_turn(setup, size, task_ms) for _ in range(turns)]
        cpu, rate, their_cpu, their_rate = (statistics.median(one) for one in zip(*measured, strict=True))
        kind = f"tasks of {task_ms / 1000} s"
        yield Figure(f"{kind}: CPU for one of a batch", cpu, "us")
        yield Figure(f"{kind}: CPU for one of a framework", their_cpu, "us")
        yield Figure(f"{kind}: the batch's over the framework's", cpu / their_cpu, most=1 / 3)
        yield Figure(f"{kind}: of a batch in a second", rate)
        yield Figure(f"{kind}: of frameworks in a second", their_rate)
