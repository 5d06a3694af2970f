# SPDX-License-Identifier: Apache-2.0
import os

from dask_jobqueue import SLURMCluster
from distributed import Client

if __name__ == "__main__":
    scheduler = {"host": "127.0.0.1", "dashboard_address": None}
    with SLURMCluster(cores=1, memory="1GB", queue="short", scheduler_options=scheduler) as cluster:
        cluster.scale(jobs=2)
        with Client(cluster) as client:
            client.wait_for_workers(2)
            assert len(set(client.run(os.getenv, "SLURM_JOB_ID").values())) == 2
            assert client.submit(sum, client.map(abs, range(-10, 0))).result() == 55
