# SPDX-License-Identifier: Apache-2.0
"""load.py HOST...: writes rows at QUORUM until the file `stop` exists, and then reads them all back.

It prints the count of rows after each write. No write is retried, so one failure ends it with an error."""
import os
import sys
import time

from cassandra import ConsistencyLevel
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.policies import FallthroughRetryPolicy, RoundRobinPolicy

hosts = sys.argv[1:]
quorum = ExecutionProfile(RoundRobinPolicy(), FallthroughRetryPolicy(), ConsistencyLevel.QUORUM, request_timeout=120)
with Cluster(hosts, protocol_version=4, execution_profiles={EXEC_PROFILE_DEFAULT: quorum}, schema_metadata_enabled=False,
             connect_timeout=120, control_connection_timeout=120, max_schema_agreement_wait=300) as ring:
    session = ring.connect(wait_for_all_pools=True)
    assert len(ring.metadata.all_hosts()) == len(hosts), "the nodes are not one ring"
    session.execute("CREATE KEYSPACE demo WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    session.execute("CREATE TABLE demo.squares (n int PRIMARY KEY, square bigint)")
    count = 0
    while not os.path.exists("stop"):
        session.execute("INSERT INTO demo.squares (n, square) VALUES (%s, %s)", (count, count * count))
        count += 1
        print(count, flush=True)
        time.sleep(0.02)
    rows = sorted(tuple(row) for row in session.execute("SELECT n, square FROM demo.squares"))
    assert rows == [(n, n * n) for n in range(count)], "the rows that were read are not those that were written"
