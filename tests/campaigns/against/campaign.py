# SPDX-License-Identifier: Apache-2.0
"""Judges plans in parallel, and reports the results."""

import collections
import concurrent.futures
import contextlib
import functools
import pathlib
import shutil
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Sequence

from results import RUNS

from against.compare import Verdict, applicable, judge, parse_reviewed
from against.plan import Plan
from against.records import HERE, Program, Records

REVIEWED = HERE / "reviewed.toml"


class Campaign:
    def __init__(self, commit: str, release: Program, subject: Program, records: Records, jobs: int):
        self.commit, self.release, self.subject, self.records, self.jobs = commit, release, subject, records, jobs
        self.entries = parse_reviewed(REVIEWED.read_text())
        self.verdicts: dict[Plan, Verdict] = {}
        self._began = time.monotonic()

    @property
    def compared_actions(self) -> int:
        return sum(verdict.comparison.actions for verdict in self.verdicts.values())

    @property
    def failures(self) -> dict[Plan, Verdict]:
        return {plan: verdict for plan, verdict in self.verdicts.items() if not verdict.passed}

    def record(self, programs: Iterable[Program], plan: Plan) -> None:
        """Makes the first run of each program, at the same time."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(lambda program: self.records.run(program, plan, 0), programs))

    def _judge(self, plan: Plan) -> Verdict:
        self.record((self.release, self.subject), plan)
        release, subject = (functools.partial(self.records.run, one, plan) for one in (self.release, self.subject))
        verdict = judge(release, subject, applicable(self.entries, self.commit, plan.features))
        result = verdict.comparison
        lines = [f"seed {plan.seed}: {'passed' if verdict.passed else 'FAILED'}, {result.actions} actions compared"]
        lines += [f"  {one}" for one in result.differences]
        lines += [f"  reviewed: {name}" for name in dict.fromkeys(result.reviewed)]
        lines += [f"  improved: {one}" for one in result.improvements]
        lines += [f"  failed on both: {one}" for one in result.failed_on_both]
        lines += [f"  not confirmed: {one}" for one in verdict.noise]
        print("\n".join(lines) + "\n", end="", flush=True)
        return verdict

    def compare(self, plans: Sequence[Plan]) -> None:
        pool = concurrent.futures.ThreadPoolExecutor(self.jobs)
        try:
            self.verdicts.update(zip(plans, pool.map(self._judge, plans), strict=True))
        finally:
            pool.shutdown(cancel_futures=True)

    def report(self) -> int:
        """Prints the failures and the totals, and returns the exit status."""
        for plan, verdict in self.failures.items():
            print(f"\nSeed {plan.seed} has the features {' '.join(plan.features) or '(none)'}:")
            print("".join(f"  {one}\n" for one in verdict.comparison.differences), end="")
            print(f"  The release's transcripts are in {self.records.place(self.release, plan)}")
            print(f"  The subject's transcripts are in {self.records.place(self.subject, plan)}")
        results = [verdict.comparison for verdict in self.verdicts.values()]
        used = collections.Counter(name for result in results for name in set(result.reviewed))
        print()
        for entry in self.entries:
            if used[entry.name]:
                print(f"{entry.kind} {entry.name}: {used[entry.name]} seeds")
        improved = sum(bool(result.improvements) for result in results)
        noisy = sum(bool(verdict.noise) for verdict in self.verdicts.values())
        runs = self.records.cpu_seconds
        print(f"{self.compared_actions} actions compared in {time.monotonic() - self._began:.0f} s")
        print(f"{improved} seeds had an improvement, and {noisy} had a difference that was not confirmed")
        print(f"{len(runs)} runs, including the recorded ones, took {sum(runs.values()):.0f} s of CPU time", flush=True)
        failed = len(self.failures)
        print(f"{len(self.verdicts) - failed} passed, {failed} failed, 0 skipped", file=sys.stderr)
        return 1 if failed else 0


@contextlib.contextmanager
def campaign_of(commit: str, paths: Sequence[str], jobs: int, is_fresh: bool) -> Iterator[Campaign]:
    """`paths` are the release, the subject and the old client. A fresh campaign keeps its runs only if it fails."""
    RUNS.mkdir(parents=True, exist_ok=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix="against-", dir=RUNS)) if is_fresh else RUNS / "against"
    with tempfile.TemporaryDirectory(prefix="programs-", dir=RUNS) as name:
        release, subject, old_client = (Program(path, pathlib.Path(name)) for path in paths)
        campaign = Campaign(commit, release, subject, Records(directory, pathlib.Path(name), old_client, jobs), jobs)
        yield campaign
    if is_fresh and not campaign.failures:
        shutil.rmtree(directory)
