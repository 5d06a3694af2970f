# SPDX-License-Identifier: Apache-2.0
"""Host a1 is lost without warning, with the volumes of a stack and of a framework, in a role that is at its limit.
The tests share a cluster, in this order. Later ones restore its state onto spare masters."""

import json
import os
import re
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from backup_site import BackupSite
from cluster import request
from inside import Terminal
from marks import needs_root
from testbed import ANY, Testbed, isolate, until

pytestmark = needs_root
RESTORE = "backup", "restore", "--missing"
NAMES = {"prices", "app_rows", "mesos.orders"}


def deploy(site, schema):
    """The migration fails unless the file `allowed` exists. The web server records each start."""

    def service(script, **keys):
        keys |= {"user": "root", "network_mode": "host", "stop_signal": "SIGKILL"}
        return {"command": ["sh", "-c", f"cd {site.where}; {script}"], **keys}

    lasting = {"restart": "always", "deploy": {"update_config": {"monitor": "0s"}}}
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    services = {
        "db": service("exec sleep 900", volumes=["rows:/mnt", "prices:/srv:ro"], **lasting),
        "migrate": service(f"test -e allowed && echo {schema} >/mnt/schema", volumes=["rows:/mnt"], depends_on=["db"]),
        "web": service("cat /mnt/schema >>starts; exec sleep 900", volumes=["rows:/mnt:ro"], **lasting),
    }
    services["web"]["depends_on"] = migrated
    site.up("app", {"services": services, "volumes": {"rows": {}, "prices": {"external": True}}}, "--role", "shop")


def create_persistent_volume(site, machine):
    volume = {"name": "disk", "type": "SCALAR", "scalar": {"value": 10}}
    volume["reservations"] = [{"type": "DYNAMIC", "role": "shop"}]
    volume["disk"] = {"persistence": {"id": "orders"}, "volume": {"container_path": "data", "mode": "RW"}}
    [agent] = (row["id"] for row in site.get("/slaves")["slaves"] if row["hostname"] == machine)
    site.cli("reservation", "add", machine, "shop", "disk:10")
    call = {"type": "CREATE_VOLUMES", "create_volumes": {"agent_id": {"value": agent}, "volumes": [volume]}}
    site.api("POST", "/api/v1", call, status=202)


def current(site):
    return {row["name"]: row for row in site.get("volumes")["volumes"] if row["current"]}


@pytest.fixture(scope="module")
def site():
    """Of the remaining hosts, a2 would be the first choice, but its disk is nearly full."""
    made = BackupSite(isolate("test_backup_lost_host"), agents=4)
    made.agents[1].dir.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=120m,mode=755", "small", made.agents[1].dir], check=True)
    with made:
        (made.where / "allowed").write_text("saved")
        archive = shutil.make_archive(made.where / "files", "tar", made.where, "allowed")
        for name in "prices", "mesos.orders":
            made.cli("volume", "load", name, archive, "--machine", "a1", "--role", "shop")
        until("both volumes are listed", lambda: len(current(made)) == 2)
        create_persistent_volume(made, "a1")
        deploy(made, schema=1)
        made.cli("role", "set", "shop", "--max-volumes", len(NAMES))
        made.cli("backup", "run")
        deploy(made, schema=2)
        (made.where / "allowed").unlink()
        yield made
    subprocess.run(["umount", "--lazy", made.agents[1].dir], check=False)  # A later cluster may have hidden it.


def prompt(site):
    terminal = Terminal([site.program, *RESTORE], env=os.environ | site.environment())
    for text in "machine a1", "will be restored", "may still be running", "Continue? [y/N]":
        terminal.type("", text)
    return terminal


def test_a_loss_is_noticed_at_once_and_the_default_answer_changes_nothing(site):
    site.agents[0].process.send_signal(signal.SIGSTOP)  # Its connection stays open, as after a power cut.
    terminal = prompt(site)
    terminal.type("\n", "nothing was changed")
    assert terminal.end() == 1
    assert len(site.get("backups/recovery")["machines"]) == 1
    assert {row["machine"] for row in current(site).values()} == {"a1"}


def test_volumes_are_restored_together_where_there_is_space(site):
    (site.where / "starts").write_text("")
    terminal = prompt(site)
    terminal.type("y\n", "migration app-migrate has not succeeded")
    assert terminal.end() == 1
    homes = {name: row["machine"] for name, row in current(site).items()}
    assert set(homes) == NAMES and set(homes.values()) == {"a3", "a4"}, homes
    assert homes["prices"] == homes["app_rows"]


