# SPDX-License-Identifier: Apache-2.0
"""Judges a batch without retries by its tasks' own ledger, and by what `batch show` says in the end.

Tasks append "start INDEX ATTEMPT HOST" and "end INDEX ATTEMPT HOST". The campaign appends "lost TIME HOST"."""

import collections
import itertools

Start = collections.namedtuple("Start", "line attempt host")


def judge(ledger: str, count: int, shown: dict, hosts: dict) -> tuple[list, int]:
    """Returns the broken rules, and how often an index started again. `hosts` has each machine's address."""
    starts, ends, losses = collections.defaultdict(list), set(), collections.defaultdict(list)
    for line, (what, *numbers, host) in enumerate(map(str.split, ledger.splitlines())):
        if what == "lost":
            losses[host].append(line)
        elif what == "start":
            starts[int(numbers[0])].append(Start(line, int(numbers[1]), host))
        else:
            ends.add((int(numbers[0]), int(numbers[1])))
    named = {(one["index"], one["attempt"], hosts[one["machine"]]) for one in shown.get("lost", [])}
    broken = [f"stray: the batch has no index {index}" for index in starts if not 1 <= index <= count]
    if (shown["state"], shown["succeeded"]) != ("succeeded", count):
        broken.append(f"result: {shown['state']} with {shown['succeeded']} of {count}; {shown.get('failures')}")
    for index in range(1, count + 1):
        own = starts.get(index, [])
        if not own or (index, own[-1].attempt) not in ends:
            broken.append(f"missing: index {index} has not run to its end")
        for one, after in itertools.pairwise(own):
            if after.attempt <= one.attempt or not any(one.line < at < after.line for at in losses[one.host]):
                broken.append(f"twice: index {index} ran as {one}, and again as {after}")
            elif (index, one.attempt, one.host) not in named:
                broken.append(f"unnamed: show leaves out attempt {one.attempt} of index {index}")
    return broken, sum(len(own) - 1 for own in starts.values())
