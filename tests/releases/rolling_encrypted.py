# SPDX-License-Identifier: Apache-2.0
"""A rolling upgrade on machines with their own network namespaces, so that WireGuard carries real traffic and pushed
images travel between agents of both versions. rolling.py covers the rest of an upgrade.
CONCLAVE_TEST_RELEASE names the commit to upgrade from; the default is the latest release."""

import json
import pathlib
import signal
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))
import releases
from apart import enter, needs_root
from cluster import BINARY, Node, wait_until
from encrypted_hosts import Echo, EncryptedHosts, capture
from pushed_images import archive
from rig import PATIENCE, WHERE
from run_cli import run_cli
from stack_hosts import network_inside

pytestmark = needs_root


class UpgradedHosts(EncryptedHosts):
    """The master, both agents and the CLI start as the release."""

    def __init__(self, old: str):
        super().__init__(agents=2, program=old)
        self.old = old

    def rows(self, noun: str) -> list:
        return json.loads(self.cli(noun, "ls", "-o", "json", status=None).stdout)

    def restart(self, node: Node, program: str) -> None:
        version = run_cli("--version", program=program).stdout.split()[1]

        def is_back() -> bool:
            versions = {row["hostname"]: row["version"] for row in self.rows("agent") if row.get("connected")}
            return len(versions) == len(self.agents) and (node not in self.agents or versions[node.name] == version)

        node.kill(signal.SIGTERM)
        assert node.reap(PATIENCE) == 0
        node.arguments = [program if word in (self.old, BINARY) else word for word in node.arguments]
        node.start()
        wait_until(f"{node.name} is back", PATIENCE, is_back, 0.1)

    def keys(self) -> list:
        return [self.wg(agent, "public-key") for agent in self.agents]

    def images_await(self) -> None:
        def replicated() -> bool:
            return {len(row.get("machines", [])) for row in self.rows("image")} == {len(self.agents)}

        wait_until("every machine stores every image", PATIENCE, replicated, 0.2)

    def push_and_run(self, name: str) -> None:
        """One agent receives the upload, and the other fetches the image from it."""
        self.cli("image", "push", archive(name))
        self.images_await()
        for agent in self.agents:
            done = self.cli("run", "--host", agent.name, "--image", f"images.conclave/{name}", "cat /name")
            assert done.stdout == name


def stack_text() -> str:
    usual = "image: images.conclave/server, command: SERVE, stop_signal: SIGKILL, x-drain: 0s"
    deploy = "{{placement: {{constraints: [node.hostname == {}]}}, update_config: {{monitor: 0s}}}}"
    services = "".join(f"  {name}: {{{usual}, deploy: {deploy.format(name)}}}\n" for name in ("a1", "a2"))
    return "networks: {default: {driver_opts: {encrypted: ''}}}\nservices:\n" + services


@pytest.fixture
def hosts():
    commit = releases.chosen().commit
    old = releases.program(commit)
    enter(f"rolling_encrypted_{commit}")
    with UpgradedHosts(old) as made:
        made.encryption_await()
        made.cli("image", "push", WHERE / "layout", "server")
        made.up("ends", stack_text())
        yield made


def test_encrypted_traffic_and_pushed_images_survive_a_rolling_upgrade(hosts):
    (master,), (first, second) = hosts.cluster.masters, hosts.agents
    (client,), (server,) = hosts.copies("ends-a1"), hosts.copies("ends-a2")
    flow = Echo(network_inside(hosts, client), network_inside(hosts, server), server["network_address"])
    with flow, capture() as frames:
        keys = hosts.keys()
        hosts.restart(first, BINARY)
        flow.goes_on()
        hosts.push_and_run("old-master")

        # The agents swap versions, which also downgrades one of them.
        for node, program in (master, BINARY), (first, hosts.old), (second, BINARY):
            hosts.restart(node, program)
            flow.goes_on()

        # Only masters limit the feature level, so an old agent must work at the new one.
        hosts.program = BINARY
        hosts.cli("config", "set", "level", releases.NEWEST_LEVEL)
        hosts.push_and_run("new-level")
        flow.goes_on()
        assert hosts.keys() == keys
        hosts.cli("config", "set", "key_generation", "1")
        wait_until("new keys", PATIENCE, lambda: all(key not in keys for key in hosts.keys()), 0.2)
        flow.goes_on()

        hosts.restart(first, BINARY)
        flow.goes_on()
    assert len(frames) > len(flow.TEXT) * len(flow.answered)
    assert flow.TEXT not in frames
    assert [hosts.copies(name)[0]["task"] for name in ("ends-a1", "ends-a2")] == [client["task"], server["task"]]
    assert hosts.up("ends", stack_text(), "--plan").stdout.count("unchanged") == 2

    hosts.cli("restart", "ends-a2")
    (replacement,) = hosts.copies("ends-a2")
    assert hosts.asks("ends-a1", "a2:8000")[0] == replacement["task"] != server["task"]
    hosts.images_await()
    hosts.calm()
