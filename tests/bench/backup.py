#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares backups with plain restic on the same data and server, and measures the leader with many volumes.

  backup       `conclave backup run` on three installed hosts may take 1.5 times as long as `restic backup`.
  incremental  After a contiguous 1% is rewritten, the hosts must send less than 5% of the data to the server.
  restore      `init --restore`, two joins and `backup restore --missing`, until the service runs again, may take
               1.5 times as long as `restic restore`, plus 60 seconds.
  leader       No turn of the state thread may take 50 ms of CPU time while mock agents back up all volumes twice.

With --against, it instead measures the snapshot pause and the backup time in turns with a release. Neither median may
be over 10% worse.

The data is random, and both repositories exist beforehand. Each result is a line of JSON. The exit status is 1 if a
result exceeds its bound. This needs root."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import releases
from backup_against import await_idle, compare_with_release
from backup_targets import S3, Directory, Sftp, Target, fast_restic, seaweedfs
from changing_host import stack_host_root
from mock_backup_agent import MockBackupAgent
from systemd_host import BRIDGE
from testbed import ANY, Testbed, installed, isolate, until
from testbed.installed import OUTSIDE, Installed, InstalledMachine
from turn_meter import TurnMeter

PARTS = "backup", "incremental", "restore", "leader"
TARGETS = {"s3": S3, "sftp": Sftp}
TIME_RATIO, RESTORE_ALLOWANCE_S, UPLOAD_PERCENT, TURN_MS = 1.5, 60, 5, 50
RELEASE_RATIO = 1.1
HOSTS, FILES, MOCK_AGENTS = 3, 8, 16
TIMEOUT_S = 900
STACK = """
services:
  db: {image: IMAGE, command: sleep 9000, stop_signal: SIGKILL, volumes: ['data:/data']}
volumes: {data: {}}
"""


@dataclasses.dataclass(frozen=True)
class Figure:
    metric: str
    value: float
    bound: float
    details: dict[str, float]


def seconds_of(work: Callable[[], object]) -> float:
    os.sync()  # Otherwise this measurement would pay for the writes of the previous one.
    began = time.monotonic()
    work()
    return time.monotonic() - began


def bytes_from_hosts() -> int:
    """The bridge counts only what it delivers to its own address, where the server and the client run."""
    return int(re.findall(rf"\b{BRIDGE}:\s*(\d+)", Path("/proc/self/net/dev").read_text())[0])


