# SPDX-License-Identifier: Apache-2.0
"""The interface of machines that a test can break, and the base class of the backends that consist of them."""

import abc
import dataclasses
import json
import os
import re
import subprocess
from pathlib import Path

from cluster import wait_until
from run_cli import run_cli

from testbed.backend import Backend

PATIENCE = 180
SHORT_TIMERS = ("--agent-timeout-ms", "15000", "--agent-brake-ms", "20000")
# Fewer heartbeats keep an idle cluster cheap, and a crowded test machine must not depose a leader.
QUIET_MASTERS = ("--heartbeat-ms", "250", "--election-ms", "1500", "--segment-mb", "4")

# Supervisors log "has ended with status", followed by a signal's name or by 128 plus its number.
CRASH = re.compile(
    r"^.*(?:CHECK failed|Sanitizer|has ended with status (?:SEGV|ABRT|BUS|FPE|ILL|13[24569])\b).*$", re.MULTILINE
)

# Finished sandboxes, cached and pushed images, restore points and `meta` are retained on purpose, and not listed.
INVENTORY = r"""
set +e
for process in /proc/[0-9]*; do
    read -r name <$process/comm && [ -e $process/exe ] && while read -r group; do
        case $group in 0::*conclave* | 0::/agent/*) echo "process $name" ;; esac
    done <$process/cgroup
done 2>/dev/null
while read -r _ point _; do echo "mount $point"; done </proc/mounts
for link in /sys/class/net/*; do echo "link ${link##*/}"; done
nft --stateless list ruleset | sed 's/^[[:space:]]*/rule /'
find $work/volumes -mindepth 2 -maxdepth 2 ! -name .@points -printf 'file %p\n' 2>/dev/null
find $work/replicas $work/removing -mindepth 1 -maxdepth 1 ! -name 'blank-*' ! -name .@points \
    -printf 'file %p\n' 2>/dev/null
"""


@dataclasses.dataclass(frozen=True)
class SavedDisk:
    path: Path
    master_only: bool

    def __str__(self) -> str:
        return self.path.name


class MemoryDisk:
    """A private tmpfs, so that filling it cannot affect the test machine."""

    def __init__(self, path: Path) -> None:
        assert path.is_mount(), f"{path} is not a file system of its own"
        self.path, self.size = path, "16G"
        self.free()

    def _resize(self, size: str) -> int:
        return subprocess.run(["mount", "-o", f"remount,size={size}", self.path], capture_output=True).returncode

    def fill(self) -> None:
        """Shrinks the disk to its contents, which uses no memory. A concurrent write makes an attempt fail."""

        def shrink() -> bool:
            usage = os.statvfs(self.path)
            return self._resize(str(max(1, usage.f_blocks - usage.f_bfree) * usage.f_frsize)) == 0

        wait_until(f"{self.path} is full", PATIENCE, shrink)

    def free(self) -> None:
        assert self._resize(self.size) == 0, f"cannot resize {self.path}"


def replace_contents(target: Path, source: Path) -> None:
    target.mkdir(exist_ok=True)
    subprocess.run(["find", target, "-xdev", "-mindepth", "1", "-delete"], check=True)
    subprocess.run(["cp", "-a", f"{source}/.", target], check=True)


