# SPDX-License-Identifier: Apache-2.0
"""./dev installs no services, and --help installs and builds nothing. Scripts stand in for apt and the compilers."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]
COMMANDS = re.findall(r"^(sim \|.*)\) ;;", (TOP / "dev").read_text(), re.M)[0].split(" | ")
SETS = re.findall(r"^    (\w+)[ )]", (TOP / "tools/dev/deps.sh").read_text().partition("esac")[0].partition(" in\n")[2],
                  re.M)
SERVICES = {"docker-registry", "etcd-server", "iperf3", "keepalived", "man-db", "munge", "podman", "slurm-client",
            "slurmctld", "slurmd", "openssh-server"}


@pytest.fixture
def dev(tmp_path):
    """Runs a copy of ./dev on a machine without packages. Returns its output and the calls of the stand-ins."""
    top, programs, calls = tmp_path / "top", tmp_path / "bin", tmp_path / "calls"
    top.mkdir()
    programs.mkdir()
    shutil.copy(TOP / "dev", top)
    for name in "tools", "tests", "examples":
        (top / name).symlink_to(TOP / name)

    def run(*words, apt="exit 1"):
        scripts = {"dpkg-query": "exit 1", "apt-cache": "", "sudo": 'exec "$@"', "cmake": "exit 1", "apt-get": apt}
        for name, script in scripts.items():
            (programs / name).write_text(f'#!/bin/sh\necho {name} "$@" >>"{calls}"\n{script}\n')
            (programs / name).chmod(0o755)
        calls.write_text("")
        variables = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(tmp_path)}
        output = subprocess.check_output([top / "dev", *words], env=variables, text=True)
        return output, calls.read_text()

    return run


@pytest.mark.parametrize("command", [*COMMANDS, "test integration", "containers shop", "containers tunnel"])
def test_help_only_prints(dev, command):
    output, calls = dev(*command.split(), "--help")
    assert output.lower().startswith("usage:") and command.split()[0] in output
    assert calls == ""


def test_packages_with_services_are_unpacked_and_only_their_libraries_are_installed(dev, tmp_path):
    (tmp_path / "sample/DEBIAN").mkdir(parents=True)
    (tmp_path / "sample/DEBIAN/control").write_text(
        "Package: sample\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n"
        "Depends: libfirst1 (>= 1), munge, libsecond2 | libother\n")
    subprocess.run(["dpkg-deb", "--nocheck", "--build", tmp_path / "sample", tmp_path / "sample.deb"], check=True)
    apt = f'case "$*" in *" download "*) cp "{tmp_path}/sample.deb" . ;; esac'
    _, calls = dev("deps", *(name for name in SETS if name != "build"), apt=apt)      # That set may fetch libraft.
    installed = set(" ".join(re.findall(r"^apt-get .* install (.*)", calls, re.M)).split())
    assert {"crun", "libfirst1", "libsecond2"} <= installed and not installed & {*SERVICES, "libother"}
    assert {path.name for path in tmp_path.glob(".cache/conclave/unpacked-*/*")} == SERVICES
    assert " download " not in dev("deps", "slurm", apt=apt)[1]
