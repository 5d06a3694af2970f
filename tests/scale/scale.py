# SPDX-License-Identifier: Apache-2.0
"""Experiments with real masters and emulated agents and frameworks; see docs/internals/SCALE.md.

Each figure is printed beside its bound. The status is 1 if one is missed, or if an experiment cannot be carried out."""

import argparse
import concurrent.futures
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import batch_cost
import fairness
import lending
import networks
import placement
import releases
import roll
import size
from cluster import SetUpFailed, Timeout
from rig import CPUS, Failed, ScaleTestbed, Setup
from run_cli import BINARY

LAST_RELEASE = releases.GUARDED[-1].commit
INSIDE = "CONCLAVE_SCALE_INSIDE"
SMALL = {one.__name__.replace("_", "-"): one for one in fairness.EXPERIMENTS + placement.EXPERIMENTS}
SMALL |= {one.__name__.replace("_", "-"): one for one in lending.EXPERIMENTS}
LARGE = {"cost": size.cost, "huge": size.huge, "links": size.links, "teams": size.teams, "reserved": size.reserved}
LARGE |= {"network": networks.network, "backends": networks.backends, "batch": batch_cost.batch, "idle": size.idle}
LARGE |= {"roll": roll.roll}
SIZES = {
    "roll": size.Size(1_000, 5_000, 1, rate=1, seconds=1),
    "batch": size.Size(5_000, 300_000, 10, rate=1, seconds=1),
    "cost": size.Size(10_000, 100_000, 200, rate=50, seconds=20),
    "idle": size.Size(10_000, 10_000, 1, rate=1, seconds=30),
    "huge": size.Size(50_000, 1_000_000, 2_000, rate=500, seconds=600),
    "network": size.Size(5_000, 5_000, 1, rate=5, seconds=30),
    "backends": size.Size(100, 10_000, 1, rate=1, seconds=1),
    "links": size.Size(14_000, 140_000, 200, rate=50, seconds=20),
    "teams": size.Size(10_000, 100_000, 1_000, rate=200, seconds=20),
    "reserved": size.Size(10_000, 100_000, 1_000, rate=200, seconds=20),
}
SMALL_LIMIT_S, LARGE_LIMIT_S = 600, 7200
SMALL_ELECTION_MS = 3000  # they are not about elections, and may run side by side


