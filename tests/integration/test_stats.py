# SPDX-License-Identifier: Apache-2.0
"""conclave stats and conclave why --at, with the samples of real agents."""

import pytest
from marks import needs_root
from testbed import Testbed, isolate

pytestmark = needs_root


def stack(command: str, **keys: object) -> dict:
    common = {"image": "IMAGE", "network_mode": "none", "stop_signal": "SIGKILL"}
    deploy = {"update_config": {"monitor": "0s"}}
    return {"services": {"web": {**common, "command": ["sh", "-c", command], "deploy": deploy, **keys}}}


def mean(report: dict, figure: str) -> float:
    return report["figures"].get(figure, {}).get("mean") or 0


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("test_stats") / "c", agents=2, tls=True, images=True) as made:
        made.user("ann", "run shop in images")
        made.up("shop", stack("while :; do :; done", cpus=0.01), "--role", "shop")
        made.up("blog", stack("sleep 1000"), "--role", "blog")

        def is_measured() -> bool:
            throttled = mean(made.json("stats", "shop-web"), "throttled")
            return throttled > 0.2 and mean(made.json("stats", "blog-web"), "copies") > 0

        made.until("two samples", is_measured, pause=1)
        yield made


def test_a_cpu_limit_is_charted_and_named_as_the_cause(bed):
    text = bed.must("stats", "shop-web", "--since", "5m", user="ann")
    assert "CPU throttled" in text and "D " in text
    advice = text.splitlines()[-1].split()
    assert advice[:2] == ["conclave", "why"]
    assert "Its CPU limit throttled it" in bed.must(*advice[1:], user="ann")
    assert "cpu-limit" not in [cause["kind"] for cause in bed.json("why", "blog-web", "--at", "1s")["causes"]]


def test_a_user_sees_other_roles_only_as_one_sum(bed):
    def consumers(user: str) -> set:
        return {row.get("name", row["kind"]) for row in bed.json("stats", user=user)["consumers"]}

    assert consumers("") == {"shop-web", "blog-web", "system"}
    assert consumers("ann") == {"shop-web", "others", "system"}
    bed.cli("stats", "blog-web", user="ann", status=1)
    for agent in bed.get("agents")["agents"]:
        since = bed.json("stats")["since_wall_ms"]
        query = f"agent={agent['id']}&since_wall_ms={since}&until_wall_ms={since + 7200000}&step_ms=7200000"
        for more in "", "&service=blog-web":
            assert b"blog" not in bed.api("GET", f"usage/history?{query}{more}", user="ann", status=200).body
        bed.api("GET", f"usage/history?{query[:-1]}1", status=400)


def test_invalid_requests_are_explained(bed):
    assert "invalid time" in bed.text("stats", "--since", "yesterday", status=None)
    assert "before --until" in bed.text("stats", "--since", "1h", "--until", "2h", status=None)
    assert "not a service, site or machine" in bed.text("stats", "https://absent.test", status=1)
    assert "in the future" in bed.text("why", "shop-web", "--at", "2200-01-01", status=None)


def test_a_removed_service_survives_restarts_and_a_dead_machine_is_named(bed):
    [copy] = bed.copies("shop-web")
    bed.down("shop", "--role", "shop")
    bed.switch_program(bed.program)
    assert mean(bed.json("stats", "shop-web", "--since", "1d", user="ann"), "throttled") > 0.2
    [agent] = [agent for agent in bed.agents if agent.host == copy["address"]]
    agent.kill()
    agent.reap()
    assert [row["machine"] for row in bed.json("stats")["missing"]] == [copy["host"]]
    assert "its history may be on" in bed.text("stats", "shop-web", status=1)
    assert "lack all data from" in bed.text("stats", copy["host"], status=1)
