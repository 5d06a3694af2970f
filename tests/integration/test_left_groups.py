# SPDX-License-Identifier: Apache-2.0
"""The sweep after ./dev test takes the control groups of killed agents, and no others."""
import fcntl
import os
import secrets
import subprocess

import pytest
from enclosed import make_group, own_groups, remove_group
from left_groups import sweep
from marks import needs_root

pytestmark = needs_root


@pytest.fixture
def parent():
    directory = own_groups()[0] / f"conclave-test-{secrets.token_hex(4)}"
    make_group(directory)
    yield directory
    remove_group(directory)


def agent_group(parent, name):
    for group in parent / name, parent / name / "first", parent / name / "second":
        make_group(group)
    return parent / name


def test_only_groups_without_an_agent_and_without_a_task_go(parent):
    names = "conclave-0000000a", "conclave-0000000b", "conclave-0000000c", "foreign"
    left, held, busy, foreign = (agent_group(parent, name) for name in names)
    lock = os.open(held, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_SH)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as task:
        (busy / "second" / "cgroup.procs").write_text(str(task.pid))
        sweep(parent)
    os.close(lock)
    assert not left.exists()
    assert all((group / "first").exists() for group in (held, busy, foreign))
