# SPDX-License-Identifier: Apache-2.0
"""A world of three whole hosts, each with a master, an agent, and disks whose power can be cut."""
import fcntl
import json
import os
import pathlib
import signal
import struct
import subprocess
import uuid

from claims import check, equal
from cluster import BINARY, Node
from images import tool
from world import World, child_of, shell, until

# Where each host has its two disks, and a directory of the test.
MASTER_DISK, AGENT_DISK, SHARED = "/run/master", "/run/agent", "/run/shared"
DISK_MB = {"master": 256, "agent": 2048}

# The file system's own power switch, and its flag that leaves in memory what the journal has there (as in jepsen/host/disk.go).
FS_IOC_SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2

# What a loop device has taken outlives the cut, as in a disk without a cache. So it needs no barriers, which would make each
# sync wait for the disk of the machine.
BOOT = f"""
mount -t tmpfs -o mode=755 run /run
mkdir {MASTER_DISK} {AGENT_DISK} {SHARED}
mount -o loop,barrier=0 "$1/master.img" {MASTER_DISK}
mount -o loop,barrier=0 "$1/agent.img" {AGENT_DISK}
mount --bind "$2" {SHARED}
mount --bind "$1/boot_id" /proc/sys/kernel/random/boot_id
[ ! -e /etc/machine-id ] || mount --bind "$1/machine-id" /etc/machine-id
echo
exec env --ignore-signal=CHLD sleep infinity
"""


class Daemon(Node):
    """The master or the agent of a host."""

    def __init__(self, host: "Host", node: Node):
        super().__init__(node.name, host.address, node.dir.parent, [])
        self.machine, self._command = host, node.arguments

    def start(self) -> None:
        self.arguments = self.machine.enter(*self._command)
        super().start()

    def kill(self, sig: int = signal.SIGKILL) -> None:
        if self.alive():
            os.kill(child_of(self.process), sig)


