# SPDX-License-Identifier: Apache-2.0
"""Services and jobs in a cluster that a batch has filled, without any role being set up.

The tasks of the batches ignore their stop signal, so each eviction takes the whole grace period. A machine is lost
after 3 s; with EVICTIONS_DEFAULT_TIMEOUT=1 that takes the default time, which is not part of what is measured."""

import os
import signal
import time

from batch_user import batch_cluster, wait
from cluster import wait_until
from marks import needs_root

pytestmark = needs_root

DEFAULT_GRACE_S = 10
SLACK_S = 5


def stubborn(where) -> str:
    return f"trap '' TERM; echo >> {where}/begun; until [ -e {where}/end ]; do sleep 0.2; done"


def lines(path) -> int:
    return len(path.read_text().splitlines()) if path.exists() else 0


def says(user, name: str, words: str, seconds: float = SLACK_S) -> None:
    def said():
        return " ".join(user.cli("why", name, status=None).stdout.split())

    wait_until(f"why {name} says '{words}'", seconds, lambda: words in said(), 0.1)
    assert "nothing is ended" not in said()


def starts_by(deadline: float, path, count: int) -> None:
    wait_until(f"start {count} of {path.name}", max(deadline - time.monotonic(), 0.1), lambda: lines(path) >= count)
    print(f"{path.name} has started {deadline - time.monotonic():.1f} s before its deadline")


def test_a_lost_copy_and_a_due_job_evict_a_batch_which_loses_no_attempt():
    with batch_cluster(1, 3) as user:
        where = user.directory()
        if not os.environ.get("EVICTIONS_DEFAULT_TIMEOUT"):
            user.cli("config", "set", "agent_timeout_ms", "3000")
        user.cli("run", "--name", "web", "--cpus", "2", f"echo >> {where}/web; exec sleep 900")
        user.cli("job", "run", "--name", "report", "--cron", "0 0 29 2 *", "--cpus", "1", f"echo >> {where}/report")
        home = next(agent for agent in user.cluster.agents if f" {agent.name} " in user.cli("ps", "web").stdout)
        number = user.submit("--array", "1-4", "--cpus", "1", stubborn(where))
        wait("the batch fills the cluster", lambda: lines(where / "begun") == 4)

        home.kill(signal.SIGKILL)
        wait("the machine is lost", lambda: "unreachable" in user.cli("agent", "ls", status=None).stdout)
        lost = time.monotonic()
        says(user, "web", f"atch {number} is being evicted")
        due = time.monotonic()
        user.cli("job", "run", "report")
        says(user, "report", f"atch {number} is being evicted")
        starts_by(lost + DEFAULT_GRACE_S + SLACK_S, where / "web", 2)
        starts_by(due + DEFAULT_GRACE_S + SLACK_S, where / "report", 1)

        (where / "end").touch()
        user.until(number, ended=True, succeeded=4)
        assert user.get(number)["attempts"] == {"started": 7, "failed": 0, "evicted": 3, "lost": 0}


def test_a_copy_with_a_volume_grows_in_its_place_and_another_role_keeps_its_share():
    with batch_cluster(1, 1) as user:
        where = user.directory()
        user.cli("run", "--name", "db", "--cpus", "0.5", "-v", "rows:/mnt", "--drain", "0s",
                 f"echo >> {where}/db; exec sleep 900")  # fmt: skip
        number = user.submit("--role", "lab", "--array", "1-3", "--cpus", "0.5", "--grace", "1s", stubborn(where))
        wait("the batch fills the cluster", lambda: lines(where / "begun") == 3)

        due = time.monotonic()
        user.cli("update", "-d", "--cpus", "1", "db")
        starts_by(due + 1 + SLACK_S, where / "db", 2)

        user.cli("run", "-d", "--name", "web", "--cpus", "0.5", "sleep 900")
        says(user, "web", f"atch {number} of role lab is using the required resources on a1")
        assert user.get(number)["attempts"]["evicted"] == 1
