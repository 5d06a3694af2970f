# SPDX-License-Identifier: Apache-2.0
"""The alarm about a full disk names its largest user, and a change that frees the space is carried out.

The master shares the disk with the agent, as on a single host.
"""

import contextlib
import os
import pathlib
import re
import shutil

import pytest
from apart import enter, needs_root
from cluster import wait_until
from images import tool
from inside import Terminal
from rig import PATIENCE, WHERE
from shortages import await_alarm, await_no_alarm
from site_fixtures import certificate_make
from stack_hosts import StackHosts

pytestmark = needs_root
FULL = "AGENT_DISK_FULL"
DISK, OTHER = WHERE / "c/a1", WHERE / "other disk"
# ext4 returns some reserved blocks when it writes a file out, so one attempt does not fill it.
FILL = "for i in 1 2 3; do cat /dev/zero >&3; busybox sync -f /etc/hosts; done"


@pytest.fixture(scope="module")
def site():
    enter("test_full_disks")
    hosts = StackHosts(agents=1, tls=True, agent_flags=("--host-paths", str(WHERE / "layout")))
    for path in DISK, OTHER:
        path.mkdir()
    tool("mkfs.ext4", "-q", "-b", "4096", "-N", "2000", "-O", "^has_journal", WHERE / "disk.img", "64M")
    tool("mount", "-o", "loop", WHERE / "disk.img", DISK)
    tool("mount", "-t", "tmpfs", "-o", "size=8M", "other", OTHER)
    master = hosts.cluster.masters[0].arguments
    master[master.index("--data-dir") + 1] = str(DISK / "master")
    with hosts:
        up(hosts, "db", volumes=["data:/data"])
        yield hosts


def up(site, name: str, replicas: int = 1, **keys) -> None:
    """The copy's main process runs each script that appears as /dev/shm/job."""
    loop = "mkdir -p /tmp; mkfifo /dev/shm/job; while :; do . /dev/shm/job; done 2>/dev/null"
    service = {"image": "IMAGE", "entrypoint": ["sh", "-c", loop], "stop_signal": "SIGKILL", "x-drain": "0s"}
    deploy = {"replicas": replicas, "update_config": {"monitor": "0s"}}
    service |= {"x-host": True, "deploy": deploy, **keys}
    site.up(name, {"services": {"main": service}, "volumes": {"data": {}}})


def tasks(site, service: str) -> list[str]:
    return sorted(copy["task"] for copy in site.copies(service))


def run_in_last_copy(site, service: str, script: str) -> None:
    line = f"until [ -p /dev/shm/job ]; do sleep 0.1; done; echo '{script}' >/dev/shm/job"
    site.cli("task", "exec", tasks(site, service)[-1], "--", "sh", "-c", line, status=None)


def volume_bytes(site, prefix: str) -> int:
    return sum(row.get("bytes", 0) for row in site.get("volumes")["volumes"] if row["name"].startswith(prefix))


def take_last_blocks() -> None:
    """Leaves nothing for the agent's own files."""
    tool("sync", "-f", DISK)
    with contextlib.suppress(OSError), (DISK / "crumbs").open("ab", buffering=0) as file:
        while file.write(bytes(4096)):
            os.fsync(file.fileno())


def await_space(site) -> None:
    await_no_alarm(site, FULL)
    (DISK / "crumbs").unlink(missing_ok=True)
    wait_until("free space", PATIENCE, lambda: shutil.disk_usage(DISK).free > 30 << 20, 0.2)
    assert os.statvfs(DISK).f_favail > 1000
    site.inside("db-main", "head -c 100000 /dev/zero >/data/row")


