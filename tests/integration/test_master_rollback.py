# SPDX-License-Identifier: Apache-2.0
"""Masters that restart from earlier disks raise an alarm. tests/kernels/test_rollback.py covers replicated volumes."""
import json
import signal
import tarfile
from pathlib import Path

import master_disks
import pytest
from cluster import Cluster, wait_until
from marks import needs_root
from testbed import ANY, Testbed, until

WAIT_S = 90
ALARM = "MASTERS_ROLLED_BACK"


@pytest.fixture(params=[1, 5], name="c")
def cluster_at_level(request, tmp_path):
    cluster = Cluster(tmp_path / "c", masters=1, agents=1, master_flags=("--feature-level", str(request.param)))
    try:
        cluster.start()
        cluster.ready(WAIT_S)
        yield cluster
    finally:
        print(cluster.tails())
        cluster.stop()


def run_task(c: Cluster, name: str) -> None:
    """When this returns, the current leader has examined the agent's Hello."""
    c.conclave("run", "--name", name, "exec sleep 4711", status=0, timeout=WAIT_S)


def test_only_a_rollback_raises_the_alarm(c):
    run_task(c, "first")
    master_disks.restart(c)
    master_disks.snapshot(c)
    run_task(c, "second")
    assert ALARM not in json.dumps(c.status())

    master_disks.await_witness(c)
    c.agents[0].kill()
    c.agents[0].reap(WAIT_S)
    master_disks.restart(c, from_snapshot=True)
    c.agents[0].start()
    wait_until("the alarm fires", WAIT_S, lambda: ALARM in json.dumps(c.status()))
    status = c.conclave("status", timeout=WAIT_S)
    assert ALARM in status.stdout and status.returncode != 0

    run_task(c, "third")
    master_disks.restart(c)
    wait_until("the next leader raises it too", WAIT_S, lambda: ALARM in json.dumps(c.status()))


def test_a_health_report_that_the_masters_have_lost_is_repeated(c, tmp_path):
    """The agent usually cannot prove this rollback, because no ping follows the report."""

    def copies() -> list:
        return json.loads(c.conclave("ps", "db", "-o", "json", timeout=WAIT_S).stdout or "{}").get("copies", [])

    gate = tmp_path / "healthy"
    check = "--health-cmd", f"test -e {gate}", "--health-interval", "200ms", "--set", "healthcheck.retries=9999"
    c.conclave("run", "-d", "--name", "db", *check, "exec sleep 4711", status=0, timeout=WAIT_S)
    [copy] = wait_until("the copy runs", WAIT_S, lambda: [x for x in copies() if x.get("state") == "TASK_RUNNING"])
    master_disks.snapshot(c)
    gate.touch()
    wait_until("the copy is ready", WAIT_S, lambda: any(one["ready"] for one in copies()))

    master_disks.restart(c, from_snapshot=True)
    ready = wait_until("the copy is ready again", WAIT_S, lambda: [one["task"] for one in copies() if one["ready"]])
    assert ready == [copy["task"]]


@needs_root
def test_volumes_from_after_the_snapshot_survive(tmp_path: Path) -> None:
    def states(name: str) -> list[tuple[str, str]]:
        return [(row["machine"], row["state"]) for row in bed.get("volumes").get("volumes", []) if row["name"] == name]

    def load(name: str, machine: str) -> None:
        bed.cli("volume", "load", name, tmp_path / "in.tar", "--machine", machine)

    with tarfile.open(tmp_path / "in.tar", "w") as archive:
        archive.addfile(tarfile.TarInfo("rows"))
    with Testbed(tmp_path / "c", agents=2) as bed:
        first, second = bed.agents
        load("reused", "a1")
        first.kill(signal.SIGSTOP)
        [row] = bed.get("volumes")["volumes"]
        bed.api("DELETE", f"volumes/{row['number']}", {"purge": True}, status=200)
        master_disks.snapshot(bed.cluster)
        first.kill(signal.SIGCONT)
        until("the removal has finished", lambda: not states("reused"))
        load("reused", "a1")
        load("later", "a2")
        master_disks.await_witness(bed.cluster)
        second.kill()
        second.reap()
        master_disks.restart(bed.cluster, from_snapshot=True)

        until("the removal has ended", lambda: ("a1", "removing") not in states("reused"))
        assert list(first.dir.glob("volumes/*/reused/rows"))

        until("the alarm names the agent", lambda: "start the agent on a2" in bed.text("status", status=ANY))
        bed.cli("run", "-d", "--name", "db", "-v", "later:/mnt", "exec sleep 4711")
        bed.cli("run", "--name", "stateless", "exec sleep 4711")
        assert not states("later")
        second.start()
        until("the service has its volume", lambda: [one for one in bed.copies("db") if one.get("host") == "a2"])
        assert [machine for machine, _ in states("later")] == ["a2"]
