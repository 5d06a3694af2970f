# SPDX-License-Identifier: Apache-2.0
"""When a drill is rejected or aborted, and what its cut blocks. Each agent has its own network namespace."""

import contextlib
import json
import select
import signal
import socket
import ssl
import sys
import threading

import pytest
from certificates import Certificates
from cluster import BINARY
from marks import needs_root
from testbed import ANY, PATIENCE, Namespaces, Testbed, isolate, until
from testbed.namespaces import OUTSIDE

pytestmark = needs_root
UNDER_SYSTEMD = ["env", "NOTIFY_SOCKET=/run/test/notify"]
SLACK = "--tolerance", "5m"
# keepalived sends its gratuitous ARP in this way, which bypasses the IP and ARP hooks.
SEND_FRAME = """
import socket
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as s:
    try:
        print(s.sendto(bytes([255] * 6 + [2] * 6 + [8, 6] + [0] * 46), ("eth0", 0)))
    except OSError:
        print("dropped")
"""


@pytest.fixture(scope="module")
def bed():
    made = Testbed(isolate("test_drill_rules") / "c", masters=3, agents=3, hosts=Namespaces)
    for node in *made.masters, *made.agents[:2]:
        node.arguments = [*UNDER_SYSTEMD, *node.arguments]
    with made:
        yield made


def start(bed, *words):
    until("the cluster is healthy", lambda: "refusal" not in bed.json("drill", *words, "--plan", status=ANY), pause=0.5)
    return json.loads(bed.must("drill", *words, *SLACK, "--yes", "--detach", "--json"))["number"]


def await_fault(bed, number):
    until("the fault is due", lambda: bed.get(f"drills/{number}")["phase"] not in ("preparing", "starting"))


def report(bed, number, status=0):
    return bed.json("drill", "show", number, "--follow", status=status)


def sends_frames(bed, agent):
    return "dropped" not in bed.hosts.on(agent, sys.executable, "-S", "-c", SEND_FRAME)


def received_packets(bed, agent):
    """Sends a datagram from outside, and returns the number that the agent's kernel has seen for closed ports."""
    with socket.socket(type=socket.SOCK_DGRAM) as outside:
        outside.sendto(b"x", (agent.host, 9))
    return int(bed.hosts.on(agent, "awk", "/^Udp: [0-9]/ {print $3}", "/proc/net/snmp"))


def test_unsafe_and_malformed_drills_are_rejected(bed):
    def refusal(*words):
        return bed.text("drill", *words, status=1)

    before = bed.get("drills")
    until("an agent without init or join is rejected", lambda: "a3 cannot cut" in refusal("machine", "a3", "--yes"))
    assert "no agent of the target" in refusal("machine", bed.masters[0].host, "--yes")
    assert "No active zone" in refusal("zone", "none", "--yes")
    assert "--yes" in refusal("leader")
    for body in {"kind": "rack"}, {"kind": "zone"}, {"kind": "machine", "target": "a1", "duration_ms": 300001}:
        bed.api("POST", "drills", body, status=400)
    bed.cli("run", "--name", "pinned", "--constraint", "node.hostname==a1", "sleep 900")
    until("an endless outage is rejected", lambda: "use --force" in refusal("machine", "a1", "--yes"))
    assert "pinned is down for the whole drill" in bed.must("drill", "machine", "a1", "--plan", "--force")
    bed.cli("down", "pinned")
    bed.agents[2].kill()
    bed.agents[2].reap()
    until("a3 is missed", lambda: "a3 is not" in bed.text("drill", "leader", "--plan", "--force", status=ANY))
    bed.api("POST", "drills", {"kind": "leader", "force": True}, status=409)
    bed.agents[2].start()
    assert bed.get("drills") == before


def test_the_kernel_cuts_both_directions_and_ends_the_cut_without_the_agent(bed):
    agent = bed.agents[0]
    number = start(bed, "machine", "a1", "--duration", "8s", "--probe", f"tcp://{agent.host}:5051")
    assert "still active" in bed.text("drill", "leader", "--yes", status=1)
    until("the cut has begun", lambda: not sends_frames(bed, agent), pause=0.5)
    agent.kill()
    agent.reap()
    received = received_packets(bed, agent)
    assert received_packets(bed, agent) == received
    assert "expires" in bed.hosts.on(agent, "nft", "list", "table", "netdev", "conclave_drill")
    until("the cut has ended", lambda: sends_frames(bed, agent), pause=0.5)
    until("packets arrive again", lambda: received_packets(bed, agent) > received)
    agent.start()
    unproven = report(bed, number, status=2)
    assert "too short to prove a failover" in unproven["problems"][-1]
    [check] = unproven["checks"]
    assert check["method"] == "tcp" and check["measured_ms"] > 6000
    assert "conclave_drill" not in bed.hosts.on(agent, "nft", "list", "tables")
    assert agent.log.read_text().count("drill_cut") == 1


def test_a_fault_that_cannot_be_recorded_is_not_injected(bed):
    record = bed.agents[1].dir / "meta/drill"
    record.unlink(missing_ok=True)
    record.mkdir()
    assert "a2 was not cut off" in report(bed, start(bed, "machine", "a2", "--duration", "1s"), status=1)["summary"]
    assert "drill_cut" not in bed.agents[1].log.read_text()
    record.rmdir()


