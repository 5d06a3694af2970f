# SPDX-License-Identifier: Apache-2.0
"""Snapshots, restores and the trash on real DRBD: through failovers, and for examples/shop."""

import contextlib
import functools
import json
import os
import shlex
import shutil
import subprocess

import crash_points
import pytest
from cluster import TOP
from shop_undo import Shop, shop_file, undo_migration, undo_removal
from stage import PATIENCE_S, say
from testbed import Testbed
from testbed.guests import Guests

until = functools.partial(Testbed.until, seconds=PATIENCE_S, pause=1)
VOLUME = "app_rows"
SOCKET = "/run/crash-points"
READ = "echo $(cat /mnt/a /mnt/b /mnt/sub/c)"


@pytest.fixture
def bed(tmp_path):
    hosts = functools.partial(Guests, master_faults=False)
    made = Testbed(tmp_path / "c", agents=2, agent_flags=["--shared-tmp"], hosts=hosts)
    for machine in made.machines:
        machine.guest.agent_variables[crash_points.VARIABLE] = SOCKET
    with made:
        yield made


def up(bed, replicated, migration=""):
    """Each start of the service reports the files that it finds."""
    script = f"{READ.replace('$', '$$')} >>{bed.where}/starts; exec sleep infinity"
    db = {"command": ["sh", "-c", script], "user": "root", "network_mode": "host", "restart": "always"}
    db |= {"volumes": ["rows:/mnt"], "stop_signal": "SIGKILL"}
    db |= {"deploy": {"update_config": {"x-deadline": f"{2 * PATIENCE_S}s", "monitor": "0s"}}}
    keys = {"x-replicated": True, "x-size": "64M"} if replicated else {"x-replicated": False}
    file = {"services": {"db": db}, "volumes": {"rows": keys}}
    if migration:
        file["x-backup"] = True
        file["services"]["migrate"] = db | {"command": ["sh", "-c", migration], "restart": "no"}
        db["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
    bed.up("app", file, timeout=4 * PATIENCE_S)


def sides(bed, name=VOLUME):
    def current():
        rows = bed.json("volume", "show", name)["volumes"]
        rows = [row for row in rows if row["current"]]
        return next((row for row in rows if row.get("replication", {}).get("state") == "current"), None)

    row = until(f"both replicas of {name} are current", current)
    return bed.machine(row["machine"]), bed.machine(row["replication"]["secondary"])


def write(bed, word):
    bed.shell("app-db", f"cd /mnt; mkdir -p sub; echo {word} | tee a b sub/c; sync -f .")


def expect(bed, word, machine):
    until(f"a copy on {machine.name}", lambda: [one["host"] for one in bed.copies("app-db")] == [machine.name])
    assert bed.shell("app-db", READ).stdout.split() == [word] * 3


def job(bed, *words):
    return json.loads(bed.must("volume", *words, "--json"))["volumes"][0]


def points(bed, cause):
    return [one["id"] for one in bed.json("volume", "history", VOLUME).get("points", []) if one["cause"] == cause]


@contextlib.contextmanager
def held(bed, machine, steps, *words, status=0):
    """Runs the block while a `volume` command is held at a step. The command must then exit with `status`."""
    holder = ["python3", "-S", shutil.copy(crash_points.__file__, bed.where), SOCKET, "/run/held", *steps]
    machine.run(f"rm -f {SOCKET} /run/held; setsid {shlex.join(holder)} >/dev/null 2>&1 & echo $! >/run/holder")
    until("the holder listens", lambda: machine.attempt(f"test -S {SOCKET}")[0] == 0)
    with bed.spawn("volume", *words) as client:
        try:
            until(steps[-1], lambda: client.poll() is not None or machine.attempt("test -e /run/held")[0] == 0)
            assert client.poll() is None, client.communicate()
            yield
            output = "".join(client.communicate(timeout=2 * PATIENCE_S))
        finally:
            client.kill()
    assert client.returncode == status, output
    say(f"{words[0]}, interrupted {steps[-1]}: {output}")


def test_a_snapshot_outlasts_the_loss_of_the_secondary(bed):
    up(bed, replicated=True)
    primary, secondary = sides(bed)
    write(bed, "one")
    with held(bed, primary, ["before snapshot pass"], "snapshot", VOLUME):
        secondary.power_cut()
        write(bed, "two")  # This completes once the masters have raised the epoch.
        primary.run("kill $(cat /run/holder)")
    assert len(points(bed, "manual")) == 1


def test_failovers_and_conversions(bed):
    up(bed, replicated=False)
    write(bed, "local")
    (bed.where / "starts").write_text("")
    up(bed, replicated=True)
    first, second = sides(bed)
    [original] = points(bed, "conversion")

    write(bed, "one")
    with held(bed, first, ["before snapshot pause"], "snapshot", VOLUME, status=1):
        first.power_cut()
    expect(bed, "one", second)
    snapshot = job(bed, "snapshot", VOLUME)["point"]
    first.power_on()
    assert sides(bed) == (second, first)
    assert points(bed, "manual") == [snapshot]

    # The snapshot's own machine dies while the volume is empty, so only the secondary's staged data can finish.
    write(bed, "two")
    emptied = ["after restore clear", "after restore copy"]
    with held(bed, second, emptied, "restore", VOLUME, "--from", snapshot):
        second.power_cut()
    expect(bed, "one", first)
    second.power_on()
    assert sides(bed) == (first, second)

    [replaced] = points(bed, "restore")
    with held(bed, first, emptied, "restore", VOLUME, "--from", replaced):
        first.kill("agent")
    expect(bed, "two", sides(bed)[0])

    up(bed, replicated=False)
    [image] = until("the image is in the trash", lambda: set(points(bed, "conversion")) - {original})
    for point, word in (original, "local"), (image, "two"):
        expect(bed, word, bed.machine(job(bed, "restore", VOLUME, "--from", point)["machine"]))
    starts = (bed.where / "starts").read_text().splitlines()
    assert starts
    for start in starts:
        assert start.split() == start.split()[:1] * 3 != [], f"a task has started on mixed data: {start}"

    bed.down("app")
    bed.cli("volume", "rm", "--purge", VOLUME)
    files = f"find {first.work_dir}/volumes {first.work_dir}/replicas -type f ! -name .locks ! -name '.reserve-*'"
    until("the purge has deleted all files", lambda: not first.run(files) + second.run(files))


def test_a_rollback_with_data_and_a_removal_are_undone(bed):
    """A light version of the shop's test, with plain files for a database."""
    up(bed, replicated=True, migration="true")
    primary, secondary = sides(bed)
    write(bed, "old")
    up(bed, replicated=True, migration="cd /mnt; echo new | tee a b sub/c")
    for word in "old", "new":
        say(bed.text("stack", "rollback", "app", "--with-data"))
        expect(bed, word, primary)

    write(bed, "last")
    say(bed.text("compose", "-p", "app", "-f", bed.stack_file("app"), "down", "-v", "--yes"))
    assert ".@points" in secondary.run(f"find {secondary.work_dir}/replicas -name image")
    say(bed.text("stack", "rollback", "app"))
    expect(bed, "last", primary)
    assert sides(bed) == (primary, secondary)


def test_a_removal_without_the_primary_is_undone_on_one_machine(bed):
    def deploy(machine, replicated):
        db = {"command": "sleep infinity", "user": "root", "network_mode": "host", "restart": "always"}
        db |= {"volumes": ["files:/srv", "rows:/mnt"], "stop_signal": "SIGKILL"}
        db["deploy"] = {"placement": {"constraints": [f"node.hostname == {machine.name}"]}} if machine else {}
        rows = {"x-replicated": True, "x-size": "64M"} if replicated else {}
        bed.up("app", {"services": {"db": db}, "volumes": {"files": {}, "rows": rows}}, timeout=4 * PATIENCE_S)

    deploy(None, replicated=True)
    primary, _ = sides(bed)
    write(bed, "kept")
    bed.down("app")
    primary.power_cut()
    until("the volume is unreachable", lambda: not bed.json("volume", "show", "app_files")["volumes"][0]["reachable"])
    assert "not in the trash" not in bed.text("volume", "rm", VOLUME, "app_files")
    until("the secondary is in the trash", lambda: points(bed, "removal"))
    primary.power_on()
    until("both volumes are removed", lambda: not bed.json("volume", "ls").get("volumes"))
    say(bed.text("stack", "rollback", "app", "--wait", f"{PATIENCE_S}s"))
    primary, secondary = sides(bed)
    expect(bed, "kept", primary)

    # A new volume of the same name waits until the machine has removed its replica of the old one.
    bed.down("app")
    bed.cli("volume", "rm", "app_files", VOLUME)
    deploy(secondary, replicated=False)
    assert "launch_refused" not in secondary.logs()


@pytest.fixture
def images():
    variables = {**os.environ, "CONCLAVE_TOP": str(TOP)}
    return subprocess.check_output(["bash", "tools/dev/shop.sh", "--images"], text=True, env=variables, cwd=TOP).strip()


def shop_on_host_network(bed):
    """The guests cannot run the networks of stacks. Only the database is replicated, and the rest stays on h1."""
    file = shop_file(replicated=False)
    services = file["services"]
    del services["proxy"], services["backup"], file["networks"], file["volumes"]["backups"]
    file["volumes"]["orders"] = {"x-replicated": True, "x-size": "256M"}
    hosts = ",".join(machine.host for machine in bed.machines)
    for name, service in services.items():
        del service["networks"]
        service |= {"network_mode": "host", "deploy": {"update_config": {"x-deadline": "900s", "order": "stop-first"}}}
        if name != "db":
            service["deploy"]["placement"] = {"constraints": ["node.hostname == h1"]}
        if name in ("web", "worker", "migrate"):
            service["environment"] = {"DATABASE": f"host={hosts} user=shop dbname=shop", "QUEUE": "redis://127.0.0.1"}
        if "healthcheck" in service:
            service["healthcheck"] |= {"interval": "60s", "timeout": "60s", "start_period": "15m"}
            service["healthcheck"]["start_interval"] = "5s"
    return file


def test_the_shop_undoes_a_migration_and_a_removal(images, bed):
    layout = shutil.copytree(images, bed.where / "images")
    shop = Shop(bed, shop_on_host_network(bed), str(layout), entry="web", port=8000)
    shop.run("up")
    sides(bed, "shop_orders")
    undo_migration(shop)
    undo_removal(shop)
    sides(bed, "shop_orders")
