# SPDX-License-Identifier: Apache-2.0
"""Names inside tasks as musl looks them up, which asks all servers at once; and networks that bring their own servers,
or get their addresses from a daemon."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import time

import pytest
from apart import enter, name_server, needs_root, one_agent
from cluster import wait_until
from executor_api import executor_info
from executor_rig import Executors
from images import Registry, entry, tool
from rig import PATIENCE, WHERE, docker, network_inventory, plain

pytestmark = needs_root
UPSTREAM, OUTSIDE = "10.1.1.3", "192.0.2.7"  # the host's server, and what it says of NAME.example
OWN_SERVER, INSIDE = "10.1.1.4", "192.0.2.8"  # the same of the network "told"
LOOK_UP = WHERE / "look_up"
CNI = WHERE / "cni"
BRIDGE = plain(network_infos=[{"name": "bridge"}])


def network_write(name: str, ipam: dict, directory: pathlib.Path = CNI, **more) -> None:
    plugin = {"type": "bridge", "bridge": f"{name}0", "ipam": ipam, **more}
    directory.mkdir(exist_ok=True)
    (directory / f"{name}.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": name, "plugins": [plugin]}))


@pytest.fixture(scope="module")
def image():
    enter("resolvers")
    tool("musl-gcc", "-static", "-o", LOOK_UP, pathlib.Path(__file__).with_name("look_up.c"))
    # The long timeout is for a crowded machine. musl asks again every 3 s, and takes the first NXDOMAIN at once.
    (WHERE / "resolv.conf").write_text(f"nameserver {UPSTREAM}\noptions timeout:30 attempts:10\n")
    tool("mount", "--bind", WHERE / "resolv.conf", "/etc/resolv.conf")
    for address in UPSTREAM, OWN_SERVER:
        tool("ip", "address", "add", f"{address}/32", "dev", "lo")
    registry = Registry(WHERE / "registry")
    with name_server(UPSTREAM, OUTSIDE), name_server(OWN_SERVER, INSIDE):
        yield registry.push("alpine", entry(str(LOOK_UP)[1:], LOOK_UP.read_bytes()))
    registry.stop()


@pytest.fixture(scope="module")
def tasks(image):
    with one_agent("c", "--dns") as tasks:
        tasks.framework.close()  # Its offer would be rescinded for the service.
        tasks.cluster.conclave("run", "--name", "web", "--wait", "2m", "sleep 600", status=0, timeout=2 * PATIENCE)
        yield Executors(tasks.cluster)


@pytest.fixture(params=["command", "image", "image on the bridge"])
def container(request, image):
    return {"command": None, "image": docker(image), "image on the bridge": docker(image, network="BRIDGE")}[
        request.param
    ]


class Asker:
    """A task that looks names up when the test says so, also while its agent is down."""

    def __init__(self, tasks, container):
        loop = f"until [ -s ask ]; do sleep 0.05; done; mv ask asked; {LOOK_UP} 1 $(cat asked) >new; mv new answer"
        self.task = tasks.launch(f"cd $MESOS_SANDBOX; while :; do {loop}; done", container)
        tasks.until(self.task, "TASK_RUNNING")
        self.sandbox = tasks.sandbox(self.task)

    def ask(self, name: str) -> None:
        (self.sandbox / "answer").unlink(missing_ok=True)
        (self.sandbox / "ask").write_text(name)
        wait_until("the task asks", PATIENCE, lambda: not (self.sandbox / "ask").exists())

    def answer(self) -> str:
        return wait_until("the task's answer", PATIENCE, (self.sandbox / "answer").read_text).strip()


def relays(agent) -> list:
    found = []
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            words = (process / "cmdline").read_bytes().split(b"\0")
            if words[1:4] == [b"dns-relay", b"--dir", bytes(agent.dir)]:
                found.append(int(process.name))
    return found


def test_no_look_up_fails(tasks, container):
    found = tasks.output(f"{LOOK_UP} 50 web.conclave web www.example absent.conclave", container)
    assert found.split() == [tasks.agent.host, tasks.agent.host, OUTSIDE, "unknown"]


def test_while_the_agent_is_down_other_names_resolve_and_a_service_waits(tasks, container):
    asker = Asker(tasks, container)
    tasks.agent.kill()
    tasks.agent.reap()
    try:
        asker.ask("www.example")
        assert asker.answer() == OUTSIDE
        asker.ask("web.conclave")
        time.sleep(0.3)  # A wrong answer comes at once.
    finally:
        tasks.restart_agent()
    assert asker.answer() == tasks.agent.host
    tasks.kill(asker.task)


def test_a_group_finds_services_in_its_executors_network(tasks, image):
    members = [tasks.info(f"{LOOK_UP} 20 web www.example", one) for one in (None, docker(image))]
    for task in tasks.launch_group(executor_info("pod", None, container=BRIDGE), *members):
        tasks.until(task, "TASK_FINISHED")
        assert tasks.file(task).split() == [tasks.agent.host, OUTSIDE]


def test_a_relay_that_is_killed_is_replaced_and_keeps_no_network_alive(tasks):
    asker = Asker(tasks, BRIDGE)
    (relay,) = relays(tasks.agent)
    os.kill(relay, signal.SIGKILL)
    wait_until("another relay", PATIENCE, lambda: set(relays(tasks.agent)) - {relay}, 0.2)
    asker.ask("web.conclave")
    assert asker.answer() == tasks.agent.host
    tasks.kill(asker.task)
    wait_until("the network is gone", PATIENCE, lambda: not network_inventory(), 0.2)


def test_a_task_without_a_network_gets_no_way_out(tasks, image):
    assert tasks.output("netstat -lun | grep -c :53 || true", docker(image, network="NONE")) == "0"


@pytest.fixture(scope="module")
def named(image):
    """The tasks of an agent without --dns, which has named networks."""
    with one_agent("named", "--cni-config", str(CNI)) as tasks:
        yield tasks


def test_the_name_servers_of_a_result_are_the_tasks(named, image):
    ipam = {"type": "host-local", "subnet": "10.97.0.0/24", "dataDir": "/run/conclave-bridge"}
    dns = {"nameservers": [OWN_SERVER], "search": ["example", "x\nnameserver 10.1.1.9"], "options": ["timeout:20"]}
    network_write("told", ipam, isDefaultGateway=True, dns=dns)
    joined = [{"name": "told"}]
    script = f"{LOOK_UP} 5 db; cat /etc/resolv.conf"
    told = f"{INSIDE} nameserver {OWN_SERVER} search example options timeout:20"
    assert named.output(script, plain(network_infos=joined)) == told
    assert named.output(script, docker(image, "net=told", f"dns={UPSTREAM}")).startswith(OUTSIDE)
    executor = executor_info("pod", None, container=plain(network_infos=joined))
    (member,) = named.launch_group(executor, named.info(script))
    named.until(member, "TASK_FINISHED")
    assert named.file(member).split() == told.split()


def test_the_directory_of_networks_may_have_any_name(image):
    directory = WHERE / "cni [a]*{b}"
    network_write("odd", {"type": "static", "addresses": [{"address": "10.95.0.2/24"}]}, directory)
    with one_agent("odd", "--cni-config", str(directory)) as tasks:
        assert tasks.output("hostname -i", plain(network_infos=[{"name": "odd"}])) == "10.95.0.2"


def test_the_daemon_of_dhcp_gets_a_lease_inside_the_tasks_network(named, image):
    network_write("lan", {"type": "dhcp"})
    tool("ip", "link", "add", "lan0", "address", "02:00:00:00:00:01", "type", "bridge")
    tool("ip", "address", "add", "10.96.0.1/24", "dev", "lan0")
    tool("ip", "link", "set", "lan0", "up")
    (WHERE / "leases").touch()
    (WHERE / "udhcpd.conf").write_text(
        f"interface lan0\nstart 10.96.0.50\nend 10.96.0.50\nlease_file {WHERE}/leases\noption subnet 255.255.255.0\n"
    )
    with contextlib.ExitStack() as stack:
        for words in ["busybox", "udhcpd", "-f", "-a", "1", WHERE / "udhcpd.conf"], ["/usr/lib/cni/dhcp", "daemon"]:
            stack.callback(stack.enter_context(subprocess.Popen(words)).kill)
        wait_until("the daemon listens", PATIENCE, pathlib.Path("/run/cni/dhcp.sock").exists)
        found = named.output("ip -4 -o address show eth0", docker(image, "net=lan"))
    assert "10.96.0.50/24" in found
    assert "network_not_released" not in named.agent.log.read_text()
    assert list(pathlib.Path("/run/conclave-netns").iterdir()) == []


def test_the_relay_ends_with_the_last_task_or_with_the_agent(image):
    with one_agent("short", "--dns", "--dns-listen", "127.64.0.54") as tasks:
        task = tasks.launch("until [ -e go ]; do sleep 0.05; done")
        tasks.until(task, "TASK_RUNNING")
        tasks.agent.kill(signal.SIGTERM)
        tasks.agent.reap(PATIENCE)
        assert len(relays(tasks.agent)) == 1
        (tasks.sandbox(task) / "go").touch()
        wait_until("the relay ends", PATIENCE, lambda: not relays(tasks.agent), 0.2)
        tasks.restart_agent()
        tasks.until(task, "TASK_FINISHED")
        wait_until("a new relay", PATIENCE, lambda: relays(tasks.agent), 0.2)
        tasks.agent.kill(signal.SIGTERM)
        tasks.agent.reap(PATIENCE)
        wait_until("that one ends too", PATIENCE, lambda: not relays(tasks.agent), 0.2)
