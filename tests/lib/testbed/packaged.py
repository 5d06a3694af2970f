# SPDX-License-Identifier: Apache-2.0
"""A backend of systemd hosts that install the build's Debian package, for tests of host administration.

Unlike with installed.py, a test can add, clone, renumber and reinstall these hosts. The program must have called
enclosed.enclose(), and the hosts run until it exits or stops the testbed."""

import contextlib
import re
import shutil
import signal
import subprocess
from collections.abc import Sequence

from changing_host import ChangingHost
from images import link
from systemd_host import bridge, package

from testbed.backend import Backend, Layout
from testbed.busybox import busybox_image
from testbed.core import until


class PackagedHost(ChangingHost):
    _rebooted_pid = 0

    @property
    def host(self) -> str:
        return self.address

    def take_reboot(self) -> bool:
        """Returns True once after each reboot, which ends the first process of a PID namespace with SIGHUP."""
        if self.pid == self._rebooted_pid or self.process.poll() not in (-signal.SIGHUP, 128 + signal.SIGHUP):
            return False
        self._rebooted_pid = self.pid
        return True

    def unplug(self) -> None:
        """Like off(), for a host that may be rebooting."""
        subprocess.run(["ip", "link", "delete", f"port{self.pid}"], check=False, capture_output=True)
        with contextlib.suppress(ProcessLookupError):
            if self.is_on():
                self.power_cut()


class Packaged(Backend):
    """Every host has the BusyBox image as oci:/srv/image:base, in which /busybox is the program."""

    host_type = PackagedHost

    def __init__(
        self,
        layout: Layout,
        root: str,
        names: Sequence[str],
        settings: str = "",
        devices: str = "",
        suffix: str = "deb",
    ):
        """The hosts in `names` get the addresses from 10.0.0.1 upward, and each runs an agent. If the layout has no
        masters, the test runs `init` itself. `settings` is conclave.conf, and `devices` runs before each boot."""
        super().__init__(layout)
        self.machines: list[PackagedHost] = []
        self._root, self._names, self._settings, self._devices = root, names, settings, devices
        self._package, self._token = layout.where / f"conclave.{suffix}", ""
        self._masters: list[PackagedHost] = []

    def start(self) -> None:
        package(self._package)
        busybox_image(self.layout.where, link("busybox", "bin/busybox"))
        bridge("10.0.0.1")
        for number, name in enumerate(self._names, 1):
            self.install(name, f"10.0.0.{number}")
        if self.layout.masters:
            self._form_cluster()

    def _form_cluster(self) -> None:
        first, count = self.machines[0], self.layout.masters
        self._masters = self.machines[:count]
        output = first.sh("conclave init")
        self._token = re.findall(r"shown only now:\s+(\S+)", output)[0]
        (self.layout.where / "ca.pem").write_text(first.sh("cat /etc/conclave/ca.pem"))
        for host, token in zip(self._masters[1:], re.findall(r"cvj_\w+", output), strict=False):
            host.sh(f"conclave join {first.address} {token}")
        first.sh("conclave config set encryption on")
        for host in self.machines[count:]:
            self.join(host)
        until(f"{count} voters", lambda: first.sh("conclave members ls", None).count("voter") == count, pause=0.5)

    def stop(self) -> None:
        for host in self.machines:
            host.off()

    def environment(self) -> dict[str, str]:
        assert self._masters, "the test has run `init` itself, so run the CLI on one of its hosts"
        return {
            "CONCLAVE_MASTERS": ",".join(host.address for host in self._masters),
            "CONCLAVE_CA": str(self.layout.where / "ca.pem"),
            "CONCLAVE_TOKEN": self._token,
            "CONCLAVE_RUN_DIR": "",
            "no_proxy": "*",
        }

    def logs(self) -> str:
        return "\n".join(f"--- {host.name}\n{host.journal()[-2000:]}" for host in self.running())

    def running(self) -> list[PackagedHost]:
        return [host for host in self.machines if host.is_on()]

    def add(self, name: str, clone_of: ChangingHost | None = None) -> PackagedHost:
        """Creates a host that is powered off. It replaces an earlier host with the same name."""
        host = self.host_type(self.layout.where, self._root, name, clone_of)
        host.DEVICES += self._devices
        self.machines = [*(other for other in self.machines if other.name != name), host]
        return host

    def install(self, name: str, address: str) -> PackagedHost:
        """Boots a new host, and installs the package. The host does not join the cluster."""
        host = self.add(name)
        host.boot(address)
        host.install(self._package)
        if self._settings:
            host.path("/etc/conclave/conclave.conf").write_text(self._settings)
        shutil.copytree(self.layout.where / "layout", host.path("/srv/image"))
        return host

    def token(self, flags: str) -> str:
        def create() -> re.Match | None:
            return re.search(r"cvj_\w+", self.machines[0].sh(f"conclave join-token create {flags}", None))

        return until("a join token", create, pause=0.5)[0]

    def join(self, host: ChangingHost, kind: str = "--agent", flags: str = "", status: int = 0) -> str:
        return host.sh(f"conclave join {self.machines[0].address} {self.token(kind)} {flags}", status)
