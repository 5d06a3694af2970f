# SPDX-License-Identifier: Apache-2.0
"""A guest that runs an agent under a minimal supervisor."""
import shlex
from pathlib import Path

from .host import DISK, Host
from .lan import Lan

WORK = f"{DISK}/work"

# As its unit does, this gives the agent a control group, starts it again when it fails, and leaves its tasks alone.
SUPERVISOR = """mkdir -p /sys/fs/cgroup/agent/main
echo +cpu +memory +pids >/sys/fs/cgroup/agent/cgroup.subtree_control
while :; do
    sh -c 'echo $$ >/run/agent.pid; echo 0 >/sys/fs/cgroup/agent/main/cgroup.procs; exec "$@"' agent "$@"
    status=$?
    echo "the agent has ended with status $status"
    case $status in 0 | 4 | 64) exit ;; esac
    sleep 3
done"""


class AgentHost(Host):
    """A host that starts its agent at each boot. `agent_flags` count from the agent's next start."""

    def __init__(self, lan: Lan, root: Path, shared: Path, name: str, address: str, agent: list[str],
                 linux: str, disk_mb: int) -> None:
        super().__init__(lan, root, shared, name, address, disk_mb, linux=linux)
        self.log, self.agent_flags, self._agent = shared / f"{name}.log", list[str](), agent
        self.agent_variables: dict[str, str] = {}

    def await_boot(self) -> None:
        super().await_boot()
        self.start_agent()

    def reinstall(self) -> None:
        """Boots with an empty disk, so that the host joins as a new agent."""
        self.power_off()
        self._disk_format(self._disk.stat().st_size >> 20, "-F")
        self.boot()

    def install(self, program: str) -> None:
        """The agent runs this program from its next start."""
        self._agent[0] = program

    def start_agent(self) -> None:
        prefix = ["env", *map("=".join, self.agent_variables.items()), "setsid"]
        words = shlex.join([*prefix, "sh", "-c", SUPERVISOR, "supervisor", *self._agent, *self.agent_flags])
        self.run(f"{words} >>{self.log} 2>&1 & echo $! >/run/supervisor.pid")

    def kill_agent(self, signal: str = "KILL") -> None:
        """It stays down until start_agent() or the next boot."""
        self.run(f"""agent=$(cat /run/agent.pid); kill -KILL $(cat /run/supervisor.pid) || :; kill -{signal} $agent || :
                     while [ -e /proc/$agent ]; do sleep 0.1; done""")
