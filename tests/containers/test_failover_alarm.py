# SPDX-License-Identifier: Apache-2.0
"""The x-failover alarm on a real cluster, and the advice of `doctor --survives`, applied to files word for word."""

import json
import os
import pathlib
import re

import pytest
import yaml
from apart import enter, needs_root
from cluster import request, wait_until
from fake_registry import FakeRegistry
from rig import PATIENCE, WHERE
from secured import SecuredCluster
from webhook_receiver import receiving

pytestmark = needs_root
PLACE = r"(?:[Uu]nder (?P<path>[\w.-]+)(?: \(or the volume with name: [\w-]+\))?|At the top level of the file)"
VALUE = r"\{[^ ]+ (?:\{.*?\}\}|[^}]+\})|\[.*?\]|\w+"
ADVICE = re.compile(rf"{PLACE}, (?:set (?P<pairs>[\w-]+: (?:{VALUE})(?: and [\w-]+: \w+)?)|remove (?P<key>x-[\w-]+))")


class Site(SecuredCluster):
    def file(self, services: dict, **top) -> dict:
        common = {"image": self.image, "command": "sleep 900", "stop_grace_period": "0s", "network_mode": "none"}
        whole = {name: {**common, **keys} for name, keys in services.items()}
        for keys in whole.values():
            merge(keys, {"deploy": {"update_config": {"monitor": "0s"}}} if "restart" in keys else {})
        return {"services": whole, **top}

    def up(self, name: str, file: dict, *flags: str) -> str:
        pathlib.Path("compose.yaml").write_text(yaml.safe_dump(file))
        done = self.cli(self.admin, "up", "-p", name, "--wait", f"{PATIENCE}s", *flags, status=0, timeout=3 * PATIENCE)
        return done.stdout + done.stderr

    def outages(self) -> dict:
        losses = json.loads(self.conclave("doctor", "--survives", "-o", "json").stdout)["machines"]
        return {one["service"]: one for loss in losses for one in loss["outages"] if "service" in one}

    def row(self, name: str) -> dict:
        return json.loads(self.must("ps", name, "--json"))["services"][0]

    def stored(self, name: str) -> dict:
        view = json.loads(request(self.leading().host, "GET", f"/conclave/v1/services/{name}", timeout=PATIENCE)[2])
        return next(one["stored"] for one in view["versions"] if one["wanted"])

    def readiness(self) -> dict:
        text = request(self.leading().host, "GET", "/metrics/services", timeout=PATIENCE)[2].decode()
        return dict(re.findall(r'^conclave_service_failover_ready\{service="(.*)"\} (\d)', text, re.M))


@pytest.fixture(scope="module")
def running():
    enter("failover_alarm")
    os.environ["no_proxy"] = "*"
    registry, made = FakeRegistry(), Site(WHERE / "alarm", masters=3, agents=2)
    try:
        registry.push("app", "app")
        registry.push("cache", "cache", Volumes={"/data": {}})
        made.image, made.image_with_volume = f"{registry.address}/app", f"{registry.address}/cache"
        made.start()
        made.ready(PATIENCE)
        yield made
    finally:
        print(made.tails())
        made.stop()
        registry.close()