def test_a_service_waits_for_its_migration_even_if_that_fails(site):
    site.cli("backup", "run")
    assert "conclave job run app-migrate" in site.text("why", "app-web", status=ANY)
    (site.where / "allowed").touch()
    site.cli("job", "run", "app-migrate")
    assert until("the web server starts", (site.where / "starts").read_text) == "2\n"
    site.cli(*RESTORE)


def test_a_framework_gets_its_files_by_creating_the_volume_again(site):
    home = current(site)["mesos.orders"]["machine"]
    create_persistent_volume(site, home)
    assert [file.read_text() for file in site.where.glob(f"{home}/volumes/*/mesos.orders/allowed")] == ["saved"]
    site.agents[0].process.send_signal(signal.SIGCONT)
    until("the host is back", lambda: all(row["reachable"] for row in site.get("volumes")["volumes"]))
    assert [row["machine"] for row in site.get("volumes")["volumes"] if row.get("persistent")] == [home]
    assert [file.read_text() for file in site.where.glob("a1/volumes/*/mesos.orders/allowed")] == ["saved"]


def test_the_old_volumes_do_not_count_toward_the_limit(site):
    restore = *site.restore_command("prices"), "--as", "more"
    assert "limit on volumes" in site.text(*restore, status=1)
    site.cli("role", "set", "shop", "--max-volumes", len(NAMES) + 1)
    site.cli(*restore)
    site.cli("snapshot", "save", site.where / "state")
    site.cli("snapshot", "verify", site.where / "state")


def settled_plan(bed, machines):
    def attempt():
        plan = bed.get("backups/recovery")
        return not plan["provisional"] and len(plan["machines"]) == machines and plan

    return until(f"{machines} machines are absent", attempt)


def progress(bed):
    return bed.get("backups/recovery")["progress"]


@pytest.fixture(scope="module")
def spare(site):
    """Three masters that were restored from the site's state. None of its agents joins them, so only a confirmed
    recovery resumes backups. Their own second agent is absent too."""
    made = Testbed(site.where.parent / "spare", masters=3, agents=2)
    for node in made.masters + made.agents:
        node.arguments[:0] = ["env", f"PATH={site.control}:{os.environ['PATH']}"]
    for master in made.masters:
        master.arguments[master.arguments.index("--cluster-id") + 1] = site.cluster.cluster_id
    peers = ",".join(f"{n}={master.host}" for n, master in enumerate(made.masters, 1))
    directories = [f"{n}={master.dir}" for n, master in enumerate(made.masters, 1)]
    key = site.masters[0].dir / "secrets.key"
    site.cli("snapshot", "restore", site.where / "state", "--peers", peers, *directories, "--secret-key", key)
    with made:
        made.agents[1].kill()
        made.agents[1].reap()
        yield made


def test_a_machine_that_returns_is_never_forgotten(site, spare):
    """The followers are frozen, so that the agent registers after the request is accepted and before it is applied."""
    machine = max(settled_plan(spare, len(site.agents) + 1)["machines"], key=lambda row: int(row["generation"]))
    stale = machine | {"generation": 1}
    assert b"has returned" in spare.api("POST", "backups/recovery/start", {"machines": [stale]}, status=409).body
    leader = spare.leading()
    followers = set(spare.masters) - {leader}

    def uncommitted():
        members = json.loads(request(leader.host, "GET", "/conclave/v1/status")[2])["members"]
        return sorted(int(row["lag_entries"]) for row in members)[1]  # Both followers lack these.

    with ThreadPoolExecutor() as pool:
        for master in followers:
            master.kill(signal.SIGSTOP)
        before, body = uncommitted(), json.dumps({"machines": [machine]})
        response = pool.submit(request, leader.host, "POST", "/conclave/v1/backups/recovery/start", body, timeout=30)
        until("the request is in the log", lambda: uncommitted() > before, pause=0.01)
        spare.agents[1].start()
        until("the registration is in the log", lambda: uncommitted() > before + 1, pause=0.01)
        for master in followers:
            master.kill(signal.SIGCONT)
        assert response.result()[0] == 200
    until("the recovery ends", lambda: progress(spare)["phase"] == "done")
    assert progress(spare)["notes"] == ["machine a2 has returned, and keeps its volumes"]
    plan = spare.get("backups/recovery")
    assert len(plan["machines"]) == len(site.agents) and plan["restore_pending"] and not plan["progress"]["jobs"]
    spare.api("POST", "backups/recovery/start", {"machines": [machine]}, status=409)


