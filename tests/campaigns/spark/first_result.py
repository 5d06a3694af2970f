# SPDX-License-Identifier: Apache-2.0
"""Prints the time at which a small job with a shuffle has its result."""

import time

from pyspark import SparkContext

with SparkContext() as spark:
    sums = spark.range(1000, numSlices=4).map(lambda n: (n % 2, n)).reduceByKey(lambda a, b: a + b)
    assert sorted(sums.collect()) == [(0, 249_500), (1, 250_000)]
    print(f"result at {time.monotonic()}", flush=True)
