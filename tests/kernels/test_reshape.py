# SPDX-License-Identifier: Apache-2.0
"""Growth without the secondary, the move of a secondary, and a slow conversion, on real DRBD."""

import functools
import time

import pytest
from stage import PATIENCE_S, say
from testbed import ANY, Testbed
from testbed.guests import Guests

until = functools.partial(Testbed.until, seconds=PATIENCE_S, pause=1)
MOUNTS = {"rows": "/mnt", "files": "/srv"}


@pytest.fixture
def bed(tmp_path):
    with Testbed(tmp_path / "c", agents=3, hosts=functools.partial(Guests, master_faults=False)) as made:
        yield made


def writer(name, **deploy):
    command = ["sh", "-c", "trap exit TERM; sleep infinity & wait"]
    keys = {"command": command, "user": "root", "network_mode": "host", "restart": "always"}
    patient = {"update_config": {"x-deadline": f"{2 * PATIENCE_S}s"}}
    return keys | {"volumes": [f"{name}:{MOUNTS[name]}"], "deploy": patient | deploy}


def up(bed, size, **services):
    keys = {"x-replicated": True, "x-size": size} if size else {}
    bed.up("shop", {"services": services, "volumes": dict.fromkeys(MOUNTS, keys)}, timeout=4 * PATIENCE_S)


def volume(bed, name):
    [row] = bed.json("volume", "show", f"shop_{name}")["volumes"]
    return row | row.get("replication", {})


def sides(bed, name, state="current"):
    row = until(f"{name} is {state}", lambda: (one := volume(bed, name))["state"] == state and one)
    return bed.machine(row["machine"]), bed.machine(row["secondary"])


def await_copy(bed, service, machine):
    until(f"{service} runs on {machine.name}", lambda: [one["host"] for one in bed.copies(service)] == [machine.name])


def test_a_full_volume_grows_while_its_secondary_is_down(bed):
    def grow(megabytes):
        up(bed, f"{megabytes}M", db=writer("rows"))
        until("the table has the new size", lambda: f"of {megabytes}.0 MB" in bed.text("volume", "ls"), seconds=60)
        bed.shell("shop-db", f"head -c 16M /dev/urandom >/mnt/{megabytes} && sync -f /mnt")
        say(f"grown to {megabytes}M")

    up(bed, "64M", db=writer("rows"))
    primary, secondary = sides(bed, "rows")
    bed.shell("shop-db", "! fallocate -l 64M /mnt/ballast")
    secondary.fill_disk()
    secondary.power_cut()
    sides(bed, "rows", "stale")
    grow(128)
    secondary.power_on()
    until("the secondary lacks room", lambda: "not enough free space" in volume(bed, "rows")["reason"])
    secondary.free_disk()
    assert sides(bed, "rows") == (primary, secondary)
    say("the secondary is enlarged")

    # Only the replicas lose each other, so the primary keeps listening.
    primary.run(f"ip route add blackhole {secondary.host}")
    sides(bed, "rows", "stale")
    grow(192)
    primary.run(f"ip route del blackhole {secondary.host}")
    assert sides(bed, "rows") == (primary, secondary)
    assert "too small" not in primary.run("dmesg")

    sums = bed.shell("shop-db", "md5sum /mnt/1*").stdout
    primary.power_cut()
    await_copy(bed, "shop-db", secondary)
    assert bed.shell("shop-db", "md5sum /mnt/1*").stdout == sums


