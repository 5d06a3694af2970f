#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A host with a real systemd as its first process, up within two seconds: an overlay over a Debian root (tools/dev/root.sh), in PID,
mount, UTS, IPC and control group namespaces of its own. The test must be enclosed (enclosed.py). A host with an address has its own
network, and all of them and the test are on one bridge; a host without one shares the network of the test.

What is written into a host is gone with it. The Debian root is made once a machine and kept. As a program this prints its directory."""
import os
import pathlib
import re
import signal
import subprocess

import enclosed
from cluster import BINARY, TOP, wait_until

SYSTEM = ("systemd", "dbus", "iproute2", "openssh-server", "openssh-client", "openssl", "python3", "curl")
BRIDGE, OWN = "hosts", 254      # the test's end of the network has this number in it

START = r"""
set -eu
root=$1 work=$2 version=$3 name=$4 address=$5 devices=$6
shift 6
read -r _                                                   # the network is plugged in
for dir in "$@"; do echo 0 >"$dir/cgroup.procs"; done       # the hierarchies' roots, as this host will see them
mountpoint -q "$work" || mount -t tmpfs tmpfs "$work"
mkdir -p "$work/upper" "$work/work" "$work/root"
mount -t overlay overlay -o "lowerdir=$root,upperdir=$work/upper,workdir=$work/work" "$work/root"
cd "$work/root"
[ -e "$work/upper/etc/machine-id" ] || : >etc/machine-id
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys       # the settings in there are the machine's
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm
for node in null zero full random urandom tty; do touch "dev/$node"; mount --bind "/dev/$node" "dev/$node"; done
mount -t devpts -o newinstance,ptmxmode=0666,mode=620 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
eval "$devices"
if [ -n "${REPLAY_RECORDING:-}" ]; then       # ./dev replay record
    unit=run/systemd/system/conclave-master.service.d
    mkdir -p run/recording "$unit"
    mount --bind "$REPLAY_RECORDING" run/recording
    install -D "$LD_PRELOAD" "./$LD_PRELOAD"
    { echo "[Service]"; echo "Environment=LD_PRELOAD=$LD_PRELOAD REPLAY_RECORDING=/run/recording"; } >"$unit/record.conf"
fi
[ -n "$address" ] || rm -f etc/systemd/system/multi-user.target.wants/ssh.service       # its port would be the test's
exec unshare --cgroup sh -euc '
    version=$1 name=$2
    if [ "$version" = 2 ]; then
        mount -t cgroup2 cgroup2 sys/fs/cgroup
    else
        mount -t tmpfs -o mode=755 tmpfs sys/fs/cgroup
        while IFS=: read -r _ names _; do
            [ -n "$names" ] || continue
            mkdir "sys/fs/cgroup/${names#name=}"
            mount -t cgroup -o "$names" cgroup "sys/fs/cgroup/${names#name=}"
        done </proc/self/cgroup
    fi
    echo "$name" >etc/hostname
    mkdir -p old-root
    pivot_root . old-root
    cd /
    umount -l /old-root
    exec env -i container=conclave-test PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        /lib/systemd/systemd --unit=multi-user.target </dev/null
