# SPDX-License-Identifier: Apache-2.0
"""A cluster whose links a test can break. The caller must have entered namespaces of its own (apart.enter)."""

import contextlib
import functools
import itertools
import os
import pathlib
import signal
import time

import enclosed
from cluster import Endpoint, Node
from images import tool
from rig import PATIENCE, WHERE
from testbed import Loopback, Testbed, until

_numbers = itertools.count(1)


@contextlib.contextmanager
def broken(these: list, those: list):
    """Drops all packets between two groups of nodes, also those that a bridge of this namespace forwards."""
    table = f"cut{next(_numbers)}"
    one, other = ("{" + ",".join(node.host for node in nodes) + "}" for nodes in (these, those))
    rules = f"ip saddr {one} ip daddr {other} drop; ip saddr {other} ip daddr {one} drop;"
    chains = " ".join(
        f"chain c{hook} {{ type filter hook {hook} priority 0; {rules} }};" for hook in ("input", "forward")
    )
    tool("nft", f"table ip {table} {{ {chains} }}")
    try:
        yield
    finally:
        tool("nft", f"delete table ip {table}")


@contextlib.contextmanager
def throttled(node: Node):
    """The process gets 1 ms of CPU in each 100 ms."""
    own = next(one for one in enclosed.own_groups() if list(one.glob("cpu.cfs_quota_us")) or list(one.glob("cpu.max")))
    group = own / f"conclave-test-{os.getpid()}-{next(_numbers)}"
    enclosed.make_group(group)
    try:
        if (group / "cpu.max").exists():
            (group / "cpu.max").write_text("1000 100000")
        else:
            (group / "cpu.cfs_quota_us").write_text("1000")
        (group / "cgroup.procs").write_text(str(node.pid))
        yield
    finally:
        (own / "cgroup.procs").write_text(str(node.pid))
        enclosed.remove_group(group)


class PartitionTestbed(Testbed):
    """Three masters. `timeout_s` is left to the program if it is None."""

    until = staticmethod(functools.partial(until, pause=0.5))  # Many of these clusters run at once.

    def __init__(self, agents: int, timeout_s: int | None, *flags: str, **more):
        number = next(_numbers)
        flags += ("--agent-timeout-ms", str(timeout_s * 1000)) if timeout_s else ()
        hosts = functools.partial(Loopback, net=f"127.77.{number}")
        super().__init__(WHERE / f"site{number}", 3, agents, master_flags=flags, users=False, hosts=hosts, **more)
        self.timeout_s = timeout_s or 75

    def leader(self, user: str = "") -> Endpoint:
        """A leader that is cut off still reports itself for a while, so all masters must agree."""
        return Endpoint(self.leading().host)

    def serve(self, name: str, count: int, **restart_policy) -> None:
        body = {"command": "sleep 1000", "deploy": {"replicas": count, "restart_policy": restart_policy}}
        self.api("PUT", f"services/{name}", body, status=200)

    def running(self, prefix: str = "") -> dict:
        """The host of each task that runs."""
        tasks = self.get("tasks?live=1").get("tasks", [])
        return {t["id"]: t["host"] for t in tasks if t["state"] == "TASK_RUNNING" and t["id"].startswith(prefix)}

    def runs(self, count: int, prefix: str = "", seconds: float = PATIENCE) -> dict:
        return self.until(f"{count} tasks run", lambda: len(now := self.running(prefix)) == count and now, seconds)

    def listed(self, service: str) -> list:
        return self.get(f"services/{service}/endpoints")["endpoints"]

    def alarm(self, code: str) -> dict | None:
        status = self.get("status")
        return next((one for one in status.get("alarms", []) + status.get("warnings", []) if one["code"] == code), None)

    def unreachable(self) -> int:
        return self.get("status")["agents"].get("unreachable", 0)

    def all_connected(self) -> None:
        self.until(
            "all agents are connected", lambda: all(row.get("connected") for row in self.get("agents")["agents"])
        )

    def marks(self) -> list:
        """The entries of the log that have marked an agent."""
        lines = self.must("log", "ls", "--limit", "10000").splitlines()
        return [line for line in lines if "agent_unreachable" in line or "agent_silent" in line]

    def outlast_two_timeouts(self) -> None:
        time.sleep(5 + 2 * self.timeout_s)

    def power_off(self, agent: Node) -> None:
        """The agent and its tasks end at once. The caller has cut it off before, so no socket is reset."""
        agent.kill()
        agent.reap()
        for pid in self.cluster._left_behind():
            with contextlib.suppress(OSError):
                if str(agent.dir) in pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="replace"):
                    os.kill(pid, signal.SIGKILL)
