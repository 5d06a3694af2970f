# SPDX-License-Identifier: Apache-2.0
"""Nomad as a peer: three servers and three clients on loopback, without TLS and without access control.

Tasks run under raw_exec, its lightest driver, which isolates less than Conclave does. Their output is kept in files, as
in Conclave. They are spread over the clients, so that all three work. The timers are the defaults, which are the
shortest that raft_multiplier allows. Whatever would ask another host is off: the update check, the fingerprinters of
clouds, and the search for Consul and Vault."""
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

from figures import talk
from machine import CannotMeasure
from schedulers import COPIES_MAX, COPY_MB, Scheduler, ask

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import Timeout, wait_until
from enclosed import INSIDE, make_group

VERSION = "1.11.3"
SERVERS = [f"127.0.1.{number}" for number in (11, 12, 13)]
CLIENTS = [f"127.0.1.{number}" for number in (21, 22, 23)]
HTTP_PORT = 4646
COPY_MHZ = 20

SERVER = {"server": {"enabled": True, "bootstrap_expect": len(SERVERS),
                     "server_join": {"retry_join": SERVERS, "retry_interval": "1s"},
                     "default_scheduler_config": {"scheduler_algorithm": "spread"}}}
CLIENT = {"client": {"enabled": True, "servers": SERVERS, "network_interface": "lo",
                     "cpu_total_compute": COPY_MHZ * COPIES_MAX, "memory_total_mb": COPY_MB * COPIES_MAX,
                     "options": {"driver.allowlist": "raw_exec",
                                 "fingerprint.denylist": "env_aws,env_azure,env_digitalocean,env_gce,consul,vault"}},
          "plugin": {"raw_exec": {"config": {"enabled": True}}}}
EVERY_NODE = {"disable_update_check": True,
              "consul": {"auto_advertise": False, "client_auto_join": False, "server_auto_join": False}}


def install() -> str:
    """The path of the pinned Nomad. It is fetched from conda-forge once, and kept below ~/.cache."""
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    prefix = cache / "conclave" / f"nomad-{VERSION}"
    if not (prefix / "installed").exists():
        if not shutil.which("micromamba"):
            raise CannotMeasure("Nomad is fetched with micromamba, which is not on PATH: install it, or give --nomad")
        talk(f"installing Nomad {VERSION} into {prefix}")
        shutil.rmtree(prefix, ignore_errors=True)
        create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix), "--override-channels",
                  "--channel", "conda-forge", f"nomad=={VERSION}"]
        if subprocess.run(create, stdout=sys.stderr, check=False).returncode:
            raise CannotMeasure(f"micromamba could not install Nomad {VERSION}: name a program with --nomad")
        (prefix / "installed").touch()
    return str(prefix / "bin" / "nomad")


def _confinement() -> list[str]:
    """The words before a command that give it mounts of its own, with groups of this run as the top control groups.

    Nomad makes its groups at the top of each hierarchy, and mounts a directory for each task. It would leave both."""
    mounts = []
    for parent in os.environ[INSIDE].split():
        group = pathlib.Path(parent, "nomad")
        if not group.exists():
            make_group(group)
        top = next(path for path in group.parents if path.is_mount())
        mounts.append(shlex.join(["mount", "--bind", str(group), str(top)]))
    return ["unshare", "--mount", "sh", "-ec", "; ".join([*mounts, 'exec "$@"']), "sh"]


class Nomad(Scheduler):
    name = "nomad"

    def __init__(self, program: str) -> None:
        self._program = program
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        try:
            self.version = subprocess.check_output([program, "version"], text=True).split()[1].removeprefix("v")
        except (OSError, IndexError, subprocess.CalledProcessError) as error:
            raise CannotMeasure(f"{program} does not run as Nomad: {error}") from error

    def _spawn(self, host: str) -> None:
        with open(self._directory / f"{host}.log", "ab") as log:
            self._processes[host] = subprocess.Popen(
                [*_confinement(), self._program, "agent", "-config", self._directory / f"{host}.json"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def start(self, directory: pathlib.Path) -> None:
        self._directory = directory
        for host in SERVERS + CLIENTS:
            config = {"name": host.replace(".", "-"), "data_dir": str(directory / host), "bind_addr": host,
                      "advertise": {"http": host, "rpc": host, "serf": host},
                      **EVERY_NODE, **(SERVER if host in SERVERS else CLIENT)}
            (directory / f"{host}.json").write_text(json.dumps(config))
            self._spawn(host)
        try:
            wait_until("three voters and three ready clients of Nomad", 120, lambda: self._ready(directory), 0.2)
        except Timeout as error:
            raise CannotMeasure(str(error)) from error

    def _ready(self, directory: pathlib.Path) -> bool:
        for host, process in self._processes.items():
            if process.poll() is not None:
                raise CannotMeasure(f"Nomad at {host} has ended:\n{(directory / f'{host}.log').read_text()[-2000:]}")
        nodes = ask(f"{SERVERS[0]}:{HTTP_PORT}", "GET", "/v1/nodes")
        ready = sum(node["Status"] == "ready" and node["Drivers"]["raw_exec"]["Healthy"] for node in nodes)
        return ready == len(CLIENTS) and sum(server["Voter"] for server in self._servers()) == len(SERVERS)

    @staticmethod
    def _servers() -> list[dict]:
        return ask(f"{SERVERS[0]}:{HTTP_PORT}", "GET", "/v1/operator/raft/configuration")["Servers"]

    def masters(self) -> dict[str, int]:
        ordered = sorted(self._servers(), key=lambda server: not server["Leader"])
        hosts = [server["Address"].partition(":")[0] for server in ordered]
        return {f"{host}:{HTTP_PORT}": self._processes[host].pid for host in hosts}

    def restart(self, master: str) -> None:
        host = master.partition(":")[0]
        self._processes[host].wait()
        self._spawn(host)
        wait_until(f"a healthy Nomad cluster with {master}", 120, lambda: self._is_healthy(master), 0.2)

    @staticmethod
    def _is_healthy(server: str) -> bool:
        """The server forwards the request to the leader, so a response also proves that it knows the leader."""
        servers = ask(server, "GET", "/v1/operator/autopilot/health")["Servers"]
        voters = [one for one in servers if one["Healthy"] and one["Voter"]]
        # Autopilot also calls a server healthy that is 250 entries behind, but such a server cannot win an election.
        return len(voters) == len(SERVERS) and len({one["LastIndex"] for one in voters}) == 1

    def submit(self, master: str, name: str, command: list[str], copies: int, timeout_s: float) -> None:
        task = {"Name": name, "Driver": "raw_exec", "Config": {"command": command[0], "args": command[1:]},
                "Resources": {"CPU": COPY_MHZ, "MemoryMB": COPY_MB}, "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1}}
        group = {"Name": name, "Count": copies, "EphemeralDisk": {"SizeMB": 10}, "Tasks": [task]}
        ask(master, "POST", "/v1/jobs", {"Job": {"ID": name, "Type": "service", "TaskGroups": [group]}}, timeout_s)
