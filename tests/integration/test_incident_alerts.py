# SPDX-License-Identifier: Apache-2.0
"""A dead host causes one alert, unless the webhook is older than grouping."""

import pytest
from images import tool
from marks import needs_root
from releases import program
from run_cli import BINARY
from testbed import Namespaces, Testbed, isolate, until
from webhook_receiver import receiving

pytestmark = needs_root


@pytest.fixture(scope="module")
def where():
    return isolate("test_incident_alerts")


def service_on(machine, **keys):
    placement = {"constraints": [f"node.hostname == {machine}"]}
    return {"image": "IMAGE", "command": "sleep 900", "deploy": {"placement": placement}, **keys}


def alerts(hook):
    messages = {one["id"]: one for one in hook.tried(200) if one["kind"] != "webhook"}
    return [(one["event"], one["kind"], one["name"]) for one in messages.values()]


def assert_only_an_unrelated_crash_has_its_own_alert(bed, hook):
    """Only `client` names the lost database, and neither service declares a dependency."""
    crashes = service_on("a2", command="false", restart="always")
    bed.up("late", {"services": {"other": crashes, "client": crashes | {"environment": {"DB": "shop-db:5432"}}}}, "-d")
    hook.hears("began", "service", "late-other")
    assert "late-other" not in hook.hears("began", "machine", "a3", "late-client")["message"]
    bed.down("late", "-d")


def test_a_dead_host_causes_one_message_and_no_firewall_advice(where):
    with receiving() as hook, Testbed(where / "c", masters=3, agents=3, images=True, hosts=Namespaces) as bed:
        services = {"db": service_on("a3"), "web": service_on("a1", depends_on=["db"]), "cache": service_on("a2")}
        bed.up("shop", {"services": services})
        bed.cli("config", "set", "webhook_url", hook.url("hook"))
        master = bed.leading()
        tool("ip", "link", "set", "a3", "down")
        master.kill()
        master.reap()
        reason = hook.hears("began", "machine", "a3")["reason"]
        assert f"Affected: master {master.name[1:]}; service shop-db (down); service shop-web (degraded)" in reason

        def symptoms_are_old_enough_to_fire():
            timeline = bed.get("incidents?search=a3")["incidents"][0]["timeline"]
            old = [entry["name"] for entry in timeline if entry["duration_ms"] > 14000]
            return old.count("NETWORK_PEER_SILENT") == 2 and "AGENTS_SILENT" in old

        until("the symptoms have lasted", symptoms_are_old_enough_to_fire, pause=1)
        status = bed.text("status", status=2)
        assert "NETWORK_PEER_SILENT" in status and "UDP" not in status
        assert alerts(hook) == [("began", "machine", "a3")]
        assert_only_an_unrelated_crash_has_its_own_alert(bed, hook)
        tool("ip", "link", "set", "a3", "up")
        master.start()
        hook.hears("ended", "machine", "a3")
        print(bed.must("incidents"), bed.must("incidents", bed.json("incidents")[0]["id"]), reason)
        later = [one for one in alerts(hook)[1:] if one[2] != "late-other"]
        assert later == [("began", "machine", "a3"), ("ended", "machine", "a3")]  # The first is the update.

        bed.cli("config", "set", "webhook_grouping", 0)
        tool("ip", "link", "set", "a3", "down")
        hook.hears("began", "service", "shop-db")
        hook.hears("began", "alarm", "NETWORK_PEER_SILENT", "check the power and network connection of a3")
        assert "UDP" not in str(hook.tried(200))


def test_only_a_new_webhook_is_grouped(where):
    with receiving() as hook, Testbed(where / "old", agents=0, program=program("9409f4fe")) as bed:

        def grouping_after(*urls):
            for url in urls:
                bed.cli("config", "set", "webhook_url", url and hook.url(url))
            return bed.get("config").get("webhook_grouping")

        grouping_after("old")
        bed.switch_program(BINARY)
        assert "level 5" in bed.text("incidents", status=1)
        bed.raise_level(5)
        assert grouping_after() == grouping_after("rotated") == 0
        assert grouping_after("", "new") == 1
        bed.cli("config", "set", "webhook_grouping", 0)
        assert grouping_after("", "chosen") == 0
