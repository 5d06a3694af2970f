# SPDX-License-Identifier: Apache-2.0
"""A stack with x-failover on real kernels: how soon it returns after a power cut, and what must restart nothing.

The stack has PostgreSQL, an application that depends on it, and a file server whose only volume is its image's VOLUME.
A power cut ends one guest and one master, as on three hosts that each have both. The tests share one cluster."""
import contextlib
import hashlib
import json
import platform
import time
import urllib.request

import pytest
from images import entry, link, tar
from rows import Client, two_writers
from stage import DATA, PACKAGES, PATIENCE_S, SERVER_FILE, Stage, say, sides, until
from uml.kit import kit
from uml.site import running

GOAL_S = 15
# A fault is watched for this long after its end, which is more than a failover or an early replacement takes to begin.
WATCH_S = 12
FILES_PORT = 8080
NOTE_START = 'echo "app $$(cat /run/witness/host) $$(date +%s.%N)" >>/run/witness/log'
SLEEP = "trap exit TERM; sleep infinity & wait"
COMPOSE = f"""
name: shop
x-failover: {{volume-size: 128M}}
services:
  db:
    command: [sh, {SERVER_FILE}]
    user: nobody
    network_mode: host
    restart: always
    stop_signal: SIGINT
    volumes: ["rows:{DATA}"]
    healthcheck:
      test: /usr/lib/postgresql/*/bin/pg_isready --host 127.0.0.1
    deploy: {{resources: {{reservations: {{cpus: "4", memory: 256M}}}}}}
  app:
    command: [sh, -c, '{NOTE_START}; {SLEEP}']
    user: nobody
    network_mode: host
    restart: always
    depends_on: {{db: {{condition: service_healthy}}}}
  files:
    image: docker-archive:IMAGE
    network_mode: host
    restart: always
volumes:
  rows:
"""
FILLER = f"""
services:
  filler:
    command: [sh, -c, "{SLEEP}"]
    deploy: {{resources: {{reservations: {{cpus: "5"}}}}}}
"""


