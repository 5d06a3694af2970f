# SPDX-License-Identifier: Apache-2.0
"""The log tells the story of a run: a restore of the cluster, two deployments, a restore of a volume, two voter
changes, an election and a drill. If LOG_STORY names a directory, the text and the facts of the run are saved there."""

import json
import os
import pathlib
import re
import shutil
import signal

import pytest
from marks import needs_root
from testbed import ANY, PATIENCE, Testbed, isolate, until

pytestmark = needs_root

TERMINAL = {"COLUMNS": "100"}
HUSH = "hush0hush"
STACK = """
services:
  web:
    image: IMAGE
    command: [sleep, "%d"]
    environment: {PASSWORD: hush0hush}
    volumes: ["data:/data"]
    stop_grace_period: 1s
    x-drain: 0s
    deploy: {update_config: {monitor: 0s}}
volumes: {data: {}}
"""


def cluster_restore(bed):
    bed.cli("snapshot", "save", bed.where / "state")
    for master in bed.masters:
        master.kill()
        master.reap()
        shutil.rmtree(master.dir)
    peers = ",".join(f"{number}={master.host}" for number, master in enumerate(bed.masters, 1))
    directories = [f"{number}={master.dir}" for number, master in enumerate(bed.masters, 1)]
    bed.cli("snapshot", "restore", bed.where / "state", "--peers", peers, *directories)
    for master in bed.masters:
        master.start()
    bed.cluster.ready(PATIENCE)


def leader_id(bed):
    return bed.masters.index(bed.leading()) + 1


def drill_run(bed):
    until("the cluster is healthy", lambda: "refusal" not in bed.json("drill", "leader", "--plan", status=ANY))
    leader = bed.leading()
    number = json.loads(bed.must("drill", "leader", "--tolerance", "5m", "--yes", "--detach", "--json"))["number"]
    assert leader.reap(PATIENCE) == -signal.SIGKILL
    leader.start()
    return bed.json("drill", "show", number, "--follow")


def story_run(bed):
    facts = {}
    cluster_restore(bed)
    facts["leader after the restore"] = leader_id(bed)
    bed.up("shop", STACK % 900)
    bed.cli("volume", "snapshot", "shop_data")
    bed.cli("volume", "restore", "shop_data")
    bed.up("shop", STACK % 901)

    voter = facts["demoted and promoted"] = leader_id(bed) % 3 + 1
    bed.cli("members", "demote", voter)
    until("the promotion", lambda: bed.cli("members", "promote", voter, status=ANY).returncode == 0)

    facts["crashed"], crashed = leader_id(bed), bed.leading()
    crashed.kill()
    crashed.reap()
    facts["elected"] = leader_id(bed)
    crashed.start()
    facts["drill"] = drill_run(bed)
    return facts


@pytest.fixture(scope="module", name="bed")
def told_story():
    bed = Testbed(isolate("test_log_sentences") / "c", masters=3, images=True)
    for master in bed.masters:
        master.arguments[:0] = ["env", "NOTIFY_SOCKET=/run/test/notify"]
    with bed:
        bed.facts = story_run(bed)
        bed.story = bed.must("log", "ls", **TERMINAL)
        bed.first = bed.json("log", "ls")[0]["position"]
        if directory := os.environ.get("LOG_STORY"):
            pathlib.Path(directory, "log.txt").write_text(bed.story)
            pathlib.Path(directory, "facts.json").write_text(json.dumps(bed.facts, indent=1))
            pathlib.Path(directory, "diff.txt").write_text(bed.must("state", "diff", bed.first, "now", **TERMINAL))
        yield bed


def words(text):
    return " ".join(text.split())


