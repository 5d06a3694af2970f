# SPDX-License-Identifier: Apache-2.0
"""Cloned and moved machines. Each machine is a network namespace, and each boot has its own processes and boot ID."""

import contextlib
import fcntl
import json
import re
import signal
import uuid

import pytest
import releases
from apart import enter, needs_root
from cluster import BINARY, Node, wait_until
from encrypted_hosts import EncryptedHosts, echo, on_hosts
from images import tool
from rig import PATIENCE, WHERE
from run_cli import run_cli
from stack_hosts import kernel_inventory

pytestmark = needs_root
BOOT = 'mount --bind "$0" /proc/sys/kernel/random/boot_id; mount -t tmpfs none /sys/fs/cgroup; exec "$@"'
NAMESPACES = "unshare", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child"
WAITS = "unresponsive for agent_timeout_ms"
REJECTED = "another machine has this agent's identity: see"


class ClonedHosts(EncryptedHosts):
    """a1 is a peer, a2 the original, and a3 the machine for its clone, with the original's settings."""

    def __init__(self):
        super().__init__(agents=3)
        self.master, (self.peer, self.original, self.clone) = self.cluster.masters[0], self.agents
        words = self.original.arguments
        words[words.index("--listen") + 1] = "0.0.0.0"
        self.flags = words[words.index(BINARY) + 1 :]
        self.agents.remove(self.clone)

    def copy_disk(self) -> None:
        self.logs(self.original, " welcome ")
        self.original.kill(signal.SIGSTOP)
        tool("cp", "-a", self.original.dir, self.clone.dir)
        self.original.kill(signal.SIGCONT)
        self.agents.append(self.clone)

    def halt(self, node: Node) -> None:
        if node.alive():
            node.kill()
            node.reap()
            with open(node.dir / "meta/lock", "rb") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
        node.log.write_text("")

    def boot(self, node: Node, program: str = BINARY, own_settings: bool = False) -> None:
        self.halt(node)
        boot_id = WHERE / str(uuid.uuid4())
        boot_id.write_text(f"{boot_id.name}\n")
        own = {str(self.original.dir): str(node.dir)}
        if own_settings:
            own |= {self.original.host: node.host, self.original.name: node.name}
        machine = "nsenter", f"--net={self.namespace(node)}", *NAMESPACES, "sh", "-ec", BOOT, boot_id
        node.arguments = [*machine, program, *(own.get(word, word) for word in self.flags)]
        node.start()

    def logs(self, node: Node, text: str, count: int = 1) -> None:
        self.until(f"{node.name} logs '{text}'", lambda: node.log.read_text().count(text) >= count)

    def stays_out(self, node: Node, text: str, count: int = 1) -> None:
        def answered() -> bool:
            log = node.log.read_text()
            assert " welcome " not in log
            return log.count(text) >= count

        self.until(f"{node.name} logs '{text}'", answered)

    def has_tunnel(self, node: Node) -> bool:
        return "cnv-tunnel" in self.on(node, "ip", "link")

    def restart_master(self) -> None:
        self.master.kill()
        self.master.reap()
        self.master.start()
        self.leading()

    def decide(self, node: Node, verb: str) -> str:
        self.halt(node)
        return self.on(node, BINARY, "clone", verb, "--work-dir", node.dir)

    def encrypt(self) -> None:
        self.encryption_await()
        self.up("ends", on_hosts("a1", "a2"))

    def timeout_set(self, ms: int) -> None:
        self.cli("config", "set", "agent_timeout_ms", str(ms))


@pytest.fixture
def start():
    enter("clones")
    with contextlib.ExitStack() as stack:

        def started(master: str = BINARY, original: str = BINARY) -> ClonedHosts:
            site = ClonedHosts()
            site.master.arguments[0] = master
            site.original.arguments[site.original.arguments.index(BINARY)] = original
            return stack.enter_context(site)

        yield started


