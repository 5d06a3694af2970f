# SPDX-License-Identifier: Apache-2.0
"""A Spark application that runs the jobs which the campaign requests through files in the directory argv[1].

Job N is described by N.job, and its result goes to N.result. Tasks announce themselves in N.STAGE.PARTITION.EXECUTOR,
and wait for N.STAGE.open or N.STAGE.open-PARTITION, so that a fault can strike at a known point."""

import itertools
import json
import operator
import os
import pathlib
import sys
import time

from pyspark import TaskContext
from pyspark.sql import SparkSession

WHERE = pathlib.Path(sys.argv[1])


def gate(name):
    def hold(partition, rows):
        (WHERE / f"{name}.{partition}.{os.environ['CONCLAVE_BATCH']}").touch()
        while not (WHERE / f"{name}.open").exists() and not (WHERE / f"{name}.open-{partition}").exists():
            time.sleep(0.2)
        return rows

    return hold


def shuffle(spark, number):
    rows = spark.sparkContext.range(60_000, numSlices=6).mapPartitionsWithIndex(gate(f"{number}.map"))
    sums = rows.map(lambda n: (n % 10, n * n)).reduceByKey(operator.add, 6)
    return [total for _, total in sorted(sums.mapPartitionsWithIndex(gate(f"{number}.reduce")).collect())]


def busy(spark, number):
    """Keeps every executor occupied with short tasks until N.open exists."""

    def work(n):
        time.sleep(0 if (WHERE / f"{number}.open").exists() else 4)
        return n % 10, n * n

    sums = spark.sparkContext.range(200, numSlices=200).map(work).reduceByKey(operator.add, 2)
    return sum(sums.values().collect())


def sql(spark, _):
    """A shuffle that needs no Python on the executors."""
    rows = spark.sql("SELECT sum(id) FROM range(0, 60000, 1, 4) GROUP BY id % 10").collect()
    return sum(row[0] for row in rows)


def surroundings(spark, _):
    def look(_):
        gpus = TaskContext.get().resources().get("gpu")
        command = pathlib.Path(f"/proc/{os.getppid()}/stat").read_text().split()[3]  # the parent of Python's daemon
        options = pathlib.Path(f"/proc/{command}/cmdline").read_text().split("\0")
        return {"gpus": gpus and gpus.addresses, "environment": dict(os.environ), "options": options}

    return spark.sparkContext.range(1, numSlices=1).map(look).collect()[0]


def publish(path, value):
    path.with_suffix(".new").write_text(json.dumps(value))
    path.with_suffix(".new").rename(path)


def main():
    spark = SparkSession.builder.getOrCreate()
    publish(WHERE / "started.result", spark.sparkContext.applicationId)
    for number in itertools.count(1):
        while not (WHERE / f"{number}.job").exists():
            time.sleep(0.1)
        name = (WHERE / f"{number}.job").read_text()
        if name == "stop":
            return spark.stop()
        publish(WHERE / f"{number}.result", globals()[name](spark, number))


main()
