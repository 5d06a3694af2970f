#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Sends generated calls to a master and two agents that were built with ASan and UBSan.

Each round has a seed and a new cluster, which must then end cleanly, so that leaks are found. Finished rounds are kept below
build/calls, and a later run of the same programs goes on behind them. Tasks are random too, so everything runs as nobody.

Calls of the scheduler API and both operator APIs are drawn from the schemas. Half of the scheduler calls begin as valid examples. Then
random fields are set or cleared, and some bytes are damaged. A seed fixes these choices, but not the order of concurrent calls.

A round is red on a crash, a leak, a lost connection, a status 500, a refusal without a reason, or a broken invariant. At least 30 % of the
calls must pass validation: a 2xx and no ERROR event. At least 5 % must change the state, which the test counts by applying the log."""
import argparse
import collections
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))

from claims import check, equal, need_root, run
from cluster import BINARY, TOP, Cluster, request
from enclosed import enclose

ROUND_CALLS = 20000
SCRATCH = pathlib.Path("/run")      # gets a file system in memory, which only this test sees
AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", str(SCRATCH / "conclave")]
MASTER_FLAGS = ("--history-tasks=20", "--history-keep=0", "--segment-mb=8")


def cluster_end(cluster: Cluster) -> None:
    for node in cluster.agents + cluster.masters:
        node.kill(signal.SIGTERM)
        status, log = node.reap(60), node.log.read_text(errors="replace")
        report = re.search(r"^.*(Sanitizer|runtime error).*(\n.*){0,50}", log, re.M)
        check(not report, f"{node.name}: {report and report[0]}")
        check(status == 0 or status > 0 and node.name == "a2" and "marked gone" in log, f"{node.name} ended with {status}: {log[-2000:]}")


def round_run(load: str, seed: int) -> dict:
    cluster = Cluster(SCRATCH / f"seed-{seed}", masters=1, agents=2, resources="cpus:2;mem:999;disk:999", master_flags=MASTER_FLAGS)
    cluster.where.chmod(0o777)
    (master,), agent = cluster.masters, cluster.agents[0]
    for node in (master, *cluster.agents):
        node.arguments = [*AS_NOBODY, *node.arguments[1:], "--run-dir="]
    try:
        cluster.start()
        cluster.ready(60)
        victim = json.loads(request(master.host, "GET", "/conclave/v1/agents?find=a2")[2])["agents"][0]["id"]
        done = subprocess.run([load, f"{master.host}:5050", f"{agent.host}:5051", victim, str(seed), str(ROUND_CALLS)],
                              stdout=subprocess.PIPE, check=False)
        cluster_end(cluster)
        equal(done.returncode, 0, f"exit status of call_load with seed {seed}")
        started = sum(node.log.read_bytes().count(b"state=TASK_RUNNING") for node in cluster.agents)
        return {**json.loads(done.stdout), "running_updates": started}
    finally:
        cluster.stop()
        shutil.rmtree(cluster.where, ignore_errors=True)


def campaign(options) -> None:
    program = pathlib.Path(BINARY).read_bytes()
    check(b"__asan_init" in program and b"__ubsan_handle" in program, f"{BINARY} has no sanitizers: use ./dev calls")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4g", "calls", SCRATCH], check=True)
    shutil.copy(BINARY, SCRATCH / "conclave")
    kept = TOP / "build" / "calls" / hashlib.sha256(program + pathlib.Path(options.load).read_bytes()).hexdigest()[:12]
    kept.mkdir(parents=True, exist_ok=True)
    total, seed = collections.Counter(), options.seed
    while total["calls"] < (ROUND_CALLS if options.short else options.calls):
        result = kept / f"{seed}.json"
        if options.short or not result.exists():
            print(f"seed {seed}, after {total['calls']} calls", flush=True)
            result.write_text(json.dumps(round_run(options.load, seed)))
        total.update(json.loads(result.read_text()))
        seed += 1
    print(json.dumps(total))
    check(total["valid"] >= 0.3 * total["calls"], "fewer than 30 % of the calls passed validation")
    check(total["changed_state"] >= 0.05 * total["calls"], "fewer than 5 % of the calls changed the state")
    check(total["running_updates"], "no task has run")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("load", help="the program call_load")
    parser.add_argument("--calls", type=int, default=1000000)
    parser.add_argument("--seed", type=int, default=1, help="of the first round")
    parser.add_argument("--short", action="store_true", help="one round, even if it was run before")
    options = parser.parse_args()
    need_root("generated_calls", "namespaces of its own")
    enclose()
    os.environ.update(ASAN_OPTIONS="detect_leaks=1", UBSAN_OPTIONS="print_stacktrace=1")
    return run([("generated_calls_cause_no_crash_and_no_leak", lambda: campaign(options))])


if __name__ == "__main__":
    sys.exit(main())
