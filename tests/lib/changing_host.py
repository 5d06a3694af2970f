# SPDX-License-Identifier: Apache-2.0
"""A systemd host that runs encrypted stacks, keeps its disk across reboots, and can boot with another address."""

import json
import pathlib
import shutil
import subprocess
import typing

import systemd_host
from cluster import wait_until
from operating_manual import ENVIRONMENT

PATIENCE = 120
DOCKER_NEEDS = "runc", "iptables", "containernetworking-plugins"
# Debian's libraries are not in rpm's database, so an empty package provides them.
INSTALL_RPM = r"""
    printf '%s\n' 'Name: debian' 'Version: 1' 'Release: 1' 'Summary: none' 'License: none' >debian.spec
    rpm --query --requires --package conclave.rpm | grep -Ev '^(rpmlib|config)' | sed 's/^/Provides: /' >>debian.spec
    printf '%s\n' %description %files >>debian.spec
    rpmbuild -bb debian.spec && rpm --install rpmbuild/RPMS/*/*.rpm conclave.rpm
"""


def stack_host_root(*more: str) -> str:
    """Call it before the test is enclosed, because the first call needs the network."""
    packages = "crun", "nftables", "wireguard-go", "needrestart", "skopeo", *DOCKER_NEEDS, *more
    return str(systemd_host.debian_root(*packages))


class ChangingHost(systemd_host.SystemdHost):
    DEVICES = """
        mkdir dev/net; touch dev/net/tun; mount --bind /dev/net/tun dev/net/tun
        mount --bind proc/sys/net proc/sys/net; mount -o remount,bind,rw proc/sys/net
        cat /proc/sys/kernel/random/uuid >run/boot_id; mount --bind run/boot_id proc/sys/kernel/random/boot_id
        mkdir -p "$work/agent" var/lib/conclave-agent; mount --bind "$work/agent" var/lib/conclave-agent
        rm -f etc/systemd/system/multi-user.target.wants/ssh.service
        [ -e "$work/upper/etc/resolv.conf" ] || { rm -f etc/resolv.conf; : >etc/resolv.conf; }
    """

    def __init__(self, where: pathlib.Path, root: str, name: str, clone_of: "ChangingHost | None" = None):
        super().__init__(where, root, name)
        self.disk = where / f"{name}.disk"
        self.disk.mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", self.disk], check=True)
        if clone_of:
            subprocess.run(["cp", "-a", clone_of.disk / "upper", clone_of.disk / "agent", self.disk], check=True)

    def is_on(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def off(self) -> None:
        """The kernel frees a network namespace later, and its address must not answer in the meantime."""
        if self.is_on():
            subprocess.run(["ip", "link", "delete", f"port{self.pid}"], check=True)
            self.power_cut()

    def boot(self, address: str) -> None:
        self.off()
        self.address = address
        self.start(PATIENCE)

    def renumber(self, address: str) -> None:
        """Changes the address while the host runs."""
        hardware = "02:00:" + ":".join(f"{int(part):02x}" for part in address.split("."))
        self.sh(f"ip -4 addr flush eth0; ip link set eth0 address {hardware}; ip addr add {address}/24 dev eth0")
        self.address = address

    def install(self, package: pathlib.Path) -> None:
        shutil.copy(package, self.path(f"/root/conclave{package.suffix}"))
        self.sh(INSTALL_RPM if package.suffix == ".rpm" else "dpkg --install conclave.deb && rm conclave.deb")

    def sh(self, line: str, status: int | None = 0) -> str:
        done = self.run(*ENVIRONMENT, "bash", "-c", f"cd; exec 2>&1; {line}", timeout=2 * PATIENCE)
        assert status in (None, done.returncode), f"{self.name}: exit status {done.returncode}: {done.stdout}"
        return str(done.stdout)

    def query(self, command: str) -> typing.Any:
        return json.loads(self.sh(f"conclave {command} --json 2>/dev/null", None) or "{}")

    def alarm(self, code: str, text: str) -> str:
        """Waits for an alarm or warning, and returns its advice."""

        def advice() -> list[str]:
            status = self.query("status")
            found = status.get("alarms", []) + status.get("warnings", [])
            return [one["next"] for one in found if one["code"] == code and text in one["text"]]

        return str(wait_until(f"{code}: {text}", PATIENCE, advice, 0.5)[0])

    def logs(self, text: str) -> None:
        wait_until(f"{self.name} logs '{text}'", PATIENCE, lambda: text in self.journal(), 0.5)

    def journal(self) -> str:
        return self.sh("journalctl -b -o cat -u conclave-master -u conclave-agent", None)
