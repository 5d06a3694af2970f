# SPDX-License-Identifier: Apache-2.0
"""Replaces the CA of masters and agents that each have their own files, as on installed hosts."""

import pathlib
import shutil
import socket
import ssl

import pytest
from backup_site import BackupSite
from cluster import Endpoint, connect
from marks import needs_root
from rotations import backed_up, kill_leader_at_each_step, latest, stopped
from secured import request_text
from testbed import PATIENCE, Testbed, isolate, until
from testbed.machine import CRASH

pytestmark = needs_root
BEGIN = "-----BEGIN CERTIFICATE-----"


class Site(BackupSite):
    """The test's own requests trust every CA that a master has had. The CLI uses a saved login."""

    def __init__(self, where: pathlib.Path):
        flags = "--election-ms", "1000", "--agent-timeout-ms", "10000"
        super().__init__(where, masters=3, agents=2, tls=True, master_flags=flags)
        self.has_login, issued = False, self.cluster.certificates.directory
        for node in self.masters + self.agents:
            own = self.files(node)
            own.mkdir()
            shutil.copy(issued / "ca.pem", own)
            del node.arguments[(at := node.arguments.index("--tls-ca")) : at + 6]
            pem = own / "own.pem"
            node.arguments += ["--tls-ca", f"{own}/ca.pem", "--tls-cert", str(pem), "--tls-key", str(pem)]
            if node in self.masters:
                node.arguments += ["--tls-ca-key", str(shutil.copy(issued / "ca.key", own))]
            else:
                pem.touch(0o600)
                pem.write_text("".join((issued / f"{node.name}.{end}").read_text() for end in ("pem", "key")))
                node.arguments.append("--tls-renew")

    def files(self, node) -> pathlib.Path:
        return self.where / f"{node.name}-tls"

    def bundle(self, node) -> str:
        return (self.files(node) / "ca.pem").read_text()

    def environment(self, user: str = "") -> dict[str, str]:
        variables = super().environment(user)
        return variables | {"CONCLAVE_CA": ""} if self.has_login else variables

    def _trust_all(self) -> None:
        for bundle in {self.bundle(master) for master in self.masters} - self.__dict__.setdefault("trusted", set()):
            self.trusted.add(bundle)
            self.cluster.context.load_verify_locations(cadata=bundle)

    def endpoints(self, user: str = "") -> list[Endpoint]:
        self._trust_all()
        token = self.environment(user)["CONCLAVE_TOKEN"]
        return [self.cluster.at(master, token) for master in self.masters]

    def leading(self):
        leader = self.leader()
        return next(master for master in self.masters if master.host == leader)

    def is_whole(self) -> bool:
        status = self.json("status", status=None)
        working = [member for member in status["members"] if member.get("health") == "working"]
        return len(working) == 3 and all(agent.get("connected") for agent in self.get("agents")["agents"])


@pytest.fixture(scope="module")
def where():
    return isolate("test_cert_rotation")


@pytest.fixture(scope="module")
def site(where):
    with Site(where) as made:
        made.create_volume("rows")
        made.cli("login", made.cluster.http, "--ca", made.cluster.ca, stdin=made.cluster.admin, CONCLAVE_TOKEN="")
        made.has_login = True
        yield made
        for node in made.masters + made.agents:
            assert not CRASH.findall(node.log.read_text())


def valid_from_s(bundle: str) -> int:
    context = ssl.create_default_context(cadata=bundle)
    return min(ssl.cert_time_to_seconds(ca["notBefore"]) for ca in context.get_ca_certs())


def assert_replaced(site, old: str) -> None:
    [new] = {site.bundle(node) for node in site.masters + site.agents}
    assert new.count(BEGIN) == 1 and new not in old
    assert not list(site.where.glob("*-tls/*.next"))
    # Otherwise no host could start after a clock that was ahead during the rotation has been corrected.
    assert abs(valid_from_s(new) - valid_from_s(old)) <= 1
    for name in "ca.pem", "ca.key":
        stored = backed_up(site, site.key, f"/{name}")
        assert {(site.files(master) / name).read_text() for master in site.masters} == {stored}
    until("all hosts are connected", site.is_whole)


def stream_with_certificate(site, node) -> socket.socket:
    context = ssl.create_default_context(cadata=site.bundle(node))
    context.check_hostname = False
    context.load_cert_chain(site.files(node) / "own.pem")
    master = site.cluster.at(site.leading(), site.cluster.admin, context)
    stream = connect(master, PATIENCE)
    stream.sendall(request_text(master, "/conclave/v1/events?now=1"))
    assert stream.recv(12) == b"HTTP/1.1 200"
    return stream


def test_three_rotations_restart_nothing_and_end_old_connections(site):
    running = site.copies("rows-db")[0]["task"]
    site.cli("join-token", "create", "--agent")
    assert "these join tokens stop working" in site.text("cert", "rotate", "--plan")
    stream = stream_with_certificate(site, site.agents[0])
    for _ in range(3):
        old = site.bundle(site.masters[0])
        site.cli("cert", "rotate", "--no-other-clients")
        assert_replaced(site, old)
    until("the old certificate's connection ends", lambda: not stream.recv(1 << 20), pause=0)
    assert not site.get("join-tokens").get("tokens")
    assert site.copies("rows-db")[0]["task"] == running
    secret = (site.files(site.masters[0]) / "ca.key").read_bytes().splitlines()[1]
    for file in site.masters[0].dir.rglob("*"):
        assert not file.is_file() or ".backup" in file.parts or secret not in file.read_bytes(), file


