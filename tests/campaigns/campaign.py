#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs services, jobs, batches, updates or a database on real processes under faults (docs/internals/CAMPAIGNS.md). Needs root.

A campaign has parts, each with a cluster in namespaces of its own. build/campaigns/NAME.jsonl gets a line for each.
A part that has passed with the same programs is not run again, so a campaign goes on where it was stopped."""
import argparse
import collections
import hashlib
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(1, str(HERE.parent / "lib"))
import batches  # noqa: E402
import convert  # noqa: E402
import exclusive  # noqa: E402
import jobs  # noqa: E402
import moves  # noqa: E402
import postgres  # noqa: E402
import replicated  # noqa: E402
import services  # noqa: E402
import updates  # noqa: E402
import volumes  # noqa: E402
from claims import need_root  # noqa: E402
from cluster import BINARY  # noqa: E402
from enclosed import enclose  # noqa: E402
from results import RUNS, prefer_to_compilers, run_parts, summarize  # noqa: E402

CAMPAIGNS = {"services": services, "jobs": jobs, "updates": updates, "volumes": volumes, "moves": moves, "convert": convert,
             "batches": batches, "exclusive": exclusive, "replicated": replicated}
OF_A_DATABASE = ("volumes", "moves")


def part_inside(part, where: pathlib.Path) -> None:
    """Whatever the part starts ends with its PID namespace. It goes before compilers, because some rules are about time."""
    enclose()
    prefer_to_compilers()
    (where / "verdict.json").write_text(json.dumps(part(where / "cluster")))


def dealing(options) -> dict:
    """Those of --rounds and --seed that were given."""
    return {flag: value for flag in ("rounds", "seed") if (value := getattr(options, flag)) is not None}


def parts_of(options) -> dict:
    campaign = CAMPAIGNS[options.campaign]
    if campaign is volumes:
        return volumes.parts(options.short, **dealing(options))
    return campaign.SHORT if options.short else campaign.FULL


def part_run(options, name: str) -> dict:
    begun, where = time.monotonic(), pathlib.Path(tempfile.mkdtemp(prefix=f"{options.campaign}-{name}-", dir=RUNS))
    with open(where / "output", "wb") as output:
        subprocess.run([sys.executable, "-B", __file__, options.campaign, "--part", name, "--inside", where, *["--short"] * options.short,
                        *(f"--{flag}={value}" for flag, value in dealing(options).items())],
                       stdin=subprocess.DEVNULL, stdout=output, stderr=output, check=False)
    if (where / "verdict.json").exists():
        broken, figures = json.loads((where / "verdict.json").read_text())
    else:
        broken, figures = ["unfinished: " + (where / "output").read_text(errors="replace")[-3000:]], {}
    if broken:
        if cause := re.search(r"set-up failed: .*", broken[0]):
            broken = [cause[0]]
        print(*broken[:10], f"The files of {name} are in {where}.", sep="\n", file=sys.stderr)
    else:
        shutil.rmtree(where)
    return {"campaign": options.campaign, "part": name, "passed": not broken, "seconds": round(time.monotonic() - begun),
            "broken": dict(collections.Counter(text.split(":")[0] for text in broken)), "figures": figures}


def fingerprint(options) -> str:
    digest = hashlib.sha256(f"{os.environ.get('CONCLAVE_MUTANT', '')}{dealing(options)}".encode())
    for path in pathlib.Path(BINARY), HERE / "task.c", pathlib.Path(postgres.__file__), *sorted([*HERE.glob("*.py"), *HERE.glob("../kernels/**/*.py")]):
        digest.update(path.read_bytes())
    return digest.hexdigest()[:16]


def campaign_run(options, names: list) -> int:
    RUNS.mkdir(parents=True, exist_ok=True)
    usual = len(names) if options.short else 5 if options.campaign in OF_A_DATABASE else 1
    options.jobs, options.fresh = options.jobs or usual, options.fresh or options.short
    record = RUNS / f"{options.campaign}{'-short' * options.short}.jsonl"
    # After a failed set-up, the other parts would fail in the same way.
    rows = run_parts(record, fingerprint(options), names, lambda name: part_run(options, name), options, "set-up failed")
    return summarize(options, rows)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign", description=__doc__)
    parser.add_argument("campaign", choices=CAMPAIGNS)
    parser.add_argument("--short", action="store_true", help="the form that ./dev test runs: always fresh, and all parts at once")
    parser.add_argument("--part", action="append", help="only this part; may be repeated")
    parser.add_argument("--jobs", type=int, choices=range(1, 17), metavar="N", help="parts at a time (1; of a database 5)")
    parser.add_argument("--rounds", type=int, metavar="N", help="of the campaign volumes (200)")
    parser.add_argument("--seed", type=int, metavar="N", help="chooses the order and the details of those rounds (1)")
    parser.add_argument("--fresh", action="store_true", help="also run the parts that have passed before")
    parser.add_argument("--json", action="store_true", help="a JSON line for each part, and one for the total")
    parser.add_argument("--inside", type=pathlib.Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if dealing(options) and options.campaign != "volumes":
        parser.error("only the campaign volumes takes --rounds and --seed")
    if options.rounds is not None and (options.rounds < 1 or options.short):
        parser.error("--rounds takes a number from 1 on, and does not go with --short")
    parts = parts_of(options)
    if set(options.part or []) - set(parts):
        parser.error(f"no such part; there are {', '.join(parts)}")
    need_root(f"campaign_{options.campaign}", "network and PID namespaces")
    if options.campaign in OF_A_DATABASE:
        postgres.image()        # while there is a network
    if options.campaign == "replicated":
        replicated.kit(*replicated.PACKAGES)
    if not options.inside:
        return campaign_run(options, options.part or list(parts))
    if options.short:
        random.seed(options.part[0])        # ./dev test deals the same faults each time
    part_inside(parts[options.part[0]], options.inside)
    return 0


if __name__ == "__main__":
    sys.exit(main())
