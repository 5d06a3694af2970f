# SPDX-License-Identifier: Apache-2.0
"""The swarm benchmark: Conclave, Docker Swarm and Kubernetes deploy the same services, on new clusters in each run.

Conclave and Swarm read the same Compose files, and Kubernetes gets the equivalent Deployments.

Every container runs `sleep` with an argument that identifies its service and version. Containers are counted in /proc,
so no time depends on a cluster's own report. Each clock starts before the deploy command or the power cut.

update: a service with 6 replicas gets a new command. The clock stops when all 6 new containers run. This is measured
with the default update settings, and with `monitor: 0s`. Kubernetes has no such period, so its two updates are alike.

start: a new stack has 60 replicas. By then, every host has the image.

memory: the total proportional set size (PSS) of all daemons and per-container helpers, 5 s after that start. The 6
replicas still run. The workload and the kernel's memory are not counted.

power-cut: a stack with one replica and `x-failover: true` is added, and its host loses power. The clocks stop when
that replica runs again, and when all 6 replicas of the first stack do. That stack has no Conclave key. A
run in which the host has none of the 6 replicas yields only the first figure.

`--cases` selects among update, start (with memory) and power-cut, and `--peers` among swarm and kubernetes.

Timers dominate the updates and the power cut, so Conclave and Swarm perform those at the same time. The start is
limited by the CPUs, so one cluster is idle while the other starts its containers. Kubernetes runs alone after them,
because it uses a noticeable share of the CPUs even when idle.

Services use DNS round-robin, so that Swarm needs no IPVS in the kernel. They stop with SIGKILL, because `sleep` ignores
SIGTERM as process 1 of a Docker container. The run has its own namespaces and control groups, so it requires root."""

import argparse
import collections
import contextlib
import fnmatch
import itertools
import multiprocessing.pool
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Collection

import bridged_hosts
import offspring
import orchestrator_kubernetes
from figures import Printer, talk
from machine import CannotMeasure, CgroupMeter, wait_for_quiet
from orchestrator_conclave import Conclave
from orchestrator_kubernetes import Kubernetes
from orchestrator_swarm import Swarm
from orchestrators import Orchestrator, Version

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import docker_engine
from cluster import Timeout, wait_until
from enclosed import cpu_weight_set, enclose, groups

FEW, MANY = 6, 60
LIMIT_S = 600  # Kubernetes replaces the pods of a lost node after about 350 s.
MEMORY_DELAY_S = 5
CASES = ("update", "start", "power-cut")
PEERS = {"swarm": Swarm, "kubernetes": Kubernetes}
METRICS = {
    "start_s": "s",
    "memory_mb": "MB",
    "update_s": "s",
    "update_no_monitor_s": "s",
    "power_cut_replicas_s": "s",
    "power_cut_single_s": "s",
}
Series = dict[tuple[str, str], list[float]]  # the value of each run, by system and metric

FIRST = Version(1, "few", FEW)
UPDATED = Version(2, "few", FEW)
UNMONITORED = Version(3, "few", FEW, deploy="update_config: {monitor: 0s}")
LARGE = Version(4, "many", MANY)
SINGLE = Version(5, "single", 1, top="x-failover: true")


