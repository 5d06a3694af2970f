# SPDX-License-Identifier: Apache-2.0
"""An executor on pymesos' driver that finishes each task at once. The package on PyPI does not include its example."""
import pymesos


class Finisher(pymesos.Executor):
    def launchTask(self, driver, task):
        print("launched", task["name"], flush=True)
        for state in "TASK_RUNNING", "TASK_FINISHED":
            driver.sendStatusUpdate({"task_id": task["task_id"], "state": state})


pymesos.MesosExecutorDriver(Finisher()).run()