def test_the_log_tells_the_run_in_order(bed):
    facts, rest = bed.facts, words(bed.story)
    voter, drill = facts["demoted and promoted"], facts["drill"]
    others = ", ".join(f"master {number}" for number in (1, 2, 3) if number != voter)
    for sentence in (
        "The cluster was restored",
        "Stack shop has deployed revision 1.",
        "Take a snapshot of volume shop_data",
        "Restore volume shop_data from restore point",
        'The restore of volume shop_data has completed the phase "installing".',
        "Stack shop has deployed revision 2.",
        f"Demote master {voter}",
        "The membership changed after 20",
        f"Master {voter} lost its vote. Voters: {others}. Non-voters: master {voter}.",
        f"Master {voter} became a voter. Voters: master 1, master 2, master 3. Non-voters: none.",
        f"Master {facts['elected']} became the leader",
        f"kills the leader, {drill['target']}.",
        f"Master {drill['election']['leader']} became the leader",
        "Drill 1 passed",
    ):
        assert sentence in rest, f"{sentence}\n{bed.story}"
        rest = rest.partition(sentence)[2]
    assert HUSH not in bed.story
    assert max(map(len, bed.story.splitlines())) <= int(TERMINAL["COLUMNS"])


def test_every_row_has_a_sentence_and_events_read_the_same(bed):
    assert not re.search(r"^\d+\.\d+ .*\n(?!    \S)", bed.story, re.MULTILINE)
    described = words(bed.must("log", "ls", "--describe"))
    events = [one for one in bed.json("events", "-n", "999") if one["type"].startswith(("service", "volume", "drill"))]
    assert len(events) > 5
    assert [one["text"] for one in events if words(one["text"]) not in described] == []


def test_programs_get_no_sentences(bed):
    assert all(re.match(r"\d+\.\d+ ", line) for line in bed.must("log", "ls").splitlines()[1:])
    position = bed.json("log", "ls", "--type", "configuration")[0]["position"]
    assert json.loads(bed.must("log", "show", position))["command"] == "configuration"
    assert "lost its vote" in words(bed.must("log", "show", position, **TERMINAL))


def test_a_drill_logs_only_its_changes(bed):
    """The leader lives for 3 seconds after it has scheduled the fault, and nothing changes in that time."""
    steps = bed.json("log", "ls", "--type", "drill_step")
    assert [one["subject"] for one in steps if one["term"] == steps[0]["term"]] == ["drills drill=1 phase=2"]
    assert steps[-1]["subject"] == "drills drill=1 phase=5"


def test_records_have_names_times_and_contents(bed):
    assert "kind=leader" in bed.must("state", "show", "drills", **TERMINAL)
    assert re.search(r"kind=\d", bed.must("state", "show", "drills")), "scripts read the numbers from a pipe"
    assert bed.json("state", "show", "drill", "1")[0]["record"]["phase"] == 5
    assert bed.json("state", "show", "volume", "shop_data")[0]["record"]["name"] == "shop_data"
    bed.cli("state", "show", "drill", "2", status=1)
    shown = bed.must("state", "show", "drill", "1", **TERMINAL)
    for line in "phase: finished", "result: passed", r"created_wall_ms: 20\S+Z", "plan: kind=leader target=master .*":
        assert re.search(f"^    {line}$", shown, re.MULTILINE), shown


def test_a_diff_has_a_summary_and_selects(bed):
    def listed(*flags, **variables):
        text = bed.must("state", "diff", bed.first, "now", *flags, **variables)
        return set(re.findall(r"^[-+~] (\w+) #", text, re.MULTILINE))

    text = bed.must("state", "diff", bed.first, "now", **TERMINAL)
    assert re.match(r"KIND +ADDED +CHANGED +REMOVED\n", text)
    assert re.search(r"^idempotency_key +[1-9]\d* +0 +0  \(folded\)$", text, re.MULTILINE)
    assert not re.search(r"^    (kind|phase|status|cause): \d+$|\b1\d{12}\b", text, re.MULTILINE)
    assert HUSH not in text
    assert "idempotency_key" not in listed(**TERMINAL)
    assert "idempotency_key" in listed()
    assert re.search(r"^    created_wall_ms: \d+$", bed.must("state", "diff", bed.first, "now"), re.MULTILINE)
    assert listed("--all", **TERMINAL) == listed()
    assert listed("--kind", "idempotency_key,drills", **TERMINAL) == {"idempotency_key", "drill"}
    assert {"service", "version", "slot", "task"} <= listed("--object", "shop-web")
    assert "drill" not in listed("--object", "shop-web")
    assert [one["kind"] for one in bed.json("state", "diff", bed.first, "now", "--kind", "drill")] == ["drill"]
    bed.cli("state", "diff", bed.first, "now", "--kind", "nosuch", status=64)
