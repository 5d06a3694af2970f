# SPDX-License-Identifier: Apache-2.0
"""Where replicas go, how they grow and whether they fit: a real master and CLI with mock agents.

tests/kernels/test_reshape.py covers the same behavior with real DRBD."""

import contextlib
import time

import pytest
from replica_agents import ReplicaAgents
from testbed import ANY, Testbed, until

MB = 1 << 20


@pytest.fixture
def bed(tmp_path):
    with Testbed(tmp_path / "c", agents=0) as made:
        yield made


@pytest.fixture
def agents(bed):
    with contextlib.closing(ReplicaAgents(bed.cluster.masters[0].host, 3)) as made:
        yield made


def service(*mounts, **update):
    volumes = [f"{mount.partition(':')[0]}:/mnt/{mount}" for mount in mounts]
    deploy = {"update_config": {"monitor": "0s", **update}}
    return {"command": "sleep 600", "network_mode": "host", "restart": "always", "volumes": volumes, "deploy": deploy}


def job(*mounts):
    schedule = {"x-schedule": {"cron": "0 3 29 2 *"}}
    return {"command": "true", "network_mode": "host", "volumes": service(*mounts)["volumes"]} | schedule


def stack(size="", **services):
    names = {mount.partition(":")[0] for one in services.values() for mount in one["volumes"]}
    keys = {"x-replicated": True, "x-size": size} if size else {}
    return {"services": services, "volumes": dict.fromkeys(sorted(names), keys)}


def volume(bed, name):
    rows = bed.json("volume", "ls").get("volumes", [])
    return next((row | row.get("replication", {}) for row in rows if row["name"] == f"shop_{name}"), {})


def sides(bed, name, state="current"):
    row = until(f"{name} is {state}", lambda: (one := volume(bed, name)).get("state") == state and one)
    return row["machine"], row["secondary"]


def text(done):
    return " ".join((done.stdout + done.stderr).split())


def survival(bed, machine):
    return text(bed.cli("doctor", "--survives", "--machine", machine, status=ANY))


# ---- volumes that are mounted together ----


def test_new_volumes_of_one_reader_fail_over_together(bed, agents):
    bed.up("shop", stack("64M", db=service("rows"), web=service("files"), backup=job("rows:ro", "files:ro")), "-d")
    primary, secondary = sides(bed, "rows")
    assert sides(bed, "files") == (primary, secondary)
    agents.set(agents[primary], broken=("shop_rows",))
    until("the healthy volume follows", lambda: volume(bed, "files")["machine"] == secondary)
    assert volume(bed, "rows")["machine"] == secondary


def test_existing_secondaries_move_together_and_doctor_knows_the_job(bed, agents):
    writers = {"db": service("rows"), "web": service("files")}
    for name in "a2", "a3":
        bed.cli("agent", "drain", name)
    bed.up("shop", stack("64M", **writers), "-d")
    until("both writers run", lambda: bed.copies("shop-db") and bed.copies("shop-web"))
    agents.set(room=0)
    for name in "a2", "a3":
        bed.cli("agent", "undrain", name)
    for name, other in ("db", "a3"), ("web", "a2"):
        writers[name]["deploy"]["placement"] = {"constraints": [f"node.hostname != {other}"]}
    bed.up("shop", stack("64M", **writers), "-d")
    agents.set(room=1024 * MB)
    assert (sides(bed, "rows"), sides(bed, "files")) == (("a1", "a2"), ("a1", "a3"))

    backup = job("rows:ro", "files:ro")
    bed.up("shop", stack("64M", **writers, backup=backup), "-d")
    assert "shop-backup" in (told := survival(bed, "a1")) and "secondaries of related volumes" in told

    agents.set(syncs=False)
    bed.up("shop", stack("64M", db=service("rows"), web=writers["web"], backup=backup), "-d")
    assert sides(bed, "rows", "syncing") == sides(bed, "files") == ("a1", "a3")
    assert volume(bed, "rows")["previous"] == "a2" and "shop_rows" in agents["a2"].views
    agents.set(syncs=True)
    until("the old secondary is deleted", lambda: not agents["a2"].views)
    assert "shop-backup" not in survival(bed, "a1")

    pinned = {"deploy": {"placement": {"constraints": ["node.hostname == a1"]}}}
    jobs = {"backup": backup | pinned, "report": job() | pinned}
    bed.up("shop", stack("64M", db=service("rows"), web=writers["web"], **jobs), "-d")
    assert "shop-backup" in (told := survival(bed, "a1")) and "shop-report" in told


# ---- growth ----


