# SPDX-License-Identifier: Apache-2.0
"""Runs the job of the Spark example on Spark 4, with Conclave's cluster manager instead of the Mesos API."""

import json
import subprocess
import sys
from typing import Any

import jvm
from claims import equal
from packages import EXAMPLES, PACKAGES, from_pypi

VERSION = "4.3.0"
SPARK_HOME = PACKAGES / "spark4" / "pyspark"
JAR = PACKAGES / "conclave-spark.jar"


def install() -> None:
    from_pypi("spark4", EXAMPLES / "pool" / "requirements.txt")
    subprocess.run(["bash", EXAMPLES.parent / "spark" / "build.sh", "jar", JAR], check=True)


def submit(cluster: Any, role: str, executors: int) -> None:
    """The tasks of two stages wait for files in the directory spark4."""
    (cluster.where / "spark4").mkdir()
    settings = {
        "spark.conclave.role": role,
        "spark.executor.instances": executors,
        "spark.executor.memory": "512m",
        "spark.driver.memory": "512m",
        "spark.ui.enabled": "false",
        "spark.network.timeout": "600s",
        "spark.task.maxFailures": 1,  # A retry would hide a lost task.
        "spark.driver.extraJavaOptions": " ".join(jvm.SMALL),
        "spark.executor.extraJavaOptions": " ".join(jvm.SMALL),
    }
    command = [SPARK_HOME / "bin" / "spark-submit", "--master", f"spark+conclave://{','.join(cluster.masters)}"]
    command += ["--jars", JAR, *(f"--conf={key}={value}" for key, value in settings.items())]
    command += [EXAMPLES / "spark" / "job.py", cluster.where / "spark4"]
    cluster.spawn(
        "spark4", command, SPARK_HOME=str(SPARK_HOME), SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable
    )


def await_stage(cluster: Any, stage: str, executors: int) -> None:
    cluster.wait(
        f"{executors} executors of Spark 4 are in the {stage} stage",
        lambda: len(list(cluster.where.glob(f"spark4/{stage}.reached.*"))) >= executors,
    )


def finish_stage(cluster: Any, stage: str) -> None:
    (cluster.where / "spark4" / f"{stage}.open").touch()


def check_sums(cluster: Any) -> None:
    sums = json.loads(cluster.finish("spark4").splitlines()[-1])
    equal(sums, [sum(n * n for n in range(digit, 300_000, 10)) for digit in range(10)], "the sums of Spark 4")
