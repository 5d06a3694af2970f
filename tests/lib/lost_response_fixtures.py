# SPDX-License-Identifier: Apache-2.0
"""What some stories of lost_response_cases.py need in addition to a cluster."""

import os
import shlex
import shutil
from contextlib import ExitStack
from unittest.mock import patch

import mock_agent as mock
from buildah_store import builder_set_up
from cluster import BINARY, PATIENT, TOP, Node, wait_until
from fake_registry import FakeRegistry
from lost_responses import PATIENCE, LossyTestbed
from operating_manual import ENVIRONMENT
from site_fixtures import certificate_make, proxy_put
from systemd_host import SystemdHost, debian_root


def address(site: LossyTestbed, number: int) -> str:
    return f"{site.masters[0].host.rpartition('.')[0]}.{number}"


def registry(site: LossyTestbed, cleanup: ExitStack) -> None:
    server = FakeRegistry()
    cleanup.callback(server.close)
    server.push("app", "1")
    (site.home / "pull.yaml").write_text(f"services: {{app: {{image: {server.address}/app}}}}")


def builder(site: LossyTestbed, cleanup: ExitStack) -> None:
    cleanup.enter_context(patch.dict(os.environ))
    builder_set_up(site.where)


def proxy_and_certificate(site: LossyTestbed, _: ExitStack) -> None:
    proxy_put(site.leading().host)
    certificate_make(site.home, "a.test")


def replicated_volume(site: LossyTestbed, cleanup: ExitStack) -> None:
    """Two mock agents store the volume `rows`."""
    sides = [mock.MockAgent(number, site.leading().host, mock.existing_volume()) for number in (1, 2)]
    for side, role in zip(sides, (mock.PRIMARY | mock.OPEN, 0), strict=True):
        side.evidence = mock.healthy_evidence()
        side.report(role | mock.COMPLETE | mock.CONNECTED)
        cleanup.callback(side.stop)

    def reconnect() -> None:
        site.bash("conclave role set ready --weight $((RANDOM + 1))")  # The leader accepts changes, and so agents.
        for side in sides:
            side.stop()
            side.start(site.leading().host, site.cluster.tls_context(site.cluster.certificates.agent(side.name)))
        site.bash("eventually has current conclave volume ls")

    site.on_election = reconnect
    reconnect()


def replacement_master(site: LossyTestbed, _: ExitStack) -> None:
    """Master 3 is lost. Master 4 starts after it was added."""
    site.masters[2].kill()
    site.masters[2].reap()
    host = address(site, 92)
    words = [BINARY, "master", "--data-dir", str(site.where / "m4"), "--cluster-id", site.cluster.cluster_id, "--join"]
    words += ["--node", "4", "--peers", f"4={host}", *site.cluster.certificates.master(4), *PATIENT]
    node = Node("m4", host, site.where, words)
    node.host = site.cluster.at(node, site.cluster.admin)

    def start() -> None:
        if node not in site.masters:
            site.masters.append(node)
            node.start()
            wait_until("master 4 knows the leader", PATIENCE, site.cluster.leader)

    site.on_election = start


def lost_agent(site: LossyTestbed, _: ExitStack) -> None:
    site.agents[1].kill()
    site.bash("conclave config set agent_timeout_ms 10000; eventually has unreachable conclave agent ls")


def new_host(site: LossyTestbed, cleanup: ExitStack) -> None:
    """A host with systemd that shares the test's network. `on-host COMMAND` runs a command there."""
    host = SystemdHost(site.where, debian_root(), "newcomer")
    host.start()
    cleanup.callback(host.power_cut)
    shutil.copy(BINARY, host.path("/usr/bin/conclave"))
    for unit in (TOP / "packaging").glob("*.service"):
        shutil.copy(unit, host.path("/etc/systemd/system"))
    for name in "sysusers", "tmpfiles":
        shutil.copy(TOP / f"packaging/{name}.conf", host.path(f"/usr/lib/{name}.d/conclave.conf"))
    host.path("/etc/conclave").mkdir()
    listen = f"listen = {address(site, 93)}"
    host.path("/etc/conclave/conclave.conf").write_text(f"[master]\n{listen}\n[agent]\n{listen}\n")
    host.do("sh", "-c", (TOP / "packaging/postinst").read_text(), "postinst", "configure")
    (site.home / "bin/on-host").write_text(f'#!/bin/sh\nexec {shlex.join(host.enter(*ENVIRONMENT))} "$@"\n')
    (site.home / "bin/on-host").chmod(0o755)


FIXTURES = {
    "site": proxy_and_certificate,
    "pull": registry,
    "build": builder,
    "replicated": replicated_volume,
    "replace": replacement_master,
    "replace-demoted": replacement_master,
    "forget": lost_agent,
    "backup-restore": lost_agent,
    "join-master": new_host,
    "join-agent": new_host,
}