def test_a_volume_grows_without_its_secondary_or_says_why_not(bed, agents):
    agents.set(local_bytes=60 * MB, is_old=True, resizes=False)
    bed.up("shop", stack("64M", db=service("rows")), "-d")
    primary, secondary = sides(bed, "rows")
    agents[secondary].stop()
    sides(bed, "rows", "stale")
    why = f"because its primary on {primary} needs an agent of version 0.5.0"
    assert f"stays at 64M for now, {why}" in text(bed.up("shop", stack("128M", db=service("rows")), "-d"))
    until("the alarm says why", lambda: f"has not grown to 128M {why}" in text(bed.cli("status", status=ANY)))

    agents.set(is_old=False)
    until("the growth is ordered", lambda: volume(bed, "rows")["size"] == 128 * MB)
    assert "of 64.0 MB" in bed.text("volume", "ls")
    agents.set(resizes=True)
    until("the table has the new size", lambda: "of 128.0 MB" in bed.text("volume", "ls"))
    assert "VOLUME_FULL" not in bed.text("status", status=ANY)
    assert "will grow from 128M to 1G" in text(bed.up("shop", stack("1G", db=service("rows")), "--plan", status=ANY))
    assert "too little free disk space" in text(bed.up("shop", stack("9G", db=service("rows")), "-d"))


def test_a_lower_size_restarts_nothing_unless_it_cancels_a_growth(bed, agents):
    def up(size):
        return text(bed.up("shop", stack(size, db=service("rows")), "-d"))

    def view():
        return bed.get("services/shop-db")["services"][0]

    agents.set(resizes=True)
    up("128M")
    sides(bed, "rows")
    before = until("the copy is ready", lambda: (one := view())["ready"] and one)
    output = up("64M")
    assert "cannot shrink" in output and "update" not in output
    assert view()["version"] == before["version"]
    body = bed.json("inspect", "shop-db") | {"x-replicated": ["shop_rows:64M"]}  # as an older client sends it
    bed.api("PUT", "services/shop-db?source=shop", body, status=200)
    assert view()["version"] == before["version"]

    up("9G")
    until("the growth waits", lambda: volume(bed, "rows").get("wanted_size") and view()["ready"])
    up("128M")
    until("the growth is canceled", lambda: "wanted_size" not in volume(bed, "rows"))


# ---- conversions ----


def test_volumes_that_do_not_fit_fail_the_plan(bed, agents):
    plain = stack(db=service("rows"), web=service("files", "rows:ro"))

    def up(size, *flags, status=0):
        return text(bed.up("shop", plain | {"x-failover": {"volume-size": size}}, *flags, status=status))

    assert "has only 2G available" in up("5G", "-d", status=1)
    assert "and 1 more need 2400M" in up("1200M", "-d", status=1)
    bed.up("shop", plain, "-d")
    until("both writers run", lambda: bed.copies("shop-db") and bed.copies("shop-web"))
    before = bed.copies("shop-db")[0]["task"], bed.json("inspect", "shop-db")
    assert "has only 2G available" in up("5G", "--plan", status=1)
    assert "and 1 more need 2400M" in up("1200M", "-d", status=1)
    assert (bed.copies("shop-db")[0]["task"], bed.json("inspect", "shop-db")) == before

    # The first conversion frees its local directory for the second.
    agents.set(local_bytes=500 * MB)
    until("the volumes are measured", lambda: volume(bed, "rows")["bytes"] and volume(bed, "files")["bytes"])
    up("1200M", "-d")
    until("both are converted", lambda: "size" in volume(bed, "rows") and "size" in volume(bed, "files"))
    agents.set(room=0)
    assert "unchanged" in up("1200M", "-d")
    up("5G", "-d")


def test_a_new_primary_goes_where_it_fits_or_waits_without_a_home(bed, agents):
    agents.set(room=200 * MB)
    bed.up("shop", stack("1G", db=service("rows")), "-d")
    until("the copy waits", lambda: "free disk space" in text(bed.cli("why", "shop-db", status=ANY)))
    assert not volume(bed, "rows")
    agents.set(agents["a3"], room=2048 * MB)
    assert until("the volume is created", lambda: volume(bed, "rows"))["machine"] == "a3"


def test_data_that_exceeds_the_size_fails_the_plan_until_it_is_deleted(bed, agents):
    bed.up("shop", stack(db=service("rows")), "-d")
    for megabytes, status in (72, 1), (50, 0):
        agents.set(local_bytes=megabytes * MB)
        until("the volume is measured", lambda size=megabytes * MB: volume(bed, "rows").get("bytes") == size)
        assert "size" not in volume(bed, "rows")
        told = text(bed.up("shop", stack("64M", db=service("rows")), "-d", status=status))
        assert ("does not fit" in told) == bool(status)


def test_only_a_conversion_without_progress_has_a_deadline(bed, agents):
    deadline_s = 3
    db = service("rows", **{"x-deadline": f"{deadline_s}s"})
    bed.up("shop", stack(db=db), "-d")
    until("the database runs", lambda: bed.copies("shop-db"))
    agents.set(converted=0)
    bed.up("shop", stack("64M", db=db), "-d")
    until("the conversion begins", lambda: volume(bed, "rows").get("state") == "filling")
    begun = time.monotonic()

    def is_updating():
        return bed.json("ps", "shop-db")["services"][0]["phase"] == "updating"

    def outlasts_deadline():
        agents.set(converted=int((time.monotonic() - begun) * MB))
        assert is_updating()
        return time.monotonic() > begun + deadline_s + 1

    until("the conversion outlasts the deadline", outlasts_deadline)
    until("the stalled conversion fails the update", lambda: not is_updating())
