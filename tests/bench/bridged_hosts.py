# SPDX-License-Identifier: Apache-2.0
"""The hosts of the swarm benchmark. Each has its own network, mount and PID namespaces.

A bridge in the caller's network namespace joins the hosts, and has no route out."""

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import uuid

import offspring
from machine import CannotMeasure

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from images import tool

NET = "10.77.0"

# The host starts its daemons when it reads a line, because they need the address that the caller adds first.
BOOT = """
mount -t tmpfs -o mode=755 run /run
mount --bind boot_id /proc/sys/kernel/random/boot_id
[ ! -e /etc/machine-id ] || mount --bind machine-id /etc/machine-id
echo
read -r _
"""


def bridge_create() -> None:
    """The bridge gets a fixed hardware address, because it would otherwise take that of a port that may be removed."""
    tool("ip", "link", "add", "hub", "address", "02:00:00:00:00:01", "up", "type", "bridge")
    tool("ip", "address", "add", f"{NET}.1/24", "dev", "hub")


class Host:
    """Connects the namespaces of a running `unshare --fork` process to the bridge."""

    def __init__(self, unshare_pid: int, address: str) -> None:
        self.address = address
        self._init_pid = int(pathlib.Path(f"/proc/{unshare_pid}/task/{unshare_pid}/children").read_text())
        self._port = f"port{self._init_pid}"
        tool("ip", *f"link add {self._port} up master hub type veth peer eth0 netns {unshare_pid}".split())
        configure = f"ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0"
        tool("nsenter", f"--target={unshare_pid}", "--net", "sh", "-ec", configure)
        self._is_on = True

    def pids(self) -> set[int]:
        """All processes of the host except its first, which belongs to this rig."""
        return set(offspring.pids(self._init_pid))

    def check_isolation(self) -> None:
        """Fails if the host or the bridge's namespace has a route through a gateway, or a default route."""
        for pid in self._init_pid, os.getpid():
            for route in pathlib.Path(f"/proc/{pid}/net/route").read_text().splitlines()[1:]:
                interface, destination, gateway = route.split()[:3]
                if int(destination, 16) == 0 or int(gateway, 16) != 0:
                    raise CannotMeasure(f"host {self.address} may have a route out of the test network via {interface}")

    def cut_power(self) -> None:
        """The host leaves the bridge first, so that its peers see no connection close."""
        if self._is_on:
            self._is_on = False
            tool("ip", "link", "set", self._port, "nomaster")
            os.kill(self._init_pid, signal.SIGKILL)


def boot(home: pathlib.Path, address: str, script: str, cleanup: contextlib.ExitStack) -> Host:
    """Starts a host whose first process runs a shell script in `home`. `cleanup` ends the host."""
    (home / "boot_id").write_text(f"{uuid.uuid4()}\n")
    (home / "machine-id").write_text(f"{uuid.uuid4().hex}\n")
    namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
    command, pipe = [*namespaces, "sh", "-euc", BOOT + script], subprocess.PIPE
    with open(home / "host.log", "wb") as log:
        process = subprocess.Popen(command, cwd=home, stdin=pipe, stdout=pipe, stderr=log, bufsize=0)
    cleanup.enter_context(process)
    assert process.stdin and process.stdout
    if process.stdout.readline() != b"\n":
        raise CannotMeasure(f"host {address} did not boot: {(home / 'host.log').read_text()}")
    host = Host(process.pid, address)
    cleanup.callback(host.cut_power)
    process.stdin.write(b"\n")
    return host
