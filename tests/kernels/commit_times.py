# SPDX-License-Identifier: Apache-2.0
"""Runs in a guest: commit_times.py FILE LOG. Appends to FILE and syncs it, and logs the seconds of each call."""
import os
import random
import sys
import time

MEAN_PAUSE_S = 0.05


def main() -> None:
    file = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    with open(sys.argv[2], "a", buffering=1) as log:
        while True:
            start = time.monotonic()
            os.write(file, bytes(4096))
            os.fdatasync(file)
            print(time.monotonic() - start, file=log)
            time.sleep(random.uniform(0, 2 * MEAN_PAUSE_S))


if __name__ == "__main__":
    main()
