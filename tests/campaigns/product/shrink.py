# SPDX-License-Identifier: Apache-2.0
"""Drops steps from a failing plan while the same rule still fails."""

import concurrent.futures
from collections.abc import Callable


def shrink(steps: list[int], fails: Callable[[list[int]], bool], tries: int, jobs: int = 1) -> list[int]:
    """Real processes are not deterministic, so a candidate is given up only after it has passed `tries` times."""

    def reproduces(candidate: list[int]) -> bool:
        return any(fails(candidate) for _ in range(tries))

    size = (len(steps) + 1) // 2
    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        while size:
            chunks = [steps[start : start + size] for start in reversed(range(0, len(steps), size))]
            while chunks:
                batch, chunks = chunks[:jobs], chunks[jobs:]
                results = pool.map(reproduces, [[one for one in steps if one not in chunk] for chunk in batch])
                if needless := [chunk for chunk, result in zip(batch, results, strict=True) if result]:
                    steps = [one for one in steps if one not in needless[0]]
                    chunks = needless[1:] + chunks  # They were only tried with the dropped chunk in place.
            size //= 2
    return steps
