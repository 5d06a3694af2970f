# SPDX-License-Identifier: Apache-2.0
"""Control groups that a task makes below its own go with it."""

import pathlib

from cluster import Cluster
from marks import needs_root

pytestmark = needs_root

PATIENCE = 120
# It finds its group of the controller `pids`, which in version 2 is its only one.
NESTER = """
own=/sys/fs/cgroup/pids$(sed -n 's/^[0-9]*:pids://p' /proc/self/cgroup)
[ -d /sys/fs/cgroup/pids ] || own=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
mkdir -p "$own/$(seq -s / 40)" && echo "$own"
"""


def test_a_tree_of_forty_levels_goes_with_its_task(tmp_path):
    cluster = Cluster(tmp_path / "c", masters=1, agents=1)
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        number = cluster.conclave("batch", "run", "-d", "--array", "1-1", NESTER, status=0).stdout.strip()
        cluster.conclave("batch", "wait", number, status=0, timeout=PATIENCE)
        (output,) = tmp_path.glob("c/a1/containers/*/*/tasks/*/sandbox/stdout")
        own = pathlib.Path(output.read_text().strip())
        assert own.parent.name.startswith("conclave-")
        assert not own.exists()
    finally:
        cluster.stop()
