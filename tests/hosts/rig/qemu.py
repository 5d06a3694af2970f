# SPDX-License-Identifier: Apache-2.0
"""One process of QEMU, from power on to power off, and its monitor."""
import datetime
import json
import pathlib
import shlex
import socket
import subprocess
import time

PROGRAM = "qemu-system-x86_64"
# With -icount the guest's clock advances by 4 ns for each instruction, and in real time only while the guest is idle.
# So the time limits of systemd, of Conclave and of the scenarios hold however crowded this machine is.
MACHINE = """-accel tcg -icount shift=2,sleep=on -machine pc -cpu Nehalem -smp 1 -m 1536 -nodefaults -no-user-config
    -display none -no-reboot -no-shutdown -device virtio-rng-pci -device virtio-serial-pci,max_ports=2
    -device virtserialport,chardev=channel,nr=1""".split()
# A limit in real time, which only a guest that hangs should meet.
PATIENCE_S = 900


class Qemu:
    def __init__(self, arguments: list, log: pathlib.Path):
        self.channel, channel = socket.socketpair()
        monitor, their_monitor = socket.socketpair()
        self._log = log
        with channel, their_monitor, monitor, log.open("ab") as output:
            self._process = subprocess.Popen(
                [PROGRAM, "-chardev", f"socket,id=channel,fd={channel.fileno()}", *MACHINE, *arguments,
                 "-chardev", f"socket,id=monitor,fd={their_monitor.fileno()}", "-mon", "monitor,mode=control"],
                pass_fds=[channel.fileno(), their_monitor.fileno()], stdin=subprocess.DEVNULL, stdout=output,
                stderr=output)
            monitor.settimeout(PATIENCE_S)
            self._monitor = monitor.makefile("rw")
        self.ask("qmp_capabilities")

    def ask(self, command: str, arguments: dict | None = None):
        try:
            print(json.dumps({"execute": command, "arguments": arguments or {}}), file=self._monitor, flush=True)
            for line in self._monitor:
                answer = json.loads(line)
                assert "error" not in answer, f"QEMU refused {command}: {answer['error']}"
                if "return" in answer:
                    return answer["return"]
        except ConnectionError:
            pass
        raise AssertionError(f"QEMU has ended: {self._log.read_text()}")

    def status(self) -> str:
        """Among others 'running', and 'shutdown' once the guest has turned itself off or asked for a reset."""
        return self.ask("query-status")["status"]

    def wait_while(self, status: str) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while self.status() == status:
            assert time.monotonic() < deadline, f"the guest is still in the state '{status}' after {PATIENCE_S} s"
            time.sleep(0.2)

    def clock(self) -> datetime.datetime:
        """What the clock on the guest's board shows."""
        now = self.ask("qom-get", {"path": "/machine", "property": "rtc-time"})
        return datetime.datetime(now["tm_year"] + 1900, now["tm_mon"] + 1, now["tm_mday"], now["tm_hour"],
                                 now["tm_min"], now["tm_sec"], tzinfo=datetime.UTC)

    def save(self, file: pathlib.Path) -> None:
        """Stops the guest, and writes its memory and devices to the file."""
        self.ask("stop")
        self.ask("migrate-set-parameters", {"max-bandwidth": 1 << 40})
        self.ask("migrate", {"uri": f"exec:cat >{shlex.quote(str(file))}"})
        while (status := self.ask("query-migrate")["status"]) != "completed":
            assert status != "failed", f"the guest could not be saved: {self._log.read_text()}"
            time.sleep(0.1)

    def load(self, file: pathlib.Path) -> None:
        """For a QEMU that was started with -incoming defer."""
        self.ask("migrate-incoming", {"uri": f"exec:cat {shlex.quote(str(file))}"})
        self.wait_while("inmigrate")
        self.ask("cont")

    def end(self) -> None:
        """The guest is told nothing. Its disk has what it had written."""
        self._process.terminate()
        self._process.wait()
        self.channel.close()
        self._monitor.close()