def test_old_clients_work_until_the_confirmation_and_a_cancellation_undoes_it(site):
    old = site.where / "old.pem"
    old.write_text(site.bundle(site.masters[0]))
    assert "needs-confirmation" in site.text("cert", "rotate", status=1)
    assert site.must("cert", "bundle", CONCLAVE_CA=str(old)).count(BEGIN) == 2
    other = {"XDG_CONFIG_HOME": str(site.where / "other"), "CONCLAVE_TOKEN": ""}
    site.cli("login", site.cluster.http, "--ca", old, stdin=site.cluster.admin, **other)
    site.cli("cert", "trust", **other)
    assert any(file.read_text().count(BEGIN) == 2 for file in (site.where / "other").rglob("*") if file.is_file())
    site.cli("operation", "cancel", status=None)
    assert stopped(site)["status"] == "canceled"
    nodes = site.masters + site.agents
    until("all hosts trust only the old CA", lambda: {site.bundle(node) for node in nodes} == {old.read_text()})
    assert not list(site.where.glob("*-tls/*.next"))


@pytest.mark.parametrize("step", ["sending the key", "making all hosts", "issuing", "checking", "removing"])
def test_a_cancellation_leaves_a_working_cluster(site, step):
    with site.spawn("cert", "rotate", "--no-other-clients") as client:
        try:
            running = lambda: (report := latest(site)).get("status") == "running" and report  # noqa: E731
            number = until(step, lambda: (one := running()) and step in one["message"] and one, pause=0.01)["number"]
            until("the cancellation", lambda: site.api("POST", f"operations/{number}/cancel").status == 200)
            client.communicate(timeout=PATIENCE)
        finally:
            client.kill()
    assert latest(site)["status"] == "canceled"
    until("all hosts are connected", site.is_whole)
    site.cli("restart", "rows-db")


def test_it_waits_for_a_voter_that_is_off(site):
    off, old = next(master for master in site.masters if master is not site.leading()), site.bundle(site.masters[0])
    off.kill()
    off.reap()
    with site.spawn("cert", "rotate", "--no-other-clients") as client:
        try:
            until("it names the master", lambda: "is off" in latest(site).get("waiting_for", ""))
            assert site.bundle(site.leading()) == old
            off.start()
            output = client.communicate(timeout=PATIENCE)
        finally:
            client.kill()
    assert client.returncode == 0, output
    assert_replaced(site, old)


def test_it_survives_a_killed_leader_at_each_step(site):
    old, running = site.bundle(site.masters[0]), site.copies("rows-db")[0]["task"]
    print(kill_leader_at_each_step(site, "ca-rotations"))
    new = site.files(site.masters[0]) / "ca.pem"
    site.cli("login", site.cluster.http, "--ca", new, stdin=site.cluster.admin, CONCLAVE_TOKEN="")
    assert_replaced(site, old)
    assert site.copies("rows-db")[0]["task"] == running


def test_a_client_with_a_ca_file_gets_the_new_bundle(site):
    old = site.where / "old.pem"
    old.write_text(site.bundle(site.masters[0]))
    variables = {"CONCLAVE_CA": str(old), "XDG_CONFIG_HOME": str(site.where)}
    output = site.cli("cert", "rotate", "--no-other-clients", **variables).stderr
    assert site.bundle(site.leading()) in output
    new = site.files(site.leading()) / "ca.pem"
    site.cli("login", site.cluster.http, "--ca", new, stdin=site.cluster.admin, CONCLAVE_TOKEN="")
    until("all hosts are connected", site.is_whole)


def test_an_agent_that_is_off_is_named_before_it_is_locked_out(site):
    site.agents[1].kill()
    until("the plan names it", lambda: "agent a2" in site.text("cert", "rotate", "--plan"))
    assert "was not confirmed" in site.text("cert", "rotate", "--no-other-clients", status=1)
    assert "may have to join again: agent a2" in site.text("cert", "rotate", "--no-other-clients", "--yes")


def test_a_running_job_keeps_its_identity(site):
    old = site.where / "inherited.pem"
    old.write_text(site.bundle(site.masters[0]))
    task = f"batch-{site.must('batch', 'run', '-d', '--identity', 'job', 'exec sleep 900').strip()}.1.1"
    inherited = f"CONCLAVE_CA={old}", f"CONCLAVE_MASTERS={site.cluster.http}"

    def is_accepted() -> bool:
        words = "env", *inherited, site.program, "batch", "ls"
        return site.cli("task", "exec", task, *words, status=None).returncode == 0

    until("the job uses its credential", is_accepted)
    site.cli("cert", "rotate", "--no-other-clients")
    until("the job trusts the new CA", is_accepted)


def test_a_cluster_with_its_own_ca_is_refused(where):
    with Testbed(where / "own", agents=0, tls=True) as site:
        assert "do not have the CA key" in site.text("cert", "rotate", status=1)