class Run:
    """The measurements on one running cluster. `sleep_base` distinguishes its containers from the other cluster's."""

    def __init__(self, system: Orchestrator, directory: pathlib.Path, sleep_base: int) -> None:
        self._system, self._directory, self._sleep_base = system, directory, sleep_base
        self._few = FIRST  # the current version of that stack
        self.figures: dict[str, float] = {}

    def deploy_first(self) -> None:
        self._deploy(FIRST)
        self._await_settled(FIRST)

    def measure_updates(self) -> None:
        for metric, old, new in ("update_s", FIRST, UPDATED), ("update_no_monitor_s", UPDATED, UNMONITORED):
            self.figures[metric] = self._deploy(new)
            self._await_count(old, 0, time.monotonic())
            self._await_settled(new)
            self._few = new

    def measure_start(self) -> None:
        wait_for_quiet([], timeout_s=3)
        meter = CgroupMeter([*groups(), *self._system.outside_cgroups()])
        self.figures["start_s"] = self._deploy(LARGE)
        self.figures["other_cpu"] = meter.stop()
        time.sleep(MEMORY_DELAY_S)
        self.figures["memory_mb"] = self._memory_mb()
        self._system.remove(LARGE.stack, self._file(LARGE))
        self._await_count(LARGE, 0, time.monotonic())

    def deploy_single(self) -> None:
        self._deploy(SINGLE)
        self._await_settled(SINGLE)

    def measure_power_cut(self) -> None:
        [host] = [host for host in self._system.hosts if self._containers(SINGLE) & host.pids()]
        lost = host.pids()
        replicas = len(self._containers(self._few) & lost)
        role = "the leader" if host is self._system.leader() else "a follower"
        talk(f"{self._system.name}: cutting the power of {role} with {replicas} of {FEW} replicas")
        awaited = {"power_cut_single_s": SINGLE} | ({"power_cut_replicas_s": self._few} if replicas else {})
        began = time.monotonic()
        host.cut_power()

        def all_are_back() -> bool:
            for metric, version in awaited.items():
                if metric not in self.figures and len(self._containers(version) - lost) >= version.replicas:
                    self.figures[metric] = time.monotonic() - began
            return all(metric in self.figures for metric in awaited)

        wait_until(f"{self._system.name} replaces the lost containers", LIMIT_S, all_are_back, 0.1)

    def _containers(self, version: Version) -> set[int]:
        return offspring.running_in_namespace(["sleep", str(self._sleep_base + version.number)])

    def _file(self, version: Version) -> pathlib.Path:
        file = self._directory / f"{version.stack}.yaml"
        file.write_text(self._system.manifest(version, self._sleep_base + version.number))
        return file

    def _deploy(self, version: Version) -> float:
        file = self._file(version)
        began = time.monotonic()
        self._system.deploy(version.stack, file)
        return self._await_count(version, version.replicas, began)

    def _await_count(self, version: Version, count: int, began: float) -> float:
        """Returns the seconds until the version had that many containers. Slow steps are polled less often."""
        while (found := len(self._containers(version))) != count:
            elapsed = time.monotonic() - began
            if elapsed > LIMIT_S:
                state = f"stack {version.stack} has {found} containers instead of {count}"
                raise CannotMeasure(f"{self._system.name}: {state} after {LIMIT_S} s")
            time.sleep(min(max(0.05, elapsed / 50), 0.2))
        return time.monotonic() - began

    def _await_settled(self, version: Version) -> None:
        what = f"{self._system.name} reports that stack {version.stack} is deployed"
        wait_until(what, LIMIT_S, lambda: self._system.is_settled(version.stack, version.replicas), 0.2)

    def _memory_mb(self) -> float:
        workload = self._containers(self._few) | self._containers(LARGE)
        if len(workload) != FEW + MANY:
            raise CannotMeasure(f"{self._system.name} runs {len(workload)} containers instead of {FEW + MANY}")
        return sum(offspring.pss_bytes(pid) for host in self._system.hosts for pid in host.pids() - workload) / 1e6


def concurrently(step: Callable[[Run], None], runs: list[Run]) -> None:
    with multiprocessing.pool.ThreadPool(len(runs)) as pool:  # Its threads do not delay the exit after Ctrl-C.
        pool.map(step, runs)