def test_a_clone_disturbs_nothing_and_stays_rejected_until_it_is_reset(start):
    s = start()
    s.encrypt()
    s.copy_disk()
    with echo(s) as flow:
        s.boot(s.clone)
        s.alarm("TWO_AGENTS")
        assert kernel_inventory(lambda *words: s.on(s.clone, *words)) == []
        flow.goes_on()
    s.logs(s.clone, "clone_rejected")

    s.halt(s.original)
    s.timeout_set(1500)
    wait_until("the original is unreachable", PATIENCE, lambda: s.cluster.status()["agents"].get("unreachable"), 0.1)
    s.timeout_set(600000)
    s.halt(s.clone)
    s.restart_master()
    s.boot(s.clone)
    s.stays_out(s.clone, REJECTED, 2)
    s.alarm("TWO_AGENTS", s.clone.host)
    assert not s.has_tunnel(s.clone)

    assert "may be the original" in run_cli("clone", "reset", "--work-dir", s.original.dir, status=1).stderr
    assert "stop it first" in run_cli("clone", "reset", "--work-dir", s.clone.dir, status=1).stderr
    (s.clone.dir / "volumes").mkdir(exist_ok=True)
    (s.clone.dir / "volumes/rows").write_text("data")
    printed = s.decide(s.clone, "reset")
    (archive,) = s.clone.dir.iterdir()
    assert str(archive) in printed and (archive / "volumes/rows").read_text() == "data"
    s.boot(s.clone, own_settings=True)
    s.original.start()
    s.cluster.ready(PATIENCE)
    assert len({json.loads(line)["id"] for line in s.cli("agent", "ls", "-o", "jsonl").stdout.splitlines()}) == 3


def test_a_moved_machine_waits_for_the_timeout_and_the_earlier_one_needs_an_operator(start):
    s = start()
    s.encrypt()
    s.copy_disk()
    s.halt(s.original)
    s.boot(s.clone)
    s.stays_out(s.clone, WAITS, 2)
    assert not s.has_tunnel(s.clone)
    s.timeout_set(1500)
    s.logs(s.clone, " welcome ")
    s.timeout_set(600000)
    wait_until("the moved machine has a tunnel", PATIENCE, lambda: s.has_tunnel(s.clone), 0.1)

    s.halt(s.clone)
    s.restart_master()
    s.original.start()
    s.stays_out(s.original, "clone_rejected")
    s.alarm("TWO_AGENTS", f"rejected on a2 ({s.original.host})")
    assert not s.has_tunnel(s.original)

    s.decide(s.original, "adopt")
    s.original.start()
    s.logs(s.original, " welcome ")
    wait_until("the alarm ends", PATIENCE, lambda: "TWO_AGENTS" not in dict(s.alarms()), 0.1)
    s.halt(s.original)
    s.boot(s.clone)
    s.stays_out(s.clone, "clone_rejected")


def test_a_reboot_is_not_delayed_or_rejected_by_a_ping_that_was_sent_for_a_clone(start):
    s = start()
    s.copy_disk()
    s.boot(s.clone)
    s.stays_out(s.clone, " refused ")
    s.halt(s.clone)
    s.original.kill(signal.SIGSTOP)  # As after a power cut, the connection stays open.
    rebooted = Node(s.original.name, s.original.host, s.cluster.where / "rebooted", [])
    rebooted.dir.parent.mkdir()
    tool("cp", "-a", s.original.dir, rebooted.dir)
    s.flags[s.flags.index("--listen") + 1] = "0.0.0.0:5052"
    s.agents.append(rebooted)
    s.boot(rebooted)
    decision = re.compile(f" welcome |clone_rejected|{WAITS}")
    assert wait_until("a decision", PATIENCE, lambda: decision.search(rebooted.log.read_text()), 0.1)[0] == " welcome "


def test_a_clone_stays_rejected_under_an_older_leader(start):
    s = start(master=releases.program("bd81eba4"))
    s.copy_disk()
    s.boot(s.clone)
    s.stays_out(s.clone, "clone_rejected")
    s.halt(s.original)
    s.timeout_set(1500)
    wait_until("the original is unreachable", PATIENCE, lambda: s.cluster.status()["agents"].get("unreachable"), 0.1)
    s.boot(s.clone)
    s.stays_out(s.clone, " no_leader ")


def test_the_clone_of_an_older_agent_waits_for_the_timeout(start):
    older = releases.program("bd81eba4")
    s = start(original=older)
    s.copy_disk()
    s.halt(s.original)
    s.boot(s.clone, older)
    s.stays_out(s.clone, WAITS)
    s.boot(s.original, older)
    s.logs(s.original, " welcome ")
