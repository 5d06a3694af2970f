# SPDX-License-Identifier: Apache-2.0
import parsl
from parsl.executors import HighThroughputExecutor
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider


@parsl.python_app
def job_id():
    import os

    return os.environ["SLURM_JOB_ID"]


provider = SlurmProvider(partition="short", mem_per_node=2, launcher=SrunLauncher(), cmd_timeout=120)
executor = HighThroughputExecutor(address="127.0.0.1", max_workers_per_node=1, provider=provider)
with parsl.load(parsl.Config(executors=[executor], usage_tracking=0)):
    number = job_id().result()
    assert [status.state.name for status in provider.status([number])] == ["RUNNING"]
