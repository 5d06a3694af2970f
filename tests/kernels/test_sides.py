# SPDX-License-Identifier: Apache-2.0
"""What an agent does for its sides of a replicated volume, and what it refuses. The tests share one site, in order."""
import tarfile
from pathlib import Path

import images
import pytest
from stage import PATIENCE_S, drbd, sides, until, volume
from uml.site import WORK, Site, running

HELPER = "/sys/module/drbd/parameters/usermode_helper"
COMPOSE = """
services:
  {name}:
    image: oci:{layout}:seeded
    command: [/bin/busybox, sh, -c, "trap exit TERM; /bin/busybox sleep 9999 & wait"]
    network_mode: host
    restart: always
    x-host: true
    volumes: ["{name}:/data"]
volumes:
  {name}: {keys}
"""
FLUSHER = """
import glob, os, threading
device = os.open(glob.glob("/dev/drbd3*")[0], os.O_RDONLY)
def flush():
    while not os.path.exists("/run/enough"):
        os.fsync(device)
threads = [threading.Thread(target=flush) for _ in range(8)]    # With one, too seldom is a flush under way.
for thread in threads:
    thread.start()
print("begun", flush=True)
for thread in threads:
    thread.join()
print("ended")
"""
REPLICATED = "{x-replicated: true, x-size: 64M}"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    site = Site(tmp_path_factory.mktemp("sides") / "site", masters=1, machines=2)
    layout, layer = site.where / "layout", site.where / "layer.tar"
    layer.write_bytes(images.tar(*(images.entry(name, type=tarfile.DIRTYPE) for name in ("bin", "data")),
                                 images.entry("bin/busybox", Path(images.BUSYBOX).read_bytes()),
                                 images.entry("data/seed", b"from the image\n")))
    images.tool("umoci", "init", "--layout", layout)
    images.tool("umoci", "new", "--image", f"{layout}:seeded")
    images.tool("umoci", "raw", "add-layer", "--image", f"{layout}:seeded", layer)
    with running(site):
        yield site


def up(site, name, keys, *flags):
    file = site.where / f"{name}.yaml"
    file.write_text(COMPOSE.format(name=name, layout=site.where / "layout", keys=keys))
    site.do("up", *(flags or ("--wait", f"{PATIENCE_S}s")), str(file), timeout=2 * PATIENCE_S)


def inside(site, name, script):
    until(f"{name} is ready", lambda: any(copy.get("ready") for copy in site.json("ps", name)["copies"]), pause=1)
    return site.do("task", "exec", f"{name}.1", "--", "/bin/busybox", "sh", "-ec", script).strip()


def logged(site, text):
    return until(f"an agent logs '{text}'", lambda: [one for one in site.machines if text in one.log.read_text()])


def test_a_helper_that_could_resume_writes_is_refused(site):
    for machine in site.machines:
        until("the agent has loaded the module", lambda machine=machine: drbd(machine))
        machine.run(f"printf /bin/false >{HELPER}")
    up(site, "kept", REPLICATED, "--detach")
    [machine] = logged(site, "cannot attach the disk: DRBD uses helper '/bin/false'")
    assert "ds:" not in drbd(machine)
    for machine in site.machines:
        machine.run(f"printf /sbin/drbdadm >{HELPER}")
    up(site, "kept", REPLICATED)


def test_a_new_volume_is_seeded_and_mounted_only_for_its_task(site):
    primary, secondary = sides(site, "kept")
    assert inside(site, "kept", "cat /data/seed; echo written >/data/text; sync") == "from the image"
    assert "/dev/drbd" in inside(site, "kept", "grep /data /proc/mounts")
    assert "/dev/drbd" not in primary.run("cat /proc/mounts")
    assert not primary.run(f"find {WORK}/volumes -name kept")
    until("the secondary has the image", lambda: secondary.run(f"find {WORK}/cache -path '*/rootfs/data/seed' || :"))


def test_flushes_end_when_the_link_is_reset_and_each_write_reaches_the_disk(site):
    primary, secondary = sides(site, "kept")
    program = site.where / "flusher.py"
    program.write_text(FLUSHER)
    primary.run(f"python3 {program} >/run/flusher.log 2>&1 &")
    until("it flushes", lambda: primary.run("cat /run/flusher.log") == "begun")
    secondary.run("drbdsetup disconnect $(cat /run/conclave-replicas/*/endpoints) --force")
    logged(site, "writes=suspended")
    until("writes go on", lambda: " r---" in drbd(primary))
    primary.run("touch /run/enough")
    until("the last flush has ended", lambda: "ended" in primary.run("cat /run/flusher.log"), 30)
    sides(site, "kept")

    def flushes():
        return int(primary.run("cat /sys/block/ubda/stat").split()[15])
    before = flushes()
    inside(site, "kept", "dd if=/dev/zero of=/data/direct bs=4k count=100 oflag=direct")
    assert flushes() >= before + 100


def test_a_damaged_note_loses_nothing(site):
    primary, secondary = sides(site, "kept")
    for machine in primary, secondary:
        machine.kill_agent()
        machine.run(f"dd if=/dev/zero of=$(ls {WORK}/replicas/kept.*/note) bs=8k count=1 conv=notrunc")
        machine.start_agent()
        until("it has a new note", lambda one=machine: one.run(f"head -c 4 {WORK}/replicas/kept.*/note") == "CNSR")
        assert "replica_damaged" in machine.log.read_text()
    primary, secondary = sides(site, "kept")
    site.do("volume", "move", "kept", secondary.name)
    assert inside(site, "kept", "cat /data/text") == "written"


def test_files_that_do_not_fit_stay_plain(site):
    up(site, "large", "{}")
    inside(site, "large", "dd if=/dev/zero of=/data/zeros bs=1M count=61")  # The plan cannot tell that it is too much.
    up(site, "large", REPLICATED, "--detach")
    [machine] = logged(site, "cannot copy the files to the device: the data exceeds the volume size of 64 MiB")
    up(site, "large", "{x-replicated: false}")
    assert inside(site, "large", "wc -c </data/zeros") == str(61 << 20)
    until("its side is gone", lambda: "large" not in machine.run(f"ls {WORK}/replicas"))
    assert "replication" not in volume(site, "large")


def test_a_shutdown_and_a_removal_take_the_devices_down_and_keep_the_files(site):
    primary, secondary = sides(site, "kept")
    primary.run(f"{site.where}/conclave stop-tasks --shutdown --work-dir {WORK}")
    until("the device is down", lambda: "cs:" not in drbd(primary))
    until("the secondary has taken over", lambda: volume(site, "kept")["machine"] == secondary.name)
    assert inside(site, "kept", "cat /data/text") == "written"

    secondary.kill_agent()
    secondary.run(f"""printf '[agent]\\nwork-dir = {WORK}\\n' >/run/conclave.conf
                      CONCLAVE_CONFIG=/run/conclave.conf {site.where}/conclave release-networks""")
    for machine in primary, secondary:
        assert "cs:" not in drbd(machine) and not machine.run("losetup --list --noheadings")
        machine.run(f"test -s {WORK}/replicas/kept.*/image")
