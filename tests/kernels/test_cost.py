# SPDX-License-Identifier: Apache-2.0
"""The traffic, flushes and disk space of a replicated volume. The tests share one site, in order."""
import keeper
import pytest
from fsyncs import WRITE_CACHE
from meters import flushes, random_writes, traffic, volume_path
from stage import drbd, sides, until
from uml.site import WORK, Site, running

MB = 1 << 20
FIRST_MB, GROWN_MB = 256, 2304
WRITES = 300
IMAGE, META = f"{WORK}/replicas/*/image", f"{WORK}/replicas/*/meta"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with running(Site(tmp_path_factory.mktemp("cost") / "site", masters=1, machines=2)) as site:
        keeper.Keeper(site).up(f"{{x-replicated: true, x-size: {FIRST_MB}M}}")
        yield site


def unreserved(machine):
    """The bytes by which the allocation of the image and of the metadata file falls short of their sizes."""
    files = [line.split() for line in machine.run(f"stat -c '%s %b' {IMAGE} {META}").splitlines()]
    return sum(max(0, int(size) - 512 * int(blocks)) for size, blocks in files)


def test_the_first_sync_skips_empty_blocks(site):
    _, secondary = sides(site, keeper.VOLUME)
    assert traffic(secondary) < FIRST_MB * MB // 20


def test_growth_leaves_no_holes(site):
    service = keeper.Keeper(site)
    service.up(f"{{x-replicated: true, x-size: {GROWN_MB}M}}")
    until("the file system has grown", lambda: int(service.run("df --output=size -m . | tail -n 1")) > GROWN_MB - 100)
    assert [unreserved(machine) for machine in site.machines] == [0, 0]


def test_a_synced_random_overwrite_costs_one_flush_on_each_disk(site):
    pair = primary, _ = sides(site, keeper.VOLUME)
    file = f"{volume_path(primary)}/file"
    primary.run(f"fallocate --length 2G {file}; sync")
    random_writes(primary, file, 1, WRITES, WRITES)
    before = [flushes(machine) for machine in pair]
    random_writes(primary, file, 1, WRITES, 1)
    for machine, earlier in zip(pair, before, strict=True):
        assert WRITES <= flushes(machine) - earlier < 1.5 * WRITES      # The agent syncs its own files too.


def test_an_activity_log_update_is_flushed(site):
    """DRBD sends no flushes to the metadata file, so its loop device must sync each write."""
    _, secondary = sides(site, keeper.VOLUME)
    loop = secondary.run(f"losetup --noheadings --output NAME --associated {META}")
    before = flushes(secondary)
    secondary.run(f"dd if=/dev/zero of={loop} bs=4k seek=256 count=100 oflag=direct")   # unused, behind the bitmap
    assert flushes(secondary) - before >= 100


def test_trimming_and_zeroing_release_no_space(site):
    primary, _ = sides(site, keeper.VOLUME)
    before = [unreserved(machine) for machine in site.machines]
    primary.attempt(f"nsenter --mount --target {volume_path(primary).split('/')[2]} fstrim {keeper.MOUNT}")
    assert [unreserved(machine) for machine in site.machines] == before

    file = f"{volume_path(primary)}/random"
    extents = primary.run(f"dd if=/dev/urandom of={file} bs=1M count=4 conv=fsync status=none; filefrag -e {file}")
    fields = extents.splitlines()[3].replace("..", ":").split(":")
    offset, length = int(fields[3]) * 4096, int(fields[5]) * 4096
    primary.run(f"fallocate --punch-hole --offset {offset} --length {length} /dev/drbd3*")      # a write-zeroes request
    for machine in site.machines:
        machine.run(f"cmp --bytes {length} {IMAGE} /dev/zero {offset}")
    assert [unreserved(machine) for machine in site.machines] == before


def test_existing_holes_are_reserved_when_the_image_is_attached(site):
    _, secondary = sides(site, keeper.VOLUME)
    secondary.run(f"{site.where}/conclave stop-tasks --shutdown --work-dir {WORK}")
    until("the device is down", lambda: "cs:" not in drbd(secondary))
    secondary.run(f"fallocate --dig-holes --length 32M {IMAGE}; sync")
    assert unreserved(secondary) > 0
    secondary.power_off()
    secondary.boot()
    until("the image is attached", lambda: "cs:" in drbd(secondary) and secondary.run("ls /sys/block/drbd*/slaves"))
    assert unreserved(secondary) == 0


def test_flushes_stay_enabled_unless_the_image_is_synchronous(site):
    primary, _ = sides(site, keeper.VOLUME)
    assert "nobarrier" in primary.run("cat /proc/fs/ext4/drbd*/options").split()
    primary.run(f"chattr -S {IMAGE}; echo write back >{WRITE_CACHE}")
    until("doctor reports the risk", lambda: "may hang" in " ".join(site.conclave("doctor").stdout.split()))
    site.do("stop", "keeper")
    until("it is unmounted", lambda: "drbd" not in primary.run("ls /sys/fs/ext4"))
    site.do("scale", "keeper", "1")
    assert keeper.Keeper(site).host() == primary.name
    assert primary.run(f"cat {WRITE_CACHE}") == "write back"
    assert "barrier" in primary.run("cat /proc/fs/ext4/drbd*/options").split()


def test_doctor_names_an_unsupported_module_version(site):
    assert "unsupported DRBD module version" not in site.conclave("doctor").stdout
    site.machines[0].run("echo 'version: 9.2.5 (api:2/proto:86-122)' >/run/nine; mount --bind /run/nine /proc/drbd")
    assert "unsupported DRBD module version 9.2" in " ".join(site.conclave("doctor").stdout.split())
