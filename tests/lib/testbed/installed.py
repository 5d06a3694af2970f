# SPDX-License-Identifier: Apache-2.0
"""Hosts with systemd in namespaces, set up by `conclave init` and `conclave join`, with TLS and users. Needs root.

The hosts share the test machine's kernel. A power cut therefore loses no unsynced writes, and a clock jump affects
only the master and the agent. Each host sees the testbed's directory under the same path."""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import enclosed
import faketime
from changing_host import ChangingHost, stack_host_root
from cluster import TOP, wait_until
from operating_manual import ENVIRONMENT
from systemd_host import BRIDGE, OWN, bridge

from testbed.backend import Layout
from testbed.machine import PATIENCE, QUIET_MASTERS, Machine, MachineBackend, MemoryDisk, SavedDisk, replace_contents

NET = "10.0.0"
OUTSIDE = Path("/run/testbed")  # logs and the clock offset, which a full or restored disk must not affect
PACKAGED = {
    "conclave-master.service": "usr/lib/systemd/system/conclave-master.service",
    "conclave-agent.service": "usr/lib/systemd/system/conclave-agent.service",
    "sysusers.conf": "usr/lib/sysusers.d/conclave.conf",
    "tmpfiles.conf": "usr/lib/tmpfiles.d/conclave.conf",
}
UNUSED_UNITS = "timers.target", "getty.target", "systemd-logind.service", "ldconfig.service"
UNIT_OVERRIDE = """[Service]
Environment={variables}
StandardOutput=append:{outside}/{process}.log
ExecStopPost=-/bin/echo the {process} has ended with status $EXIT_STATUS $SERVICE_RESULT
"""


def prepare() -> None:
    """Call this first. It restarts the program in its own namespaces, which hold one cluster at a time."""
    stack_host_root()
    enclosed.enclose()


def config_lines(flags: tuple[str, ...]) -> str:
    """Converts flags to lines of conclave.conf. The last value of a flag wins."""
    values = {}
    for flag, following in zip(flags, (*flags[1:], "--"), strict=True):
        if flag.startswith("--"):
            values[flag[2:]] = "true" if following.startswith("--") else following
    return "".join(f"{key} = {value}\n" for key, value in values.items())


class InstalledMachine(Machine):
    work_dir = "/var/lib/conclave-agent"

    def __init__(self, layout: Layout, root: str, number: int, zone: str = "") -> None:
        name = f"h{number}"
        self._outside = layout.where / name
        counts = {"master": layout.masters, "agent": layout.agents}
        logs = {process: self._outside / f"{process}.log" for process, count in counts.items() if number <= count}
        super().__init__(name, f"{NET}.{number}", logs)
        self._outside.mkdir()
        self._system = ChangingHost(self._outside, root, name)
        self._disk = MemoryDisk(self._system.disk)
        self._is_full = False
        self.jump_clock(0)
        self._install(layout, ("--zone", zone) if zone else ())

    def _install(self, layout: Layout, flags: tuple[str, ...]) -> None:
        """Installs the package's files directly, because a released binary has no build directory to package."""
        files = {path: (TOP / "packaging" / name).read_text() for name, path in PACKAGED.items()}
        master = config_lines((*QUIET_MASTERS, *layout.master_flags, *flags))
        agent = config_lines(("--resources", layout.resources, *layout.agent_flags, *flags))
        files["etc/conclave/conclave.conf"] = f"[master]\n{master}\n[agent]\n{agent}\n[client]\n"
        files |= {f"etc/systemd/system/{unit}": "" for unit in UNUSED_UNITS}
        for process in self.processes:
            files[f"etc/systemd/system/conclave-{process}.service.d/testbed.conf"] = UNIT_OVERRIDE.format(
                variables=" ".join(faketime.variables(OUTSIDE / "clock")), outside=OUTSIDE, process=process
            )
        mounts = {"/usr/bin/conclave": layout.where / "conclave", faketime.library(): faketime.library()}
        files |= {path[1:]: "" for path in mounts}
        # systemd would otherwise empty /tmp at boot, where the testbed's directory can be mounted.
        files["etc/tmpfiles.d/tmp.conf"] = ""
        for path, text in files.items():
            file = self._disk.path / "upper" / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        for inside, source in {**mounts, OUTSIDE: self._outside, layout.where: layout.where}.items():
            self._system.DEVICES += shlex.join(["mount", "--mkdir", "--bind", str(source), f".{inside}"]) + "\n"

    def remove(self) -> None:
        self.power_cut()
        subprocess.run(["umount", "--lazy", self._disk.path], check=True)
        for saved in self._outside.glob("saved-*"):
            shutil.rmtree(saved)

    def attempt(self, script: str) -> tuple[int, str]:
        assert self.is_on, f"{self.name} is powered off"
        done = self._system.run(*ENVIRONMENT, "sh", "-ec", f"exec 2>&1; {script}", timeout=PATIENCE)
        return done.returncode, done.stdout.strip()

    @property
    def is_on(self) -> bool:
        return self._system.is_on()

    def power_cut(self) -> None:
        self._system.off()

    def power_on(self) -> None:
        if self.is_on:
            return
        self._disk.free()  # An overlay cannot be mounted on a full disk.
        self._system.boot(self.address)
        if self._is_full:
            self._disk.fill()

    def cut_link(self) -> None:
        self._system.set_link(False)

    def restore_link(self) -> None:
        self._system.set_link(True)

    def signal(self, process: str, name: str) -> None:
        if self.is_on:
            self.attempt(f"systemctl kill --kill-whom=main --signal={name} conclave-{process}")

    def stop(self, process: str) -> None:
        if self.is_on:
            self.kill(process)
            self.run(f"systemctl stop conclave-{process}")

    def start(self, process: str) -> None:
        if self.is_on:
            self.run(f"systemctl start --no-block conclave-{process}")

    def resize_disk(self, megabytes: int) -> None:
        self._disk.size = f"{megabytes}M"
        self.free_disk()

    def fill_disk(self) -> None:
        self._is_full = True
        self._disk.fill()

    def free_disk(self) -> None:
        self._is_full = False
        self._disk.free()

    def jump_clock(self, seconds: int) -> None:
        faketime.offset_write(self._outside / "clock", seconds)

    @contextlib.contextmanager
    def _paused(self) -> Iterator[None]:
        group = next(group / self.name for group in enclosed.groups() if (group / "cgroup.freeze").exists())
        (group / "cgroup.freeze").write_text("1")
        try:
            wait_until(f"{self.name} is paused", PATIENCE, lambda: "frozen 1" in (group / "cgroup.events").read_text())
            yield
        finally:
            (group / "cgroup.freeze").write_text("0")

    def _directory(self, master_only: bool) -> Path:
        """The layers of a mounted overlay must not be changed directly."""
        if not master_only:
            return self._disk.path
        return (self._system.path("/") if self.is_on else self._disk.path / "upper") / "var/lib/conclave"

    def save_disk(self, master_only: bool = False) -> SavedDisk:
        saved = SavedDisk(self._outside / f"saved-{time.monotonic_ns()}", master_only)
        with self._paused():
            replace_contents(saved.path, self._directory(master_only))
        return saved

    def restore_disk(self, saved: SavedDisk) -> None:
        if saved.master_only:
            self.stop("master")
        else:
            self.power_cut()
        self.free_disk()
        replace_contents(self._directory(saved.master_only), saved.path)


