# SPDX-License-Identifier: Apache-2.0
"""A cluster of two machines, each with its own network and host name, and a user who has Slurm's commands."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from typing import Any

from cluster import Node
from images import tool
from testbed import Namespaces, Testbed, isolate, until
from testbed.backend import Layout
from testbed.namespaces import OUTSIDE

COMMANDS = ("sbatch", "squeue", "sacct", "scancel", "scontrol", "sinfo", "srun")
RESOURCES = "cpus:4;mem:16384;disk:8192;ports:[31000-31099]"


def with_host_name(name: str) -> list[str]:
    return ["unshare", "--uts", "sh", "-ec", 'hostname "$0"; exec "$@"', name]


class NamedHosts(Namespaces):
    """All machines share the file `hosts_file` as their /etc/hosts."""

    def __init__(self, layout: Layout):
        super().__init__(layout)
        self.hosts_file = layout.where / "hosts"
        self.names_publish(True)
        tool("mount", "--bind", self.hosts_file, "/etc/hosts")
        resolver = layout.where / "nsswitch.conf"  # An unknown name fails at once, and no query leaves the machine.
        resolver.write_text("passwd: files\ngroup: files\nhosts: files\n")
        tool("mount", "--bind", resolver, "/etc/nsswitch.conf")
        for agent in self.cluster.agents:
            agent.arguments[:0] = with_host_name(agent.name)

    def names_publish(self, known: bool) -> None:
        lines = ["127.0.0.1 localhost", f"{OUTSIDE} {os.uname().nodename}"]
        lines += [f"{agent.host} {agent.name}" for agent in self.cluster.agents if known]
        self.hosts_file.write_text("\n".join(lines) + "\n")

    def stop(self) -> None:
        super().stop()
        tool("umount", "--lazy", "/etc/hosts", "/etc/nsswitch.conf")

    def power_cut(self, agent: Node) -> None:
        """The cable is pulled first, so that no connection is closed in an orderly way."""
        tool("ip", "link", "set", agent.name, "down")
        agent.kill()
        agent.reap()

        def processes_kill() -> bool:
            pids = tool("ip", "netns", "pids", agent.name).split()
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
            return not pids

        until(f"no process is left on {agent.name}", processes_kill)

    def power_on(self, agent: Node) -> None:
        tool("ip", "link", "set", agent.name, "up")
        agent.start()


class Site:
    """A login shell. `variables` decide which cluster its commands reach."""

    def __init__(self, where: pathlib.Path, variables: dict[str, str]):
        self.where, self.variables = where, variables
        self.home = where
        self.home_renew()

    def home_renew(self) -> None:
        self.home = pathlib.Path(tempfile.mkdtemp(prefix="home-", dir=self.where))
        self.home.chmod(0o777)

    def run(self, line: str, status: int | None = 0, timeout: float = 300) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            ["bash", "-c", line],
            cwd=self.home,
            env=self.variables | {"HOME": str(self.home)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
        )
        logs = "".join(f"\n{path.name}:\n{path.read_text()[-3000:]}" for path in self.home.glob("slurm-*.out"))
        assert status in (None, done.returncode), f"{line}: {done.returncode}\n{done.stdout}{done.stderr}{logs}"
        return done

    def out(self, line: str) -> str:
        return self.run(line).stdout.rstrip("\n")

    def write(self, name: str, text: str) -> None:
        (self.home / name).write_text(text)

    def lines(self, name: str) -> list[str]:
        path = self.home / name
        return path.read_text().splitlines() if path.exists() else []


@contextlib.contextmanager
def multi_node_site(name: str, masters: int = 1, **options: Any) -> Iterator[tuple[Testbed, Site]]:
    """The default role has --multi-node on."""
    where = isolate(name)
    options |= {"agent_flags": ("--host-paths", "/")} if options.get("images") else {}
    with Testbed(where / "c", masters, 2, resources=RESOURCES, tls=True, hosts=NamedHosts, **options) as bed:
        programs = where / "bin"
        programs.mkdir()
        for command in (*COMMANDS, "conclave"):
            (programs / command).symlink_to(bed.program)
        bed.cli("role", "set", "*", "--multi-node", "on")
        sanitizers = {key: value for key, value in os.environ.items() if key.endswith("SAN_OPTIONS")}
        yield bed, Site(where, bed.environment() | sanitizers | {"PATH": f"{programs}:/usr/bin:/bin"})
