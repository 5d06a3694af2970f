#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every command works while the user can reach any one master. Needs root.

Three hosts are set up with `init` and `join`. The test's own network namespace is the user's laptop."""

import contextlib
import functools
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import command_cases as cases
from changing_host import PATIENCE, stack_host_root
from claims import need_root, run
from cluster import BINARY, TOP
from enclosed import enclose
from images import tool
from run_cli import run_cli
from testbed import Testbed
from testbed.packaged import Packaged

WHERE = TOP / "build" / "every-command-run"
SLURM = re.findall(r'\{"(s\w+)", \w+_main', (TOP / "src/cli/slurm_commands/commands.c").read_text())
# No step needs an election, and a busy machine must not cause one.
SETTINGS = "[master]\nelection-ms = 60000\n[agent]\nresources = cpus:8;mem:8192\n"
# A stalled machine can exceed any timeout. A command that lacks a route fails in every attempt.
STALLED, ATTEMPTS = "no leader|cannot reach any master|Timeout was reached", 3
# The laptop reaches the hosts only at 192.0.2.x. Packets to their own addresses vanish.
PRIVATE_NETWORK = """
table ip laptop {
    chain private {
        type filter hook postrouting priority 0
        ip saddr 10.0.0.254 ct original ip daddr 10.0.0.0/24 drop
    }
    chain public {
        type nat hook output priority -100
        dnat to ip daddr map { 192.0.2.1 : 10.0.0.1, 192.0.2.2 : 10.0.0.2, 192.0.2.3 : 10.0.0.3 }
    }
}
"""


def story_run(name: str, lines: str, variables: dict) -> list:
    """Returns the failures."""
    directory, failures = WHERE / f"{name}{variables['N']}", []
    directory.mkdir()
    (directory / "compose.yaml").write_text(cases.COMPOSE_FILE)
    environment = {**os.environ, **variables, "PORT": f"80{variables['N']}{int(name == 'compose')}"}
    for line in lines.strip().splitlines():
        command, _, expected = line.strip().partition(" => ")
        status, _, pattern = (expected or "0").partition(" ")
        began = time.monotonic()
        shell = ["timeout", str(PATIENCE), "bash", "-c", f"exec 2>&1 </dev/null; {cases.FUNCTIONS} {command}"]
        for _ in range(ATTEMPTS):
            done = subprocess.run(shell, cwd=directory, env=environment, stdout=subprocess.PIPE, check=False)
            output = re.sub(r"cv\w_\S+", "TOKEN", done.stdout.decode(errors="replace"))
            sys.stdout.write(f"{time.monotonic() - began:5.1f} s  {command}\n")
            passed = done.returncode == int(status) and re.search(pattern, output)
            if passed or not re.search(STALLED, output):
                break
            sys.stdout.write(f"stalled: {output[-200:]}\n")
        if not passed:
            failures.append(f"{line.strip()}: exit status {done.returncode}: {output[-500:]}")
    return failures


class LaptopTestbed(Testbed):
    """Three masters, and a laptop on which ada logs in."""

    def __init__(self, root: str):
        hosts = functools.partial(Packaged, root=root, names=["host1", "host2", "host3"], settings=SETTINGS)
        super().__init__(WHERE, masters=3, agents=3, hosts=hosts)
        self.logins = 0

    def start(self) -> None:
        super().start()
        self.ca_hash = re.findall(r"--ca-hash (\w+)", self.machines[0].sh("conclave user add ada admin >token"))[0]
        (WHERE / "bin").mkdir()
        for name in "conclave", *SLURM:
            (WHERE / "bin" / name).symlink_to(BINARY)

    def third_leads(self) -> None:
        def leads() -> bool:
            self.machines[2].sh("conclave members transfer 3", None)
            return self.machines[2].query("members ls").get("leader") == 3

        self.until("master 3 leads", leads, pause=0.5)

    def login(self, addresses: str) -> dict:
        """Returns the environment of a new account on the laptop."""
        self.logins += 1
        variables = {
            "N": str(self.logins),
            "ENTRY": addresses,
            "HASH": self.ca_hash,
            "XDG_CONFIG_HOME": str(WHERE / f"config{self.logins}"),
            "CONCLAVE_RUN_DIR": "",
            "PATH": f"{WHERE}/bin:{os.environ['PATH']}",
            "USER": "root",
            "no_proxy": "*",
        }
        token = self.machines[0].path("/root/token").read_text()
        run_cli("login", addresses, "--ca-hash", self.ca_hash, stdin=token, variables=variables)
        return variables

    @contextlib.contextmanager
    def tunnel(self):
        """Forwards localhost:15050 to the second master."""
        host, key = self.machines[1], WHERE / "key"
        tool("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        host.sh(f"mkdir -p .ssh; echo '{key.with_suffix('.pub').read_text()}' >.ssh/authorized_keys")
        host.sh("ssh-keygen -A; systemctl start ssh")
        options = ["-F", "none", "-i", key, "-oIdentityAgent=none", "-oStrictHostKeyChecking=accept-new"]
        options += [f"-oUserKnownHostsFile={WHERE}/known_hosts", "-oBatchMode=yes", "-q"]
        with subprocess.Popen(["ssh", *options, "-N", "-L", "15050:10.0.0.2:5050", "root@192.0.2.2"]) as ssh:
            try:
                self.until("the tunnel", lambda: socket.create_connection(("127.0.0.1", 15050))).close()
                yield "localhost:15050"
            finally:
                ssh.terminate()


@contextlib.contextmanager
def private_network():
    tool("ip", "route", "replace", "192.0.2.0/24", "dev", "hosts")
    subprocess.run(["nft", "-f", "-"], input=PRIVATE_NETWORK, text=True, check=True)
    try:
        yield
    finally:
        tool("nft", "delete", "table", "ip", "laptop")


def stories_run(variables: dict, *phases: dict) -> None:
    failures = []
    for stories in phases:
        with ThreadPoolExecutor(len(stories)) as pool:
            for found in pool.map(lambda story: story_run(*story, variables), stories.items()):
                failures += found
    assert not failures, "\n".join(failures)


def every_command_has_a_case(_: LaptopTestbed) -> None:
    commands = set(re.findall(r"^  ([a-z-]+(?: [a-z-]+)?)  +\S", run_cli("--help").stdout, re.M))
    exempt = {name.strip() for name in f"{cases.OFFLINE},{cases.ON_HOSTS}".split(",")}
    assert len(commands) > 100 and SLURM and exempt <= commands, f"unknown commands: {exempt - commands}"
    for inspections in cases.INSPECT_FROZEN, cases.INSPECT_TUNNEL:
        text = "\n".join({**cases.CONCURRENT, **cases.DISRUPTIVE, **inspections}.values())
        typed = [*(f"conclave {name}" for name in commands - exempt), *SLURM]
        missing = [name for name in typed if not re.search(rf"\b{name}(?![\w-])", text)]
        assert not missing, f"add these commands to command_cases.py: {missing}"


def through_a_tunnel_to_one_follower(site: LaptopTestbed) -> None:
    site.third_leads()
    with private_network(), site.tunnel() as address:
        stories_run(site.login(address), cases.CONCURRENT, cases.INSPECT_TUNNEL, cases.DISRUPTIVE)


def with_a_frozen_first_master(site: LaptopTestbed) -> None:
    site.third_leads()
    variables, first = site.login("10.0.0.1,10.0.0.2"), site.machines[0]
    first.sh("systemctl service-watchdogs no; systemctl kill --signal=STOP conclave-master")
    try:
        stories_run(variables, cases.CONCURRENT, cases.INSPECT_FROZEN, cases.DISRUPTIVE)
    finally:
        first.sh("systemctl kill --signal=CONT conclave-master")


def through_public_addresses(site: LaptopTestbed) -> None:
    with private_network():
        stories_run(site.login("192.0.2.2,192.0.2.3"), cases.PUBLIC_ADDRESSES)


def main() -> int:
    need_root("every_command", "hosts of its own")
    root = stack_host_root()
    enclose()
    shutil.rmtree(WHERE, ignore_errors=True)
    steps = (
        every_command_has_a_case,
        through_a_tunnel_to_one_follower,
        with_a_frozen_first_master,
        through_public_addresses,
    )
    with LaptopTestbed(root) as site:
        return run([(step.__name__, lambda step=step: step(site)) for step in steps])


if __name__ == "__main__":
    sys.exit(main())
