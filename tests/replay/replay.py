# SPDX-License-Identifier: Apache-2.0
"""Sends the same API requests to two binaries, and reports how their responses differ. Requires root.

The exit status is 1 if a response differs or a scenario cannot be played."""
import argparse
import collections
import concurrent.futures
import dataclasses
import datetime
import hashlib
import os
import pathlib
import pickle
import re
import sys

import differences
import player
import record
import recording
import stepped_cluster
import sweep
from messages import OPERATIONS, Scenario
from run_cli import TOP

PLAYER_FILES = ("clock.c", "messages.py", "player.py", "stepped_agent.py", "stepped_cluster.py")


@dataclasses.dataclass
class Result:
    found: list = dataclasses.field(default_factory=list)       # (scenario name, request, difference)
    errors: list = dataclasses.field(default_factory=list)
    successful: set = dataclasses.field(default_factory=set)    # operations with a 2xx response from both binaries
    counts: collections.Counter = dataclasses.field(default_factory=collections.Counter)


def cache_directory(before: str) -> pathlib.Path:
    """The first binary's responses are reused on the same day, unless it or the code that plays them changes."""
    here = pathlib.Path(__file__).parent
    inputs = [pathlib.Path(before), *(here / name for name in PLAYER_FILES)]
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in inputs)).hexdigest()
    return TOP / "build/replay/cache" / f"{datetime.date.today()}-{digest[:12]}"


def play_cached(binary: str, scenario: Scenario, cache: pathlib.Path) -> list:
    file = cache / hashlib.sha256(repr(scenario).encode()).hexdigest()
    if not file.exists():
        new = file.with_suffix(f".{os.getpid()}")
        new.write_bytes(pickle.dumps(player.play(binary, scenario)))
        new.replace(file)
    return pickle.loads(file.read_bytes())


def run_scenario(before: str, after: str, scenario: Scenario, cache: pathlib.Path) -> Result:
    result = Result()
    try:
        responses = play_cached(before, scenario, cache), player.play(after, scenario)
    except RuntimeError as error:
        return Result(errors=[f"{scenario.name}: {error}"])
    for request, old, new in zip(scenario.requests, *responses, strict=True):
        found = differences.compare(old, new, status_only=scenario.on_follower)
        result.found += [(scenario.name, request, difference) for difference in found]
        result.counts[f"{old.start[1][0]}xx" if old else "without a response"] += 1
        if old and request.recorded_response.startswith(f"HTTP/1.1 {old.start[1]}".encode()):
            result.counts["with the recorded status"] += 1
        result.counts["with differences"] += bool(found)
        if all(differences.status_of(response).startswith("2") for response in (old, new)):
            result.successful.add(f"{request.method} {request.path}")
    return result


def run_all(args: argparse.Namespace, scenarios: list[Scenario]) -> list[Result]:
    for scenario in scenarios if args.keys else []:
        for number, request in enumerate(scenario.requests):
            if not request.is_read:
                request.headers.setdefault("idempotency-key", f"{number:032x}")
    directory = cache_directory(args.before)
    stepped_cluster.prepare(directory, args.before)
    with concurrent.futures.ProcessPoolExecutor(args.jobs, None, stepped_cluster.isolate, (directory,)) as pool:
        futures = [pool.submit(run_scenario, args.before, args.after, scenario, directory) for scenario in scenarios]
        return [future.result() for future in futures]


def report(results: list[Result], details: pathlib.Path) -> int:
    found = [entry for result in results for entry in result.found]
    errors = [error for result in results for error in result.errors]
    counts = sum((result.counts for result in results), collections.Counter())
    missing = OPERATIONS.difference(*(result.successful for result in results))
    differences.print_groups(found)
    details.parent.mkdir(parents=True, exist_ok=True)
    with details.open("w") as file:
        for name, request, difference in found:
            file.write(f"{difference.kind}\t{request.variant}\t{differences.describe(name, request, difference)}\n")
    print(f"\n{len(OPERATIONS) - len(missing)} of {len(OPERATIONS)} operations got a 2xx response from both binaries")
    if 0 < len(missing) < len(OPERATIONS) / 2:
        print(f"  not: {', '.join(sorted(missing))}")
    print("requests:", ", ".join(f"{count} {what}" for what, count in sorted(counts.items())))
    for error in errors:
        print(f"FAILED {error}")
    print(f"{len(results)} scenarios, {len(errors)} failed, {len(found)} differences (listed in {details})")
    return 1 if found or errors else 0


def recorded_scenarios(directory: pathlib.Path, only: re.Pattern) -> list[Scenario]:
    programs = sorted({file.parent for file in directory.glob("*/*.frames") if only.search(file.parent.name)})
    loaded = [recording.scenarios_of(program) for program in programs]
    scenarios = [scenario for own, _ in loaded for scenario in own]
    print(f"{sum(count for _, count in loaded)} requests of {sum(bool(own) for own, _ in loaded)} programs, "
          f"{sum(len(scenario.requests) for scenario in scenarios)} without repetitions", flush=True)
    return scenarios


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev replay", description=__doc__)
    parser.add_argument("mode", choices=("record", "compare", "sweep"),
                        help="record the integration tests, replay that recording, or send generated requests")
    parser.add_argument("before", nargs="?", type=os.path.abspath, help="the binary without the change")
    parser.add_argument("after", nargs="?", type=os.path.abspath, help="the binary with the change")
    parser.add_argument("--recording", type=pathlib.Path, default=TOP / "build/replay/recording", metavar="DIR")
    parser.add_argument("--only", type=re.compile, default="", metavar="PATTERN",
                        help="select test programs, or scenarios of the sweep such as leader/services")
    parser.add_argument("--keys", action="store_true", help="add an Idempotency-Key to each change that has none")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="clusters at a time")
    args = parser.parse_args()
    if args.mode == "record":
        return record.record(TOP / "build/dev", args.recording.resolve(), args.only, args.jobs)
    if not args.after:
        parser.error(f"{args.mode} requires two binaries")
    if args.mode == "sweep":
        scenarios = [scenario for scenario in sweep.scenarios() if args.only.search(scenario.name)]
    else:
        scenarios = recorded_scenarios(args.recording, args.only)
    if not scenarios:
        parser.error("no scenario was found; check --only, or run './dev replay record' first")
    return report(run_all(args, scenarios), TOP / f"build/replay/{args.mode}.tsv")


if __name__ == "__main__":
    sys.exit(main())