class Comparison:
    def __init__(self, bed: Testbed, target: Target, size: int):
        assert isinstance(bed.hosts, Installed)
        self.bed, self.hosts, self.target, self.size = bed, bed.hosts, target, size
        for host in self.hosts.machines:
            host.run(f"ln -sf {bed.where}/restic /usr/bin/restic")
        bed.up("bench", STACK, "--wait", "2m")
        bed.cli("backup", "setup", target.url, *target.flags, "--no-run", **target.env)
        bed.cli("backup", "run")
        self.key, self.data = bed.must("backup", "key").strip(), self._volume()
        self._restic("init")
        for number in range(FILES):
            (self.data / f"file-{number}").write_bytes(os.urandom(size // FILES))

    def _volume(self) -> Path:
        hosts = [self.bed.where / host.name for host in self.hosts.machines]
        [found] = [path for host in hosts for path in host.glob("work/volumes/*/bench_data")]
        return found

    def _restic(self, *words: object) -> None:
        self.target.restic(self.key, "plain", "--quiet", *words)

    def backup(self) -> Figure:
        await_idle()
        plain = seconds_of(lambda: self._restic("backup", self.data))
        before = bytes_from_hosts()
        ours = seconds_of(lambda: self.bed.cli("backup", "run"))
        assert bytes_from_hosts() - before >= self.size, "the backup did not upload the data"
        return Figure("backup_ratio", ours / plain, TIME_RATIO, {"conclave_s": ours, "restic_s": plain})

    def incremental(self) -> Figure:
        with (self.data / "file-0").open("r+b") as file:
            file.seek(self.size // FILES // 3)
            file.write(os.urandom(self.size // 100))
        await_idle()
        before = bytes_from_hosts()
        seconds = seconds_of(lambda: self.bed.cli("backup", "run"))
        await_idle()
        percent = 100 * (bytes_from_hosts() - before) / self.size
        assert percent >= 1, "the backup did not upload the change"
        return Figure("uploaded_percent", percent, UPLOAD_PERCENT, {"conclave_s": seconds})

    def _replace_hosts(self) -> None:
        layout = dataclasses.replace(self.hosts.layout, masters=2 * HOSTS, agents=2 * HOSTS)
        self.hosts.masters = self.hosts.machines
        while self.hosts.machines:
            self.hosts.machines.pop().remove()
        for number in range(HOSTS + 1, 2 * HOSTS + 1):
            host = InstalledMachine(layout, stack_host_root(), number)
            self.hosts.machines.append(host)
            host.power_on()
            host.run("systemd-sysusers conclave.conf; systemd-tmpfiles --create conclave.conf")
            host.run(f"ln -sf {self.bed.where}/restic /usr/bin/restic")

    def _restore_cluster(self) -> None:
        first, *others = self.hosts.machines
        variables = [f"{name}={value}" for name, value in self.target.env.items()]
        init = shlex.join(["env", *variables, "conclave", "init", "--restore", self.target.url, *self.target.flags])
        joins = re.findall(r"^ *(conclave join .*)", first.run(f"echo {self.key} | {init}"), re.M)
        for host, join in zip(others, joins, strict=True):
            host.run(join)
        self.bed.cli("backup", "restore", "--missing", "--yes")
        self.bed.shell("bench-db", "test -s /data/file-0")

    def restore(self) -> Figure:
        self._replace_hosts()
        plain = seconds_of(lambda: self._restic("restore", "latest", "--target", self.bed.where / "plain"))
        shutil.rmtree(self.bed.where / "plain")
        ours = seconds_of(self._restore_cluster)
        subprocess.run(["diff", "--recursive", self.data, self._volume()], check=True)
        return Figure("restore_s", ours, TIME_RATIO * plain + RESTORE_ALLOWANCE_S, {"restic_s": plain})


def compare(where: Path, options: argparse.Namespace, await_quiet: Callable[[], None]) -> Iterator[Figure]:
    where.mkdir()
    shutil.copy("/usr/bin/restic", where)
    flags = "--work-dir", str(OUTSIDE / "work")  # The hosts' own disks are in memory.
    with (
        Testbed(where, HOSTS, HOSTS, tls=True, images=True, hosts=Installed, agent_flags=flags) as bed,
        TARGETS[options.target](where / "storage", Installed.own_address) as target,
    ):
        bed.command_timeout = TIMEOUT_S
        comparison = Comparison(bed, target, options.size)
        await_quiet()
        backup = comparison.backup()
        if "backup" in options.parts:
            yield backup
        if "incremental" in options.parts:
            yield comparison.incremental()
        if "restore" in options.parts:
            yield comparison.restore()
    for directory in where / "storage", *where.glob("h?/work"):
        shutil.rmtree(directory)


def load_leader(where: Path, volumes: int) -> Figure:
    bed, target = Testbed(where / "cluster", agents=0), Directory(where / "storage")
    master, bed.command_timeout = bed.masters[0], TIMEOUT_S
    master.arguments[:0] = ["env", f"PATH={fast_restic(where / 'bin')}:{os.environ['PATH']}"]
    meter, turns = TurnMeter(master), {}
    agents = [
        MockBackupAgent(n + 1, master.host, f"team-{n}", len(range(n, volumes, MOCK_AGENTS)))
        for n in range(MOCK_AGENTS)
    ]

    @contextlib.contextmanager
    def measured(step: str) -> Iterator[None]:
        meter.clear()
        yield
        turns[f"{step}_ms"] = meter.read().longest_ms

    with bed, contextlib.ExitStack() as running:
        for agent in agents:
            running.callback(agent.stop)
            agent.start()
        until("all volumes are listed", lambda: len(bed.json("volume", "ls").get("volumes", [])) == volumes)
        with measured("first_run"):
            retention = "--keep-last=1", "--keep-daily=0", "--keep-weekly=0", "--keep-monthly=0"
            bed.cli("backup", "setup", target.url, "--no-run", *retention)
            bed.cli("backup", "run")
        with measured("run_and_prune"):
            bed.cli("backup", "run")
            until("all roles are pruned", lambda: sum(agent.prunes for agent in agents) >= min(MOCK_AGENTS, volumes))
        assert sum(len(agent.uploads) for agent in agents) >= 2 * volumes
        with measured("reads"):
            assert int(bed.json("backup", "ls")["backups"][0]["volumes"]) == volumes
            bed.cli("backup", "status")
            bed.cli("volume", "history")
            bed.cli("status", status=ANY)
            bed.api("GET", "/metrics", status=200)
        with measured("recovery_plan"):
            running.close()
            until("all volumes are lost", lambda: len(bed.get("backups/recovery")["volumes"]) >= min(volumes, 2000))
    return Figure("leader_turn_ms", max(turns.values()), TURN_MS, {"volumes": volumes, **turns})


def measure(where: Path, options: argparse.Namespace) -> Iterator[Figure]:
    """The leader's figure is CPU time, so that part can run while the hosts are being set up."""
    if options.against:
        for metric, ratio, details in compare_with_release(where, options.against, options.size, options.rounds):
            yield Figure(metric, ratio, RELEASE_RATIO, details)
        return
    with concurrent.futures.ThreadPoolExecutor() as pool:
        leader = pool.submit(load_leader, where / "leader", options.volumes) if "leader" in options.parts else None
        if set(options.parts) - {"leader"}:
            yield from compare(where / "site", options, pool.shutdown)
        if leader:
            yield leader.result()


def size_in_bytes(text: str) -> int:
    if not (found := re.fullmatch(r"([1-9]\d*)([MG])B?", text.upper())):
        raise argparse.ArgumentTypeError(f"invalid size '{text}': use a value such as 200M or 2G")
    return int(found[1]) << {"M": 20, "G": 30}[found[2]]


def main() -> int:
    parser = argparse.ArgumentParser("./dev bench backup", None, __doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("parts", nargs="*", default=PARTS, metavar="PART", help="the parts to run (default: all)")
    parser.add_argument("--size", type=size_in_bytes, help="the size of the data (default: 2G; with --against, 100M)")
    parser.add_argument("--against", metavar="BINARY|COMMIT", help="compare with this program or release instead")
    parser.add_argument("--rounds", type=int, default=5, help="backups of each program, with --against (default: 5)")
    parser.add_argument("--target", choices=TARGETS, default="s3", help="the kind of server (default: s3)")
    parser.add_argument("--volumes", type=int, default=1000, help="the leader's number of volumes (default: 1000)")
    parser.add_argument("--json", action="store_true", help="has no effect, because the output is always JSON")
    options = parser.parse_args()
    if set(options.parts) - set(PARTS):
        parser.error(f"invalid part: choose from {', '.join(PARTS)}")
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    options.size = options.size or size_in_bytes("100M" if options.against else "2G")
    if options.against:
        options.against = releases.named(options.against)
    else:
        seaweedfs()
        installed.prepare()
    failed = False
    for figure in measure(isolate("bench-backup"), options):
        numbers = {"value": figure.value, "bound": figure.bound, **figure.details}
        row = {"bench": "backup", "metric": figure.metric, "passed": figure.value < figure.bound}
        print(json.dumps(row | {name: round(value, 2) for name, value in numbers.items()}), flush=True)
        failed |= not row["passed"]
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
