# SPDX-License-Identifier: Apache-2.0
"""The real ufw and firewalld for one machine of stack_hosts. They run in its network namespace, and in an overlay over
a Debian root, so they have an /etc, a /run and a D-Bus of their own."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import tempfile

from cluster import TOP, wait_until
from images import tool
from rig import PATIENCE

PROFILES = TOP / "packaging/firewalls"


def root_make() -> str:
    """Call it while the machine's own network is at hand."""
    command = ["bash", TOP / "tools/dev/root.sh", "dbus", "firewalld", "iptables", "nftables", "ufw"]
    made = subprocess.run(command, env={**os.environ, "CONCLAVE_TOP": str(TOP)}, stdout=subprocess.PIPE, check=True)
    return made.stdout.decode().strip()


def overlay(lower: str, at: str = "") -> pathlib.Path:
    """The changes go to /run, which is the caller's own (apart.enter)."""
    parts = pathlib.Path(tempfile.mkdtemp(dir="/run"))
    for name in "upper", "work", "top":
        (parts / name).mkdir()
    options = f"lowerdir={lower},upperdir={parts}/upper,workdir={parts}/work"
    tool("mount", "-t", "overlay", "-o", options, "overlay", at or parts / "top")
    return pathlib.Path(at or parts / "top")


class Shell:
    """Runs lines as root of the machine that has this network namespace, with the files of `root`."""

    def __init__(self, namespace: str, root: pathlib.Path = pathlib.Path("/")):
        assert os.stat(namespace).st_ino != os.stat("/proc/1/ns/net").st_ino
        self.root, self.prefix = root, ["nsenter", f"--net={namespace}", "chroot", root]

    def __call__(self, line: str) -> str:
        done = subprocess.run([*self.prefix, "sh", "-ec", line], capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{line}\n{done.stdout}{done.stderr}"
        return done.stdout

    @contextlib.contextmanager
    def daemon(self, *words: str):
        with subprocess.Popen([*self.prefix, *words]) as process:
            try:
                yield
            finally:
                process.terminate()


def machine(namespace: str, debian: str) -> Shell:
    root = overlay(debian)
    tool("mount", "-t", "proc", "proc", root / "proc")
    shutil.copy(PROFILES / "conclave.ufw", root / "etc/ufw/applications.d/conclave")
    for service in PROFILES.glob("*.xml"):
        shutil.copy(service, root / "usr/lib/firewalld/services")
    return Shell(namespace, root)


@contextlib.contextmanager
def ufw(namespace: str, debian: str, before: str = "true"):
    shell = machine(namespace, debian)
    shell(f"{before}; ufw logging off; ufw --force enable")
    try:
        yield shell
    finally:
        shell("ufw disable")


@contextlib.contextmanager
def firewalld(namespace: str, debian: str):
    shell = machine(namespace, debian)
    shell("mkdir -p /run/dbus")
    with shell.daemon("dbus-daemon", "--system", "--nofork", "--nopidfile", "--nosyslog"):
        wait_until("D-Bus", PATIENCE, (shell.root / "run/dbus/system_bus_socket").exists)
        with shell.daemon("firewalld", "--nofork", "--nopid", "--log-target", "console"):
            wait_until("firewalld", PATIENCE, lambda: "running\n" == shell("firewall-cmd --state || true"), 0.5)
            yield shell
