# SPDX-License-Identifier: Apache-2.0
"""Which cluster backups must be kept, by "Off-site backups" in docs/reference/RESTORE-POINTS.md. Pure.

A backup is identified by its time."""

import time
from collections.abc import Callable, Collection

KEEP_LAST = 2  # The default of 24 stands for a day, and a simulated day has two backups.
DAY_S = 86400
EXTRA_PERIODS = 32  # that a rule may keep after an outage or a jump of the clock
RULES: dict[str, tuple[int, Callable[[float], int]]] = {
    "daily": (7, lambda at: int(at // DAY_S)),
    "weekly": (4, lambda at: int(at // DAY_S + 3) // 7),
    "monthly": (6, lambda at: time.gmtime(at).tm_year * 12 + time.gmtime(at).tm_mon),
}


def _kept(backups: Collection[float], extra: int) -> dict[float, str]:
    kept = dict.fromkeys(sorted(backups)[-KEEP_LAST:], "last")
    for name, (count, period_of) in RULES.items():
        last_of_period = {period_of(at): at for at in sorted(backups)}
        kept |= dict.fromkeys(sorted(last_of_period.values())[-count - extra :], name)
    return kept


def faults(written: Collection[float], listed: Collection[float], is_disturbed: bool, lost_s: float = 0) -> list[str]:
    """`written` has every backup that was ever listed. After a disturbance of the dates, more may be kept. `lost_s` is
    when the cluster was lost, if it had to be restored."""
    days = {at // DAY_S for at in written}
    is_regular = not is_disturbed and len(days) == max(days) - min(days) + 1
    # Pruning is daily, so a backup may stay until the day after it has expired.
    earlier = [at for at in written if at // DAY_S < max(days)]
    allowed = {*_kept(earlier, 0 if is_regular else EXTRA_PERIODS), *(at for at in written if at not in earlier)}
    if max(days) - lost_s // DAY_S <= RULES["daily"][0] + EXTRA_PERIODS:
        allowed.add(max(at for at in written if at < lost_s))
    found = [(at, f"is gone, but is a {rule} backup") for at, rule in _kept(written, 0).items() if at not in listed]
    # The oldest backup may stay as well.
    found += [(at, "has expired, but is kept") for at in sorted(listed)[1:] if at not in allowed]
    return [f"the backup of {time.strftime('%F %T', time.gmtime(at))} {text}" for at, text in found]