def test_a_recovery_outlives_its_client_and_its_leader(site, spare):
    earlier, pids = progress(spare)["id"], site.control / "pids"
    pids.write_text("")
    (site.control / "slow-restore").write_text("1\n")
    with spare.spawn(*RESTORE, "--yes") as client:
        until("the plan is submitted", lambda: progress(spare)["id"] != earlier, pause=0.01)
        client.kill()
    restic = int(until("a restore starts", pids.read_text, pause=0.01).split()[0])
    os.kill(restic, signal.SIGSTOP)
    assert progress(spare)["phase"] == "restoring"
    leader = spare.leading()
    leader.kill()
    leader.reap()
    os.kill(restic, signal.SIGCONT)
    until("the recovery ends", lambda: progress(spare)["phase"] == "done")
    plan = spare.get("backups/recovery")
    assert not plan["machines"] and not plan["restore_pending"], plan
    assert [(row["name"], row["state"]) for row in plan["volumes"]] == [("more", "no-backup")]
    assert [file.read_text() for file in spare.where.glob("a?/volumes/*/prices/allowed")] == ["saved"]


def test_below_level_6_an_interrupted_command_says_what_is_left(site):
    where = site.where.parent / "level-5"
    where.mkdir()
    with BackupSite(where, agents=2, master_flags=["--feature-level", "5"]) as old:
        old.create_volume("notes")
        word = old.rewrite("notes")
        old.cli("backup", "run")
        old.agents[0].kill()
        old.agents[0].reap()
        (old.control / "pids").write_text("")
        (old.control / "slow-restore").write_text("1024\n")
        with old.spawn(*RESTORE, "--yes") as client:
            restic = int(until("the restore starts", (old.control / "pids").read_text, pause=0.01).split()[0])
            os.kill(restic, signal.SIGSTOP)
            client.send_signal(signal.SIGINT)
            output = client.communicate()[1]
        os.kill(restic, signal.SIGCONT)
        assert client.returncode == 130, output
        assert "forgetting 1 of 1 machines and starting to restore 1 of 1 volumes" in output, output
        old.cli(*RESTORE)
        assert old.shell("notes-db", "cat /data/word").stdout == word


def test_a_recovery_evicts_recent_restore_points_only_on_request():
    tight = BackupSite(isolate("test_backup_evicting"), agents=2)
    tight.agents[1].dir.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m,mode=755", "small", tight.agents[1].dir], check=True)
    with tight:
        tight.create_volume("rows")
        (tight.directory("rows") / "large").write_bytes(b"r" * (40 << 20))
        tight.cli("backup", "run")
        tight.create_volume("old", machine="a2")
        (tight.directory("old") / "large").write_bytes(bytes(55 << 20))
        tight.down("old", "--role", "shop")
        tight.cli("volume", "rm", "old", "--role", "shop")
        trash = until("the trash entry", lambda: tight.points("old", "trash"))
        tight.agents[0].kill()

        assert "--evict" in tight.text(*RESTORE, "--yes", status=1)
        assert tight.points("old", "trash") == trash
        tight.cli(*RESTORE, "--yes", "--evict")
        assert current(tight)["rows"]["machine"] == "a2" and not tight.points("old", "trash")


def test_a_recovery_includes_a_volume_that_was_being_restored():
    with BackupSite(isolate("test_backup_interrupted"), agents=2) as bed:
        bed.create_volume("rows")
        word = bed.rewrite("rows")
        bed.cli("backup", "run")
        bed.agents[0].process.send_signal(signal.SIGSTOP)
        bed.cli(*bed.restore_command("rows"), "--detach")

        bed.cli(*RESTORE, "--yes")
        assert current(bed)["rows"]["machine"] == "a2"
        assert bed.shell("rows-db", "cat /data/word").stdout == word
        bed.agents[0].kill()


def test_the_advice_after_a_move_leads_to_the_newest_data():
    with BackupSite(isolate("test_backup_moved"), agents=2) as bed:
        bed.create_volume("rows")
        bed.cli("backup", "run")
        word = bed.rewrite("rows")
        bed.cli("volume", "move", "rows", "a2", "--role", "shop")
        bed.agents[1].kill()

        def follow(output):
            return bed.text(*re.search(r"run conclave (volume [^,\n]*)", output)[1].split())

        follow(bed.text(*RESTORE, "--yes", status=1))
        follow(bed.text(*RESTORE, "--yes"))
        assert bed.shell("rows-db", "cat /data/word").stdout == word
