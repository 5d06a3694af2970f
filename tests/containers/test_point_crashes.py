# SPDX-License-Identifier: Apache-2.0
"""The most delicate steps of `./dev campaign restore-points`."""

import pytest
from crash_points import sequence
from marks import needs_root
from point_crashes import Trial, powered_bed
from testbed import isolate

pytestmark = needs_root


@pytest.fixture(scope="module")
def trial():
    with powered_bed(isolate("test_point_crashes") / "c", masters=1) as bed:
        made = Trial(bed)
        yield made
        made.check_cleanup()


@pytest.mark.parametrize(
    ("operation", "fault", "steps"),
    [
        ("snapshot", "agent", ["before snapshot pause"]),
        ("restore", "power", ["after restore set aside", "after volume"]),
        ("restore", "leader", ["after restore install"]),
        ("restore", "client", ["after restore stage"]),
        ("removal", "agent", ["after point trash"]),
    ],
)
def test_the_data_stays_whole(trial, operation, fault, steps):
    assert trial.run(operation, fault, sequence(*steps))
