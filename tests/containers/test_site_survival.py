# SPDX-License-Identifier: Apache-2.0
"""The web UI, doctor --survives and drills agree on what the loss of a machine does to a site behind a proxy.

Only the definitions matter, so a BusyBox web server stands in for the proxy, and `sleep` for the floating address."""

import pytest
from marks import needs_root
from testbed import ANY, Namespaces, Testbed, isolate, until

pytestmark = needs_root
FOREVER = float("inf")
QUICK = {"restart": "always", "stop_signal": "SIGKILL", "x-drain": "0s"}
SERVER = {"image": "IMAGE", "command": "httpd -f -p 0.0.0.0:8000 -h /www"} | QUICK
HOST_PORTS = [{"published": port, "target": 8000, "mode": "host"} for port in (80, 443)]


def on(*names: str, mode: str = "global") -> dict:
    others = [f"node.hostname != {name}" for name in ("a1", "a2", "a3") if name not in names]
    return {"deploy": {"mode": mode, "placement": {"constraints": others}, "update_config": {"monitor": "0s"}}}


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("test_site_survival") / "c", agents=3, images=True, hosts=Namespaces) as made:
        labels = {"labels": ["traefik.http.routers.shop.rule=Host(`shop.example.com`)"], "expose": [8000]}
        made.up("shop", {"services": {"web": SERVER | labels | on("a1", "a2", "a3")}})
        yield made


def deploy(bed, stack: str, name: str, service: dict) -> None:
    if any(row["name"] == f"{stack}-{name}" for row in bed.get("services")["services"]):
        bed.down(stack)
    bed.up(stack, {"services": {name: service}})


def proxy_up(bed, settings: dict) -> None:
    deploy(bed, "proxy", "traefik", SERVER | {"x-all-networks": True} | settings)


def address_up(bed, *peers: str, mode: str = "vrrp", absent: str = "") -> None:
    listed = ",".join(bed.machine(name).host for name in peers) + absent
    variables = {"FLOATING_IP": "203.0.113.10", "FLOATING_EVERY_HOST": "true", "FLOATING_PEERS": listed}
    service = {"command": ["sleep", "600"], "user": "root", "environment": variables | {"FLOATING_MODE": mode}}
    deploy(bed, "floating-ip", "keepalived", service | QUICK | on("a1", "a2", "a3"))


def page(bed) -> dict | None:
    return next(row for row in bed.get("stacks?details=1")["stacks"] if row["name"] == "shop").get("survival")


def drill_checks(bed, machine: str) -> dict:
    plan = bed.json("drill", "machine", machine, "--plan", "--duration", "5m", status=ANY)
    return {check["kind"] if check["kind"] == "site" else check["name"]: check for check in plan["checks"]}


def outages(bed) -> dict[str, float]:
    """Returns the site's outage for each machine that causes one, once all three sources agree on it."""
    found = {}
    for loss in bed.json("doctor", "--survives", status=ANY)["machines"]:
        if "agent_id" not in loss:
            continue
        ms = max((one.get("ms", FOREVER) for one in loss["outages"] if one.get("service") == "shop-web"), default=0)
        checks = drill_checks(bed, loss["machine"])
        assert (FOREVER if checks["site"]["whole_drill"] else checks["site"]["predicted_ms"]) == ms
        assert checks["shop-web"]["predicted_ms"] == 0
        found |= {loss["machine"]: ms} if ms else {}
    worst, shown = max(found.values(), default=0), page(bed)
    assert (shown.get("ms", 0) if shown["survives"] else FOREVER) == worst
    assert found.get(shown.get("machine"), 0) == worst
    return found


def test_a_site_is_down_for_as_long_as_its_single_proxy(bed):
    proxy_up(bed, {"ports": ["80:8000", "443:8000"]} | on("a2", mode="replicated"))
    assert outages(bed) == {"a2": FOREVER}
    assert "until proxy-traefik recovers" in bed.text("doctor", "--survives", status=2)

    proxy_up(bed, {"ports": ["80:8000", "443:8000"]} | on("a1", "a2", mode="replicated"))
    [(machine, ms)] = outages(bed).items()
    assert 0 < ms == drill_checks(bed, machine)["proxy-traefik"]["predicted_ms"] < FOREVER

    bed.cli("stop", "proxy-traefik")
    until("no promise without a proxy", lambda: page(bed) is None)


def test_a_global_proxy_needs_two_hosts_and_gets_probes_only_there(bed):
    proxy_up(bed, {"ports": HOST_PORTS} | on("a3"))
    assert outages(bed) == {"a3": FOREVER}

    proxy_up(bed, {"ports": HOST_PORTS} | on("a2", "a3"))
    assert outages(bed) == {}
    checks = drill_checks(bed, "a2")
    for name in "site", "proxy-traefik":
        assert [address.split(":")[0] for address in checks[name]["probe_addresses"]] == [bed.machine("a3").host]


def test_the_floating_address_needs_another_peer_with_a_proxy(bed):
    address_up(bed, "a1", "a2", "a3")
    assert outages(bed) == {"a2": 3000, "a3": 3000}
    address_up(bed, "a1", "a2")
    assert outages(bed) == {"a2": FOREVER}
    address_up(bed, "a2", "a3", mode="hook")
    assert outages(bed) == {"a2": 5000, "a3": 5000}
    address_up(bed, "a2", "a3", mode="hook", absent=",203.0.113.99")
    assert outages(bed) == {"a2": FOREVER, "a3": FOREVER}