def files_image(path):
    """Each start appends a line to a file in the VOLUME, and then serves that file."""
    script = f"echo started >>/data/starts; sync; exec httpd -f -p {FILES_PORT} -h /data"
    layer = tar(entry("bin/busybox", (kit(*PACKAGES) / "usr/bin/busybox").read_bytes()),
                *(link(f"bin/{name}", "busybox") for name in ("sh", "sync", "httpd")))
    config = {"architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()], "os": "linux",
              "config": {"Cmd": ["/bin/sh", "-c", script], "Volumes": {"/data": {}}, "StopSignal": "SIGKILL"},
              "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}}
    path.write_bytes(tar(entry("config", json.dumps(config).encode()), entry("layer", layer),
                         entry("manifest.json", b'[{"Config": "config", "Layers": ["layer"]}]')))
    return path


class Shop:
    def __init__(self, stage):
        self.stage, self.site = stage, stage.site
        file = self.site.where / "compose.yaml"
        file.write_text(COMPOSE.replace("IMAGE", str(files_image(self.site.where / "files.tar"))))

        def up():
            done = self.site.conclave("up", "--wait", f"{2 * PATIENCE_S}s", str(file), timeout=3 * PATIENCE_S)
            return "requires DRBD" not in done.stderr and done
        done = until("the agents have reported DRBD", up)
        assert done.returncode == 0, done.stderr
        self.client = Client({machine.name: machine.address for machine in self.site.machines})
        names = {one["name"] for one in self.site.json("volume", "ls")["volumes"]}
        [self.rows] = [name for name in names if name.endswith("rows")]
        [self.files] = names - {self.rows}

    def copies(self):
        """The ready copy of each service."""
        def ready():
            found = {name: [copy for copy in self.site.json("ps", f"shop-{name}")["copies"] if copy.get("ready")]
                     for name in ("db", "app", "files")}
            return all(found.values()) and {name: copies[0] for name, copies in found.items()}
        return until("each service has a ready copy", ready, pause=1)

    def settle(self):
        """Waits until all is redundant, and checks the rows. Returns the database's primary and secondary."""
        self.site.await_agents(PATIENCE_S)
        sides(self.site, self.files)
        primary, secondary = sides(self.site, self.rows)
        self.copies()
        self.first_row(time.time(), primary)
        assert not self.client.missing(primary.name)
        assert not list(two_writers(self.client.rows))
        assert len(self.client.systems) == 1
        return primary, secondary

    def first_row(self, since, machine):
        """Waits for a row that is sent to the machine after that time, and returns when it was acknowledged."""
        return until(f"the database on {machine.name} takes a row", lambda: [
            row.acknowledged for row in self.client.rows if row.sent > since and row.server.host == machine.name])[0]

    def file_server_starts(self, machine):
        def read():
            with contextlib.suppress(OSError):
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                return len(opener.open(f"http://{machine.address}:{FILES_PORT}/starts", timeout=2).readlines())
        return until(f"the file server answers on {machine.name}", read, pause=0.2)

    def move(self, volume, machine):
        self.site.do("volume", "move", volume, machine.name, timeout=2 * PATIENCE_S)

    def gather(self, *volumes):
        """Moves the volumes to the application's machine."""
        host = self.site.machine(self.copies()["app"]["host"])
        for volume in volumes:
            if sides(self.site, volume)[0] is not host:
                self.move(volume, host)

    @contextlib.contextmanager
    def power_cut(self, machine, leads):
        """Yields the time of the cut. The master is unplugged first, so that its kernel closes no connection."""
        leader = self.site.leading()
        master = leader if leads else next(one for one in self.site.masters if one is not leader)
        self.site.lan.unplug(master.name)
        began = time.time()
        machine.power_off()
        self.site.crash(master)
        self.client.hang_up(machine.name)
        yield began
        self.site.lan.heal()
        master.start()
        machine.boot()


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    stage = Stage(tmp_path_factory.mktemp("failover") / "site")
    for index, machine in enumerate(stage.site.machines):
        machine.pin(index)
    with running(stage.site):
        it = Shop(stage)
        yield it
        it.client.stop()


def test_a_failover_to_a_full_machine_ends(shop):
    site = shop.site
    primary, secondary = shop.settle()
    [third] = set(site.machines) - {primary, secondary}
    file = site.where / "filler.yaml"
    file.write_text(FILLER)
    site.do("agent", "drain", third.name)
    site.do("up", "--wait", f"{PATIENCE_S}s", str(file))
    site.do("agent", "undrain", third.name)
    assert shop.settle() == (primary, secondary)
    assert [copy["host"] for copy in site.json("ps", "filler")["copies"]] == [secondary.name]
    assert site.conclave("doctor", "--survives").returncode == 0
    with shop.power_cut(primary, leads=False) as began:
        say(f"power cut of {primary.name} while {secondary.name} is full: "
            f"db after {shop.first_row(began, secondary) - began:.1f} s")
        assert [copy["host"] for copy in site.json("ps", "filler")["copies"] if copy.get("ready")] == [third.name]
    shop.settle()
    site.do("down", "--wait", f"{PATIENCE_S}s", str(file))


@pytest.mark.parametrize("leads, lost", [(True, "db app files"), (False, "db app"), (True, "db"), (False, "db"),
                                         (True, "db app"), (False, "db app files")])
def test_the_stack_returns_after_a_power_cut(shop, leads, lost):
    together = "app" in lost
    if together:
        shop.gather(shop.rows, *([shop.files] if "files" in lost else []))
    primary, secondary = shop.settle()
    if not together and shop.copies()["app"]["host"] == primary.name:
        shop.move(shop.rows, secondary)
        primary, secondary = shop.settle()
    before = shop.copies()
    files_primary, files_secondary = sides(shop.site, shop.files)
    starts = shop.file_server_starts(files_primary)
    with shop.power_cut(primary, leads) as began:
        back = {}
        if files_primary is primary:
            assert shop.file_server_starts(files_secondary) == starts + 1
            back["files"] = time.time() - began
        back["db"] = shop.first_row(began, secondary) - began
        if together:
            back["app"] = until("the application starts", lambda: [
                note.time for note in shop.stage.witness.notes("app") if note.time > began])[0] - began
        say(f"power cut of {primary.name} and {'the leader' if leads else 'a follower'}: "
            + ", ".join(f"{name} after {seconds:.1f} s" for name, seconds in back.items()))
    shop.settle()
    assert together or shop.copies()["app"]["task"] == before["app"]["task"]
    assert max(back.values()) <= GOAL_S


def kill_agent(site, machine):
    agent = machine.run("agent=$(cat /run/agent.pid); kill -KILL $agent; echo $agent")
    until("the supervisor restarts the agent", lambda: machine.run("cat /run/agent.pid") != agent)


def cut_from_leader(site, machine):
    site.lan.cut(site.leading().name, machine.name)
    time.sleep(2 * WATCH_S)
    site.lan.heal()


def change_leader(site, _):
    leader = site.leading()
    site.lan.unplug(leader.name)
    site.crash(leader)
    site.leading()
    site.lan.heal()
    leader.start()


def short_outage(site, machine):
    site.lan.isolate(machine.name)
    time.sleep(3)
    site.lan.heal()


@pytest.mark.parametrize("fault, side", [(kill_agent, 0), (kill_agent, 1), (cut_from_leader, 0), (change_leader, 0),
                                         (short_outage, 0), (short_outage, 1)])
def test_a_passing_fault_restarts_nothing(shop, fault, side):
    shop.gather(shop.rows)
    machine = shop.settle()[side]
    before = {name: copy["task"] for name, copy in shop.copies().items()}
    starts = [shop.stage.witness.notes(what) for what in ("start", "app")]
    fault(shop.site, machine)
    time.sleep(WATCH_S)
    shop.settle()
    assert {name: copy["task"] for name, copy in shop.copies().items()} == before
    assert [shop.stage.witness.notes(what) for what in ("start", "app")] == starts
    say(f"{fault.__name__} on {machine.name} restarted nothing")
