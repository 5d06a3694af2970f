# SPDX-License-Identifier: Apache-2.0
"""Runs in a guest. Syncs an unchanged file, so that each call is an empty flush, until the stop file exists."""
import os
import sys
import threading
import time

THREADS = 8     # With fewer, a flush is not always in progress.
target, directory = sys.argv[1:]
descriptor = os.open(target, os.O_RDONLY | os.O_CREAT)
calls = [0] * THREADS


def sync_forever(thread: int) -> None:
    while True:
        os.fsync(descriptor)
        calls[thread] += 1
        time.sleep(0.002)


for number in range(THREADS):
    threading.Thread(target=sync_forever, args=(number,), daemon=True).start()
while not os.path.exists(f"{directory}/stop"):
    with open(f"{directory}/next", "w") as file:
        print(*calls, file=file)
    os.rename(f"{directory}/next", f"{directory}/calls")
    time.sleep(0.2)
