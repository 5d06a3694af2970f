# SPDX-License-Identifier: Apache-2.0
"""One guest. It sees this machine's files, and keeps only /disk and the shared directory through a loss of power."""
import contextlib
import os
import shlex
import signal
import socket
import subprocess
import time
from pathlib import Path

from .kit import DEFAULT_KERNEL, kernel
from .lan import Lan

DISK = "/disk"
SHELL_PORT = 23
BOOT_S = 120


class Host:
    """`shared` is a directory that the guest can write, under the same path. It also gets the console and the disk."""

    def __init__(self, lan: Lan, kit: Path, shared: Path, name: str, address: str,
                 disk_mb: int = 4096, memory_mb: int = 768, linux: str = DEFAULT_KERNEL) -> None:
        self.name, self.address, self.console = name, address, shared / f"{name}.console"
        self.at_boot: list[str] = []        # commands that each boot runs
        self.frozen = False
        self._disk = shared / f"{name}.disk"
        self._process: subprocess.Popen[bytes] | None = None
        self._kernel = kernel(linux)
        mac = "02:00:" + ":".join(f"{int(part):02x}" for part in address.split("."))
        self._command = [
            f"{self._kernel}/linux", f"mem={memory_mb}M", f"ubd0={self._disk}", f"uml_dir={shared}",
            f"vec0:transport=tap,ifname={name},gro=1,mac={mac}", "con=null", "con0=null,fd:1", "printk.time=1",
            "seccomp=auto",     # From Linux 6.16, this makes a guest's system calls much cheaper than with ptrace.
            f"shared={shared}", f"name={name}", f"address={address}", *self._root_prepare(kit, disk_mb)]
        lan.add_tap(name)

    def _disk_format(self, disk_mb: int, *options: str | Path) -> None:
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", "-T", "default", "-E", "nodiscard,assume_storage_prezeroed=1",
                        *options, self._disk, f"{disk_mb}M"], stdout=subprocess.DEVNULL, check=True)

    def _root_prepare(self, kit: Path, disk_mb: int) -> list[str]:
        """Creates the disk, and returns the kernel parameters that select the root and the first process."""
        self._disk_format(disk_mb)
        return ["root=/dev/root", "rootfstype=hostfs", "rootflags=/", "ro", f"kit={kit}",
                f"init={Path(__file__).resolve().with_name('init.sh')}", f"modules={self._kernel}/modules"]

    def pin(self, index: int) -> None:
        """Keeps the guest on one CPU from its next boot. Each of its system calls switches between two processes,
        which takes much longer across the CPUs of a busy machine."""
        cpus = sorted(os.sched_getaffinity(0))
        self._command[:0] = ["taskset", "--cpu-list", str(cpus[index % len(cpus)])]

    def enter_group(self, group: Path) -> None:
        """Runs the guest in this control group from its next boot."""
        self._command[:0] = ["sh", "-c", 'echo 0 >"$0" && exec "$@"', str(group / "cgroup.procs")]

    def pin_now(self, index: int) -> None:
        """Moves a running guest to one CPU."""
        assert self._process
        cpus = sorted(os.sched_getaffinity(0))
        for task in Path("/proc").glob("[0-9]*/task/*"):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(int(task.name)) == self._process.pid:
                    os.sched_setaffinity(int(task.name), {cpus[index % len(cpus)]})

    def add_kernel_parameters(self, *parameters: str) -> None:
        """They apply from the next boot."""
        self._command += parameters

    # ---- commands ----

    def attempt(self, script: str, timeout: float = 120) -> tuple[int, str]:
        """Runs it with sh -e as root. Returns its status, and its output and errors together."""
        with socket.create_connection((self.address, SHELL_PORT), min(timeout, 10)) as link:
            link.settimeout(timeout)
            link.sendall(f"(set -e; eval {shlex.quote(script)}) </dev/null 2>&1; printf '\\0%d\\0' $?; exit\n".encode())
            received = b""
            while not (received.endswith(b"\0") and received[:-1].rpartition(b"\0")[2].isdigit()):
                if not (more := link.recv(1 << 16)):
                    raise ConnectionResetError(f"{self.name} has closed the connection during: {script}")
                received += more
        output, _, status = received[:-1].rpartition(b"\0")
        return int(status), output.decode(errors="replace").strip()

    def run(self, script: str, timeout: float = 120) -> str:
        status, output = self.attempt(script, timeout)
        assert status == 0, f"on {self.name}, `{script}` ended with {status}: {output}"
        return output

    # ---- power ----

    @property
    def powered(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def switch_on(self) -> None:
        """The first half of boot(), so that several guests can boot at once."""
        assert not self.powered, f"{self.name} runs already"
        with open(self.console, "ab") as console:
            console.write(f"---- switched on at {time.strftime('%H:%M:%S', time.gmtime())}\n".encode())
            console.flush()
            self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=console, stderr=console,
                                             env={"TMPDIR": "/dev/shm", "HOME": "/"}, start_new_session=True)

    def await_boot(self) -> None:
        end = time.monotonic() + BOOT_S
        while not self._answers():
            assert self.powered and time.monotonic() < end, (
                f"{self.name} does not boot: {self.console.read_text(errors='replace')[-2000:]}")
            time.sleep(0.2)
        for script in self.at_boot:
            self.run(script)

    def _answers(self) -> bool:
        with contextlib.suppress(OSError):
            socket.create_connection((self.address, SHELL_PORT), 0.5).close()
            return True
        return False

    def boot(self) -> None:
        self.switch_on()
        self.await_boot()

    def power_off(self) -> None:
        """A power cut: the guest's page cache is lost, and no peer is told. What its disk has taken stays."""
        if not self._process:
            return
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        with open(self._disk, "r+b") as disk:       # The thread that writes it holds a lock until it has ended.
            os.lockf(disk.fileno(), os.F_LOCK, 0)
        self._process, self.frozen = None, False

    def freeze(self) -> None:
        """As a paused VM, whose clock jumps when it wakes up. The guest's processes stop with their kernel."""
        assert self._process
        self._process.send_signal(signal.SIGSTOP)
        self.frozen = True

    def thaw(self) -> None:
        assert self._process
        self._process.send_signal(signal.SIGCONT)
        self.frozen = False

    # ---- the disk ----

    def fail_disk(self) -> None:
        """Every read and write of /disk fails, until heal_disk() or the next boot."""
        self._map("error")

    def hang_disk(self) -> None:
        """No read or write of /disk completes or fails, until heal_disk() or the next boot."""
        self.run("dmsetup suspend disk --nolockfs --noudevsync")

    def slow_disk(self, delay_ms: int) -> None:
        self.run("modprobe dm-delay")
        self._map(f"delay /dev/ubda 0 {delay_ms}")

    def snapshot(self) -> Path:
        """Copies the disk as a power cut would leave it, which is what a provider's snapshot holds."""
        copy = self._disk.with_name(f"{self.name}-{time.time_ns()}.disk")
        if self.powered:
            self.hang_disk()
        subprocess.run(["cp", "--sparse=always", self._disk, copy], check=True)
        if self.powered:
            self.heal_disk()
        return copy

    def restore(self, snapshot: Path) -> None:
        """Cuts the power and replaces the disk. This consumes the snapshot."""
        self.power_off()
        snapshot.replace(self._disk)

    def heal_disk(self) -> None:
        """The device works again. An ext4 that has given up its journal meanwhile needs a boot."""
        self._map("linear /dev/ubda 0")

    def _map(self, target: str) -> None:
        self.run(f"""dmsetup load disk --table "0 $(cat /sys/block/ubda/size) {target}"
                     dmsetup resume disk --nolockfs --noflush --noudevsync""")
