# SPDX-License-Identifier: Apache-2.0
"""Runs random commands of several users on real hosts under faults, and judges the result from outside. Requires root.

Each seed gets its own cluster. A seed that has passed with the same programs and options is not run again.
Set CONCLAVE_BIN to test another binary. See docs/internals/CAMPAIGNS.md."""

import argparse
import collections
import hashlib
import json
import math
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parent), str(HERE.parents[1] / "lib")]
import releases
import traefik_program
from claims import need_root
from cluster import BINARY
from results import RUNS, prefer_to_compilers, run_parts, summarize

from product.model import RULES
from product.plan import PROXY
from product.profiles import PROFILES
from product.shrink import shrink
from product.tight import runner as tight

NAMES = {name: profile.names for name, profile in PROFILES.items()} | {"tight": tight.NAMES}
SHORT = """--fresh --seed 1 --actions 6 --only deploy,scale,one-off-read,wrong-role,config-file,killed-process
    --without setup,slow-db,db2""".split()
Options = argparse.Namespace


def names(text: str) -> list[str]:
    if unknown := set(text.split(",")).difference(*NAMES.values()):
        raise argparse.ArgumentTypeError(f"unknown name {min(unknown)}; see --help for the list")
    return text.split(",")


def numbers(text: str) -> list[int]:
    return [int(number) for number in text.split(",")]


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse() -> Options:
    epilog = " ".join(f"Names for {kind} seeds: {', '.join(listed)}." for kind, listed in NAMES.items())
    parser = argparse.ArgumentParser(prog="./dev campaign product", description=__doc__, epilog=epilog)
    add = parser.add_argument
    add("--seed", type=int, default=1, metavar="N", help="the first seed (default: 1)")
    add("--actions", type=positive, metavar="N", help="run enough seeds to plan this many actions (default: one seed)")
    add("--length", type=positive, default=60, metavar="N", help="actions per seed (default: 60)")
    add("--jobs", type=positive, default=4, metavar="N", help="clusters at a time (default: 4)")
    add("--profile", choices=PROFILES, default="hosts", help="the kind of cluster (default: hosts)")
    add("--only", type=names, default=[], metavar="NAME,...", help="use only these actions and faults; force features")
    add("--without", type=names, default=[], metavar="NAME,...", help="disable actions, faults or features")
    add("--steps", type=numbers, default=[], metavar="N,...", help="run only these steps of the seed")
    add("--keep-going", action="store_true", help="continue a seed after a violation")
    add("--expect", choices=RULES, metavar="RULE", help="succeed only if this rule fails, and start no seed after that")
    add("--shrink", choices=RULES, metavar="RULE", help="drop steps of the seed while this rule still fails")
    add("--tries", type=positive, default=3, metavar="N", help="runs of each candidate when shrinking (default: 3)")
    add("--short", action="store_true", help="the run that is part of the test suite")
    add("--fresh", action="store_true", help="also run the seeds that have passed before")
    add("--json", action="store_true", help="print a JSON line for each seed, and one for the total")
    add("--inside", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args(SHORT * ("--short" in sys.argv) + sys.argv[1:])
    options.actions = options.actions or options.length
    options.length = min(options.length, options.actions)
    return options


def plan_of(options: Options) -> Any:
    plan = PROFILES[options.profile].draw(options.seed, options.length, options.only, options.without)
    return plan.keeping(options.steps) if options.steps else plan


def arguments(options: Options, seed: int, steps: list[int]) -> list[str]:
    lists = {"only": options.only, "without": options.without, "steps": steps}
    words = [f"--seed={seed}", f"--length={options.length}", f"--profile={options.profile}"]
    words += [f"--{flag}={','.join(map(str, values))}" for flag, values in lists.items() if values]
    return words + ["--keep-going"] * options.keep_going


def run_seed(options: Options, seed: int, steps: list[int]) -> dict[str, Any]:
    began, where = time.monotonic(), pathlib.Path(tempfile.mkdtemp(prefix=f"product-{seed}-", dir=RUNS))
    words = arguments(options, seed, steps)
    with open(where / "output", "wb") as output:
        command = [sys.executable, "-B", __file__, *words, "--inside", where, options.old_program]
        subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False)
    if (where / "verdict.json").exists():
        verdict = json.loads((where / "verdict.json").read_text())
    else:
        failure = {"rule": "unfinished", "summary": "the test itself failed", "actions": 0, "seconds": 0}
        verdict = {"violations": [failure | {"details": (where / "output").read_text()[-3000:]}], "figures": {}}
    if verdict["violations"]:
        lines = [(where / "commands.sh").read_text()] if (where / "commands.sh").exists() else []
        lines += [f"{headline(seed, one)}\n{one['details']}" for one in verdict["violations"]]
        lines += [f"The files and logs are in {where}.", f"To repeat: ./dev campaign product {' '.join(words)}"]
        print("\n".join(lines), file=sys.stderr)
    else:
        shutil.rmtree(where)
    broken = dict(collections.Counter(one["rule"] for one in verdict["violations"]))
    row = {"campaign": "product", "part": str(seed), "passed": not broken, "broken": broken}
    return row | {"seconds": round(time.monotonic() - began)} | verdict


