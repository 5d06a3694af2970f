# SPDX-License-Identifier: Apache-2.0
"""./dev installs: each way to get Conclave runs the README's service, on a Debian 12 with systemd that has neither the
checkout nor a compiler, and only the libraries that docs/INSTALL.md names."""

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator

import pytest
from cluster import TOP, wait_until
from enclosed import enclose
from operating_manual import ENVIRONMENT, TOKEN, Readme
from systemd_host import SystemdHost, bridge, debian_root, package

PACKAGES = TOP / "build" / "packages"
UNITS = "conclave-master conclave-agent"
FIREWALL_FILES = "ls /etc/ufw/applications.d/conclave {0}/conclave-agent.xml {0}/conclave-master.xml"
RPM = "rpm --nodeps"  # Debian's libraries are not in its database


class Host(SystemdHost):
    def sh(self, line: str, status: int = 0) -> str:
        done = self.run(*ENVIRONMENT, "CONCLAVE_WAIT=90s", "bash", "-c", f"cd; exec 2>&1; {line}", timeout=300)
        print(f"{self.name}# {line}\n{done.stdout[-2000:]}")
        assert done.returncode == status
        return done.stdout

    def get(self, suffix: str) -> None:
        (file,) = PACKAGES.glob(f"conclave-*.{suffix}")
        assert f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}" in (PACKAGES / "SHA256SUMS").read_text()
        shutil.copy(file, self.path(f"/root/conclave.{suffix}"))

    def serve(self, before: str = "") -> None:
        """Starts the README's service, and asks each copy."""
        (line,) = (line for line, _ in Readme().session if line.startswith("conclave run --name web"))
        addresses = set(re.findall(r"[\d.]+:3[12]\d{3}\b", self.sh(before + line)))
        assert len(addresses) == 3
        for address in addresses:
            assert "Directory listing" in self.sh(f"curl -sS --retry 60 --retry-delay 1 --retry-connrefused {address}")

    def copies(self) -> set:
        """The processes of that service."""
        found = self.run("sh", "-c", "grep -lzx 'http[.]server' /proc/[0-9]*/cmdline")
        return set(found.stdout.split())

    def processes(self) -> tuple:
        return self.copies(), self.sh(f"systemctl show --value --property=MainPID {UNITS}")

    def is_rid_of_it(self) -> None:
        wait_until("the copies have ended", 60, lambda: not self.copies(), 0.3)
        self.sh(f"! systemctl is-active {UNITS} && ls /var/lib/conclave/identity /etc/conclave/conclave.conf")
        assert self.sh("find /usr /etc/systemd -name '*conclave*'") == ""


@pytest.fixture(scope="module")
def root() -> str:
    bridge("10.0.0.1")
    return debian_root("rpm")


@pytest.fixture
def hosts(root: str, tmp_path: pathlib.Path) -> Iterator:
    """Gives a function that starts one more host."""
    started = []

    def start() -> Host:
        number = len(started) + 1
        started.append(Host(tmp_path, root, f"host{number}", address=f"10.0.0.{number}"))
        started[-1].start()
        return started[-1]

    yield start
    for host in started:
        host.power_cut()


def test_the_deb(hosts) -> None:
    host = hosts()
    host.get("deb")
    host.sh("apt-get install -y ./conclave.deb && conclave init")
    host.sh(FIREWALL_FILES.format("/usr/lib/firewalld/services"))
    host.serve()


def test_the_rpm_is_installed_upgraded_and_erased(hosts) -> None:
    one, two = hosts(), hosts()
    one.get("rpm")
    needs = one.sh("rpm --query --requires --package conclave.rpm").splitlines()
    assert {"libc.so.6(GLIBC_2.34)(64bit)", "libcurl.so.4()(64bit)", "libarchive.so.13()(64bit)"} <= set(needs)
    provides = one.sh("rpm --query --provides --package conclave.rpm").splitlines()
    assert {need for need in needs if "conclave" in need} <= set(provides)
    assert "Next: 'conclave init'" in one.sh(f"{RPM} --install conclave.rpm && {RPM} --verify conclave")
    one.sh(FIREWALL_FILES.format("/usr/lib/firewalld/services"))
    token = TOKEN.search(one.sh("conclave init"))[1]
    two.get("rpm")
    assert "is master 2" in two.sh(f"CONCLAVE_JOIN='10.0.0.1 {token}' {RPM} --install conclave.rpm")
    one.serve()

    before = one.processes()
    assert before[0]
    package(one.path("/root/next.rpm"), str(TOP / "build/release/conclave"), "99")
    assert "was not restarted" in one.sh(f"{RPM} --upgrade next.rpm")
    assert "conclave-99-1" in one.sh(f"rpm --query conclave && systemctl is-enabled {UNITS}")
    assert one.processes() == before

    one.sh(f"{RPM} --erase conclave")
    one.is_rid_of_it()


def test_the_tarball_runs_where_it_is_unpacked(hosts) -> None:
    host = hosts()
    host.get("tar.gz")
    host.sh("tar -xf conclave.tar.gz && conclave/bin/conclave dev up")
    host.serve("PATH=~/conclave/bin:$PATH; ")


def test_the_tarball_is_installed_upgraded_and_removed(hosts) -> None:
    host = hosts()
    host.get("tar.gz")
    host.sh("tar -xf conclave.tar.gz")
    assert "as root" in host.sh("cp -r conclave /srv && runuser -u nobody /srv/conclave/install.sh", 1)
    host.sh("conclave/install.sh && conclave init")
    host.sh(FIREWALL_FILES.format("/etc/firewalld/services"))
    host.sh("cd /usr/local/lib/conclave/mesos && test -L mesos-agent && ./mesos-agent --version")
    host.serve()

    before = host.processes()
    assert before[0]
    host.sh("cd /usr/local; touch share/conclave/former; echo share/conclave/former >>lib/conclave/files")
    assert "was not restarted" in host.sh("conclave/install.sh && test ! -e /usr/local/share/conclave/former")
    assert host.processes() == before

    host.sh("/usr/local/lib/conclave/uninstall.sh")
    host.is_rid_of_it()


def test_the_build_from_a_git_url(hosts) -> None:
    host = hosts()
    subprocess.run(["cp", "-r", f"{os.environ['CONCLAVE_FROM_GIT']}/.", host.path("/usr/local")], check=True)
    host.sh("conclave dev up")
    host.serve()


if __name__ == "__main__":
    debian_root("rpm")  # The first call needs the network.
    enclose()
    sys.exit(pytest.main([__file__, "-v", "-p", "no:cacheprovider", *sys.argv[1:]]))
