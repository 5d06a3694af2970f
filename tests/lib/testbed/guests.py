# SPDX-License-Identifier: Apache-2.0
"""Agents on User-Mode Linux guests, which have real DRBD and lose unsynced writes in a power cut. Needs root.

The masters run outside the guests, each in a network namespace. Guests see the testbed's directory under its path.
Debian builds these kernels without nftables for IPv4, so stacks must use `network_mode: host`."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "kernels"))
import enclosed
from cluster import Cluster, wait_until
from secured import SecuredCluster
from uml.agent_host import WORK, AgentHost
from uml.host import DISK
from uml.kit import DEFAULT_KERNEL, KERNELS, kernel, kit
from uml.lan import NET, OUTSIDE, Lan

from testbed.backend import Layout
from testbed.loopback import cluster_environment
from testbed.machine import PATIENCE, QUIET_MASTERS, Machine, MachineBackend, SavedDisk
from testbed.process_master import ProcessMaster

BALLAST = f"{DISK}/ballast"


def prepare() -> None:
    """Call this first. It downloads the kernels, and restarts the program in its own namespaces."""
    kit()
    for version in KERNELS:
        kernel(version)
    enclosed.enclose()


class GuestMachine(Machine):
    """`guest` offers the faults that need a kernel, such as a failing disk."""

    work_dir = WORK

    def __init__(self, guest: AgentHost, lan: Lan) -> None:
        super().__init__(guest.name, guest.address, {"agent": guest.log})
        self.guest, self._lan = guest, lan
        self._clock_offset = 0
        self._is_full = False

    def attempt(self, script: str) -> tuple[int, str]:
        return self.guest.attempt(script)

    @property
    def is_on(self) -> bool:
        return self.guest.powered

    def power_cut(self) -> None:
        self.guest.power_off()

    def power_on(self) -> None:
        if self.is_on:
            return
        self.guest.boot()
        self._apply_ballast()
        if self._clock_offset:
            self._apply_clock()

    def cut_link(self) -> None:
        self._lan.set_offline(self.name, True)

    def restore_link(self) -> None:
        self._lan.set_offline(self.name, False)

    def signal(self, process: str, name: str) -> None:
        if self.is_on:
            self.attempt(f"kill -{name} $(cat /run/agent.pid)")

    def stop(self, process: str) -> None:
        if self.is_on:
            self.guest.kill_agent()

    def start(self, process: str) -> None:
        if self.is_on and self.attempt("kill -0 $(cat /run/supervisor.pid)")[0] != 0:
            self.guest.start_agent()

    def _apply_ballast(self) -> None:
        """On ext4, a failed fallocate keeps the blocks that it has allocated."""
        if self.is_on:
            self.run(f"! fallocate -l 1T {BALLAST}" if self._is_full else f"rm -f {BALLAST}")

    def fill_disk(self) -> None:
        self._is_full = True
        self._apply_ballast()

    def free_disk(self) -> None:
        self._is_full = False
        self._apply_ballast()

    def _apply_clock(self) -> None:
        if self.is_on:
            self.run(f"date --set=@{time.time() + self._clock_offset:.3f}")

    def jump_clock(self, seconds: int) -> None:
        if seconds != self._clock_offset:
            self._clock_offset = seconds
            self._apply_clock()

    def save_disk(self, master_only: bool = False) -> SavedDisk:
        assert not master_only, f"{self.name} runs no master"
        return SavedDisk(self.guest.snapshot(), False)

    def restore_disk(self, saved: SavedDisk) -> None:
        duplicate = saved.path.with_suffix(".restored.disk")
        subprocess.run(["cp", "--sparse=always", saved.path, duplicate], check=True)
        self.guest.restore(duplicate)
        self._is_full = False


class Guests(MachineBackend):
    """The masters are m1, m2 and so on, and the guests h1, h2 and so on. The calling thread moves into their network.

    Without `master_faults`, prepare() is not needed and `masters` is empty; use `cluster.masters` instead."""

    own_address = OUTSIDE

    def __init__(
        self,
        layout: Layout,
        linux: str = DEFAULT_KERNEL,
        packages: tuple[str, ...] = (),
        disk_mb: int = 4096,
        patient: bool = True,
        master_faults: bool = True,
    ) -> None:
        assert enclosed.INSIDE in os.environ or not master_faults, "call testbed.guests.prepare() first"
        super().__init__(layout)
        kernel(linux)  # Downloads are impossible once the process has entered the guests' network.
        root, kind = kit(*packages), SecuredCluster if layout.tls else Cluster
        flags = (*QUIET_MASTERS, *layout.master_flags) if master_faults else layout.master_flags
        self.cluster = kind(layout.where, layout.masters, 0, layout.resources, flags, net=NET, patient=patient)
        # A build must not change the program under a guest.
        program = str(shutil.copy(layout.program, layout.where / "conclave"))
        self.lan = Lan()
        self.machines, self.masters = [], []
        for node in self.cluster.masters:
            node.arguments[:1] = [*self.lan.add_namespace(node.name, node.host), program]
            if master_faults:
                self.masters.append(ProcessMaster(node, self.lan.set_offline))
        for number in range(1, layout.agents + 1):
            node = self.cluster.agent(number, prefix="h")
            words = [program, *node.arguments[1:], *layout.agent_flags]
            words[words.index("--work-dir") + 1] = WORK
            guest = AgentHost(self.lan, root, layout.where, node.name, node.host, words, linux, disk_mb)
            self.machines.append(GuestMachine(guest, self.lan))

    def start(self) -> None:
        self.cluster.start()
        self.start_guests()

    def start_guests(self) -> None:
        self.boot(*(machine.guest for machine in self.machines))
        self.cluster.ready(PATIENCE)
        self.await_agents()
        for machine in self.machines:
            machine.record_baseline()

    @staticmethod
    def boot(*guests: AgentHost) -> None:
        for guest in guests:
            guest.switch_on()
        for guest in guests:
            guest.await_boot()

    def await_agents(self, seconds: float = 120) -> None:
        def are_active() -> bool:
            return self.cluster.status()["agents"]["active"] >= len(self.machines)

        wait_until("every agent is active", seconds, are_active, pause=0.3)

    def stop(self) -> None:
        for machine in self.machines:
            machine.power_cut()
        for path in *self.layout.where.glob("*.disk"), self.layout.where / "conclave":
            path.unlink()
        self.cluster.stop()
        for master in self.masters:
            master.remove()
        self.lan.close()

    def environment(self) -> dict[str, str]:
        return cluster_environment(self.cluster) | {"no_proxy": "*"}

    def logs(self, lines: int = 60) -> str:
        """Includes the consoles, and the state of DRBD on each guest that responds."""
        texts = [self.cluster.tails(lines)]
        for guest in (machine.guest for machine in self.machines):
            for path in filter(pathlib.Path.exists, (guest.log, guest.console)):
                texts += [f"--- {path}", *path.read_text(errors="replace").splitlines()[-lines:]]
            with contextlib.suppress(OSError):
                texts += [f"--- /proc/drbd of {guest.name}", guest.attempt("cat /proc/drbd", 10)[1]]
        return "\n".join(texts)