class Installed(MachineBackend):
    """The hosts are h1, h2 and so on. Masters, agents and zones are all assigned from h1 upward."""

    own_address = f"{NET}.{OWN}"

    def __init__(self, layout: Layout, zones: tuple[str, ...] = ()) -> None:
        assert enclosed.INSIDE in os.environ, "call testbed.installed.prepare() first"
        super().__init__(layout)
        self.machines, self.masters = [], []
        self._token = ""
        self._zones = dict(enumerate(zones, 1))

    def start(self) -> None:
        layout, root = self.layout, stack_host_root()
        layout.where.mkdir(parents=True, exist_ok=True)
        shutil.copy(layout.program, layout.where / "conclave")  # A build must not change it under a host.
        bridge(self.own_address)
        numbers = range(1, max(layout.masters, layout.agents) + 1)
        hosts = [InstalledMachine(layout, root, number, self._zones.get(number, "")) for number in numbers]
        self.machines, self.masters = hosts[: layout.agents], hosts[: layout.masters]
        for host in hosts:
            host.power_on()
            host.run("systemd-sysusers conclave.conf; systemd-tmpfiles --create conclave.conf")
            flags = "" if host in self.machines else "--no-agent"
            if host is hosts[0]:
                self._token = re.search(r"shown only now:\s+(\S+)", host.run(f"conclave init {flags}"))[1]
                host.run(f"cp /etc/conclave/ca.pem {shlex.quote(str(layout.where))}")
            else:
                token = self._join_token("" if host in self.masters else "--agent")
                host.run(f"conclave join {hosts[0].address} {token} {flags}")
        self.await_members()
        for host in hosts:
            host.record_baseline()

    def _join_token(self, kind: str) -> str:
        def create() -> re.Match | None:
            return re.search(r"cvj_\w+", self.masters[0].attempt(f"conclave join-token create {kind}")[1])

        return wait_until("a join token", PATIENCE, create, 0.5)[0]

    def stop(self) -> None:
        for machine in self.all_machines:
            machine.remove()
        subprocess.run(["ip", "link", "delete", BRIDGE], check=False)
        (self.layout.where / "conclave").unlink(missing_ok=True)

    def environment(self) -> dict[str, str]:
        return {
            "CONCLAVE_MASTERS": ",".join(f"{master.address}:5050" for master in self.masters),
            "CONCLAVE_CA": str(self.layout.where / "ca.pem"),
            "CONCLAVE_TOKEN": self._token,
            "CONCLAVE_RUN_DIR": "",
            "XDG_CONFIG_HOME": str(self.layout.where / "config"),
            "no_proxy": "*",
        }
