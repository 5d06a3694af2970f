# SPDX-License-Identifier: Apache-2.0
"""Restore points that a small disk cannot keep: they move to another machine, or yield to their successor."""

import contextlib
import json
import re
import shutil
import signal
import socket
import threading
import time
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from cluster import request as http_request
from images import tool
from marks import needs_root
from testbed import PATIENCE, Testbed, isolate, until
from webhook_receiver import Receiver

pytestmark = needs_root
DISK_MB = 200
VOLUME_MB = 110
ANYWHERE, ONLY_A1 = "node.hostname != nowhere", "node.hostname == a1"


@pytest.fixture(scope="module")
def cluster():
    made = Testbed(isolate("test_tight_trash") / "c", images=True, agents=2)
    made.agents[0].dir.mkdir(parents=True, exist_ok=True)
    tool("mount", "-t", "tmpfs", "-o", f"size={DISK_MB}m,mode=755", "small", made.agents[0].dir)
    with made:
        yield made


@pytest.fixture
def bed(cluster, request):
    """Each test has the disk to itself, and a stack that is named after its parameter."""
    yield cluster
    cluster.down(request.param)
    cluster.cli("volume", "rm", "--purge", f"{request.param}_rows")
    until("all files are deleted", lambda: not list(cluster.where.glob("a?/volumes/*/**/part*")))


def up(bed, stack, constraint, command="sleep 900", *flags):
    deploy = {"update_config": {"monitor": "0s"}, "placement": {"constraints": [constraint]}}
    db = {"image": "IMAGE", "command": ["sh", "-c", command], "network_mode": "none", "volumes": ["rows:/data"]}
    db |= {"stop_signal": "SIGKILL", "restart": "always", "deploy": deploy, "mem_limit": "512m"}  # tmpfs counts
    done = bed.up(stack, {"services": {"db": db}, "volumes": {"rows": {}}}, *flags)
    return " ".join((done.stdout + done.stderr).split())


def up_on_small_disk(bed, stack, constraint):
    bed.cli("agent", "drain", "a2")
    up(bed, stack, constraint)
    bed.cli("agent", "undrain", "a2")


def load(bed, stack, word, megabytes=VOLUME_MB):
    bed.shell(f"{stack}-db", f"echo {word} >/data/word; dd if=/dev/zero of=/data/part-{word} bs=1M count={megabytes}")


def free_mb(bed):
    return shutil.disk_usage(bed.agents[0].dir).free >> 20


def remove(bed, stack):
    bed.cli("compose", "-p", stack, "-f", bed.stack_file(stack), "down", "-v", "--yes")


def points(bed, stack):
    return [row for row in bed.get("restore-points").get("points", []) if row["volume"] == f"{stack}_rows"]


def has_moved(bed, stack):
    return [row for row in points(bed, stack) if row["machine"] == "a2" and not row.get("mirrors")]


def alerts(bed, stack):
    return re.findall(f"RESTORE_POINT_EVICTED.*{stack}_rows", bed.must("status"))


@pytest.mark.parametrize("bed", ["roams"], indirect=True)
def test_the_trash_moves_away_and_its_undo_returns_to_the_same_machine(bed):
    up_on_small_disk(bed, "roams", ANYWHERE)
    load(bed, "roams", "first")
    remove(bed, "roams")
    until("the trash has moved", lambda: has_moved(bed, "roams"))
    until("the small disk is free", lambda: not list(bed.agents[0].dir.glob("volumes/*/**/part*")))

    bed.cli("stack", "rollback", "roams")
    assert [copy["host"] for copy in bed.copies("roams-db")] == ["a1"]
    assert bed.shell("roams-db", "cat /data/word").stdout == "first\n"
    assert not alerts(bed, "roams")


