# SPDX-License-Identifier: Apache-2.0
"""Which problems reach the webhook of a real cluster. Each alert waits 10 s before it fires, so the scenarios run
concurrently, each on a small cluster of its own. tests/unit/test_notices.c has the rules of the queue."""

import concurrent.futures
import contextlib
import email.utils
import json
import re
import time

import pytest
from cluster import Cluster, wait_until
from cluster import request as http_request
from secured import SecuredCluster
from webhook_receiver import PATIENCE, receiving


def row(cluster, name: str) -> dict:
    return json.loads(http_request(cluster.leading().host, "GET", f"/conclave/v1/services/{name}")[2])["services"][0]


def up(cluster, services: dict, *flags: str, status: int = 0) -> str:
    path = cluster.where / "services.yml"
    path.write_text(json.dumps({"services": services}))
    return cluster.conclave("up", "-f", path, *flags, status=status, timeout=PATIENCE).stdout


def roll_back(cluster, hook) -> dict:
    good = {"web": {"command": "sleep 600", "x-drain": "0s"}}
    up(cluster, good)
    up(cluster, {"web": {"command": "false", "x-drain": "0s"}}, status=1)
    hook.hears("began", "service", "web")
    return good


def an_outage_on_a_silent_agent_is_sent_after_a_rollback(cluster, hook):
    roll_back(cluster, hook)
    cluster.agents[0].kill()
    hook.hears("began", "service", "web", "the service is down")
    assert row(cluster, "web")["trouble"]
    assert [one["event"] for one in hook.tried(200) if one["name"] == "web"] == ["began", "began"]
    cluster.agents[0].start()
    hook.hears("improved", "service", "web")


def deploying_the_running_definition_resolves_a_rollback(cluster, hook):
    assert "web: unchanged" in up(cluster, roll_back(cluster, hook))
    assert (row(cluster, "web")["trouble"], row(cluster, "web")["version"]) == (False, 1)
    hook.hears("ended", "service", "web")


def a_replacement_that_never_becomes_ready_is_an_outage(cluster, hook):
    web = {"command": "sleep 600", "x-drain": "0s", "deploy": {"update_config": {"order": "stop-first"}}}
    up(cluster, {"web": web})
    up(cluster, {"web": {**web, "healthcheck": {"test": "false", "start_period": "10m"}}}, "-d")
    hook.hears("began", "service", "web")
    wait_until("it is in trouble", PATIENCE, lambda: row(cluster, "web")["trouble"], 0.2)


def a_flood_of_one_role_hides_nothing(cluster, hook):
    cluster.conclave("run", "--name", "web", "--role", "noisy", "sleep 600", status=0, timeout=PATIENCE)
    huge = {"command": "true", "deploy": {"resources": {"reservations": {"cpus": "99"}}}}
    names = [f"huge{i}" for i in range(101)]
    for part in names[:50], names[50:]:
        up(cluster, dict.fromkeys(part, huge), "-d", "--role", "noisy")
    hook.hears("began", "service", "huge0")
    cluster.agents[0].kill()
    assert hook.hears("began", "machine", "a1")["id"] < 100
    assert hook.hears("began", "service", "web")["id"] < 100
    wait_until("all are named", PATIENCE, lambda: set(names) <= set(re.findall(r"huge\d+", str(hook.tried(200)))), 0.2)


def a_rejected_and_a_hanging_message_block_nothing(cluster, hook):
    hook.respond = lambda body: ({"rejected": 400, "hanging": None}.get(body["name"], 200), {})
    for name in "rejected", "hanging", "accepted":
        cluster.conclave("run", "--name", name, "-d", "--cpus", "99", "true", status=0)
    wait_until("a request hangs", PATIENCE, lambda: hook.tried(None), 0.1)
    hook.hears("began", "service", "accepted")
    cluster.agents[0].kill()
    hook.hears("began", "machine", "a1")


