# SPDX-License-Identifier: Apache-2.0
"""The webhook and the heartbeat of real clusters, against a server on the loopback address.
The tests are one story, in their order. tests/unit/test_notices.c has the bounds of the queue."""

import gzip
import json
import time

import pytest
from cluster import Cluster, request, wait_until
from secured import SecuredCluster
from webhook_receiver import HUSH, PATIENCE, receiving

MARKUP = "/<!channel> & <https://x.example|y> *z*"
JSON = {"Content-Type": "application/json"}


def started(cluster: Cluster):
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        yield cluster
    finally:
        print(cluster.tails())
        cluster.stop()


@pytest.fixture(scope="module")
def hook():
    with receiving() as receiver:
        yield receiver


@pytest.fixture(scope="module")
def site(hook, tmp_path_factory):
    yield from started(SecuredCluster(tmp_path_factory.mktemp("site") / "c", masters=3, agents=2))


@pytest.fixture(scope="module")
def lonely(hook, tmp_path_factory):
    yield from started(Cluster(tmp_path_factory.mktemp("lonely") / "c", masters=1, agents=0))


@pytest.fixture(scope="module")
def broken(hook, tmp_path_factory):
    yield from started(Cluster(tmp_path_factory.mktemp("broken") / "c", masters=3, agents=0))


def test_a_heartbeat_is_called_at_once(hook, lonely, broken):
    """The last test looks again, when a minute has passed."""
    for name, cluster in ("broken", broken), ("lonely", lonely):
        cluster.conclave("config", "set", "heartbeat_url", hook.url(name), status=0)
        wait_until("the first heartbeat", PATIENCE, lambda name=name: hook.beats_of(name))
        leader = cluster.leading()
        for master in cluster.masters:
            if master is not leader:
                master.kill()


def test_a_wrong_url_is_refused_without_being_repeated(site):
    long = "https://a/" + HUSH * 300
    for url in f"file:///{HUSH}", f"{HUSH}.example", f"https://a/{HUSH} b", f"https:///{HUSH}", long:
        said = site.conclave("config", "set", "webhook_url", url, status=64).stderr
        assert "https://" in said and HUSH not in said
        body = json.dumps({"text": url})
        status, _, answer = request(site.masters[0].host, "PUT", "/conclave/v1/config/webhook_url", body, JSON)
        assert status == 400 and b"must be an https:// or http:// URL" in answer and HUSH.encode() not in answer
    site.cli(site.admin, "config", "set", "webhook_url", "-", stdin="", status=64)
    assert HUSH not in site.conclave("config", "set", f"webhook_url=https://a/{HUSH}", "x", status=64).stderr
    assert site.must("config", "get", "webhook_url") == "\n"


def test_a_new_webhook_gets_a_first_message(site, hook):
    site.must("config", "set", "webhook_grouping", "0")
    site.must("config", "set", "webhook_url", "-", stdin=hook.url("hook") + "\n")
    site.must("config", "set", "heartbeat_url", hook.url("site"))
    assert "This webhook is notified" in hook.hears("test", "webhook", "")["message"]
    assert site.must("config", "get", "webhook_url") == "sealed\n"


def warnings_of(site) -> dict:
    status = json.loads(site.conclave("status", "-o", "json").stdout)
    return {one["code"]: one["text"] for one in status.get("warnings", [])}


def test_a_webhook_that_hangs_or_fails_delays_nothing_and_the_next_leader_delivers(site, hook):
    hook.status = None
    site.agents[1].kill()
    site.must("run", "--name", "bad", "-d", "--constraint", "node.hostname==a1", "--workdir", MARKUP, "true")
    wait_until("a request hangs", PATIENCE, lambda: [one for one in hook.tried(None) if one["event"] == "began"], 0.1)
    assert site.must("run", "--host", "a1", "echo on") == "on\n"
    hook.status = 500
    wait_until("the warning", PATIENCE, lambda: "status 500" in warnings_of(site).get("NOTIFY_FAILS", ""), 0.2)
    assert site.must("run", "--host", "a1", "echo on") == "on\n"
    owed = hook.tried(None)[0]
    site.fallen = site.leading()
    site.fallen.kill()
    hook.status = 200
    assert hook.hears(owed["event"], owed["kind"], owed["name"]) == owed
    assert "is not responding to the leader" in hook.hears("began", "machine", "a2")["message"]
    hook.hears("began", "master", site.fallen.name[1:])


def test_names_and_reasons_stay_text(hook):
    told = hook.hears("began", "service", "bad")
    assert MARKUP in told["reason"] and MARKUP in told["message"]
    visible = told["text"].replace("\u200b", "")
    assert visible == told["message"].replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    assert told["mrkdwn"] is False and told["unfurl_links"] is False


def test_the_end_of_each_trouble_is_heard(site, hook):
    site.fallen.start()
    site.agents[1].start()
    site.must("down", "bad")
    for kind, name in ("machine", "a2"), ("master", site.fallen.name[1:]), ("service", "bad"):
        assert hook.hears("ended", kind, name)["id"] > hook.hears("began", kind, name)["id"]
    numbers = [one["id"] for one in hook.tried(200)]
    assert numbers == sorted(numbers)


def test_the_urls_are_shown_nowhere(site, tmp_path):
    said = [site.conclave(*words.split(), status=0).stdout for words in (
        "config get", "config get -o json", "secret ls", "events -n 1000", "audit", "log ls --limit 10000 -o json",
        "state show -o json", f"log export {tmp_path}/export", f"snapshot save {tmp_path}/snapshot",
    )]  # fmt: skip
    site.conclave("bundle", tmp_path / "bundle")
    assert "webhook_url" not in said[2] and "webhook_url" in said[3]
    files = [path for path in (*site.where.rglob("*"), *tmp_path.iterdir()) if path.is_file()]
    assert [path for path in files if HUSH.encode() in path.read_bytes()] == []
    assert HUSH not in "".join(said) and HUSH.encode() not in gzip.decompress((tmp_path / "bundle").read_bytes())
    site.conclave("secret", "rm", "--role", "", "webhook_url", status=64)
    for key in "webhook_url", "webhook_url", "heartbeat_url":
        site.must("config", "set", key, "")
        assert site.must("config", "get", key) == "\n"


def test_the_heartbeat_comes_each_minute_and_only_with_a_quorum(hook, lonely, broken):
    wait_until("the second heartbeat", 2 * PATIENCE, lambda: hook.beats_of("lonely")[1:], 0.1)
    beats = hook.beats_of("lonely")
    assert len(beats) <= 2 + (time.monotonic() - beats[0]) // 60
    assert len(hook.beats_of("broken")) == 1  # whose minute had begun earlier
    next(master for master in broken.masters if not master.alive()).start()
    wait_until("a heartbeat with the new quorum", PATIENCE, lambda: len(hook.beats_of("broken")) > 1, 0.1)
