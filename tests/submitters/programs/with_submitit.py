# SPDX-License-Identifier: Apache-2.0
import os
import sys
import time

import submitit


class Counter:
    """Counts until it has been interrupted once, and then says where it went on."""

    def __init__(self):
        self.count = 0

    def __call__(self):
        resumed_at = self.count
        while not resumed_at:
            self.count += 1
            time.sleep(0.2)
        return resumed_at, os.environ["SLURM_RESTART_COUNT"]

    def checkpoint(self):
        return submitit.helpers.DelayedSubmission(self)


def reaches(job, state):
    while job.get_info(mode="force").get("State") != state:
        time.sleep(0.5)


executor = submitit.AutoExecutor(folder="submitit")
assert executor.cluster == "slurm"
executor.update_parameters(timeout_min=10, mem_gb=1, slurm_partition="short", slurm_array_parallelism=2)
if sys.argv[1] == "job":
    job = executor.submit(pow, 2, 10)
    assert job.result() == 1024
    reaches(job, "COMPLETED")
elif sys.argv[1] == "array":
    assert [job.result() for job in executor.map_array(pow, [1, 2, 3], [2, 2, 2])] == [1, 4, 9]
elif sys.argv[1] == "cancel":
    jobs = executor.map_array(time.sleep, [500, 500, 500])
    reaches(jobs[0], "RUNNING")
    reaches(jobs[2], "PENDING")
    for job, others in (jobs[0], jobs[1:]), (jobs[2], jobs[1:2]), (jobs[1], []):
        job.cancel()
        reaches(job, "CANCELLED")
        for other in others:
            reaches(other, "RUNNING")
else:
    executor.update_parameters(timeout_min=1, slurm_signal_delay_s=10)
    count, restarts = executor.submit(Counter()).result()
    assert count > 0 and restarts == "1"
