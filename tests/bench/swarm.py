# SPDX-License-Identifier: Apache-2.0
"""The swarm benchmark: Conclave and Docker Swarm deploy the same Compose files, on new clusters in each run.

Every container runs `sleep` with an argument that identifies its service and version. Containers are counted in /proc,
so no time depends on a cluster's own report. Each clock starts before the deploy command or the power cut.

update: a service with 6 replicas gets a new command. The clock stops when all 6 new containers run. This is measured
with the default update settings, and with `monitor: 0s`.

start: a new stack has 60 replicas. By then, every host has the image.

memory: the total proportional set size (PSS) of all daemons and per-container helpers, 5 s after that start. The 6
replicas still run. The workload and the kernel's memory are not counted.

power cut: a stack with one replica and `x-failover: true` is added, and its host loses power. The clocks stop when
that replica runs again, and when all 6 replicas of the first stack do. That stack has no Conclave key. A
run in which the host has none of the 6 replicas yields only the first figure.

Timers dominate the updates and the power cut, so both clusters perform those at the same time. The start is limited by
the CPUs, so one cluster is idle while the other starts its containers.

Services use DNS round-robin, so that Swarm needs no IPVS in the kernel. They stop with SIGKILL, because `sleep` ignores
SIGTERM as process 1 of a Docker container. The run has its own namespaces and control groups, so it requires root."""

import argparse
import collections
import contextlib
import dataclasses
import multiprocessing.pool
import os
import pathlib
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

import offspring
import orchestrators
from figures import Printer, talk
from machine import CannotMeasure, Meter, wait_for_quiet
from orchestrators import Orchestrator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import docker_engine
from cluster import Timeout, wait_until
from enclosed import enclose

FEW, MANY = 6, 60
LIMIT_S = 300
MEMORY_DELAY_S = 5
METRICS = {
    "start_s": "s",
    "memory_mb": "MB",
    "update_s": "s",
    "update_no_monitor_s": "s",
    "power_cut_replicas_s": "s",
    "power_cut_single_s": "s",
}
COMPOSE_FILE = """version: "3.8"
{top}
services:
  app:
    image: {image}
    command: [sleep, "{seconds}"]
    stop_signal: SIGKILL
    deploy:
      replicas: {replicas}
      endpoint_mode: dnsrr
      {deploy}
"""


@dataclasses.dataclass(frozen=True)
class Version:
    """One version of a stack. `number` is unique, and becomes part of the command."""

    number: int
    stack: str
    replicas: int
    top: str = ""
    deploy: str = ""


FIRST = Version(1, "few", FEW)
UPDATED = Version(2, "few", FEW)
UNMONITORED = Version(3, "few", FEW, deploy="update_config: {monitor: 0s}")
LARGE = Version(4, "many", MANY)
SINGLE = Version(5, "single", 1, top="x-failover: true")


class Run:
    """The measurements on one running cluster. `sleep_base` distinguishes its containers from the other cluster's."""

    def __init__(self, system: Orchestrator, directory: pathlib.Path, sleep_base: int) -> None:
        self._system, self._directory, self._sleep_base = system, directory, sleep_base
        self.figures: dict[str, float] = {}

    def measure_updates(self) -> None:
        self._deploy(FIRST)
        self._await_settled(FIRST)
        for metric, old, new in ("update_s", FIRST, UPDATED), ("update_no_monitor_s", UPDATED, UNMONITORED):
            self.figures[metric] = self._deploy(new)
            self._await_count(old, 0, time.monotonic())
            self._await_settled(new)

    def measure_start(self) -> None:
        wait_for_quiet([], timeout_s=3)
        meter = Meter(offspring.pids)
        self.figures["start_s"] = self._deploy(LARGE)
        self.figures["other_cpu"] = meter.stop()
        time.sleep(MEMORY_DELAY_S)
        self.figures["memory_mb"] = self._memory_mb()
        self._system.remove(LARGE.stack, self._file(LARGE))
        self._await_count(LARGE, 0, time.monotonic())
        self._deploy(SINGLE)
        self._await_settled(SINGLE)

    def measure_power_cut(self) -> None:
        [host] = [host for host in self._system.hosts if self._containers(SINGLE) & host.pids()]
        lost = host.pids()
        replicas = len(self._containers(UNMONITORED) & lost)
        role = "the leader" if host is self._system.leader() else "a follower"
        talk(f"{self._system.name}: cutting the power of {role} with {replicas} of {FEW} replicas")
        awaited = {"power_cut_single_s": SINGLE} | ({"power_cut_replicas_s": UNMONITORED} if replicas else {})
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
        seconds = self._sleep_base + version.number
        file.write_text(COMPOSE_FILE.format(image=self._system.image, seconds=seconds, **dataclasses.asdict(version)))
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
        workload = self._containers(UNMONITORED) | self._containers(LARGE)
        if len(workload) != FEW + MANY:
            raise CannotMeasure(f"{self._system.name} runs {len(workload)} containers instead of {FEW + MANY}")
        return sum(offspring.pss_bytes(pid) for host in self._system.hosts for pid in host.pids() - workload) / 1e6


def concurrently(step: Callable[[Run], None], runs: list[Run]) -> None:
    with multiprocessing.pool.ThreadPool(len(runs)) as pool:  # Its threads do not delay the exit after Ctrl-C.
        pool.map(step, runs)


def one_round(systems: list[Orchestrator], where: str) -> list[Run]:
    with contextlib.ExitStack() as cleanup:
        runs = []
        for number, system in enumerate(systems, 1):
            directory = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix=system.name, dir=where)))
            system.start(directory, cleanup)
            runs.append(Run(system, directory, sleep_base=100_000 * number))
        concurrently(Run.measure_updates, runs)
        for one in runs:
            one.measure_start()
        concurrently(Run.measure_power_cut, runs)
        return runs


def run(options: argparse.Namespace, printer: Printer) -> int:
    if os.geteuid() != 0:
        raise CannotMeasure("this benchmark creates namespaces: run it as root")
    if options.only == "etcd":
        raise CannotMeasure("this benchmark does not measure etcd: use --only conclave, or omit --only")
    docker_engine.packages()  # The download needs the machine's network.
    enclose()
    # Otherwise, conclave up would read the status of this repository to record the commit of each Compose file.
    os.environ["GIT_CEILING_DIRECTORIES"] = options.dir
    orchestrators.bridge_create()
    systems = [orchestrators.Conclave()] if options.only else [orchestrators.Conclave(), orchestrators.Swarm()]
    series: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
    for number in range(1, (options.rounds or 3) + 1):
        try:
            runs = one_round(systems, options.dir)
        except (Timeout, AssertionError) as error:  # The test rigs report a failed command as an assertion.
            raise CannotMeasure(str(error)) from error
        for system, one in zip(systems, runs, strict=True):
            for metric, value in one.figures.items():
                series[system.name, metric].append(value)
            figures = ", ".join(f"{key} {value:.2f}" for key, value in one.figures.items())
            talk(f"{system.name} run {number}: {figures}")

    for metric, unit in METRICS.items():
        for system in systems:
            values, theirs = series[system.name, metric], series["swarm", metric]
            if not values:
                continue
            is_compared = system.name != "swarm" and theirs
            printer.figure(
                metric,
                unit,
                values,
                peer=system.name,
                timers="default",
                ratio=statistics.median(values) / statistics.median(theirs) if is_compared else None,
                other_cpu=max(series[system.name, "other_cpu"]),
                runs=[round(value, 3) for value in values],
                version=system.version,
            )
    return 0
