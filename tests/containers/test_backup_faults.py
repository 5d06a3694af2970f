# SPDX-License-Identifier: Apache-2.0
"""Kills each process, or cuts the target, in the middle of an upload, a prune and a restore."""

import os
import signal

import pytest
from backup_site import BackupSite, is_running
from cluster import Timeout
from marks import needs_root
from testbed import ANY, isolate, until
from testbed.machine import CRASH

pytestmark = needs_root
LEASE_S = 20
FAULTS = "restic", "worker", "agent", "leader", "target"
SURVIVED = "agent", "leader"  # The command succeeds despite these.


@pytest.fixture(scope="module")
def site():
    with BackupSite(isolate("test_backup_faults"), masters=3, master_flags=("--election-ms", "1000")) as made:
        made.create_volume("rows")
        made.rewrite("rows")
        made.cli("backup", "run")
        yield made
        made.target.restic(made.key, "shop", "check", "--no-lock", "--read-data")
        for node in made.masters + made.agents:
            assert not CRASH.findall(node.log.read_text())


def inject(site, fault, restic, worker):
    if fault in ("restic", "worker"):
        os.kill(restic if fault == "restic" else worker, signal.SIGKILL)
    elif fault == "target":
        site.target.stop()
        os.kill(restic, signal.SIGCONT)
        until("the worker exits", lambda: not is_running(worker), seconds=300)
        site.target.start()
    else:
        node = site.agents[0] if fault == "agent" else site.leading()
        node.kill()
        node.reap()
        node.start()
    if fault != "leader":
        until("restic exits", lambda: not is_running(restic))


def await_upload(site, previous):
    until("a new backup", lambda: site.points("rows")[0] != previous)


@pytest.mark.parametrize("fault", FAULTS)
def test_an_interrupted_upload_is_repeated_without_help(site, fault):
    word, previous = site.rewrite("rows"), site.points("rows")[0]
    with site.paused("backup", "backup", "run", status=0 if fault in SURVIVED else 1) as processes:
        inject(site, fault, *processes)
    await_upload(site, previous)
    assert site.restored_word("rows") == word
    site.run_and_prune()
    assert not site.stored("locks")


@pytest.mark.parametrize("fault", FAULTS)
def test_an_interrupted_prune_harms_no_backup(site, fault):
    word = site.rewrite("rows")
    with site.paused("prune", "backup", "run") as processes:
        inject(site, fault, *processes)
    assert site.restored_word("rows") == word
    site.run_and_prune()
    assert not site.stored("locks")


@pytest.mark.parametrize("fault", FAULTS)
def test_an_interrupted_restore_is_complete_or_changes_nothing(site, fault):
    saved, current = site.word("rows"), site.rewrite("rows")
    # restic may already have opened everything that it needs from the target.
    status = ANY if fault == "target" else int(fault not in SURVIVED)
    with site.paused("restore", *site.restore_command("rows"), status=status) as processes:
        inject(site, fault, *processes)
    assert site.word("rows") in {0: [saved], 1: [current], ANY: [saved, current]}[status]
    assert site.restored_word("rows") == saved
    site.await_cleanup()


def test_restic_outlives_one_lease_only_while_its_agent_renews_it(site):
    word, previous, agent = site.rewrite("rows"), site.points("rows")[0], site.agents[0]
    with site.paused("backup", "backup", "run", status=ANY) as (restic, _):
        with pytest.raises(Timeout):
            until("restic exits", lambda: not is_running(restic), seconds=LEASE_S + 3)
        agent.kill(signal.SIGSTOP)
        try:
            until("restic exits", lambda: not is_running(restic))
        finally:
            agent.kill(signal.SIGCONT)
    await_upload(site, previous)
    assert site.restored_word("rows") == word
    site.run_and_prune()
