# SPDX-License-Identifier: Apache-2.0
"""Where agent drain --move-volumes takes local volumes, and what it says when they cannot go anywhere."""

import pytest
from marks import needs_root
from testbed import Testbed, isolate, until

pytestmark = needs_root
SLEEPER = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "stop_grace_period": "0s"}


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("test_drain_volumes") / "c", agents=2, images=True) as made:
        yield made


def machines(bed: Testbed, name: str, current: bool = True) -> list[str]:
    return [one["machine"] for one in bed.get("volumes")["volumes"] if (one["name"], one["current"]) == (name, current)]


def other(bed: Testbed, machine: str) -> str:
    return next(agent.name for agent in bed.agents if agent.name != machine)


def drain(bed: Testbed, machine: str, *flags: str, status: int = 0) -> str:
    return bed.text("agent", "drain", machine, "--move-volumes", *flags, status=status)


def await_home(bed: Testbed, service: str, machine: str) -> None:
    until(f"{service} on {machine}", lambda: [copy["host"] for copy in bed.copies(service)] == [machine])


def test_the_original_of_an_earlier_move_goes_to_the_trash(bed):
    bed.up("shop", {"services": {"db": SLEEPER | {"volumes": ["data:/data"]}}, "volumes": {"data": {}}})
    [first] = machines(bed, "shop_data")
    second = other(bed, first)
    for machine in first, second:
        await_home(bed, "shop-db", machine)
        bed.shell("shop-db", f"echo {machine} >>/data/rows")
        assert "will move together with its volume" in drain(bed, machine, "--wait")
        bed.cli("agent", "undrain", machine)
    await_home(bed, "shop-db", first)
    assert bed.shell("shop-db", "cat /data/rows").stdout.split() == [first, second]
    assert "leftover" in bed.text("volume", "history", "shop_data")


def test_without_the_trash_the_original_stays_and_the_drain_keeps_trying(bed):
    [home] = machines(bed, "shop_data")
    bed.cli("config", "set", "trash_keep_ms", 0)
    output = drain(bed, home, "--wait", status=1)
    assert f"no machine can take volume shop_data ({other(bed, home)} has a conflicting directory" in output
    assert machines(bed, "shop_data", current=False) == [other(bed, home)]
    bed.cli("config", "set", "trash_keep_ms", 3600000)
    await_home(bed, "shop-db", other(bed, home))
    bed.cli("agent", "undrain", home)
    bed.cli("down", "shop-db")


def test_volumes_that_one_workload_mounts_move_together_or_not_at_all(bed):
    size = {"deploy": {"resources": {"reservations": {"cpus": "3"}}}}
    services = {name: SLEEPER | size | {"volumes": [f"{name}:/data"]} for name in ("left", "right")}
    services["report"] = SLEEPER | {"volumes": ["left:/left:ro", "right:/right:ro"]}
    bed.up("pair", {"services": services, "volumes": {"left": {}, "right": {}}})
    [home] = machines(bed, "pair_left")
    target = other(bed, home)
    bed.cli("run", "--name", "filler", "--cpus", 4, "--constraint", f"node.hostname=={target}", "sleep 900")
    assert "cannot hold all of the volumes" in drain(bed, home, "--wait", status=1)
    assert machines(bed, "pair_left") == machines(bed, "pair_right") == [home]
    bed.cli("down", "filler")
    await_home(bed, "pair-report", target)
    assert machines(bed, "pair_left") == machines(bed, "pair_right") == [target]