def test_a_restart_frees_tmp_and_stops_no_other_copy_early(site):
    up(site, "web", replicas=2)
    database = tasks(site, "db-main")
    run_in_last_copy(site, "web-main", f"exec 3>/tmp/junk; {FILL}")
    await_alarm(site, FULL, "disk space", "largest user: service web-main", "/tmp", "restart --no-pull web-main")
    await_alarm(site, "DISK_HARD")
    site.cli("restart", "-d", "db-main")

    site.user("eve", "run lab in images")
    wait_until("the incident", PATIENCE, lambda: "web-main" in str(site.get("incidents")), 0.5)
    for path in "status", "incidents", "agents":
        assert b"web-main" not in site.api("GET", path, user="eve").body

    assert tasks(site, "db-main") == database
    take_last_blocks()
    site.cli("restart", "web-main")
    wait_until("the database has restarted", PATIENCE, lambda: tasks(site, "db-main") not in ([], database), 0.3)
    await_space(site)
    site.down("web")


def test_an_update_frees_a_deleted_file_that_is_still_open(site):
    up(site, "app", volumes=["data:/data"])
    run_in_last_copy(site, "app-main", f"exec 3>/tmp/junk; rm /tmp/junk; {FILL}")
    await_alarm(site, FULL, "largest user: service app-main", "deleted files", "conclave restart")
    up(site, "app", volumes=["data:/data"], environment=["FIXED=1"])
    await_space(site)


def test_a_restart_frees_inodes(site):
    up(site, "app", volumes=["data:/data"], environment=["FIXED=1"])
    run_in_last_copy(site, "app-main", "n=0; while :; do true >/tmp/$n || sleep 0.2; n=$((n + 1)); done")
    await_alarm(site, FULL, "inodes", "largest user: service app-main", "conclave restart")
    site.cli("compose", "-p", "app", "restart")
    await_space(site)


def test_a_restart_needs_only_the_cached_image(site):
    """No other task uses the image, and it is old enough to be the first thing that garbage collection removes."""
    source, link = WHERE / "own", WHERE / "link"
    shutil.copytree(WHERE / "layout", source)
    tool("umoci", "config", "--image", f"{source}:base", "--config.env", "OWN=1")
    link.symlink_to("own")
    up(site, "solo", image=f"oci:{link}:base")
    shutil.rmtree(source)
    for entry in (DISK / "cache/images").glob("i*"):
        os.utime(entry, (1, 1))
    before = tasks(site, "solo-main")
    run_in_last_copy(site, "solo-main", f"exec 3>/tmp/junk; {FILL}")
    await_alarm(site, FULL, f"file system of {DISK} ", "conclave restart --no-pull solo-main")
    take_last_blocks()
    site.cli("restart", "--no-pull", "solo-main")
    assert tasks(site, "solo-main") not in ([], before)
    await_space(site)
    assert "No such file" in site.cli("restart", "solo-main", status=1).stderr
    with pytest.raises(AssertionError, match="outside this agent's --host-paths"):
        up(site, "solo", image=f"oci:{link}:base", **{"x-host": False})
    site.down("solo")


def test_a_crashed_copy_keeps_its_image_while_the_disk_is_full(site):
    source, unused = WHERE / "crashing", DISK / "cache/files/nunused"
    shutil.copytree(WHERE / "layout", source)
    tool("umoci", "config", "--image", f"{source}:base", "--config.env", "CRASHING=1")
    before = set((DISK / "cache/images").glob("i*"))
    up(site, "crash", image=f"oci:{source}:base", deploy={"restart_policy": {"delay": "1h"}})
    [entry] = set((DISK / "cache/images").glob("i*")) - before
    run_in_last_copy(site, "crash-main", "exit 1")
    wait_until("the crash", PATIENCE, lambda: not site.view("crash-main", status=None)["services"][0]["running"], 0.2)
    unused.mkdir(parents=True)  # It is the newest entry, and therefore the last to be deleted.
    take_last_blocks()
    await_alarm(site, FULL)
    wait_until("garbage collection", PATIENCE, lambda: not unused.exists(), 0.2)
    assert entry.exists()
    (DISK / "crumbs").unlink()
    await_space(site)
    site.down("crash")


