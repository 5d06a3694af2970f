# SPDX-License-Identifier: Apache-2.0
"""A host of a scenario: its power switch, and a root shell on it. Every time limit is on the guest's own clock."""
import dataclasses
import datetime
import json
import pathlib
import shlex
import subprocess
import time
from collections.abc import Callable

from rig.qemu import PATIENCE_S, Qemu
from rig.system import System

# After the first line, these only spare the emulator work. It translates a library anew for each address that it gets.
KERNEL_ARGS = """console=ttyS0 quiet panic=-1 net.ifnames=0
    norandmaps cryptomgr.notests mitigations=off init_on_alloc=0 no_timer_check tsc=reliable""".split()
MARK = b"\0end of a part\0"     # as in files/channel.sh
TIMED_OUT = 124

BUSYBOX_IMAGE = """[ ! -e /srv/images/busybox ] || exit 0
set -e
mkdir -p /srv/images/files/bin /srv/images/files/etc && cd /srv/images
mkdir -m 1777 files/tmp
cp /bin/busybox files/bin/ && chroot files /bin/busybox --install -s /bin
echo root:x:0:0::/:/bin/sh >files/etc/passwd
tar -c -f layer.tar -C files .
umoci init --layout busybox && umoci new --image busybox:latest && umoci raw add-layer --image busybox:latest layer.tar
chmod -R a+rX busybox && rm -r files layer.tar"""


@dataclasses.dataclass
class Result:
    status: int
    out: str
    err: str


def _word(text: str) -> str:
    """One word of the shell, on one line."""
    return '"$NL"'.join(shlex.quote(line) for line in text.split("\n"))