def arguments() -> argparse.Namespace:
    rows = [f"  {name:11} {one.__doc__}" for name, one in (SMALL | LARGE).items()]
    parser = argparse.ArgumentParser(
        prog="./dev scale",
        description=__doc__,
        epilog="\n".join(["experiments:", *rows, f"  {'small':11} All from idlers to lending."]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("names", nargs="+", choices=[*SMALL, *LARGE, "small"], metavar="NAME")
    add("--program", metavar="PATH|COMMIT", help="measure this program or release instead of ours")
    add("--against", metavar="PATH|COMMIT", help=f"cost, idle ({LAST_RELEASE}), huge, links: what to compare with")
    add("--turns", type=int, default=3, help="cost, idle, teams, reserved, batch: of each side (3)")
    for key, text in (
        ("agents", "machines"),
        ("tasks", "that fill them; a multiple of the agents"),
        ("frameworks", "that launch them"),
        ("rate", "tasks that end in a second"),
        ("seconds", "for which they do"),
    ):
        add(f"--{key}", type=int, help=f"large experiments: {text}")
    add("--per-link", type=int, help="agents that share a connection (huge: 10; else 1)")
    add("--election-ms", type=int, help=f"of the masters (their default; small experiments: {SMALL_ELECTION_MS})")
    add("--jobs", type=int, default=7, help="small experiments that run at the same time (7)")
    add("--seed", type=int, default=1, help="of the tasks' times (1)")
    add("--dir", type=pathlib.Path, default=Setup.where, help="for the masters' data (build/scale)")
    add("--keep", action="store_true", help="keep that data and the logs")
    add("--json", action="store_true", help="print JSON Lines")
    options = parser.parse_args()
    for key in "turns", "agents", "tasks", "frameworks", "rate", "seconds", "per_link", "jobs":
        if getattr(options, key) is not None and getattr(options, key) < 1:
            parser.error(f"--{key.replace('_', '-')} must be at least 1")
    options.against = options.against or (LAST_RELEASE if {"cost", "idle"} & set(options.names) else None)
    options.names = [name for given in options.names for name in (SMALL if given == "small" else [given])]
    for wanted in (size_of(name, options) for name in options.names if name in LARGE):
        if wanted.tasks % wanted.agents or not 1 <= wanted.tasks // wanted.agents <= 100:
            parser.error(f"--tasks must be 1 to 100 times the agents, which have {CPUS} cpus each")
    return options


def size_of(name: str, options: argparse.Namespace) -> size.Size:
    """Tasks and frameworks shrink with --agents, unless they are given."""
    usual = SIZES[name]
    agents = options.agents or usual.agents
    return size.Size(
        agents,
        options.tasks or usual.tasks // usual.agents * agents,
        options.frameworks or max(usual.frameworks * agents // usual.agents, 1),
        options.rate or usual.rate,
        options.seconds or usual.seconds,
    )


def figures_of(name: str, options: argparse.Namespace):
    setup = Setup(
        program=options.program or BINARY,
        election_ms=options.election_ms,
        per_link=options.per_link or (10 if name == "huge" else 1),
        tls=name == "links",
        seed=options.seed,
        where=options.dir.resolve(),
        keep=options.keep,
    )
    if name in SMALL:
        with ScaleTestbed(dataclasses.replace(setup, election_ms=options.election_ms or SMALL_ELECTION_MS)) as rig:
            yield from SMALL[name](rig)
    else:
        turns = [options.turns]
        more = {"cost": [options.against, *turns], "teams": turns, "reserved": turns, "batch": turns}
        more |= {"huge": [options.against], "links": [options.against], "idle": more["cost"]}
        yield from LARGE[name](setup, size_of(name, options), *more.get(name, []))


def out_of_time(*_) -> None:
    raise Failed("it takes too long")


def run_inside(name: str, options: argparse.Namespace) -> int:
    missed = False
    signal.signal(signal.SIGALRM, out_of_time)
    signal.alarm(SMALL_LIMIT_S if name in SMALL else LARGE_LIMIT_S + size_of(name, options).seconds)
    try:
        for figure in figures_of(name, options):
            print(json.dumps(figure.row(name)) if options.json else figure.line(name), flush=True)
            missed |= figure.verdict == "MISSED"
    except (AssertionError, Failed, SetUpFailed, Timeout) as error:
        print(f"FAILED {name}: {error}", file=sys.stderr)
        return 1
    return int(missed)


def run_enclosed(name: str, words: list) -> int:
    """In namespaces of its own an experiment has no network but loopback, and leaves no process behind."""
    unshare = ["unshare", *([] if os.geteuid() == 0 else ["--map-root-user"]), "--net", "--pid", "--mount", "--fork"]
    shell = ["--mount-proc", "--kill-child", "sh", "-euc", 'ip link set lo up; "$@" || exit $?', "sh"]
    command = [*unshare, *shell, sys.executable, "-B", __file__, *words]
    return subprocess.run(command, env={**os.environ, INSIDE: name}, check=False).returncode


def main() -> int:
    options = arguments()
    if INSIDE in os.environ:
        return run_inside(os.environ[INSIDE], options)
    words = sys.argv[1:]
    words += ["--program", releases.named(options.program)] if options.program else []
    words += ["--against", releases.named(options.against)] if options.against else []
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        statuses = list(pool.map(lambda name: run_enclosed(name, words), [n for n in options.names if n in SMALL]))
    statuses += [run_enclosed(name, words) for name in options.names if name in LARGE]
    return int(any(statuses))


if __name__ == "__main__":
    sys.exit(main())
