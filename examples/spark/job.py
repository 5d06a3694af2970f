# SPDX-License-Identifier: Apache-2.0
"""Sums the squares below 300,000 by their last digit, in two shuffles.

With a directory as its argument, the tasks of two stages wait for a file there. So a leader can be killed while they run."""
import json
import operator
import pathlib
import sys
import time

from pyspark import SparkContext

GATES = sys.argv[1:]


def gate(name: str):
    def hold(partition: int, rows):
        for directory in map(pathlib.Path, GATES):
            (directory / f"{name}.reached.{partition}").touch()
            while not (directory / f"{name}.open").exists():
                time.sleep(0.2)
        return rows
    return hold


with SparkContext(appName="squares") as spark:
    by_residue = (spark.range(300_000, numSlices=6).mapPartitionsWithIndex(gate("map"))
                  .map(lambda n: (n % 1000, n * n)).reduceByKey(operator.add))
    by_digit = (by_residue.mapPartitionsWithIndex(gate("shuffle"))
                .map(lambda row: (row[0] % 10, row[1])).reduceByKey(operator.add))
    print(json.dumps([total for _, total in sorted(by_digit.collect())]))