class Host:
    """Its processes, mounts and network end with its power. Only what its disks had made durable is there at the next boot."""

    def __init__(self, name: str, address: str, where: pathlib.Path, shared: pathlib.Path):
        self.name, self.address, self._where, self._shared = name, address, where / name, shared
        self.master = self.agent = self._namespace = self._init = None
        self.plugged = False
        self._where.mkdir()
        (self._where / "machine-id").write_text(uuid.uuid4().hex + "\n")
        for disk, megabytes in DISK_MB.items():
            tool("mkfs.ext4", "-q", "-m", "0", "-E", "nodiscard,assume_storage_prezeroed=1", self._where / f"{disk}.img", f"{megabytes}M")

    def enter(self, *command: str) -> list:
        return ["nsenter", f"--target={self._init}", "--net", "--pid", "--mount", "--ipc", *command]

    def path(self, inside: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self._init}/root{inside}")

    def processes(self, *pgrep_words: str) -> list:
        """The ids of this host's processes that match, each parent before its children."""
        found = subprocess.run(["pgrep", *pgrep_words], stdout=subprocess.PIPE, text=True, check=False).stdout.split()
        return [pid for depth, pid in sorted((self._depth(pid), pid) for pid in map(int, found)) if depth]

    def _depth(self, pid: int) -> int:
        """How many generations lie between the process and the top of the host; 0 if it is not of this host."""
        depth = 0
        try:
            while pid not in (0, self._init, self.agent.pid):
                depth += 1
                pid = int(pathlib.Path(f"/proc/{pid}/stat").read_text(errors="replace").rsplit(")", 1)[1].split()[1])
        except OSError:     # It has ended.
            return 0
        return depth if pid else 0

    def boot(self) -> None:
        (self._where / "boot_id").write_text(f"{uuid.uuid4()}\n")
        self._namespace = subprocess.Popen(["unshare", "--net", "--pid", "--ipc", "--fork", "--mount-proc", "sh", "-ec", BOOT, "boot",
                                            self._where, self._shared], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        equal(self._namespace.stdout.readline(), b"\n", f"what {self.name} said as it booted")
        self._init = child_of(self._namespace)
        hardware = "02:00:" + ":".join(f"{int(part):02x}" for part in self.address.split("."))
        shell(f"ip link add to-{self.name} master hub type veth peer name eth0 address {hardware} netns {self._init}")
        tool(*self.enter("sh", "-ec", f"ip link set lo up; ip link set eth0 up; ip address add {self.address}/24 dev eth0"))
        self.plug(True)
        self.master.start()
        self.agent.start()

    def plug(self, plugged: bool) -> None:
        """The cable. It is cut behind the switch's port, so the host keeps its carrier, and nobody is told."""
        self.plugged = plugged
        shell(f"ip link set to-{self.name} up {'master hub' if plugged else 'nomaster'}")

    def cut_power(self) -> None:
        check(self.master.alive() and self.agent.alive(), f"a daemon of {self.name} has ended by itself")
        self.plug(False)
        self.path(f"{AGENT_DISK}/unsynced").write_text("A power cut must lose this.")
        for disk in AGENT_DISK, MASTER_DISK:
            descriptor = os.open(self.path(disk), os.O_RDONLY)
            fcntl.ioctl(descriptor, FS_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
            os.close(descriptor)
        shell(f"ip link delete to-{self.name}")
        os.kill(self._init, signal.SIGKILL)
        self._namespace.communicate(timeout=120)
        self.master.reap(60)
        self.agent.reap(60)
        for disk in DISK_MB:
            until(f"the {disk}'s disk of {self.name} is free", lambda: not tool("losetup", "--associated", self._where / f"{disk}.img"))

    def lost_unsynced(self) -> bool:
        """After a boot: whether the cut has lost what was written just before it."""
        file = self.path(f"{AGENT_DISK}/unsynced")
        lost = not file.exists() or not file.read_bytes()
        file.unlink(missing_ok=True)
        return lost

    def drop(self, name: str, hook: str, match: str) -> None:
        """Drops the packets that match, until let_pass(name)."""
        tool(*self.enter("nft", f"table ip {name} {{ chain on_{hook} {{ type filter hook {hook} priority -200; {match} counter drop; }}; }}"))

    def has_dropped(self, name: str) -> bool:
        return "counter packets 0 " not in tool(*self.enter("nft", f"list table ip {name}"))

    def let_pass(self, name: str) -> None:
        tool(*self.enter("nft", f"add table ip {name}; delete table ip {name}"))

    def fill_disk(self, but_bytes: int) -> None:
        space = os.statvfs(self.path(AGENT_DISK))
        tool("fallocate", "--length", space.f_bavail * space.f_frsize - but_bytes, self.path(f"{AGENT_DISK}/balloon"))

    def free_disk(self) -> None:
        self.path(f"{AGENT_DISK}/balloon").unlink()


class Hosts(World):
    """The hosts h1 to h3. `shared` gives, for the name of a host, the directory that it has at SHARED."""

    def __init__(self, where: pathlib.Path, shared, master_flags: tuple):
        self._shared, self.hosts = shared, []
        super().__init__(where, 3, master_flags)

    def _place_nodes(self) -> None:
        for number, (master, agent) in enumerate(zip(self.masters, self.agents), 1):
            host = Host(f"h{number}", master.host, self.where, self._shared(f"h{number}"))
            own = {str(master.dir): f"{MASTER_DISK}/data", str(agent.dir): f"{AGENT_DISK}/work", agent.host: host.address, agent.name: host.name}
            for node in master, agent:
                node.arguments = [own.get(word, word) for word in node.arguments]
            host.master, host.agent = Daemon(host, master), Daemon(host, agent)
            self.hosts.append(host)
        self.masters, self.agents = [host.master for host in self.hosts], [host.agent for host in self.hosts]

    def start(self) -> None:
        for host in self.hosts:
            host.boot()

    def named_leader(self, node: Daemon):
        return super().named_leader(node) if node.machine.plugged else None

    def host(self, name: str) -> Host:
        return next(host for host in self.hosts if host.name == name)

    def isolate(self, host: Host) -> None:
        """Keeps it from the other hosts, while clients still reach it. host.let_pass("isolated") ends that."""
        others = ",".join(other.address for other in self.hosts if other is not host)
        host.drop("isolated", "input", f"ip saddr {{ {others} }}")
        host.drop("isolated", "output", f"ip daddr {{ {others} }}")

    def restore(self, backup: pathlib.Path) -> None:
        """Kills the masters, and starts those of the back-up in their place."""
        self.crash(*self.masters)
        peers, same = ",".join(f"{number}={host.address}" for number, host in enumerate(self.hosts, 1)), []
        for number, host in enumerate(self.hosts, 1):
            tool("rm", "-r", host.path(f"{MASTER_DISK}/data"))
            report = tool(*host.enter(BINARY, "snapshot", "restore", backup, "--peers", peers, "--node", number,
                                      "--data-dir", f"{MASTER_DISK}/data", "-o", "json", *same))
            same = ["--incarnation", json.loads(report)["incarnation"]]
        for master in self.masters:
            master.start()
