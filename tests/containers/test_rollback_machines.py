# SPDX-License-Identifier: Apache-2.0
"""A stack rollback needs a trashed volume from a machine that is drained, removed or unreachable."""

import signal

import pytest
from marks import needs_root
from testbed import Testbed, isolate, until

pytestmark = needs_root
SERVER = {
    "image": "IMAGE",
    "command": "sleep 900",
    "network_mode": "none",
    "stop_signal": "SIGKILL",
    "x-drain": "0s",
    "deploy": {"update_config": {"monitor": "0s"}},
}
SKIP = "--skip-unreachable-data"


@pytest.fixture(scope="module")
def where():
    return isolate("test_rollback_machines")


class Shop:
    """Revision 1 has a database. Revision 2 has dropped it, and its volume is in the trash of `machine`."""

    def __init__(self, bed: Testbed):
        self.bed = bed
        services = {"db": SERVER | {"volumes": ["rows:/data"]}, "web": SERVER | {"scale": 0}}
        bed.up("shop", {"services": services, "volumes": {"rows": {}}})
        bed.shell("shop-db", "echo orders >/data/rows")
        self.machine = bed.json("volume", "ls")["volumes"][0]["machine"]
        self.agent = bed.machine(self.machine)
        bed.up("shop", {"services": {"web": services["web"] | {"command": "true"}}}, "--remove-orphans")
        bed.cli("volume", "rm", "shop_rows", "--yes")
        until("the trash", self.trash)

    def trash(self) -> list:
        return self.bed.json("volume", "history", "shop_rows").get("points", [])

    def turn_off(self) -> None:
        self.agent.kill()
        self.agent.reap()

    def roll_back(self, *flags: str, status: int = 0) -> str:
        return self.bed.cli("stack", "rollback", "shop", "--to", 1, *flags, status=status).stderr

    def assert_unchanged(self) -> None:
        history = self.bed.get("stacks/shop/history")
        assert history["revisions"][0]["revision"] == 2
        assert [(one["name"], one["revision"]) for one in history["services"]] == [("shop-web", 2)]

    def rows(self) -> str:
        return self.bed.shell("shop-db", "cat /data/rows || true").stdout.strip()


@pytest.fixture
def shop(where, request):
    level, timeout_ms = getattr(request, "param", ("", 600_000))
    flags = ("--feature-level", level) if level else ()
    with Testbed(where / f"c{len(list(where.iterdir()))}", agents=2, images=True, master_flags=flags) as bed:
        made = Shop(bed)
        bed.cli("config", "set", "agent_timeout_ms", timeout_ms)
        yield made


@pytest.mark.parametrize("shop", [("", 600_000), ("5", 3000)], indirect=True, ids=["just_off", "level5"])
def test_a_rollback_proceeds_without_the_trash_of_a_drained_machine(shop):
    shop.bed.cli("agent", "drain", shop.machine)
    shop.turn_off()
    assert "warning: the rollback proceeds without the data of volume shop_rows" in shop.roll_back()
    assert shop.rows() == "" and shop.trash()


def test_a_rollback_moves_the_data_that_it_restores_on_a_drained_machine(shop):
    shop.bed.cli("agent", "drain", shop.machine)
    assert "without the data" not in shop.roll_back()
    assert shop.rows() == "orders" and shop.bed.copies("shop-db")[0]["host"] != shop.machine


def test_a_rollback_proceeds_if_the_drained_machine_still_looks_connected(shop):
    shop.bed.cli("agent", "drain", shop.machine, "--move-volumes")
    shop.agent.kill(signal.SIGSTOP)  # As after a power cut, its connection stays open.
    try:
        with shop.bed.spawn("stack", "rollback", "shop", "--to", 1) as rollback:
            until("the new volume", lambda: shop.bed.json("volume", "ls").get("volumes"))
            shop.turn_off()
            errors = rollback.communicate(timeout=shop.bed.command_timeout)[1]
    finally:
        shop.turn_off()
    assert rollback.returncode == 0 and "proceeds without the data of volume shop_rows" in errors, errors
    assert shop.rows() == "" and shop.trash()


@pytest.mark.parametrize("shop", [("", 3000), ("5", 3000)], indirect=True, ids=["current", "level5"])
def test_an_unreachable_machine_fails_a_rollback_before_any_change(shop):
    shop.turn_off()
    plan = "POST", "stacks/shop/rollback", {"to": 1, "dry_run": True}
    until("the lost connection", lambda: shop.bed.api(*plan).json()["obstacles"])
    assert SKIP in shop.roll_back(status=1)
    shop.assert_unchanged()
    assert "without the data of volume shop_rows" in shop.roll_back(SKIP)
    assert shop.rows() == "" and shop.trash()


def test_a_rollback_switches_no_version_before_its_data_is_ready(shop):
    shop.agent.kill(signal.SIGSTOP)
    try:
        with shop.bed.spawn("stack", "rollback", "shop", "--to", 1) as rollback:
            until("the new volume", lambda: shop.bed.json("volume", "ls").get("volumes"))
            shop.assert_unchanged()
            shop.bed.cli("volume", "restore", "shop_rows", "--cancel")
            assert rollback.wait(shop.bed.command_timeout) == 1
    finally:
        shop.agent.kill(signal.SIGCONT)
    shop.assert_unchanged()
    assert "restored from the trash" in shop.roll_back()
    assert shop.rows() == "orders"


def test_a_rollback_that_switches_first_is_undone_if_its_data_does_not_arrive(shop):
    shop.agent.kill(signal.SIGSTOP)
    try:
        assert shop.bed.api("POST", "stacks/shop/rollback", {"to": 1}, status=200).json()["revision"] == 3
        shop.bed.cli("volume", "restore", "shop_rows", "--cancel")
    finally:
        shop.agent.kill(signal.SIGCONT)
    undo, failed = shop.bed.get("stacks/shop/history")["revisions"][:2]
    assert undo["restored"] == 2 and "the rollback was undone" in failed["failure"]
    until("the database is gone", lambda: shop.bed.api("GET", "services/shop-db").status == 404)
    assert "restored from the trash" in shop.roll_back()
    assert shop.rows() == "orders"


def test_a_detached_rollback_switches_no_version_before_its_data_is_ready(shop):
    shop.agent.kill(signal.SIGSTOP)
    try:
        with shop.bed.spawn("stack", "rollback", "shop", "--to", 1, "--detach") as rollback:
            until("the new volume", lambda: shop.bed.json("volume", "ls").get("volumes"))
            shop.assert_unchanged()
            shop.bed.cli("volume", "restore", "shop_rows", "--cancel")
            rollback.wait(shop.bed.command_timeout)
    finally:
        shop.agent.kill(signal.SIGCONT)
    shop.assert_unchanged()
    shop.roll_back("--detach")
    until("the restored database", lambda: shop.bed.api("GET", "services/shop-db").status == 200)
    until("its copy", lambda: shop.bed.copies("shop-db"))
    assert shop.rows() == "orders"


def test_a_deployment_that_overtakes_a_rollback_says_that_the_data_stays_in_the_trash(shop):
    shop.agent.kill(signal.SIGSTOP)
    with shop.bed.spawn("stack", "rollback", "shop", "--to", 1) as rollback:
        try:
            until("the new volume", lambda: shop.bed.json("volume", "ls").get("volumes"))
            services = {"db": SERVER | {"volumes": ["rows:/data"]}}
            output = shop.bed.up("shop", {"services": services, "volumes": {"rows": {}}}, "-d").stderr
        finally:
            shop.agent.kill(signal.SIGCONT)
            rollback.kill()
    assert "conclave volume restore shop_rows --from" in output
