#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Each rule of judges.py accepts a history that just keeps it, and rejects one that just breaks it."""
import math
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "kernels"))
import exclusive  # noqa: E402
import judges  # noqa: E402
import rows  # noqa: E402
from claims import equal, run  # noqa: E402
from clients import Visit  # noqa: E402
from judges import Span  # noqa: E402
from ledger import Life  # noqa: E402
from postgres import Note  # noqa: E402


def copy(host: str, start: float, end: float = math.inf, version: int = 1) -> Life:
    return Life(f"web.{host}", host, "web", version, 0, start, end)


def job(due: int, start: float) -> Life:
    return Life(f"j.{due}", "a", "j", 1, due, start)


def finds(verdict, *rules: str) -> None:
    equal({text.split(":")[0] for text in verdict}, set(rules), "broken rules")


def a_copy_more_needs_an_update_or_an_unreachable_machine() -> None:
    two = [copy("a", 0, 20), copy("b", 10)]
    finds(judges.too_many(two, 1, [], []), "too-many")
    finds(judges.too_many(two, 1, [Span("a", 9, 19)], []))
    finds(judges.too_many(two, 1, [Span("a", 11, 19), Span("b", 1, 9)], []), "too-many")
    finds(judges.too_many(two, 1, [], [Span("web", 9, 21)]))
    finds(judges.too_many(two, 1, [], [Span("web", 9, 19)]), "too-many")
    finds(judges.too_many([*two, copy("c", 11, 12)], 1, [], [Span("web", 9, 21)]), "too-many")


def an_old_copy_has_ten_seconds() -> None:
    for end, rules in (29.9, []), (30.1, ["left-running"]), (math.inf, ["left-running"]):
        finds(judges.left_running(judges.old_copies([copy("a", 0, end)], [Span("a", 9, 25)], [Span("a", 1, 20)])), *rules)


def a_copy_ends_only_with_its_machine_or_its_version() -> None:
    finds(judges.restarted([copy("a", 0, 5)], [Span("a", 4, 6)], []))
    finds(judges.restarted([copy("a", 0, 5)], [Span("b", 4, 6), Span("a", 6, 7)], []), "restarted")
    finds(judges.restarted([copy("a", 0, 5)], [], [Span("web", 4, 6)]))
    finds(judges.restarted([copy("a", 0, 5, version=2)], [], [Span("web", 4, 6)]), "restarted")


def only_a_server_that_is_down_may_be_silent() -> None:
    silent, refused = (Visit("dns", "a", "web", 1, 2, error) for error in ("TimeoutError: timed out", "Refused: rcode 2"))
    finds(judges.unanswered([silent], [Span("a", 1.5, 3)]))
    finds(judges.unanswered([silent], [Span("b", 0, 3), Span("a", 2.5, 3)]), "unanswered")
    finds(judges.unanswered([refused], [Span("a", 0, 3)]), "unanswered")


def no_request_may_fail() -> None:
    finds(judges.failed_requests([Visit("dns", "a", "web", 1)]))
    for where in "lookup_error", "request_error":
        finds(judges.failed_requests([Visit("dns", "a", "web", 1, **{where: "timed out"})]), "failed-request")


def a_leader_takes_one_step() -> None:
    finds(judges.steps_survived([(2, 5, "begin"), (3, 7, "launch")], 4))
    finds(judges.steps_survived([(2, 5, "begin"), (2, 6, "launch")], 4), "leader-survived")
    finds(judges.steps_survived([(2, 5, "begin"), (3, 7, "launch")], 3), "leader-survived")


def a_due_time_gets_one_run() -> None:
    for lives, rules in (([job(10, 10.1)], []), ([job(10, 9.9)], ["early"]), ([job(10, 10.1), job(10, 12)], ["twice"]),
                         ([job(11, 11.1)], ["never-due", "not-started"])):
        finds([*judges.twice_or_early(lives), *judges.never_due(lives, {("j", 10)}), *judges.not_started(lives, {("j", 10)})], *rules)


def a_missing_run_is_in_the_history() -> None:
    for told, rules in (({"due_wall_ms": 10000, "result": "lost"}, []), ({"due_wall_ms": 10000, "result": "finished"}, ["not-named"]),
                        ({"due_wall_ms": 20000, "missed_from_wall_ms": 10000}, []), ({"due_wall_ms": 20000}, ["not-named"])):
        finds(judges.not_named([], {("j", 10)}, {"j": [told]}), *rules)


def a_database_is_made_once_and_has_all_rows() -> None:
    made = Note("initdb", "h1", 0)
    finds([*judges.rows_missing([], 9), *judges.second_databases([made], {"7"}), *judges.two_writers([])])
    finds(judges.rows_missing([4], 9), "rows-missing")
    finds(judges.second_databases([made, made], {"7"}), "second-database")
    finds(judges.second_databases([made], {"7", "8"}), "second-database")
    finds(judges.two_writers([Note("second-writer", "h1", 1)]), "two-writers")


def a_server_returns_only_to_a_host_whose_directory_was_removed() -> None:
    starts = [Note("start", host, time) for host, time in (("h1", 0), ("h1", 10), ("h2", 20), ("h1", 30))]
    finds(judges.stale_starts(starts[:3], []))
    finds(judges.stale_starts(starts, [("h1", 25)]))
    for removals in [], [("h1", 15)], [("h1", 35)], [("h3", 25)]:
        finds(judges.stale_starts(starts, removals), "stale-start")


def an_exclusive_worker_writes_alone():
    finds(exclusive.overlaps([(7, 1.0), (7, 2.0), (9, 2.1), (9, 3.0), (12, 3.1)]))
    finds(exclusive.overlaps([(7, 1.0), (9, 2.0), (7, 2.1)]), "overlap")
    finds(exclusive.overlaps([(7, 1.0), (7, 2.2), (9, 2.1)]), "overlap")
    finds(exclusive.overlaps([(9, 1.0), (7, 2.0)]), "fence")


def a_server_acknowledges_nothing_that_was_sent_after_its_successor_answered():
    old, new = rows.Server(0, "h1"), rows.Server(10, "h2")
    both = [rows.Row(1, old, 1, 1.1), rows.Row(3, new, 10.5, 10.6)]
    finds(rows.two_writers([*both, rows.Row(2, old, 9.9, 20)]))
    finds(rows.two_writers([*both, rows.Row(2, old, 10.1, 10.2)]), "two-writers")
    equal(rows.longest_pause(both, 0.5), 9.5, "the longest pause")


if __name__ == "__main__":
    sys.exit(run([(claim.__name__, claim) for claim in (
        a_copy_more_needs_an_update_or_an_unreachable_machine, an_old_copy_has_ten_seconds, a_copy_ends_only_with_its_machine_or_its_version,
        only_a_server_that_is_down_may_be_silent, no_request_may_fail, a_leader_takes_one_step, a_due_time_gets_one_run,
        a_missing_run_is_in_the_history, a_database_is_made_once_and_has_all_rows,
        a_server_returns_only_to_a_host_whose_directory_was_removed, an_exclusive_worker_writes_alone,
        a_server_acknowledges_nothing_that_was_sent_after_its_successor_answered)]))
