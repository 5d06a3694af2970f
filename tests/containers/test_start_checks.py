# SPDX-License-Identifier: Apache-2.0
"""A copy keeps running if its replacement is certain not to start, and is replaced if the replacement might start."""

import itertools
import json
import resource
import signal

import pytest
import releases
from apart import needs_root
from images import entry, link, tar, tool
from testbed import Testbed, isolate, until

pytestmark = needs_root

NUMBERS = itertools.count()
SLEEP = b"#!/bin/sh\nexec sleep 1000\n"
DB = {
    "image": "IMAGE",
    "command": ["sleep", "1000"],
    "network_mode": "none",
    "volumes": ["data:/data"],
    "stop_grace_period": "0s",
    "deploy": {"update_config": {"monitor": "1ms", "order": "stop-first"}},
}


@pytest.fixture(scope="module")
def released():
    return releases.program("9409f4fe")


@pytest.fixture(scope="module")
def bed(released):
    made = Testbed(isolate("start_checks") / "c", images=True)
    files = entry("bin/crlf", SLEEP.replace(b"\n", b"\r\n")), entry("bin/text", SLEEP, mode=0o644), link("opt", "/data")
    files += entry("bin/bare", b"exec sleep 1000\n"), link("dangling", "/var/absent/target")
    (made.where / "more.tar").write_bytes(tar(*files, entry("srv/private", SLEEP, mode=0o700)))
    tool("umoci", "raw", "add-layer", "--image", made.image.removeprefix("oci:"), made.where / "more.tar")
    with made:
        yield made


@pytest.fixture
def stack(bed):
    name = f"s{next(NUMBERS)}"
    yield name
    bed.down(name, "-d")


def up(bed, stack, *flags, status=0, **services):
    done = bed.up(stack, {"services": services, "volumes": {"data": {}}}, *flags, status=status)
    return done.stdout + done.stderr


def serving(bed, service):
    return until(f"a ready copy of {service}", lambda: bed.copies(service))[0]["task"]


MISTAKES = {
    "user": ({"user": "postgrse"}, "user 'postgrse' not found"),
    "group": ({"user": "0:staf"}, "group 'staf' not found"),
    "group-add": ({"group_add": ["vidoe"]}, "group 'vidoe' not found"),
    "device": ({"devices": ["/dev/absent:/dev/absent"]}, "/dev/absent on this agent"),
    "program": ({"command": ["slep"]}, "slep: executable file not found"),
    "mode": ({"command": ["/bin/text"]}, "not an executable file"),
    "crlf": ({"command": ["crlf"]}, "Windows line endings"),
    "no-shebang": ({"command": ["bare"]}, "does not begin with #!"),
    "no-command": ({"command": []}, "no default command"),
    "directory": ({"working_dir": "/bin/text"}, "not a directory"),
    "sysctl": ({"sysctls": {"net.core.somaxcon": 5}}, "sysctl net.core.somaxcon"),
    "ulimit": ({"ulimits": {"nofile": 2**31 - 1}}, "hard limit"),
    "volume-on-file": ({"volumes": ["data:/bin/text"]}, "cannot be mounted on a file"),
    "file-on-directory": ({"volumes": ["data:/data", "/etc/passwd:/www:ro"]}, "cannot be mounted on a directory"),
    "shipped-directory": ({"volumes": ["data:/data", "./dir:/bin/text:ro"]}, "cannot be mounted on a file"),
    "shipped-file": ({"volumes": ["data:/data", "./dir/run:/www:ro"]}, "cannot be mounted on a directory"),
    "shipped-writable": ({"volumes": ["data:/data", "./dir/run:/www"]}, "cannot be mounted on a directory"),
    "root-only": ({"command": ["/srv/private"], "user": "1234"}, "only root may execute it"),
    "tmpfs": ({"command": ["/srv/private"], "tmpfs": ["/srv"]}, "a tmpfs hides"),
    "hostname": ({"hostname": "a" * 70}, "at most 64"),
}


def script_write(bed, stack):
    script = bed.stack_file(stack).parent / "dir/run"
    script.parent.mkdir()
    script.write_bytes(SLEEP)
    script.chmod(0o755)


@pytest.fixture(scope="module")
def database(bed):
    script_write(bed, "typo")
    up(bed, "typo", db=DB)
    return "typo-db"


@pytest.mark.parametrize("mistake", MISTAKES)
def test_a_mistake_fails_the_update_before_the_old_copy_stops(bed, database, mistake):
    change, message = MISTAKES[mistake]
    old = serving(bed, database)
    output = up(bed, "typo", status=1, db=DB | change)
    assert serving(bed, database) == old
    assert "the new copy cannot start on" in output and message in output


