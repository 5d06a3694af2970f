# SPDX-License-Identifier: Apache-2.0
"""Damages the logs of real masters in every block and in seeded combinations, and cuts the power during repairs."""

import argparse
import itertools
import sys

from damaged_logs import SMALL_LOG, Logs, PoweredDisk, cut_repairs
from testbed import Testbed, isolate


def combinations_try(logs: Logs, seeds: range) -> None:
    unproven = []
    for seed in seeds:
        print(f"seed {seed}", flush=True)
        if not logs.try_combination(seed):
            unproven.append(seed)
    print(f"{len(seeds) - len(unproven)} combinations were repaired; these named unproven entries: {unproven}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["blocks", "combinations", "power"])
    parser.add_argument("--first", type=int, default=1, help="the first seed or step, to resume a run")
    parser.add_argument("--count", type=int, default=200, help="the number of combinations")
    options = parser.parse_args()
    where = isolate(f"log-repair-{options.part}-{options.first}")
    bed = Testbed(where / "c", masters=3, agents=0, master_flags=SMALL_LOG)
    disk = PoweredDisk(bed, bed.masters[0])
    with bed:
        logs = Logs(bed)
        logs.fill()
        if options.part == "blocks":
            print(f"{logs.try_blocks(['flipped', 'misdirected', 'zeroed'])} damaged blocks were repaired")
        elif options.part == "power":
            print(f"{cut_repairs(logs, disk, itertools.count(options.first))} interrupted repairs were completed")
        else:
            combinations_try(logs, range(options.first, options.first + options.count))
    return 0


if __name__ == "__main__":
    sys.exit(main())
