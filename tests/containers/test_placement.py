# SPDX-License-Identifier: Apache-2.0
"""Placement of whole stacks on real agents. tests/unit/test_placement_rules.c covers the limits of each rule."""

import json

import pytest
from apart import enter, needs_root
from cluster import Timeout
from images import tool
from rig import WHERE
from stack_site import COMMON
from testbed import Testbed

pytestmark = needs_root

MACHINES = ["a1", "a2", "a3"]


@pytest.fixture(scope="module")
def cluster():
    enter("test_placement")
    with Testbed(WHERE / "c", agents=3, images=True, resources="cpus:8;mem:4096;disk:8192") as bed:
        for tag in ("db", "cache", "files"):
            tool("umoci", "tag", "--image", bed.image.removeprefix("oci:"), tag)
        yield bed


@pytest.fixture
def bed(cluster):
    yield cluster
    cluster.cli("down", "-p", "shop", "--wait", "120s")


def service(memory: str = "", on: str = "", **deploy) -> dict:
    if memory:
        deploy["resources"] = {"reservations": {"memory": memory}}
    if on:
        deploy["placement"] = {"constraints": [f"node.hostname == {on}"]}
    return {"deploy": {"update_config": {"monitor": "0s", "order": "start-first"}} | deploy}


def up(bed, services: dict, *flags: str, **top) -> None:
    whole = {key: {"image": bed.image} | COMMON | own for key, own in services.items()}
    (WHERE / "compose.yaml").write_text(json.dumps({"services": whole, **top}))
    bed.cli("up", "-p", "shop", "-f", WHERE / "compose.yaml", *(flags or ("--wait", "120s")))


def running(bed, key: str) -> list:
    return [copy for copy in bed.view(f"shop-{key}").get("copies", []) if copy["status"] in ("running", "healthy")]


def hosts(bed, key: str) -> list:
    return sorted(copy["host"] for copy in running(bed, key))


def test_the_new_volumes_of_a_stack_share_a_machine(bed):
    keys = "db", "cache", "files"
    services = {key: {"image": bed.image.replace(":base", f":{key}"), "volumes": [f"{key}:/data"]} for key in keys}
    up(bed, services, volumes={key: {} for key in keys})
    assert len({hosts(bed, key)[0] for key in keys}) == 1


def test_pinned_services_are_placed_first(bed):
    up(bed, {"almanac": service("2500M"), "yard": service("2500M", "a2"), "zinc": service("2500M", "a1")}, "-d")
    bed.until("all run", lambda: [hosts(bed, key) for key in ("zinc", "yard", "almanac")] == [["a1"], ["a2"], ["a3"]])
    assert not running(bed, "almanac")[0].get("ends")


def test_a_stateless_copy_makes_room(bed):
    web = service("2500M")
    up(bed, {"web": web})
    (taken,) = hosts(bed, "web")
    up(bed, {"web": web, "store": service("2500M", taken)})
    assert hosts(bed, "store") == [taken]
    assert hosts(bed, "web") in [[other] for other in MACHINES if other != taken]


def slow_server_displace(bed, **others) -> None:
    """Each copy of web listens once /tmp/open exists. Returns when its replacement is running, but not listening."""
    line = "until [ -e /tmp/open ]; do [ -e /tmp/crash ] && exit 1; sleep 0.1; done; exec httpd -f -p 8000"
    web = service("2500M", placement={"constraints": ["node.hostname != a3"]})
    web |= {"command": ["sh", "-c", line], "expose": [8000], "network_mode": None}
    up(bed, {"web": web} | others)
    (old,) = running(bed, "web")
    bed.cli("task", "exec", old["task"], "--", "touch", "/tmp/open")
    # This dependency is met only after the agent has reported the open port.
    store = service("2500M", old["host"]) | {"depends_on": {"web": {"condition": "service_healthy"}}}
    up(bed, {"web": web, "store": store} | others, "-d")
    bed.until("the replacement runs", lambda: replacement(bed))