def test_a_late_order_is_not_injected(bed):
    agent = bed.agents[1]
    with socket.create_server((OUTSIDE, 0)) as gate:  # The drill waits for the first response from this URL.
        gate.settimeout(PATIENCE)
        number = start(bed, "machine", "a2", "--duration", "1s", "--probe", f"http://{OUTSIDE}:{gate.getsockname()[1]}")
        for _ in range(24):
            gate.accept()[0].close()
        agent.kill(signal.SIGSTOP)
        while bed.get(f"drills/{number}")["phase"] == "preparing":
            with gate.accept()[0] as client:
                client.recv(4096)
                client.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
    await_fault(bed, number)
    agent.kill(signal.SIGCONT)
    assert "a2 was not cut off" in report(bed, number, status=1)["summary"]
    assert "drill_cut" not in agent.log.read_text()


def test_a_server_that_hangs_gets_one_probe_at_a_time(bed, tmp_path):
    certificates = Certificates(BINARY, tmp_path, bed.hosts.cluster.cluster_id)
    certificates.agent()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "agent.pem", tmp_path / "agent.key")

    def respond(client):
        with client, contextlib.suppress(OSError), context.wrap_socket(client, server_side=True) as secured:
            secured.recv(4096)
            secured.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")

    def is_open(client):
        poller = select.poll()
        poller.register(client, select.POLLRDHUP)
        return not poller.poll(0)

    with socket.create_server((OUTSIDE, 0)) as server, contextlib.ExitStack() as stack:
        server.settimeout(PATIENCE)
        url = f"https://{OUTSIDE}:{server.getsockname()[1]}"
        number = start(bed, "machine", "a2", "--duration", "4s", "--probe", url)
        while bed.get(f"drills/{number}")["phase"] in ("preparing", "starting"):
            respond(server.accept()[0])
        few = 2 * len(bed.masters)  # One probe each, and one that is being closed.
        waiting, counts = [], []
        while len(counts) < 60 or max(counts[-6:]) > few:
            assert len(counts) < 120 * len(bed.masters), "the probes have not slowed down"
            waiting = [*filter(is_open, waiting), stack.enter_context(server.accept()[0])]
            counts.append(len(waiting))
        assert max(counts) > 2 * few
        stop = threading.Event()
        server.settimeout(0.1)

        def serve():
            while not stop.is_set():
                with contextlib.suppress(TimeoutError):
                    respond(server.accept()[0])

        thread = threading.Thread(target=serve)
        thread.start()
        stack.callback(thread.join)
        stack.callback(stop.set)
        [check] = report(bed, number, status=ANY)["checks"]
    assert check["measured_ms"] > 15000 and "until_ms" in check


def test_a_failure_outside_the_target_fails_the_drill_and_has_its_own_incident(bed):
    def incidents():
        listed = bed.json("incidents", status=ANY)
        return [one for one in listed if one["id"] not in earlier and "machine a3" in one["summary"]]

    earlier = {one["id"] for one in bed.json("incidents", status=ANY)}
    number = start(bed, "machine", "a2", "--duration", "4s")
    await_fault(bed, number)
    bed.agents[2].kill()
    bed.agents[2].reap()
    assert not any(one.get("drill") for one in until("the failure is recorded", incidents))
    bed.agents[2].start()
    assert "Machine a3 failed" in report(bed, number, status=2)["problems"][0]


def test_the_plan_says_how_long_a_cut_must_be(bed):
    def notes(duration):
        plans = [("drill", "machine", name, "--plan", "--force", "--duration", duration) for name in ("a1", "a2")]
        return "".join(bed.text(*words, status=ANY) for words in plans)

    bed.cli("run", "--name", "single", "--constraint", "node.hostname!=a3", "sleep 900")
    until("the plan warns", lambda: "too short to prove that single fails over; use --duration" in notes("2s"))
    assert "too short" not in notes("5m")
    bed.cli("down", "single")


def test_a_pending_fault_blocks_changes_that_would_cost_the_quorum(bed):
    number = start(bed, "leader", "--probe", f"tcp://{OUTSIDE}:9")  # The closed port keeps the fault pending.
    other = int(bed.get(f"drills/{number}")["masters"][0]) % 3 + 1
    assert "would lose quorum" in bed.text("members", "demote", other, status=1)
    for verb in "demote", "remove":
        response = bed.api("POST", "members", {"verb": verb, "id": other, "force": True})
        assert response.status == 409 and b"would lose quorum during drill" in response.body, response
    bed.cli("members", "transfer", other)
    assert report(bed, number, status=1)["result"] == "aborted"


def test_a_resent_request_kills_one_leader_and_a_missing_restart_fails_the_drill(bed):
    def send():
        body = {"kind": "leader", "tolerance_ms": 300000, "recovery_ms": 1000}
        response = bed.api("POST", "drills", body, **{"Idempotency-Key": "0123456789abcdef"})
        return response.status == 200 and response.json()["number"]

    until("the cluster is healthy", lambda: "refusal" not in bed.json("drill", "leader", "--plan", status=ANY))
    leader, number = bed.leading(), send()
    assert leader.reap(PATIENCE) == -signal.SIGKILL
    failed = report(bed, number, status=2)
    assert "did not recover" in failed["summary"] and "returned_ms" not in failed
    assert failed["election"]["leader"] not in failed["masters"]
    assert until("the response is repeated", send) == number == bed.json("drill", "ls")["drills"][0]["number"]
    assert b"conclave_drill_failed 1" in bed.api("GET", "/metrics/services").body
    assert f"Drill {number} failed" in bed.must("events")
    leader.start()
