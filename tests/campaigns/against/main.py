# SPDX-License-Identifier: Apache-2.0
"""Runs the same seeds on a release and on this tree, and fails if users would see a difference. Requires root.

The runs of each binary are kept in build/campaigns/against, and are not repeated. See docs/internals/CAMPAIGNS.md."""

import argparse
import concurrent.futures
import functools
import math
import os
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parent), str(HERE.parents[1] / "lib")]
import releases
from claims import need_root
from cluster import BINARY
from results import RUNS

from against.actions import ACTIONS
from against.application import FEATURES
from against.campaign import campaign_of
from against.plan import LENGTH, Plan, draw
from against.records import Program

COMMITS = [release.commit for release in releases.GUARDED]
COMMIT_OF_VERSION = {release.version: release.commit for release in releases.GUARDED}


def commit_of(release: str) -> str:
    return COMMIT_OF_VERSION.get(release, release)


def names(text: str) -> list[str]:
    if unknown := set(text.split(",")).difference(ACTIONS, FEATURES):
        raise argparse.ArgumentTypeError(f"unknown name {min(unknown)}; see --help for the list")
    return text.split(",")


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def parse() -> argparse.Namespace:
    epilog = f"Actions: {', '.join(ACTIONS)}. Features: {', '.join(FEATURES)}."
    parser = argparse.ArgumentParser(prog="./dev campaign against", description=__doc__, epilog=epilog)
    add = parser.add_argument
    add("release", type=commit_of, choices=COMMITS, metavar="REV", help="a commit or version in releases.tsv")
    add("--subject", type=commit_of, metavar="REV|PATH", help="the program to judge (default: this tree)")
    add("--client", type=commit_of, choices=COMMITS, metavar="REV", help="the old client (default: the last but one)")
    add("--keep-client", action="store_true", help="run every command with the release's client, on both clusters")
    add("--seed", type=int, default=1, metavar="N", help="the first seed (default: 1)")
    add("--actions", type=positive, default=100, metavar="N", help="compare at least this many actions (default: 100)")
    add("--only", type=names, default=[], metavar="NAME,...", help="use only these actions; force these features")
    add("--jobs", type=positive, default=16, metavar="N", help="clusters at a time (default: 16)")
    add("--fresh", action="store_true", help="neither use nor replace the recorded runs")
    add("--record", action="store_true", help="only record the release's runs, for a later comparison")
    options = parser.parse_args()
    options.client = options.client or min(options.release, COMMITS[-2], key=COMMITS.index)
    options.subject = options.release if options.record else options.subject or BINARY
    if options.subject not in COMMITS and not os.path.isfile(options.subject):
        parser.error(f"--subject: {options.subject} is neither a file nor a commit from tests/releases/releases.tsv")
    return options


def plans(options: argparse.Namespace, skipped: int, actions: int) -> list[Plan]:
    return [draw(options.seed + skipped + index, options.only) for index in range(math.ceil(actions / LENGTH))]


def with_client_of(release: str, subject: str) -> str:
    """Returns a script that runs the subject's daemons and the release's commands."""
    directory = RUNS / "against" / "kept-client"
    daemons, client = Program(subject, directory), Program(release, directory)
    script = directory / f"{daemons.digest}-{client.digest}"
    lines = "#!/bin/sh", f'case $1 in master|agent) exec "{daemons.path}" "$@";; esac', f'exec "{client.path}" "$@"'
    script.write_text("\n".join(lines))
    return str(script)


def main() -> int:
    options = parse()
    need_root("campaign_against", "network and PID namespaces")
    programs = options.release, options.subject, options.client
    paths = [releases.program(one) if one in COMMITS else one for one in programs]
    if options.keep_client:
        paths[1] = with_client_of(paths[0], paths[1])
    with campaign_of(options.release, paths, options.jobs, options.fresh) as campaign:
        if options.record:
            with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
                record = functools.partial(campaign.record, [campaign.release])
                list(pool.map(record, plans(options, 0, options.actions)))
            return 0
        while campaign.compared_actions < options.actions and not campaign.failures:
            campaign.compare(plans(options, len(campaign.verdicts), options.actions - campaign.compared_actions))
        return campaign.report()


if __name__ == "__main__":
    sys.exit(main())