def test_a_copy_that_has_not_reported_its_start_is_kept_too(bed, stack):
    service = f"{stack}-db"
    up(bed, stack, db=DB)
    bed.cli("scale", service, 0)
    until("the copy has stopped", lambda: not bed.view(service).get("copies"))
    bed.agents[0].kill(signal.SIGSTOP)
    try:
        bed.cli("scale", service, 1, "-d")
        [old] = until("the launch", lambda: [one for one in bed.view(service).get("copies", []) if "task" in one])
        bed.cli("update", service, "--set", "user=postgrse", "-d")
    finally:
        bed.agents[0].kill(signal.SIGCONT)
    until("the update has failed", lambda: "postgrse' not found" in bed.text("ps", service))
    assert serving(bed, service) == old["task"]


@pytest.mark.parametrize("change", [{"user": "postgrse"}, {"working_dir": "/absent"}, {"command": ["slep"]}], ids=str)
def test_a_command_without_an_image_is_checked_too(bed, change):
    plain = {"command": DB["command"], "deploy": DB["deploy"]}
    bed.api("PUT", "services/plain", plain, status=200)
    old = serving(bed, "plain")
    bed.api("PUT", "services/plain", plain | change, status=200)
    until("the update ends", lambda: bed.json("ps", "plain")["services"][0]["phase"] == "steady")
    assert serving(bed, "plain") == old
    assert "the new copy cannot start on" in json.dumps(bed.json("ps", "plain"))


def test_a_program_that_is_mounted_into_a_tmpfs_is_accepted(bed, stack):
    script_write(bed, stack)
    up(bed, stack, db=DB)
    volumes = ["data:/data", "./dir/run:/srv/private:ro", "./dir:/www:ro"]
    up(bed, stack, db=DB | {"command": ["/srv/private"], "user": "1234", "tmpfs": ["/srv"], "volumes": volumes})
    bed.shell(f"{stack}-db", "test -f /www/run")


def test_a_missing_working_directory_and_mount_points_in_an_upload_are_created(bed, stack):
    script_write(bed, stack)
    volumes = ["./dir:/www:ro", "data:/www/deep/data", "/etc/passwd:/www/users:ro"]
    up(bed, stack, db=DB | {"working_dir": "/dangling", "volumes": volumes})
    bed.shell(f"{stack}-db", "test -d /var/absent/target -a -s /www/users && touch /www/deep/data/a && ! touch /www/x")


def test_anonymous_volumes_are_renewed_only_after_the_check(bed, stack):
    up(bed, stack, db=DB | {"volumes": ["/anonymous"], "user": "root"})
    bed.shell(f"{stack}-db", "touch /anonymous/row")
    file = bed.stack_file(stack)
    renew = "compose", "-p", stack, "-f", file, "up", "-d", "-V"
    file.write_text(file.read_text().replace('"root"', '"rot"'))
    assert "user 'rot' not found" in bed.cli(*renew, status=1).stderr
    bed.shell(f"{stack}-db", "test -e /anonymous/row")
    file.write_text(file.read_text().replace('"rot"', '"0"'))
    bed.cli(*renew)
    bed.shell(f"{stack}-db", "test ! -e /anonymous/row")


def test_an_anonymous_volume_that_hides_changed_image_content_gets_a_note(bed, stack):
    def deploy(build, library, *flags, status=0, **keys):
        """Each build has its own layer with new files, but only `library` is below the volumes."""
        image = f"{bed.image.rpartition(':')[0]}:{stack}-{build}"
        files = entry("modules/a/index", library), entry("named/index", library), entry("build", build.encode())
        (bed.where / "layer.tar").write_bytes(tar(*files))
        base = bed.image.removeprefix("oci:")
        tool("umoci", "raw", "add-layer", "--image", base, "--tag", f"{stack}-{build}", bed.where / "layer.tar")
        web = DB | {"image": image, "user": "root", "volumes": ["/modules/", "rows_20240101:/named"]} | keys
        file.write_text(json.dumps({"services": {"web": web}, "volumes": {"rows_20240101": {}}}))
        return bed.text(*(flags or (*compose, "up", "-d")), status=status)

    file = bed.stack_file(stack)
    compose = "compose", "-p", stack, "-f", file
    note = "has changed, but an anonymous volume"
    assert note not in deploy("first", b"1")
    bed.shell(f"{stack}-web", "touch /modules/own")
    assert note not in deploy("rebuilt", b"1")
    crash = ["grep", "-q", "3", "/modules/a/index"]
    rules = {"update_config": {"monitor": "5s", "order": "stop-first"}}
    failed = deploy("broken", b"3", "up", "-p", stack, "-f", file, status=1, command=crash, deploy=rules)
    assert failed.count(note) == 1, failed
    bed.cli(*compose, "down")
    output = deploy("changed", b"2")
    assert output.count(note) == 1 and "content at /modules" in output, output
    assert bed.shell(f"{stack}-web", "cat /modules/own /modules/a/index").stdout == "1"
    assert note not in bed.text(*compose, *output.partition("run conclave compose ")[2].splitlines()[0].split())
    assert bed.shell(f"{stack}-web", "cat /modules/a/index /named/index").stdout == "21"


