# SPDX-License-Identifier: Apache-2.0
"""The test suite's run: compares each action that is not slow once, between the newest release and this tree."""

import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:1] = [str(HERE.parent), str(HERE.parents[1] / "lib")]
import releases
from claims import need_root
from cluster import BINARY

from against.campaign import campaign_of
from against.plan import deal, quick_actions

JOBS = 16
ROUNDS = 4


def main() -> int:
    need_root("campaign_against", "network and PID namespaces")
    release = releases.program(releases.GUARDED[-1].commit)
    with campaign_of(releases.GUARDED[-1].commit, [release, BINARY, release], JOBS, is_fresh=True) as campaign:
        pending = quick_actions()
        # A correction can end a seed early, and its remaining actions then get another seed.
        for _ in range(ROUNDS):
            campaign.compare(deal(1 + len(campaign.verdicts), pending))
            done = {name for plan, one in campaign.verdicts.items() for name in plan.actions[: one.comparison.actions]}
            pending = [name for name in pending if name not in done]
            if campaign.failures or not pending:
                return campaign.report()
        raise SystemExit(f"These actions were never compared, because their seeds ended early: {', '.join(pending)}")


if __name__ == "__main__":
    sys.exit(main())