' sh "$version" "$name"
"""


def debian_root(*more: str) -> str:
    """The directory of a root with systemd, and with the libraries that docs/INSTALL.md tells to install for the program. Call it before
    the test is enclosed: the first time it needs the network."""
    libraries = re.search(r"apt-get install --yes (.+)", (TOP / "docs/INSTALL.md").read_text(encoding="utf-8").replace("\\\n", ""))[1].split()
    glibc = tuple(map(int, os.confstr("CS_GNU_LIBC_VERSION").split()[1].split(".")))
    suite = "bookworm" if glibc <= (2, 36) else "trixie"        # the program under test needs the glibc that it was built with
    made = subprocess.run(["bash", str(TOP / "tools/dev/root.sh"), "--suite", suite, *SYSTEM, *libraries, *more],
                          stdout=subprocess.PIPE, text=True, check=True, env={**os.environ, "CONCLAVE_TOP": str(TOP)})
    return made.stdout.strip()


def package(file: pathlib.Path, *program_and_version: str) -> pathlib.Path:
    """Builds the Debian package of the build under test."""
    subprocess.run(["bash", TOP / "packaging/build.sh", pathlib.Path(BINARY).resolve().parent, file, *program_and_version], check=True)
    return file


def has_version_1() -> bool:
    """Whether the kernel's hierarchies of version 1 are there for a host to use, systemd's own among them."""
    return any(line.split(":")[1] == "name=systemd" for line in pathlib.Path("/proc/self/cgroup").read_text(encoding="ascii").splitlines())


def _ip(lines: str, *inside: str) -> None:
    """Commands for ip(8), here or where `inside` leads."""
    subprocess.run([*inside, "ip", "-batch", "-"], input=lines, text=True, check=True, stdout=subprocess.DEVNULL)


def bridge(address: str) -> None:
    """The network that hosts with addresses of 24 bits share with the test."""
    _ip(f"link add {BRIDGE} address 02:00:00:00:00:01 up type bridge\naddress add {address.rsplit('.', 1)[0]}.{OWN}/24 dev {BRIDGE}\n")


class SystemdHost:
    DEVICES = ""        # shell commands that run in the new root before systemd starts

    def __init__(self, where: pathlib.Path, root: str, name: str = "host", version: int = 2, address: str = ""):
        """`where`: a directory for its log and its disk; `version`: of the control groups that it sees; `address`: on the bridge."""
        self.where, self.root, self.name, self.version, self.address = where, root, name, version, address
        self.log = where / f"{name}.log"
        self.process, self.pid = None, 0
        self.is_linked = True

    def start(self, seconds: float = 60) -> None:
        """Returns when systemd has started everything. The disk is empty, also after power_cut()."""
        disk = self.where / f"{self.name}.disk"
        disk.mkdir(parents=True, exist_ok=True)
        groups = [group / self.name for group in enclosed.groups()]
        for group in groups:
            if group.exists():
                enclosed.remove_group(group)
            enclosed.make_group(group)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                ["unshare", "--pid", "--mount", "--uts", "--ipc", *(["--net"] if self.address else []), "--fork", "--kill-child",
                 "sh", "-c", START, "sh", self.root, str(disk), str(self.version), self.name, self.address, self.DEVICES,
                 *map(str, groups)],
                stdin=subprocess.PIPE, stdout=log, stderr=log)
        self.pid = wait_until("the host's first process", 5, self._first)
        if self.address:
            self._plug_in()
        self.process.stdin.write(b"\n")
        self.process.stdin.close()
        wait_until("systemd is up", seconds, self._has_booted, 0.1)

    def _has_booted(self) -> bool:
        """A host that receives an order to reboot as it starts may be gone again before systemd has answered."""
        if self.process.poll() in (-signal.SIGHUP, 128 + signal.SIGHUP):
            return True
        return self.run("systemctl", "is-system-running").stdout.strip() in ("running", "degraded")

    def _first(self) -> int:
        if self.process.poll() is not None:
            raise AssertionError(f"the host did not start: {self.log.read_text()[-2000:]}")
        children = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text(encoding="ascii").split()
        return int(children[0]) if children else 0

    def _plug_in(self) -> None:
        """The hardware address follows from the other one, so that a new host is found where one was lost."""
        hardware = "02:00:" + ":".join(f"{int(part):02x}" for part in self.address.split("."))
        _ip(f"link add port{self.pid} type veth peer name eth0 address {hardware} netns {self.pid}\n"
            f"link set port{self.pid} up\n")
        self.set_link(self.is_linked)
        _ip(f"link set lo up\naddress add {self.address}/24 dev eth0\nlink set eth0 up\n", "nsenter", f"--target={self.pid}", "--net")

    def set_link(self, is_linked: bool) -> None:
        """Attaches the host to the bridge or detaches it, also for later boots."""
        self.is_linked = is_linked
        if self.process and self.process.poll() is None:
            _ip(f"link set port{self.pid} {f'master {BRIDGE}' if is_linked else 'nomaster'}\n")

    def path(self, inside: str) -> pathlib.Path:
        """Where the test finds a file of this host."""
        return pathlib.Path(f"/proc/{self.pid}/root") / inside.lstrip("/")

    def enter(self, *command: str) -> list:
        """The command line that runs `command` in there."""
        return ["env", "--unset=CONCLAVE_RUN_DIR",
                "nsenter", f"--target={self.pid}", "--mount", "--pid", "--uts", "--ipc", "--net", "--cgroup", "--root", "--wdns=/", *command]

    def run(self, *command: str, timeout: float = 30) -> subprocess.CompletedProcess:
        return subprocess.run(self.enter(*command), capture_output=True, text=True, timeout=timeout, stdin=subprocess.DEVNULL, check=False)

    def do(self, *command: str) -> str:
        """Runs what must succeed."""
        done = self.run(*command)
        if done.returncode != 0:
            raise AssertionError(f"{' '.join(command)} ended with {done.returncode}: {done.stderr[-1000:]}{done.stdout[-1000:]}")
        return done.stdout

    def power_off(self, seconds: float = 30) -> None:
        """An orderly shutdown; returns when nothing of the host runs any more."""
        os.kill(self.pid, signal.SIGRTMIN + 4)
        self.process.wait(timeout=seconds)

    def power_cut(self) -> None:
        """The end of the host, and of its disk."""
        os.kill(self.pid, signal.SIGKILL)
        self.process.wait(timeout=30)


if __name__ == "__main__":
    print(debian_root())