@pytest.mark.parametrize("bed", ["brimful"], indirect=True)
def test_a_volume_that_is_removed_from_a_full_disk_moves_away(bed: Testbed) -> None:
    up_on_small_disk(bed, "brimful", ANYWHERE)
    load(bed, "brimful", "first", 20)
    until("the reserve", lambda: len(list(bed.agents[0].dir.glob("volumes/.reserve-*"))) == 24)
    bed.down("brimful")
    ballast = bed.agents[0].dir / "ballast"
    try:
        with ballast.open("wb", buffering=0) as file:

            def fill() -> bool:
                with contextlib.suppress(OSError):
                    while file.write(bytes(1 << 16)):
                        pass
                return any(row.get("disk_full") for row in bed.get("volumes")["volumes"])

            until("the disk is full", fill)
            fill()
        bed.agents[1].kill(signal.SIGSTOP)
        assert "another machine" in bed.text("volume", "rm", "brimful_rows")
        for _ in range(2):  # The reclaimer deletes a cache entry first, and would then turn to the trash.
            (decoy := bed.agents[0].dir / "cache/images" / ("0" * 32)).mkdir()
            until("the reclaimer has run", lambda decoy=decoy: not decoy.exists())
        assert list(bed.agents[0].dir.glob("volumes/*/.@points/*/**/part-first"))
        bed.agents[1].kill(signal.SIGCONT)
        until("the trash has moved", lambda: has_moved(bed, "brimful"))
    finally:
        bed.agents[1].kill(signal.SIGCONT)
        ballast.unlink()
    until("the disk has space", lambda: "AGENT_DISK_FULL" not in bed.text("status", status=None))
    bed.cli("stack", "rollback", "brimful")
    assert bed.shell("brimful-db", "cat /data/word").stdout == "first\n"


@pytest.mark.parametrize("bed", ["twice"], indirect=True)
def test_a_rollback_prefers_a_newer_snapshot_to_an_earlier_volume(bed: Testbed) -> None:
    for word in "first", "second":
        up(bed, "twice", ONLY_A1)
        load(bed, "twice", word, 1)
        snapshot(bed, "twice")
        remove(bed, "twice")
    latest = next(row for row in points(bed, "twice") if row["kind"] == "trash")
    bed.cli("volume", "rm", "--purge", "twice_rows", "--point", latest["id"])
    bed.cli("stack", "rollback", "twice")
    assert bed.shell("twice-db", "cat /data/word").stdout == "second\n"


@pytest.mark.parametrize("bed", ["nightly"], indirect=True)
def test_a_nightly_reload_works_if_the_trash_has_nowhere_to_go(bed):
    up(bed, "nightly", ONLY_A1)
    load(bed, "nightly", "monday")
    for word in "tuesday", "wednesday":
        remove(bed, "nightly")
        said = up(bed, "nightly", ONLY_A1)
        load(bed, "nightly", word, 60)
        until("the rest fits before the disk is full", lambda: free_mb(bed) > VOLUME_MB)
        load(bed, "nightly", "rest", VOLUME_MB - 60)
        assert "deleted as soon as the new volume needs the space" in said
        until("the trash is gone", lambda: not points(bed, "nightly"))
    assert len(alerts(bed, "nightly")) == 2
    assert bed.text("volume", "history", "nightly_rows").count("deleted the only copy") == 2


@pytest.mark.parametrize("bed", ["mistake"], indirect=True)
def test_a_crash_keeps_the_trash_but_a_reported_lack_of_space_deletes_it(bed):
    up(bed, "mistake", ONLY_A1)
    load(bed, "mistake", "precious")
    remove(bed, "mistake")
    up(bed, "mistake", ONLY_A1, "echo x >>/data/starts; echo no such table >&2; exit 1", "-d")
    starts = bed.agents[0].dir / "volumes"
    until("it has crashed twice", lambda: any(len(one.read_text()) > 4 for one in starts.glob("*/mistake_rows/starts")))
    assert [row["cause"] for row in points(bed, "mistake")] == ["removal"]

    webhook = Receiver()
    bed.cli("config", "set", "webhook_url", webhook.url("hook"))
    up(bed, "mistake", ONLY_A1, "echo could not extend file: No space left on device >&2; exit 1", "-d")
    until("the trash has yielded", lambda: free_mb(bed) > VOLUME_MB)
    until("the owner is alerted", lambda: [m for m in webhook.tried(200) if "of volume mistake_rows" in m["message"]])