def side_by_side(systems: list[Orchestrator], cases: list[str], where: str) -> list[Run]:
    with contextlib.ExitStack() as cleanup:
        runs = []
        for number, system in enumerate(systems, 1):
            directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix=system.name, dir=where)))
            system.start(directory, cleanup)
            for host in system.hosts:
                host.check_isolation()
            runs.append(Run(system, directory, sleep_base=100_000 * number))
        concurrently(Run.deploy_first, runs)
        meter = CgroupMeter([*groups(), *(group for system in systems for group in system.outside_cgroups())])
        if "update" in cases:
            concurrently(Run.measure_updates, runs)
        if "start" in cases:
            for one in runs:
                one.measure_start()
        if "power-cut" in cases:
            concurrently(Run.deploy_single, runs)
            concurrently(Run.measure_power_cut, runs)
        for one in runs:  # Other work matters most during the start, so that value takes precedence.
            one.figures.setdefault("other_cpu", meter.stop())
        return runs


def selected(flag: str, patterns: str, names: Collection[str]) -> list[str]:
    for pattern in patterns.split(","):
        if not fnmatch.filter(names, pattern):
            raise CannotMeasure(f"invalid {flag} '{pattern}': choose from {', '.join(names)}")
    return [name for name in names if any(fnmatch.fnmatch(name, pattern) for pattern in patterns.split(","))]


def measure(systems: list[Orchestrator], cases: list[str], options: argparse.Namespace) -> Series:
    alone = [system for system in systems if isinstance(system, Kubernetes)]
    turns = [[system for system in systems if system not in alone], *([system] for system in alone)]
    series: Series = collections.defaultdict(list)
    for number, group in itertools.product(range(1, (options.rounds or 3) + 1), turns):
        try:
            runs = side_by_side(group, cases, options.dir)
        except (Timeout, AssertionError) as error:  # The test rigs report a failed command as an assertion.
            raise CannotMeasure(str(error)) from error
        for system, one in zip(group, runs, strict=True):
            for metric, value in one.figures.items():
                series[system.name, metric].append(value)
            figures = ", ".join(f"{key} {value:.2f}" for key, value in one.figures.items())
            talk(f"{system.name} run {number}: {figures}")
    return series


def report(systems: list[Orchestrator], series: Series, printer: Printer) -> None:
    for (metric, unit), system in itertools.product(METRICS.items(), systems):
        if not (values := series[system.name, metric]):
            continue
        compared = [peer for peer in PEERS if system.name == "conclave" and series[peer, metric]]
        ratios = {peer: statistics.median(values) / statistics.median(series[peer, metric]) for peer in compared}
        printer.figure(
            metric,
            unit,
            values,
            peer=system.name,
            timers="default",
            ratio=ratios.get("swarm"),
            ratio_kubernetes=round(ratios["kubernetes"], 3) if "kubernetes" in ratios else None,
            other_cpu=max(series[system.name, "other_cpu"]),
            runs=[round(value, 3) for value in values],
            version=system.version,
        )


def run(options: argparse.Namespace, printer: Printer) -> int:
    if os.geteuid() != 0:
        raise CannotMeasure("this benchmark creates namespaces: run it as root")
    if options.only == "etcd":
        raise CannotMeasure("this benchmark does not measure etcd: use --only conclave, or omit --only")
    cases = selected("--cases", options.cases, CASES)
    peers = [] if options.only else selected("--peers", options.peers, PEERS)
    if peers:  # The downloads need the machine's network.
        docker_engine.packages()
    if "kubernetes" in peers:
        try:
            orchestrator_kubernetes.programs()
        except (AssertionError, subprocess.CalledProcessError) as error:
            raise CannotMeasure(f"cannot fetch Kubernetes, which --peers swarm skips: {error}") from error
    enclose()
    cpu_weight_set()
    # Otherwise, conclave up would read the status of this repository to record the commit of each Compose file.
    os.environ["GIT_CEILING_DIRECTORIES"] = options.dir
    bridged_hosts.bridge_create()
    systems = [Conclave(), *(PEERS[peer]() for peer in peers)]
    report(systems, measure(systems, cases, options), printer)
    return 0