class Machine(abc.ABC):
    """`process` is "master" or "agent". A cut link, a full disk and a clock offset persist across reboots."""

    work_dir = ""

    def __init__(self, name: str, address: str, logs: dict[str, Path]) -> None:
        self.name = name
        self.address = self.host = address
        self.processes = tuple(logs)
        self._logs = logs
        self._baseline: set[str] = set()

    @abc.abstractmethod
    def attempt(self, script: str) -> tuple[int, str]:
        """Runs a shell script as root. Returns its exit status and output."""

    def run(self, script: str) -> str:
        status, output = self.attempt(script)
        assert status == 0, f"on {self.name}, `{script}` exited with {status}: {output}"
        return output

    @property
    @abc.abstractmethod
    def is_on(self) -> bool: ...

    @abc.abstractmethod
    def power_cut(self) -> None:
        """Ends all processes without notice to any peer, and keeps the disk."""

    @abc.abstractmethod
    def power_on(self) -> None:
        """Boots with a new boot ID. Does not wait for the machine to rejoin the cluster."""

    @abc.abstractmethod
    def cut_link(self) -> None:
        """Silently drops the traffic between this machine and the rest of the cluster."""

    @abc.abstractmethod
    def restore_link(self) -> None: ...

    @abc.abstractmethod
    def signal(self, process: str, name: str) -> None:
        """Does nothing if the process is not running."""

    def kill(self, process: str) -> None:
        """The process is restarted automatically."""
        self.signal(process, "KILL")

    def freeze(self, process: str) -> None:
        self.signal(process, "STOP")

    def thaw(self, process: str) -> None:
        self.signal(process, "CONT")

    @abc.abstractmethod
    def stop(self, process: str) -> None:
        """Kills the process, and keeps it down until start() or the next boot."""

    @abc.abstractmethod
    def start(self, process: str) -> None:
        """Does nothing if the process is running."""

    @abc.abstractmethod
    def fill_disk(self) -> None: ...

    @abc.abstractmethod
    def free_disk(self) -> None: ...

    @abc.abstractmethod
    def jump_clock(self, seconds: int) -> None:
        """Sets the offset of the wall clock from the true time."""

    @abc.abstractmethod
    def save_disk(self, master_only: bool = False) -> SavedDisk:
        """Takes a crash-consistent snapshot, which can be restored repeatedly."""

    @abc.abstractmethod
    def restore_disk(self, saved: SavedDisk) -> None:
        """Leaves the machine powered off, or only its master stopped if the snapshot is `master_only`."""

    def heal(self) -> None:
        self.restore_link()
        self.jump_clock(0)
        self.free_disk()
        self.power_on()
        for process in self.processes:
            self.thaw(process)
            self.start(process)

    def logs(self, process: str | None = None) -> str:
        """The output of all boots."""
        files = [self._logs[process]] if process else self._logs.values()
        return "".join(file.read_text(errors="replace") for file in files if file.exists())

    def crashes(self) -> list[str]:
        return [f"{self.name}: {line}" for line in CRASH.findall(self.logs())]

    def inventory(self) -> set[str]:
        if "agent" not in self.processes:
            return set()
        return set(self.run(f"work={self.work_dir}{INVENTORY}true").splitlines())

    def record_baseline(self) -> None:
        self._baseline = self.inventory()

    def leftovers(self) -> list[str]:
        """The processes, mounts, links, firewall rules and volume files that the new cluster did not have."""
        return [f"{self.name}: {item}" for item in sorted(self.inventory() - self._baseline)]


class MachineBackend(Backend):
    """`machines` run agents and `masters` run masters. A machine can be in both lists."""

    machines: list[Machine]
    masters: list[Machine]
    own_address: str  # the address at which the machines reach the test

    @property
    def all_machines(self) -> list[Machine]:
        return list(dict.fromkeys(self.machines + self.masters))

    def machine(self, name: str) -> Machine:
        return next(machine for machine in self.all_machines if machine.name == name)

    def await_members(self) -> None:
        def is_complete() -> bool:
            done = run_cli("status", "--json", status=None, variables=self.environment(), timeout=PATIENCE)
            status = json.loads(done.stdout)
            members = [member for member in status.get("members", []) if member.get("health") == "working"]
            agents = status.get("agents", {}).get("active", 0)
            return len(members) >= len(self.masters) and agents >= len(self.machines)

        wait_until("all masters and agents are active", PATIENCE, is_complete, 0.5)

    def heal(self) -> None:
        for machine in self.all_machines:
            machine.heal()
        self.await_members()

    def logs(self) -> str:
        lines = []
        for machine in self.all_machines:
            for process in machine.processes:
                lines += [f"--- {process} on {machine.name}", *machine.logs(process).splitlines()[-20:]]
        return "\n".join(lines)