def replacement(bed) -> str:
    copies = running(bed, "web")
    return next(copy["task"] for copy in copies if not copy.get("old")) if len(copies) == 2 else ""


def assert_stays_waiting(bed, seconds: float) -> None:
    with pytest.raises(Timeout):
        bed.until("store runs", lambda: hosts(bed, "store"), seconds, 0.3)


def test_a_move_waits_for_the_port_and_survives_crashes(bed):
    slow_server_displace(bed)
    assert_stays_waiting(bed, 1)
    for _ in range(2):
        crashed = replacement(bed)
        bed.cli("task", "exec", crashed, "--", "touch", "/tmp/crash", status=None)
        bed.until("another replacement runs", lambda crashed=crashed: replacement(bed) not in ("", crashed))
    row = bed.view("shop-web")["services"][0]
    assert (row["status"], bool(row.get("trouble"))) == ("running", False)
    assert "its replacement has failed" in " ".join(bed.text("why", "shop-store").split())
    bed.cli("task", "exec", replacement(bed), "--", "touch", "/tmp/open")
    bed.until("store runs", lambda: hosts(bed, "store"))


def test_a_move_waits_for_the_agent_of_a_client(bed):
    slow_server_displace(bed, client=service(on="a3") | {"network_mode": None})
    agent = bed.agents[2]
    agent.kill()
    agent.reap()
    try:
        bed.until("a3 is disconnected", lambda: bed.cluster.status().get("agents_back") == 2)
        bed.cli("task", "exec", replacement(bed), "--", "touch", "/tmp/open")
        assert_stays_waiting(bed, 2)
    finally:
        agent.start()
    bed.until("store runs", lambda: hosts(bed, "store"))


def test_copies_with_temporary_volumes_stay(bed):
    tool("umoci", "config", "--image", bed.image.removeprefix("oci:"), "--tag", "volume", "--config.volume", "/data")
    services = {
        "anonymous": service("1000M", replicas=3) | {"volumes": ["/data"]},
        "declared": service("1000M", replicas=3) | {"image": bed.image.replace(":base", ":volume")},
    }
    up(bed, services)
    up(bed, services | {"store": service("2500M", "a1")}, "-d")
    assert_stays_waiting(bed, 5)
    assert hosts(bed, "anonymous") == hosts(bed, "declared") == MACHINES


def test_a_global_service_gets_the_first_machine_that_returns(bed):
    up(bed, {"app": service("2000M", replicas=2), "monitor": service("1000M", mode="global")})
    for machine in MACHINES:
        bed.cli("agent", "drain", "--within", "1s", machine)

    def only_waits(key: str) -> bool:
        return all(copy["status"] == "waiting" for copy in bed.view(f"shop-{key}").get("copies", []))

    bed.until("nothing runs", lambda: only_waits("app") and not hosts(bed, "monitor"))
    bed.cli("agent", "undrain", "a1")
    bed.until("a1 is in use", lambda: len(hosts(bed, "app") + hosts(bed, "monitor")) == 2)
    for machine in MACHINES[1:]:
        bed.cli("agent", "undrain", machine)
    bed.until("all run", lambda: hosts(bed, "monitor") == MACHINES and len(hosts(bed, "app")) == 2)


def test_rolling_updates_keep_the_spread(bed):
    for version in range(3):
        up(bed, {"web": service(replicas=4) | {"environment": [f"V={version}"]}})
        assert set(hosts(bed, "web")) == set(MACHINES)


def test_a_start_first_update_completes_with_one_copy_per_machine(bed):
    web = service(replicas=3, placement={"max_replicas_per_node": 1})
    up(bed, {"web": web})
    old = {copy["task"] for copy in running(bed, "web")}
    up(bed, {"web": web | {"environment": ["V=2"]}}, "-d")

    def is_updated() -> bool:
        tasks = {copy["task"] for copy in running(bed, "web")}
        assert len(tasks) >= 2
        return len(tasks - old) == 3

    bed.until("the update is complete", is_updated)
    assert hosts(bed, "web") == MACHINES