class Guest:
    """It is made with a new disk, and off. Without `tap` it has no network card."""

    def __init__(self, system: System, directory: pathlib.Path, name: str = "host1", address: str = "10.0.0.1", *,
                 tap: str | None = None, drive: pathlib.Path | None = None, cloud_init: bool = False):
        self.name, self.address, self.root, self.debian = name, address, system.root, system.debian
        self._directory, self._disk = directory, directory / "disk.qcow2"
        self._qemu: Qemu | None = None
        self._clock: datetime.datetime | None = None
        self._received = b""
        self._new_disk(system.disk, "raw")
        system.write_initramfs(directory / "initramfs", name, address, cloud_init)
        self._arguments = [
            "-kernel", system.kernel, "-initrd", directory / "initramfs",
            "-chardev", f"file,id=console,path={directory}/console,append=on", "-serial", "chardev:console",
            "-drive", f"file={self._disk},format=qcow2,if=virtio,cache=unsafe"]
        if drive:
            self._arguments += ["-drive", f"file={drive},format=raw,if=virtio,readonly=on"]
        if tap:
            mac = "52:54:" + ":".join(f"{int(part):02x}" for part in address.split("."))
            self._arguments += ["-netdev", f"tap,id=net,ifname={tap},script=no,downscript=no",
                                "-device", f"virtio-net-pci,netdev=net,mac={mac},romfile="]
        else:
            self._arguments += ["-nic", "none"]

    def _new_disk(self, below: pathlib.Path, its_format: str) -> None:
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", "-b", below, "-F", its_format, self._disk],
                       check=True)

    # Power

    @property
    def is_on(self) -> bool:
        return self._qemu is not None

    def _power_on(self, clock: datetime.datetime | None, kernel_args: str, *more: str) -> None:
        assert not self.is_on, f"{self.name} is on already"
        clock = clock or self._clock or datetime.datetime.now(datetime.UTC)
        self._received = b""
        self._qemu = Qemu([*self._arguments, "-append", " ".join([*KERNEL_ARGS, kernel_args]),
                           "-rtc", f"base={clock:%Y-%m-%dT%H:%M:%S},clock=vm", *more], self._directory / "qemu.log")

    def boot(self, clock: datetime.datetime | None = None, kernel_args: str = "", wait: bool = True) -> None:
        """`clock` is in UTC; without it the clock goes on from the last boot. With `wait`, all units have started."""
        self._power_on(clock, kernel_args)
        self._receive("the boot")
        if wait:
            self.until("[ -S /run/dbus/system_bus_socket ]", timeout=300)
            state = self.run("systemctl is-system-running --wait", status=None, timeout=600)
            assert state.out.strip() in ("running", "degraded"), f"{self.name} has not finished its boot: {state}"

    def cut_power(self) -> None:
        if self._qemu:
            qemu, self._qemu = self._qemu, None
            try:
                self._clock = qemu.clock() + datetime.timedelta(seconds=5)
            finally:
                qemu.end()

    def wait_off(self) -> None:
        """Waits for the end of a shutdown or reboot that has begun. The guest is off then, in both cases."""
        self._qemu.wait_while("running")
        self.cut_power()

    def _shut_down(self, verb: str) -> None:
        self._send(f"run 120 'systemctl {verb}'")      # the shutdown may be quicker than the answer
        self.wait_off()

    def poweroff(self) -> None:
        self._shut_down("poweroff")

    def reboot(self, **how) -> None:
        """Takes the arguments of boot()."""
        self._shut_down("reboot")
        self.boot(**how)

    def suspend(self) -> None:
        """Leaves the running guest in its directory, for resume()."""
        self.run("sync")
        self._qemu.save(self._directory / "memory")
        self.cut_power()

    def resume(self, directory: pathlib.Path) -> None:
        """Goes on as a copy of the guest that was suspended there, with that guest's time of day."""
        self._new_disk(directory / self._disk.name, "qcow2")
        self._power_on(None, "", "-incoming", "defer")
        self._qemu.load(directory / "memory")

    def console(self) -> str:
        """What all its boots have written to the console."""
        return (self._directory / "console").read_text(errors="replace")

    # The channel

    def _send(self, request: str, data: bytes = b"") -> None:
        assert self.is_on, f"{self.name} is off"
        self._qemu.channel.settimeout(PATIENCE_S)
        self._qemu.channel.sendall(request.encode() + b"\n" + data)

    def _receive(self, what: str, timeout: float = 0) -> str:
        deadline = time.monotonic() + PATIENCE_S + timeout
        self._qemu.channel.settimeout(1)
        while MARK not in self._received:
            try:
                data = self._qemu.channel.recv(1 << 16)
            except TimeoutError:
                data = b""
            if not data and (self._qemu.status() != "running" or time.monotonic() > deadline):
                self.cut_power()
                raise AssertionError(f"{self.name} has stopped or hangs during {what}:\n{self.console()[-2000:]}")
            self._received += data
        part, _, self._received = self._received.partition(MARK)
        return part.decode(errors="replace")

    def _answer(self, what: str, wanted: int | None, timeout: float = 0) -> Result:
        __tracebackhide__ = True
        out, err, status = (self._receive(what, timeout) for _ in range(3))
        result = Result(int(status), out, err)
        if wanted not in (None, result.status):
            how = f"was not done after {timeout} s" if result.status == TIMED_OUT else f"ended with {result.status}"
            raise AssertionError(f"on {self.name}, {what} {how}:\n{out[-3000:]}{err[-3000:]}")
        return result

    def run(self, command: str, status: int | None = 0, timeout: float = 120) -> Result:
        """Runs a command of dash as root, in /root. Another status than `status` fails the test; None accepts any."""
        __tracebackhide__ = True
        self._send(f"run {timeout} {_word(command)}")
        return self._answer(f"`{command}`", status, timeout)

    def put(self, path: str, content: bytes | str | pathlib.Path, mode: int = 0o644) -> None:
        if isinstance(content, pathlib.Path):
            content = content.read_bytes()
        data = content.encode() if isinstance(content, str) else content
        self._send(f"put {len(data)} {mode:o} {_word(str(pathlib.PurePath('/root', path)))}", data)
        self._answer(f"writing {path}", 0)

    # What is built on run() and put()

    def out(self, command: str, **how) -> str:
        __tracebackhide__ = True
        return self.run(command, **how).out.strip()

    def json(self, command: str, **how):
        __tracebackhide__ = True
        return json.loads(self.out(command, **how))

    def read(self, path: str) -> str:
        return self.run(f"cat {shlex.quote(path)}").out

    def journal(self, arguments: str = "-b") -> str:
        return self.run(f"journalctl --no-pager --no-hostname --quiet -o short-precise {arguments}").out

    def uptime(self) -> float:
        return float(self.out('read -r seconds _ </proc/uptime; echo "$seconds"'))

    def sleep(self, seconds: float) -> None:
        self.run(f"sleep {seconds}", timeout=seconds + 120)

    def until(self, command: str, timeout: float = 120) -> str:
        """Repeats a command until it succeeds, and returns what it printed then."""
        __tracebackhide__ = True
        loop = f"""trap 'echo "$last"; cat /run/channel/try >&2; exit' TERM
            until out=$(exec 2>/run/channel/try; eval {shlex.quote(command)}); do last=$out; sleep 0.5; done
            echo "$out" """
        self._send(f"run {timeout} {_word(loop)}")
        return self._answer(f"waiting for `{command}`", 0, timeout).out.strip()

    def wait_for(self, condition: Callable, what: str, timeout: float = 120):
        """Calls `condition` until it returns something true, and returns that."""
        __tracebackhide__ = True
        deadline = self.uptime() + timeout
        while not (found := condition()):
            assert self.uptime() < deadline, f"on {self.name}, not within {timeout} s: {what}"
            self.sleep(0.5)
        return found

    def install(self, package: pathlib.Path) -> Result:
        self.put("conclave.deb", package)
        return self.run("apt-get install -y ./conclave.deb", timeout=600)

    def program_replace(self, program: pathlib.Path) -> None:
        """Restarts master and agent with this program in place of the package's."""
        stripped = subprocess.run(["sh", "-c", 'f=$(mktemp); strip -o "$f" "$0" && cat "$f"; rm "$f"', program],
                                  stdout=subprocess.PIPE, check=True).stdout
        self.put("/usr/bin/conclave", stripped, 0o755)
        self.run("systemctl restart conclave-master conclave-agent")

    def busybox_image(self) -> str:
        """The name of an image that has BusyBox. It lies in the guest, so a service needs the right to host paths."""
        self.run(BUSYBOX_IMAGE)
        return "oci:/srv/images/busybox:latest"
