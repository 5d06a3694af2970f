# SPDX-License-Identifier: Apache-2.0
"""One week of the simulated year, for CI. Requires root. See docs/internals/YEAR.md."""

import pathlib
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parents[1] / one) for one in ("campaigns", "lib", "containers")]
sys.path += [str(HERE.parent / one) for one in ("sites", "patch_day")]
from claims import need_root

from year import run
from year.plan import Event
from year.record import Record
from year.wall_clock import first_monday

# Events that take seconds, because they wait for no timeout.
CALENDAR = [Event(1, "deploy", 1), Event(1, "batch", 0), Event(3, "drill", 0), Event(6, "restore-test", 1)]
DAYS = 7


def main() -> int:
    need_root("year", "hosts of its own")
    record = Record(0, "short", CALENDAR, first_monday(time.time()))
    with run.running("year_week", record) as site:
        run.live(site, DAYS)
        run.conclude(site)
    return 1 if record.violations else 0


if __name__ == "__main__":
    sys.exit(main())