@pytest.mark.parametrize("action", ["resize", "verify"])
def test_a_secondary_that_has_just_died_does_not_block_the_primary(bed, action):
    up(bed, "64M", db=writer("rows"))
    primary, secondary = sides(bed, "rows")
    # Long timeouts keep the connection up, and the last block of the empty file system is free to be rewritten.
    addresses = "$(drbdsetup show | awk '/address/ {sub(\";\", \"\"); print $2 \":\" $3}' | tac)"
    for machine in primary, secondary:
        machine.run(f"drbdsetup net-options {addresses} --ping-int=15 --ping-timeout=150 --ko-count=0")
    primary.run(f"ip route add blackhole {secondary.host}")
    primary.run("setsid dd if=/dev/zero of=$(ls /dev/drbd3*) bs=4K seek=16383 count=1 oflag=direct >/dev/null 2>&1 &")
    until("a write waits for the secondary", lambda: " pe:0 " not in primary.run("cat /proc/drbd"))
    if action == "resize":  # The launch of a new service requests the growth at once.
        up(bed, "128M", db=writer("rows"), reader=writer("rows") | {"volumes": ["rows:/mnt:ro"]})
        until("the volume has grown", lambda: "of 128.0 MB" in bed.text("volume", "ls"))
    else:
        bed.cli("volume", "verify", "shop_rows", status=1)
    sides(bed, "rows", "stale")
    log = primary.logs()
    assert log.index(f"action={action}") < log.index("writes=suspended"), "the connection was lost too early"
    bed.shell("shop-db", "echo row >/mnt/data && sync -f /mnt")
    for machine in primary, secondary:  # The handshake fails if only one side has the long timeouts.
        machine.attempt(f"drbdsetup net-options {addresses} --ping-int=2 --ping-timeout=15")
    primary.run(f"ip route del blackhole {secondary.host}")
    assert sides(bed, "rows") == (primary, secondary)


def test_a_job_reads_both_volumes_after_a_failover(bed):
    first, second, third = bed.machines

    def placed(name, constraint):
        return writer(name, placement={"constraints": [f"node.hostname {constraint}"]})

    up(bed, "", db=placed("rows", "== h1"), web=placed("files", "== h1"))
    up(bed, "64M", db=placed("rows", "!= h3"), web=placed("files", "!= h2"))
    assert (sides(bed, "rows"), sides(bed, "files")) == ((first, second), (first, third))
    bed.shell("shop-db", "echo row >/mnt/data && sync -f /mnt")
    bed.shell("shop-web", "echo file >/srv/data && sync -f /srv")

    backup = {"command": "cat /mnt/data /srv/data", "user": "root", "network_mode": "host"}
    backup |= {"volumes": ["rows:/mnt:ro", "files:/srv:ro"], "x-schedule": {"cron": "0 3 29 2 *"}}
    up(bed, "64M", db=writer("rows"), web=placed("files", "!= h2"), backup=backup)
    until("the secondary has moved", lambda: sides(bed, "rows") == (first, third))
    until("the old secondary is deleted", lambda: not second.run(f"ls {second.work_dir}/replicas"))
    assert "shop-backup" not in bed.text("doctor", "--survives", "--machine", "h1", status=ANY)

    first.power_cut()
    await_copy(bed, "shop-db", third)
    await_copy(bed, "shop-web", third)
    bed.cli("job", "run", "shop-backup")
    until("the job has read both", lambda: {"row", "file"} <= set(bed.text("logs", "shop-backup", status=ANY).split()))


def test_a_slow_conversion_outlasts_the_update_deadline(bed):
    deadline_s = 25
    db = writer("rows", update_config={"x-deadline": f"{deadline_s}s"})
    up(bed, "", db=db)
    sums = bed.shell("shop-db", "head -c 40M /dev/urandom >/mnt/data && sync && md5sum /mnt/data").stdout
    home = bed.machine(volume(bed, "rows")["machine"])
    # A cp that writes 1 MB per second stands for a large volume.
    home.run("""cp /bin/cp /run/cp; cat >/run/slow <<'END'
#!/bin/sh
case $2 in /proc/*/.) for i in $(seq 40); do dd if=/dev/zero of=$3/data bs=1M count=1 conv=fsync; sleep 1; done ;; esac
exec /run/cp "$@"
END
chmod +x /run/slow; mount --bind /run/slow /bin/cp""")
    begun = time.monotonic()
    up(bed, "128M", db=db)
    assert time.monotonic() - begun > 1.5 * deadline_s
    assert bed.shell("shop-db", "md5sum /mnt/data").stdout == sums