def headline(seed: object, violation: dict[str, Any]) -> str:
    return "Seed {}, after {actions} actions and {seconds} s: {rule}: {summary}".format(seed, **violation)


def run_seeds(options: Options) -> int:
    digest = hashlib.sha256(str(arguments(options, 0, options.steps)).encode())
    for path in pathlib.Path(BINARY), HERE / "part.c", *sorted(HERE.rglob("*.py")):
        digest.update(path.read_bytes())
    rows = run_parts(
        RUNS / "product.jsonl",
        digest.hexdigest()[:16],
        [str(options.seed + index) for index in range(math.ceil(options.actions / options.length))],
        lambda seed: run_seed(options, int(seed), options.steps),
        options,
        stop_at=options.expect,
    )
    distinct = collections.defaultdict(list)
    for row in rows:
        for one in row.pop("violations"):
            distinct[one["rule"], one["summary"]].append(headline(row["part"], one))
    for found in distinct.values():
        print(f"{found[0]} ({len(found)} in total)", file=sys.stderr)
    status = summarize(options, rows)
    if not options.expect:
        return status
    is_caught = any(options.expect in row["broken"] for row in rows)
    print(f"The rule '{options.expect}' {'failed as expected' if is_caught else 'did not fail'}.", file=sys.stderr)
    return 0 if is_caught else 1


def shrink_seed(options: Options) -> int:
    def fails(steps: list[int]) -> bool:
        return options.shrink in run_seed(options, options.seed, steps or [0])["broken"]

    steps = plan_of(options).numbers()
    if not any(fails(steps) for _ in range(options.tries)):
        print(f"The rule '{options.shrink}' did not fail; check the options, or raise --tries.", file=sys.stderr)
        return 1
    steps = shrink(steps, fails, options.tries, options.jobs)
    print("./dev campaign product", *arguments(options, options.seed, steps or [0]))
    return 0


def main() -> int:
    options = parse()
    need_root("campaign_product", "network and PID namespaces")
    if options.inside:
        where, profile = pathlib.Path(options.inside[0]), PROFILES[options.profile]
        if any(app.has(PROXY) for app in plan_of(options).applications):
            traefik_program.program()  # The first call needs the network.
        profile.prepare()
        prefer_to_compilers()
        verdict = profile.run(plan_of(options), where, options.inside[1], options.keep_going)
        (where / "verdict.json").write_text(json.dumps(verdict))
        return 0
    RUNS.mkdir(parents=True, exist_ok=True)
    options.old_program = BINARY if options.short else releases.program(releases.GUARDED[-1].commit)
    return shrink_seed(options) if options.shrink else run_seeds(options)


if __name__ == "__main__":
    sys.exit(main())