def test_orphans_are_removed_only_after_the_check(bed, stack):
    up(bed, stack, db=DB)
    old = serving(bed, f"{stack}-db")
    assert "user 'rot' not found" in up(bed, stack, "--remove-orphans", status=1, db2=DB | {"user": "rot"})
    for volumes in DB["volumes"], []:
        unfit = DB | MISTAKES["device"][0] | {"volumes": volumes}
        assert "no service was changed" in up(bed, stack, "--remove-orphans", status=1, db2=unfit)
    archive = bed.where / "pushed.tar"
    tool("skopeo", "--insecure-policy", "copy", bed.image, f"oci-archive:{archive}")
    bed.cli("image", "push", archive, "db:1")
    pushed = DB | {"image": "images.conclave/db:1", "user": "rot"}
    assert "user 'rot' not found" in up(bed, stack, "--remove-orphans", status=1, db2=pushed)
    assert serving(bed, f"{stack}-db") == old
    up(bed, stack, "--remove-orphans", db2=DB)


def test_an_atomic_deployment_keeps_the_database_if_another_service_cannot_start(bed, stack):
    web = DB | {"volumes": [], "depends_on": ["db"]}
    up(bed, stack, db=DB, web=web)
    old = serving(bed, f"{stack}-db")
    output = up(bed, stack, "--atomic", status=1, db=DB | {"environment": ["V=2"]}, web=web | {"user": "nobdy"})
    assert serving(bed, f"{stack}-db") == old
    assert "user 'nobdy' not found" in output


def test_what_exists_only_after_the_old_copy_has_stopped_is_accepted(bed, stack):
    install = "trap 'cp /bin/text /data/serve; chmod 755 /data /data/serve; exit' TERM; sleep 1000 & wait"
    db = DB | {"ports": ["31500:8000"], "stop_grace_period": "10s"}
    del db["network_mode"]
    up(bed, stack, db=db | {"command": ["sh", "-c", install]})
    bed.stack_file(stack).with_name("passwd").write_text("app:x:1234:1234::/:/bin/sh\n")
    change = {
        "command": ["serve"],
        "environment": ["PATH=/bin:/opt"],  # /opt is a link to the volume.
        "user": "1234",
        "working_dir": "/new/directory",
        "volumes": ["data:/data", "./passwd:/etc/passwd:ro", f"{bed.where}/new/path:/path"],
        "sysctls": {"net.ipv4.conf.eth0.arp_notify": 1, "net.core.somaxconn": 99},
        "stop_grace_period": "0s",
    }
    up(bed, stack, db=db | change)
    assert bed.shell(f"{stack}-db", "whoami").stdout == "app\n"


@pytest.mark.parametrize("condition", ["service_started", "service_completed_successfully"])
def test_a_device_that_a_setup_step_creates_is_accepted(bed, stack, condition):
    host = bed.where / stack
    host.mkdir()
    up(bed, stack, db=DB)
    old = serving(bed, f"{stack}-db")
    create = "until [ -e /host/go ]; do sleep 0.1; done; ln -s /dev/zero /host/device"
    setup = DB | {"command": ["sh", "-c", create], "volumes": [f"{host}:/host"], "deploy": {}}
    db = DB | {"devices": [f"{host}/device:/dev/made"], "depends_on": {"setup": {"condition": condition}}}
    up(bed, stack, "-d", setup=setup, db=db)
    if condition == "service_started":
        until("the check fails", lambda: "replacement cannot start" in bed.text("why", f"{stack}-db"))
    assert serving(bed, f"{stack}-db") == old
    (host / "go").touch()
    until("the copy is replaced", lambda: serving(bed, f"{stack}-db") != old)
    bed.shell(f"{stack}-db", "test -c /dev/made")


def test_an_update_moves_to_a_machine_that_passes_or_is_too_old_to_check(bed, released):
    mixed = Testbed(bed.where.with_name("mixed"), agents=2, images=True)
    limited, older = mixed.cluster.agents
    older.arguments[0] = str(released)
    with mixed:
        resource.prlimit(limited.process.pid, resource.RLIMIT_MSGQUEUE, (10, 10))
        db = DB | {"volumes": []}
        pinned = DB["deploy"] | {"placement": {"constraints": [f"node.hostname == {limited.name}"]}}
        up(mixed, "move", db=db | {"deploy": pinned})
        up(mixed, "move", db=db | {"ulimits": {"msgqueue": 100}})
        assert serving(mixed, "move-db") == "move-db.1.2"
        assert mixed.copies("move-db")[0]["host"] == older.name
        mixed.down("move")