@pytest.fixture
def site(running, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return running


def merge(target: dict, addition: dict) -> None:
    for key, value in addition.items():
        if isinstance(value, dict) and isinstance(target.get(key), dict):
            merge(target[key], value)
        else:
            target[key] = value


def follow(file: dict, remedy: str, choice: int = 0) -> None:
    """Edits the file as one of the remedy's instructions says. The place that it names must exist."""
    advice = list(ADVICE.finditer(remedy))[choice]
    place = file
    for key in advice["path"].split(".") if advice["path"] else []:
        place = place[key]
    if advice["key"]:
        del place[advice["key"]]
    else:
        merge(place, yaml.safe_load(advice["pairs"].replace(" and ", "\n")))


def test_advice_can_be_typed_into_the_file(site, tmp_path):
    (tmp_path / "host").mkdir()
    always = {"restart": "always"}
    services = {
        "single": {**always},
        "once": {"restart": "no"},
        "swarm": {"deploy": {"restart_policy": {"condition": "none"}}},
        "kept": {"deploy": {"restart_policy": {"x-unreachable-kept": True}}},
        "locked": {**always, "x-exclusive": True},
        "files": {**always, "volumes": [f"{tmp_path}/host:/files"], "x-host": True},
        "db": {**always, "volumes": ["rows:/rows"]},
        "queue": {**always, "volumes": ["mail:/mail"]},
    }
    file = site.file(services, volumes={"rows": {}, "mail": {"external": False, "name": "mail"}})
    site.up("advice", file)
    before = site.outages()
    for name in services:
        follow(file, before[f"advice-{name}"]["remedy"], choice=-1 if name in ("db", "queue") else 0)
    site.up("advice", file, "-d")

    def improved():
        after = site.outages()
        names = "once", "swarm", "kept", "files", "locked"
        recover = all("ms" in after.get(f"advice-{name}", {}) for name in names)
        return recover and "advice-single" not in after and after["advice-locked"]["ms"] < before["advice-locked"]["ms"]

    wait_until("each remedy has had its effect", PATIENCE, improved, 0.3)
    assert site.stored("advice-db")["replicated"] == ["advice_rows:5G"]
    assert site.stored("advice-queue")["replicated"] == ["mail:5G"]
    site.must("down", "-d", "-p", "advice")


def test_a_volume_without_a_key_is_covered_by_x_failover(site):
    services = {
        "cache": {"image": site.image_with_volume, "restart": "always"},
        "scratch": {"volumes": ["/scratch"], "restart": "always"},
        "uploads": {"volumes": ["./uploads:/uploads"], "restart": "always"},
    }
    file = site.file(services)
    site.up("keyless", file)
    remedies = {site.outages()[f"keyless-{name}"]["remedy"] for name in services}
    assert remedies == {"At the top level of the file, set x-failover: true."}
    follow(file, remedies.pop())
    file["services"]["scratch"]["x-failover"] = False
    site.up("keyless", file)
    follow(file, site.outages()["keyless-scratch"]["remedy"])
    site.up("keyless", file)
    for name in services:
        assert "is configured for replication" in site.outages()[f"keyless-{name}"]["why"]
        row = site.row(f"keyless-{name}")  # These agents share a kernel, as those of conclave dev do.
        assert (row["trouble"], row["reason_code"]) == (False, "FAILOVER_NOT_READY")
    site.must("down", "-d", "-p", "keyless")


def test_the_alarm_fires_with_its_remedy_and_resolves(site):
    stranger = site.user("stranger", "run elsewhere as nobody")
    file = site.file({"web": {"restart": "always"}}, **{"x-failover": True})
    with receiving() as receiver:
        site.must("config", "set", "webhook_url", receiver.url("hook"))
        site.up("shop", file)
        wait_until("the stack is protected", PATIENCE, lambda: site.readiness().get("shop-web") == "1", 0.2)
        assert not site.row("shop-web")["trouble"]

        file["services"]["web"]["restart"] = "no"
        site.up("shop", file)
        alert = receiver.hears("began", "service", "shop-web", "would not survive the loss of a")
        assert (site.row("shop-web")["reason_code"], site.readiness()["shop-web"]) == ("FAILOVER_AT_RISK", "0")
        for command in "status", "ps", "stack ls", "stack show shop", "why shop-web":
            assert "{condition: any}" in " ".join(site.conclave(*command.split(), status=0).stdout.split()), command
        for command in "status", "ps", "stack ls":
            assert "shop" not in site.cli(stranger, *command.split()).stdout

        follow(file, alert["reason"])
        site.up("shop", file)
        receiver.hears("ended", "service", "shop-web")
        assert site.readiness()["shop-web"] == "1"