@pytest.mark.parametrize("bed", ["fits"], indirect=True)
def test_a_reload_that_fits_and_its_snapshot_keep_the_trash(bed):
    up(bed, "fits", ONLY_A1)
    load(bed, "fits", "first", 55)
    remove(bed, "fits")
    up(bed, "fits", ONLY_A1)
    load(bed, "fits", "second", 55)
    bed.cli("volume", "snapshot", "fits_rows")
    bed.cli("restart", "fits-db")
    assert sorted(row["cause"] for row in points(bed, "fits")) == ["manual", "removal"]


def snapshot(bed, stack):
    return json.loads(bed.must("volume", "snapshot", f"{stack}_rows", "--json"))["volumes"][0]["point"]


@pytest.mark.parametrize("bed", ["tiny"], indirect=True)
def test_a_small_snapshot_stays_if_a_larger_one_has_to_go_anyway(bed):
    up(bed, "tiny", ONLY_A1)
    load(bed, "tiny", "small", 0)
    small = snapshot(bed, "tiny")
    load(bed, "tiny", "large", 50)
    snapshot(bed, "tiny")
    load(bed, "tiny", "more", free_mb(bed) - 10)
    assert [row["id"] for row in until("an eviction", lambda: alerts(bed, "tiny") and points(bed, "tiny"))] == [small]


def measured_mb(bed, stack):
    return next(int(row["bytes"]) >> 20 for row in bed.get("volumes")["volumes"] if row["name"] == f"{stack}_rows")


@pytest.mark.parametrize("bed", ["calm"], indirect=True)
def test_a_finished_reload_keeps_its_trash_when_another_role_fills_the_disk(bed):
    up(bed, "calm", ONLY_A1)
    load(bed, "calm", "first", 30)
    remove(bed, "calm")
    up(bed, "calm", ONLY_A1)
    load(bed, "calm", "second", 40)
    load(bed, "calm", "temporary", 2)
    until("the reload is measured", lambda: measured_mb(bed, "calm") == 42)
    bed.shell("calm-db", "rm /data/part-temporary")
    until("its end is measured", lambda: measured_mb(bed, "calm") == 40)

    up(bed, "greedy", ONLY_A1, "sleep 900", "--role", "other")
    try:
        load(bed, "greedy", "old", 30)
        snapshot(bed, "greedy")
        written = free_mb(bed) - 22
        load(bed, "greedy", "new", written)
        until("the agent has seen the disk fill", lambda: measured_mb(bed, "greedy") == 30 + written)
        load(bed, "greedy", "more", 12)
        until("the role that writes loses its snapshot", lambda: alerts(bed, "greedy") or alerts(bed, "calm"))
        assert [row["cause"] for row in points(bed, "calm")] == ["removal"]
    finally:
        bed.down("greedy", "--role", "other")
        bed.cli("volume", "rm", "--purge", "greedy_rows", "--role", "other")


@pytest.mark.parametrize("bed", ["sorts"], indirect=True)
def test_a_temporary_file_without_a_name_displaces_only_the_snapshot_of_its_own_role(bed):
    up(bed, "small", ONLY_A1, "sleep 900", "--role", "other")
    try:
        load(bed, "small", "rows", 20)
        theirs = snapshot(bed, "small")
        until("the other volume is measured", lambda: measured_mb(bed, "small") == 20)
        sort = "exec 3>/data/part; rm /data/part; until [ -s /data/size ]; do sleep 0.1; done; "
        up(bed, "sorts", ONLY_A1, sort + "dd if=/dev/zero bs=1M count=$(cat /data/size) >&3; sleep 900")
        load(bed, "sorts", "rows", 15)
        snapshot(bed, "sorts")
        bed.shell("sorts-db", "rm /data/part-rows")
        bed.shell("sorts-db", f"echo {free_mb(bed) - 12} >/data/size")
        until("a snapshot is evicted", lambda: alerts(bed, "sorts") or alerts(bed, "small"))
        assert [row["id"] for row in points(bed, "small")] == [theirs]
    finally:
        bed.down("small", "--role", "other")
        bed.cli("volume", "rm", "--purge", "small_rows", "--role", "other")