def retry_after_is_honored_in_both_forms(cluster, hook):
    times = []

    def respond(_):
        times.append(time.monotonic())
        date = email.utils.formatdate(time.time() + 6, usegmt=True)
        return {1: (429, {"Retry-After": "4"}), 2: (503, {"Retry-After": date})}.get(len(times), (200, {}))

    hook.respond = respond
    cluster.agents[0].kill()
    hook.hears("began", "machine", "a1")
    assert times[1] - times[0] > 3.9 and times[2] - times[1] > 3.9


def task_output_creates_no_mention_or_link(cluster, hook):
    markup = "/@channel @everyone ~town [a](//b.example) https://c.example www.d.example mailto:e <@1>"
    cluster.conclave("run", "--name", "bad", "-d", "--workdir", markup, "true", status=0)
    told = hook.hears("began", "service", "bad", markup)
    assert re.findall(r"[@~]\w|\]\(|[a-z]:[/\w]|www\.|\.example|<", told["text"]) == []


def each_machine_with_the_same_alarm_is_sent(cluster, hook):
    for agent in cluster.agents:
        agent.dir.rename(agent.dir.with_suffix(".away"))
        cluster.conclave("run", "-d", "--host", agent.name, "true")
        hook.hears("began", "alarm", "AGENT_WORK_DIR_GONE", f"agent {agent.name}")
    assert [one["event"] for one in hook.tried(200) if one["name"] == "AGENT_WORK_DIR_GONE"] == ["began", "began"]


def the_alarm_of_a_follower_is_sent(cluster, hook):
    follower = next(master for master in cluster.masters if master is not cluster.leading())
    away = follower.dir.rename(follower.dir.with_suffix(".away"))
    hook.hears("began", "alarm", "DATA_DIRECTORY_GONE", f"master {follower.name[1:]}")
    away.rename(follower.dir)
    hook.hears("ended", "alarm", "DATA_DIRECTORY_GONE")


SCENARIOS = {  # with the numbers of masters and agents
    a_rejected_and_a_hanging_message_block_nothing: (1, 1),
    an_outage_on_a_silent_agent_is_sent_after_a_rollback: (1, 1),
    a_replacement_that_never_becomes_ready_is_an_outage: (1, 1),
    a_flood_of_one_role_hides_nothing: (1, 1),
    deploying_the_running_definition_resolves_a_rollback: (1, 1),
    each_machine_with_the_same_alarm_is_sent: (1, 2),
    the_alarm_of_a_follower_is_sent: (3, 0),
    retry_after_is_honored_in_both_forms: (1, 1),
    task_output_creates_no_mention_or_link: (1, 1),
}
AT_LEVEL_3 = (an_outage_on_a_silent_agent_is_sent_after_a_rollback, a_flood_of_one_role_hides_nothing)


@pytest.fixture(scope="module")
def running(request, tmp_path_factory):
    chosen = [item.callspec.params["scenario"] for item in request.session.items if item.module is request.module]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(chosen)) as pool:
        started = {}
        for scenario in chosen:
            masters, agents = SCENARIOS[scenario]
            hook = stack.enter_context(receiving())
            kind = SecuredCluster if masters > 1 else Cluster  # The leader must authenticate to its followers.
            flags = ("--feature-level", "3") if scenario in AT_LEVEL_3 else ()
            cluster = kind(tmp_path_factory.mktemp("alerts") / "c", masters=masters, agents=agents, master_flags=flags)
            stack.callback(cluster.stop)
            cluster.start()
            cluster.ready(PATIENCE)
            if scenario not in AT_LEVEL_3:
                cluster.conclave("config", "set", "webhook_grouping", "0", status=0)
            cluster.conclave("config", "set", "webhook_url", hook.url("hook"), status=0)
            hook.hears("test", "webhook", "")
            started[scenario] = pool.submit(scenario, cluster, hook), cluster, hook
        yield started


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_alerts(running, scenario):
    future, cluster, hook = running[scenario]
    try:
        future.result()
    finally:
        print(cluster.tails(), *(f"{status} {body['message']}" for status, body, _ in hook.posts), sep="\n")