def test_a_cached_image_outlives_its_entry_of_host_paths(site):
    up(site, "plain", **{"x-host": False})
    moved = (WHERE / "layout").rename(WHERE / "moved")
    try:
        site.cli("restart", "--no-pull", "plain-main")
    finally:
        moved.rename(WHERE / "layout")
    site.down("plain")


def test_a_full_volume_is_named_and_can_be_emptied_or_removed(site):
    def fill() -> None:
        run_in_last_copy(site, "app-main", f"exec 3>/data/junk; {FILL}; exec 3>&-")
        assert "restart" not in await_alarm(site, FULL, "largest user: service app-main", "volume app_data")

    site.user("tenant", "run * in images")
    up(site, "app", volumes=["data:/data"], environment=["FIXED=1"])
    fill()
    take_last_blocks()
    site.inside("app-main", "rm /data/junk")
    await_space(site)
    fill()
    site.cli("stop", "app-main")
    advice = await_alarm(site, FULL, "largest user: volume app_data", "conclave volume rm app_data")
    terminal = Terminal([site.program, "volume", "rm", "app_data"], env=os.environ | site.environment(""))
    terminal.type("", "permanently")
    terminal.type("n\n", "canceled")
    assert terminal.end() == 1
    pathlib.Path(re.search("inside '(.*?)'", advice)[1], "junk").unlink()
    await_space(site)
    site.cli("restart", "app-main")
    fill()
    site.down("app")
    await_alarm(site, FULL, "largest user: volume app_data")
    take_last_blocks()
    assert FULL not in site.text("status", user="tenant", status=None)
    assert [row.get("disk_full") for row in site.get("volumes?name=app_data", user="tenant")["volumes"]] == [True]
    warning = site.cli("volume", "rm", "app_data", user="tenant").stderr
    assert "permanently" in warning and "volume restore" not in warning
    await_space(site)


def test_renewing_volumes_stops_a_service_only_if_that_frees_the_disk(site):
    up(site, "cache", volumes=["/cache"])
    before = tasks(site, "cache-main")
    renew = ("compose", "-p", "cache", "-f", site.stack_file("cache"), "up", "-d", "-V")
    run_in_last_copy(site, "db-main", f"exec 3>/data/junk; {FILL}; exec 3>&-")
    await_alarm(site, FULL, "volume db_data")
    errors = site.cli(*renew, status=1).stderr
    assert "would not start again" in errors and tasks(site, "cache-main") == before, errors
    site.inside("db-main", "rm /data/junk")
    await_space(site)
    run_in_last_copy(site, "cache-main", f"exec 3>/cache/junk; {FILL}; exec 3>&-")
    await_alarm(site, FULL, "largest user: service cache-main")
    wait_until("the masters know the size", PATIENCE, lambda: volume_bytes(site, "cache_") > 30 << 20, 0.2)
    site.cli(*renew)
    await_space(site)
    site.down("cache")


@contextlib.contextmanager
def space_left(site, megabytes: int):
    """The agent starts tasks with 6.4 MB free, but the master's disk counts as full below 8 MB."""
    tool("fallocate", "-l", str(shutil.disk_usage(DISK).free - (megabytes << 20)), DISK / "foreign")
    try:
        await_alarm(site, "DISK_HARD")
        yield
    finally:
        (DISK / "foreign").unlink()
    await_no_alarm(site, "DISK_")


def await_replacement(site, service: str, *command: str) -> None:
    before = tasks(site, service)
    site.cli(*command)
    wait_until(f"a new copy of {service}", PATIENCE, lambda: tasks(site, service) not in ([], before), 0.2)