@pytest.mark.parametrize("bed", ["grows"], indirect=True)
def test_a_manual_snapshot_moves_before_a_growing_volume_displaces_it(bed):
    up_on_small_disk(bed, "grows", ANYWHERE)
    load(bed, "grows", "old", 40)
    point = snapshot(bed, "grows")
    load(bed, "grows", "new", 88)
    assert [row["id"] for row in until("the snapshot has moved", lambda: has_moved(bed, "grows"))] == [point]

    bed.shell("grows-db", "rm /data/part-*")
    bed.cli("volume", "restore", "grows_rows")
    assert bed.shell("grows-db", "cat /data/word").stdout == "old\n"


@pytest.mark.parametrize("bed", ["retired"], indirect=True)
def test_a_drain_takes_the_trash_along(bed):
    up_on_small_disk(bed, "retired", ANYWHERE)
    load(bed, "retired", "first", 1)
    remove(bed, "retired")
    try:
        left = bed.text("agent", "drain", "a1", "--wait")
        assert "only copy of 1 restore point" in left and "can be taken away" not in left
        moved = bed.text("agent", "drain", "a1", "--move-volumes", "--wait")
        assert "only copy" not in moved and "can be taken away" in moved
        assert [row["machine"] for row in points(bed, "retired")] == ["a2"]
    finally:
        bed.cli("agent", "undrain", "a1")


def test_a_drain_does_not_release_a_machine_whose_restore_points_are_unknown(cluster):
    class Proxy(BaseHTTPRequestHandler):
        def forward(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, answer = 500, {}, b"failed"
            if self.path == "/redirect":
                status, headers = 307, {"Location": f"//127.0.0.1:{proxy.server_port}"}
            elif "restore-points" not in self.path:
                master = cluster.masters[0].host
                status, headers, answer = http_request(master, self.command, self.path, body, dict(self.headers))
            self.send_response(status)
            for name, value in headers.items():
                if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        do_GET = do_POST = forward

    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            said = cluster.text("agent", "drain", "a2", "--wait", "--master", f"127.0.0.1:{proxy.server_port}")
        finally:
            proxy.shutdown()
            cluster.cli("agent", "undrain", "a2")
    assert "could not be listed" in said and "can be taken away" not in said


def restart_agent(agent, *prefix):
    usual, agent.arguments = agent.arguments, [*prefix, *agent.arguments]
    agent.kill()
    agent.reap()
    agent.start()
    agent.arguments = usual


@pytest.mark.parametrize("bed", ["paused"], indirect=True)
def test_a_writer_resumes_if_the_agent_dies_while_it_deletes_the_trash(bed):
    agent = bed.agents[0]
    up(bed, "paused", ONLY_A1)
    load(bed, "paused", "first")
    remove(bed, "paused")
    restart_agent(agent, "env", "CONCLAVE_CRASH_POINTS=/run/points")
    writer = "cd /data; until [ -e go ]; do sleep 0.1; done; dd if=/dev/zero of=part bs=1M count=75; "
    up(bed, "paused", ONLY_A1, writer + "until [ -e ping ]; do sleep 0.1; done; touch pong; sleep 900")
    [volume] = agent.dir.glob("volumes/*/paused_rows")
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as marks:
        marks.bind("/run/points")
        marks.listen()
        marks.settimeout(PATIENCE)
        (volume / "go").touch()
        while True:
            with marks.accept()[0] as peer:
                if (peer.recv(99), peer.recv(99)) == (b"before", b"point discard"):
                    agent.kill()
                    break
    try:
        (volume / "ping").touch()
        until("the writer runs without its agent", (volume / "pong").exists)
    finally:
        restart_agent(agent)


@pytest.mark.parametrize("bed", ["brief"], indirect=True)
def test_a_removal_promises_its_undo_no_longer_than_the_trash_lasts(bed):
    up(bed, "brief", ONLY_A1)
    load(bed, "brief", "first", 1)
    bed.cli("config", "set", "trash_keep_ms", 3600 * 1000)
    try:
        said = bed.text("compose", "-p", "brief", "-f", bed.stack_file("brief"), "down", "-v", "--yes")
    finally:
        bed.cli("config", "set", "trash_keep_ms", 7 * 24 * 3600 * 1000)
    promised = datetime.fromisoformat(re.search(r"with its data until (\S+),", said)[1]).timestamp()
    assert time.time() < promised <= time.time() + 3600
