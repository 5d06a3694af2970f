# SPDX-License-Identifier: Apache-2.0
"""Counts the primes below 300,000. Three jobs write them to files, three count the lines, and one adds the counts.

With --gates DIR, the jobs of two stages wait for a file there. So a leader can be killed while they run."""
import math
import os
import pathlib
import time

from toil.common import Toil
from toil.job import Job

PART = 100_000


def hold(gates: str, stage: str) -> None:
    if gates:
        pathlib.Path(gates, f"{stage}.reached.{os.urandom(8).hex()}").touch()       # one file for each start of a job
        while not pathlib.Path(gates, f"{stage}.open").exists():
            time.sleep(0.2)


def search(job, first: int, gates: str):
    hold(gates, "search")
    with job.fileStore.writeGlobalFileStream(encoding="ascii") as (primes, file_id):
        for n in range(max(first, 2), first + PART):
            if all(n % divisor for divisor in range(2, math.isqrt(n) + 1)):
                print(n, file=primes)
    return file_id


def count(job, file_id, gates: str) -> int:
    hold(gates, "count")
    with job.fileStore.readGlobalFileStream(file_id) as primes:
        return len(primes.readlines())


def add(counts: list) -> int:
    return sum(counts)


def plan(job, gates: str):
    searches = [job.addChildJobFn(search, part * PART, gates) for part in range(3)]
    counts = [one.addChildJobFn(count, one.rv(), gates).rv() for one in searches]
    return job.addFollowOnFn(add, counts).rv()


if __name__ == "__main__":
    parser = Job.Runner.getDefaultArgumentParser()
    parser.add_argument("--gates")
    options = parser.parse_args()
    with Toil(options) as toil:
        print(toil.start(Job.wrapJobFn(plan, options.gates)))