def test_copies_are_replaced_within_an_allowance_while_the_master_is_short(site):
    def restart(name: str) -> int:
        return int(site.api("POST", f"services/{name}/restart", user="tom").status)

    site.user("tom", "run team as nobody")
    service = {"command": "sleep 1000", "user": "nobody", "stop_signal": "SIGKILL", "x-drain": "0s"}
    for name in "one", "two":
        site.api("PUT", f"services/{name}?role=team/{name}", service, user="tom", status=200)
        wait_until(f"a copy of {name}", PATIENCE, lambda name=name: tasks(site, name), 0.2)
    with space_left(site, 7):
        assert b"delete files on those" in site.api("PUT", "services/new", service, status=503).body
        site.api("PUT", "services/one", service | {"deploy": {"replicas": 2}}, status=503)

        statuses = [restart("one") for _ in range(12)]
        assert statuses[0] == 200 and statuses[-1] == 503 and statuses == sorted(statuses)
        assert restart("two") == 503

        await_replacement(site, "db-main", "task", "kill", *tasks(site, "db-main"))
        await_replacement(site, "db-main", "restart", "--no-pull", "db-main")
        site.cli("stop", "one", user="tom")
        site.cli("stop", "db-main")
        await_replacement(site, "db-main", "restart", "--no-pull", "db-main")
        await_alarm(site, "DISK_HARD")
    with space_left(site, 7):
        assert restart("two") == 200
    for name in "one", "two":
        site.api("DELETE", f"services/{name}", status=200)


def test_a_certificate_can_be_replaced_while_the_master_is_short(site):
    def supply(name: str) -> int:
        chain, key = certificate_make(WHERE, name)
        body = {"chain": chain.read_text(), "key": key.read_text()}
        return int(site.api("PUT", f"sites/{name}/certificate", body).status)

    assert supply("known.test") == 200
    with space_left(site, 7):
        assert (supply("new.test"), supply("known.test")) == (503, 200)


def test_the_files_of_an_ended_task_yield_to_the_master(site):
    """The agent alone would keep them, because it needs only 6.4 MB."""
    up(site, "hog")
    junk = shutil.disk_usage(DISK).free - (12 << 20)
    run_in_last_copy(site, "hog-main", f"head -c {junk} /dev/zero >/tmp/junk; busybox sync -f /etc/hosts")
    await_alarm(site, "DISK_SOFT")
    site.cli("stop", "hog-main")
    await_no_alarm(site, "DISK_")
    site.down("hog")


def test_a_job_that_fills_the_disk_can_be_stopped(site):
    script = f"mkdir -p /tmp; exec 3>/tmp/junk; {FILL}; sleep 1000"
    job = {"image": "IMAGE", "entrypoint": ["sh", "-c", script], "stop_signal": "SIGKILL", "x-host": True}
    site.up("nightly", {"services": {"main": job | {"x-schedule": {"cron": "0 0 1 1 *"}}}})
    site.cli("job", "run", "nightly-main")
    await_alarm(site, FULL, "run conclave stop nightly-main")
    site.cli("stop", "nightly-main")
    await_space(site)
    site.down("nightly")


def test_no_service_is_blamed_for_other_files(site):
    site.inside("db-main", "head -c 9000000 /dev/zero >/data/row")
    tool("fallocate", "-l", str(shutil.disk_usage(DISK).free - 100000), DISK / "foreign")
    await_alarm(site, FULL, "largest user: files that belong to no task", "second largest is service db-main")
    (DISK / "foreign").unlink()
    await_space(site)


def test_a_host_path_on_another_disk(site):
    up(site, "browser", volumes=[f"{OTHER}:/all"])
    up(site, "media", volumes=[f"{OTHER}/films:/films"])
    run_in_last_copy(site, "media-main", "cat /dev/zero >/films/junk")
    text = await_alarm(site, "HOST_DISK_FULL", "largest user: service media-main (8 MB)", f"host path {OTHER}/films")
    assert "excluded from offers" not in text
    (OTHER / "films/junk").unlink()
    await_no_alarm(site, "HOST_DISK_FULL")
