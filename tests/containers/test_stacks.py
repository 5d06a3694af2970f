# SPDX-License-Identifier: Apache-2.0
"""Stacks on two agents: what each key does in a running container, and how the commands treat a stack.
tests/unit/test_stack.c has the reading of files. Networks, secrets and order have further tests of their own.
test_stack_keys.py says which test sees which key."""

import json
import os
import pathlib
import re
import socket
import subprocess
import threading
import time

import pytest
from apart import enter, needs_root
from cluster import request, wait_until
from fake_registry import FakeRegistry
from images import entry, link
from rig import PATIENCE, WHERE
from run_cli import BINARY
from stack_hosts import fetch
from testbed import Testbed

pytestmark = needs_root

APPLETS = "echo", "hostname", "ls", "stat", "test", "touch", "tr", "df", "head", "yes", "rm", "httpd", "wget", "date"
ENTRYPOINT = b'#!/bin/sh\nprintf "<%s>" "$@"; echo; case $1 in -*) exec sleep 600;; esac; exec "$@"\n'
QUICK = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
SECOND = 10**9
ALONE = {"network_mode": "none"}  # Such a copy is cheap to start, and has no drain.


class ComposeTestbed(Testbed):
    """Deploys the Compose file in the current directory, with images from its own registry."""

    def __init__(self, directory: str = "c", masters: int = 1, agents: int = 2, **options):
        super().__init__(WHERE / directory, masters, agents, **options)
        self.registry = FakeRegistry()
        self.box = self.push("box")

    def stop(self) -> None:
        super().stop()
        self.registry.close()

    def push(self, name: str, **config) -> str:
        files = *(link(f"bin/{one}", "busybox") for one in APPLETS), entry("data/seed", b"seed\n")
        self.registry.push(name, name, *files, entry("entry", ENTRYPOINT, mode=0o755), **config)
        return f"{self.registry.address}/{name}"

    def write(self, services: dict, **top) -> None:
        """Writes compose.yaml. A service's `sh` is a script, after which it sleeps."""
        whole = {}
        for name, service in services.items():
            keys = {"image": self.box, "stop_grace_period": "0s", "x-drain": "0s", **service}
            keys["deploy"] = {**QUICK, **keys.get("deploy", {})}
            if "sh" in keys:
                keys["command"] = ["sh", "-c", keys.pop("sh").replace("$", "$$") + "\necho end; exec sleep 600"]
            whole[name] = keys
        pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}, indent=1))

    def up(self, *words, status: int = 0) -> str:
        return self.text("up", "--wait", f"{PATIENCE}s", *words, status=status)

    def output(self, task: str) -> str:
        paths = self.cluster.where.glob(f"a?/containers/*/*/tasks/{task}/sandbox/stdout")
        newest = sorted(paths, key=lambda path: int(path.parts[-5].split(".")[0]))[-1:]  # ids return after `down`
        return " ".join("".join(path.read_text() for path in newest).split())

    def said(self, name: str, ending: str = "end") -> str:
        """What the first copy has printed, when it has come that far."""
        task = self.view(name)["copies"][0]["task"]
        self.until(f"the output of {task}", lambda: self.output(task).endswith(ending))
        return self.output(task).removesuffix("end").strip()

    def inside(self, name: str, line: str) -> list:
        task = self.when(name, lambda view: view["services"][0]["running"])["copies"][0]["task"]
        return self.text("task", "exec", task, "--", "sh", "-c", line).split()

    def when(self, name: str, holds) -> dict:
        """Returns the first view of the service that meets the condition."""
        return self.until(f"a change of {name}", lambda: holds(view := self.view(name)) and view)


@pytest.fixture(scope="module")
def running():
    enter("stacks")
    with ComposeTestbed() as made:
        yield made


@pytest.fixture
def site(running, request, monkeypatch):
    """Each test has a directory, whose name is that of its stack."""
    name = f"t{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / name).mkdir()
    monkeypatch.chdir(WHERE / name)
    running.name = name
    yield running
    running.text("down", "-d", "-p", name)
    assert all(agent.alive() for agent in running.cluster.agents)


def test_the_keys_of_the_process(site):
    entered = site.push("entered", docker=True, Entrypoint=["/entry"])
    pathlib.Path(".env").write_text("PORT=3000\r\nURL=http://h:${PORT}/$$\r\n", encoding="utf-16")
    pathlib.Path("a.env").write_text('A="say \\"$URL\\""\nB=file\n')
    pathlib.Path("labels").write_text("from=file\n")
    pathlib.Path("base.yaml").write_text("services: {base: {working_dir: /data, user: app}}")
    pathlib.Path("compose.override.yaml").write_text("services: {Who_Am.I: {environment: {C: override}}}")
    who = {"extends": {"file": "base.yaml", "service": "base"}, "group_add": ["998"], "env_file": "a.env"}
    labels = {"label_file": "labels", "labels": ["own=1"], "deploy": {"labels": ["of=service"]}}
    site.write(
        {
            "words": {"image": entered, "command": '--listen ":$PORT" --origins=*'},
            "own": {"image": entered, "entrypoint": 'sh -c "echo $$0 end; sleep 600"', "command": "mine"},
            "Who_Am.I": {**who, **labels, "environment": {"B": "own"}, "sh": "id -u; id -G; pwd; echo $A $B $C"},
            "off": {"profiles": ["debug"], "sh": ""},
        }
    )
    assert f"read as the stack {site.name}" in site.up()
    assert site.said("words", "*>") == "<--listen><:3000><--origins=*>"
    assert site.said("own") == "mine"
    found = site.said(f"{site.name}-who-am-i").split(" /data ")
    assert (sorted(found[0].split()), found[1]) == (["1234", "1235", "77", "998"], 'say "http://h:3000/$" own override')
    tasks = json.loads(request(site.cluster.masters[0].host, "GET", "/tasks")[2])["tasks"]
    shown = next(task["labels"] for task in tasks if task["name"].endswith("who-am-i"))
    assert {("from", "file"), ("own", "1"), ("of", "service")} <= {(one["key"], one["value"]) for one in shown}
    site.text("ps", "off", status=1)
    site.up("--profile", "debug", "off")
    assert site.said("off") == ""
    assert site.text("up", "--plan").count(": unchanged") == 3
    pathlib.Path("inspected.yaml").write_text(site.text("inspect", "own"))
    assert f"{site.name}-own: unchanged" in site.text("up", "inspected.yaml", "--plan")


def test_the_keys_that_name_other_files(site):
    for name in "parts", "home":
        pathlib.Path(name).mkdir()
    files = ["near.env", {"path": "raw.env", "format": "raw"}, {"path": "missing.env", "required": False}]
    site.write({"part": {**ALONE, "env_file": files, "environment": ["V=$V"], "sh": "echo $V $NEAR $RAW"}})
    pathlib.Path("compose.yaml").rename("parts/part.yaml")
    pathlib.Path("parts/own.env").write_text("V=included\n")
    pathlib.Path("home/near.env").write_text("NEAR=home\n")
    pathlib.Path("home/raw.env").write_text('RAW="$V"\n')
    include = [{"path": "../parts/part.yaml", "project_directory": "../home", "env_file": "../parts/own.env"}]
    site.write({}, name=site.name, include=include)
    pathlib.Path("top").mkdir()
    pathlib.Path("compose.yaml").rename("top/compose.yaml")
    site.up("top/compose.yaml")
    assert site.said(f"{site.name}-part") == 'included home "$V"'


def test_the_keys_of_the_container(site):
    """A container's init does not count against its limit of processes."""
    groups = (
        "cd /sys/fs/cgroup; cat memory.max */memory.limit_in_bytes cpu.max cpu/cpu.cfs_quota_us pids.max */pids.max"
    )
    status = "grep -E 'CapBnd|NoNewPrivs' /proc/self/status"
    limits = {"resources": {"limits": {"memory": "128m", "cpus": "0.25", "pids": 50}}}
    devices = ["/dev/zero:/dev/own", {"source": "/dev/full", "target": "/dev/long"}]
    cases = {
        "names": ({"hostname": "h", "domainname": "d.example"}, "hostname -f", "h.d.example"),
        "rights": (
            {"cap_drop": ["ALL"], "cap_add": ["NET_ADMIN"], "security_opt": ["no-new-privileges:true"]},
            status,
            "CapBnd: 0000000000001000 NoNewPrivs: 1",
        ),
        "all": ({"privileged": True}, "grep Seccomp: /proc/self/status", "Seccomp: 0"),
        "bounds": (
            {"ulimits": {"nofile": {"soft": 100, "hard": 200}}, "sysctls": {"kernel.msgmax": 4000}, "shm_size": "8m"},
            "ulimit -n; ulimit -Hn; cat /proc/sys/kernel/msgmax; stat -fc %b /dev/shm",
            "100 200 4000 2048",
        ),
        "files": (
            {"read_only": True, "tmpfs": "/t:mode=1770", "devices": devices},
            "touch /x || stat -c %a /t; stat -c %t:%T /dev/own /dev/long",
            "1770 1:5 1:7",
        ),
        "long": ({"deploy": limits}, groups, f"{128 << 20} 25000 51"),
        "short": ({"mem_limit": "64m", "cpus": 0.5, "pids_limit": 40}, groups, f"{64 << 20} 50000 41"),
        "quota": (
            {"mem_limit": "48m", "cpu_quota": 10000, "cpu_period": 50000, "pids_limit": 30},
            groups,
            f"{48 << 20} 20000 31",
        ),
        "none": ({"network_mode": "none"}, "ls /sys/class/net", "lo"),
        "host": ({"network_mode": "host"}, "stat -Lc %i /proc/self/ns/net", str(os.stat("/proc/self/ns/net").st_ino)),
        "hungry": ({"mem_reservation": "16m"}, "x=$(yes | head -c 20000000); echo survived", "survived"),
    }
    site.write({name: {**keys, "sh": script} for name, (keys, script, _) in cases.items()})
    site.up("-p", site.name)
    assert {name: site.said(name).replace(" 100000 ", " ") for name in cases} == {n: c[2] for n, c in cases.items()}


def test_a_copy_holds_what_it_reserves(site):
    """Each takes more than half of a machine."""

    def on(host: str, **deploy) -> dict:
        return {**ALONE, "sh": "", "deploy": {"placement": {"constraints": [f"node.hostname == {host}"]}, **deploy}}

    site.write(
        {
            "cpus": on("a1", resources={"reservations": {"cpus": "5"}}),
            "long": on("a1", resources={"reservations": {"memory": "5g"}}),
            "short": {**on("a2"), "mem_reservation": "5g"},
        }
    )
    site.up()
    for name, lacking in ("cpus", "cpu"), ("long", "mem"), ("short", "mem"):
        site.text("scale", "-d", name, "2")
        row = site.when(name, lambda view: view["services"][0]["trouble"])["services"][0]
        assert row["running"] == 1 and lacking in row["reason"].lower(), row


def test_the_keys_of_starting_and_ending(site):
    script = "trap 'echo got; sleep 1; echo end; exit' USR1; echo ready; while :; do sleep 0.1; done"
    retried = {"restart_policy": {"condition": "on-failure", "max_attempts": 2, "delay": "100ms"}}
    site.write(
        {
            "signal": {"sh": script, "stop_signal": "SIGUSR1", "stop_grace_period": "60s"},
            "done": {"sh": "exit 0", "restart": "on-failure"},
            "again": {"sh": "sleep 1; exit 0", "restart": "always"},
            "never": {"sh": "exit 1", "restart": "no"},
            "twice": {"sh": "exit 1", "deploy": retried},
            "once": {"sh": "echo ran; exit", "deploy": {"mode": "replicated-job"}},
            "placed": {"sh": "", "scale": 2, "deploy": {"placement": {"constraints": ["node.hostname == a2"]}}},
            "apart": {"sh": "", "deploy": {"replicas": 3, "placement": {"max_replicas_per_node": 1}}},
            "each": {"sh": "", "deploy": {"mode": "global"}},
        }
    )
    site.text("up", "-d")
    ends = {"done": ("finished", 1), "never": ("failed", 1), "twice": ("failed", 3), "once": ("finished", 1)}
    for name, (status, attempts) in ends.items():
        copy = site.when(name, lambda view, s=status: [c["status"] for c in view.get("copies", [])] == [s])["copies"][
            0
        ]
        assert len(copy["ends"]) == attempts
    site.when("again", lambda view: len(view["copies"][0].get("ends", [])) > 1)
    for name, hosts in ("placed", ["a2", "a2"]), ("apart", ["a1", "a2"]), ("each", ["a1", "a2"]):
        view = site.when(name, lambda view: view["services"][0]["ready"] == 2)
        assert sorted(copy["host"] for copy in view["copies"] if copy["ready"]) == hosts
    assert "a global service" in site.text("scale", "each", "3", status=1)
    site.when("signal", lambda view: view["services"][0]["ready"])
    site.said("signal", "ready")
    site.text("stop", "signal")
    assert site.said("signal") == "ready got"


def test_a_restart_has_its_delay_and_failures_are_forgotten_after_the_window(site):
    forgiving = {"restart_policy": {"max_attempts": 1, "window": "1s", "delay": "100ms"}}
    site.write(
        {
            "late": {**ALONE, "sh": "exit 1", "deploy": {"restart_policy": {"delay": "30m"}}},
            "again": {**ALONE, "sh": "until test -e /die; do sleep 0.1; done; exit 1", "deploy": forgiving},
        }
    )
    site.text("up", "-d")
    for ends in range(3):
        copy = site.when(
            "again", lambda view, n=ends: view["services"][0]["ready"] and len(view["copies"][0]["ends"]) == n
        )["copies"][0]
        if ends < 2:
            time.sleep(1.5)
            site.text("task", "exec", copy["task"], "touch", "/die", status=None)
    assert site.when("late", lambda view: view["copies"][0]["ends"])["copies"][0]["next_try_ms"] > 600_000


def test_the_keys_of_an_update(site):
    """Each copy notes its start and its end in the machine's file of its service."""
    notes = pathlib.Path.cwd()

    def noted(name: str, lines: int) -> list:
        wait_until(f"{lines} notes of {name}", PATIENCE, lambda: (notes / name).read_text().count("\n") >= lines, 0.1)
        return [line.split() for line in (notes / name).read_text().splitlines()]

    def apply(version: int) -> None:
        def service(name: str, update: dict, then: str = "", **deploy) -> dict:
            script = f"note() {{ echo $1{version} $(date +%s) >>/notes/{name}; }}; trap 'note stop; exit' TERM"
            return {
                **ALONE,
                "volumes": [f"{notes}:/notes"],
                "stop_grace_period": "60s",
                "sh": f"{script}; note start; {then}sleep 600 & wait",
                "deploy": {"update_config": {"monitor": "0s", **update}, **deploy},
            }

        # A new copy is healthy only once both have started.
        both = {
            "test": f"test $$(grep -c start{version} /notes/both) = 2",
            "start_interval": "200ms",
            "start_period": "10m",
        }
        back = {"order": "stop-first", "monitor": "0s"}
        site.write(
            {
                "slow": service("slow", {"order": "stop-first", "delay": "3s"}, replicas=2),
                "both": {**service("both", {"parallelism": 2}, replicas=2), "healthcheck": both},
                "back": service("back", {}, rollback_config=back),
                "dies": service(
                    "dies", {"monitor": "10m", "failure_action": "pause"}, "sleep 7; exit 1; " * (version - 1)
                ),
            }
        )
        site.text("up", "-d")

    apply(1)
    for name, count in ("slow", 2), ("both", 2), ("back", 1), ("dies", 1):
        noted(name, count)
        site.when(name, lambda view, count=count: view["services"][0]["ready"] == count)
    apply(2)
    slow = noted("slow", 5)
    assert [what for what, _ in slow[:3]] == ["start1", "start1", "stop1"]
    first, second = (int(when) for what, when in noted("slow", 6) if what == "stop1")
    assert second - first >= 3
    assert [what for what, _ in noted("both", 6)[2:]] == ["start2", "start2", "stop1", "stop1"]
    noted("back", 3)
    site.when("back", lambda view: view["services"][0]["phase"] == "steady")
    site.text("rollback", "-d", "back")
    assert [what for what, _ in noted("back", 5)[3:]] == ["stop2", "start1"]
    assert site.when("dies", lambda view: view["services"][0]["phase"] == "paused")["services"][0]["version"] == 2


def test_the_timings_of_a_health_check(site):
    """With the default timings, the first two would take longer than the test waits, and the last would pass."""
    count = "echo >>/n; test $$(grep -c '' /n)"
    site.write(
        {
            "starts": {
                **ALONE,
                "sh": "",
                "healthcheck": {"test": f"{count} -gt 26", "start_interval": "100ms", "start_period": "10m"},
            },
            "ends": {
                **ALONE,
                "sh": "",
                "restart": "no",
                "healthcheck": {"test": f"{count} -lt 3", "interval": "100ms", "retries": 8},
            },
            "hangs": {
                **ALONE,
                "sh": "",
                "restart": "no",
                "healthcheck": {"test": "sleep 20", "interval": "100ms", "timeout": "100ms"},
            },
        }
    )
    site.text("up", "-d")
    site.when("starts", lambda view: view["services"][0]["ready"])
    for name, failures in ("ends", 8), ("hangs", 3):
        copy = site.when(name, lambda view: view["copies"][0]["status"] == "failed")["copies"][0]
        assert int(re.search(r"(\d+) health checks in a row failed", copy["ends"][0]["message"])[1]) >= failures


@pytest.mark.parametrize("docker", [False, True])
def test_the_images_health_check_counts_unless_the_file_has_one(site, docker):
    check = {"Test": ["CMD-SHELL", "test -e /ok"], "Interval": SECOND // 5, "Retries": 2, "StartPeriod": 600 * SECOND}
    image = site.push(f"checked{docker:d}", docker=docker, Healthcheck=check)
    own = {"test": ["CMD", "test", "-e", "/data/seed"], "start_interval": "100ms", "timeout": "60s"}
    site.write(
        {
            "slow": {"image": image, "sh": ""},
            "sick": {"image": image, "sh": "", "restart": "no", "healthcheck": {"start_period": "1ms"}},
            "own": {"image": image, "sh": "", "healthcheck": own},
            "off": {"image": image, "sh": "", "healthcheck": {"disable": True}},
        }
    )
    site.text("up", "-d", "-p", site.name)
    for name in "own", "off":
        site.when(name, lambda view: view["services"][0]["ready"])
    view = site.when("sick", lambda view: view["copies"][0]["status"] == "failed")
    assert "health checks in a row failed" in view["copies"][0]["ends"][0]["message"]
    copy = site.when("slow", lambda view: view["services"][0]["running"])["copies"][0]
    assert copy["status"] == "starting"
    site.text("task", "exec", copy["task"], "touch", "/ok")
    assert site.when("slow", lambda view: view["services"][0]["ready"])["copies"][0]["task"] == copy["task"]


def test_the_images_volume_outlasts_updates_and_down(site):
    image = site.push("keeping", Volumes={"/data/": {}, "/tmp/x": {}})
    for version in "1", "2", "3":
        script = f"echo {version} >>/data/seed; touch /tmp/x/y && cat /data/seed"
        common = {"image": image, "read_only": True, "sh": script}
        site.write({"one": common, "many": {**common, "scale": 2}})
        site.up()
        assert site.said("one") == "seed 1 2 3"[: 4 + 2 * int(version)]
        assert site.said("many") == f"seed {version}"
        assert site.view("one")["copies"][0]["failures"] == 0
        if version == "2":
            assert "is preserved" in site.text("down")


def test_mounts_and_who_shares_them(site):
    (WHERE / "host").mkdir(exist_ok=True)
    (WHERE / "host" / "file").write_text("host")
    empty = {"type": "volume", "source": "empty", "target": "/data", "volume": {"nocopy": True}}
    site.write(
        {
            "writer": {"volumes": ["rows:/data:z", "/own"], "sh": "touch /own/mine; cat /data/seed"},
            "copies": {"volumes": ["rows:/rows"], "scale": 2, "sh": ""},
            "taker": {"volumes_from": ["writer"], "sh": "until ls /own/mine; do sleep 0.1; done"},
            "apart": {"volumes": [empty], "scale": 2, "sh": "ls /data"},
            "bound": {"volumes": [f"{WHERE}/host:/h:ro"], "x-host": True, "sh": "touch /h/x || cat /h/file; echo"},
        },
        volumes={"rows": {"driver": "local"}, "empty": {"name": "named", "x-per-copy": True}},
    )
    site.up()
    assert [site.said(name) for name in ("writer", "taker", "apart", "bound")] == ["seed", "/own/mine", "", "host"]
    hosts = {name: {copy["host"] for copy in site.view(name)["copies"]} for name in ("writer", "copies", "apart")}
    assert hosts["copies"] == hosts["writer"] and len(hosts["apart"]) == 2
    shown = site.text("stack", "show")
    assert f"{site.name}_rows" in shown and "named" in shown
    row = next(one for one in json.loads(site.text("stack", "ls", "-o", "json")) if one["name"] == site.name)
    assert (row["services"], row["ready"], row["count"], row["status"]) == (5, 7, 7, "running")


def test_the_long_forms_of_mounts_and_configs_and_the_options_of_volumes(site):
    host = pathlib.Path.cwd()
    (host / "file").write_text("host\n")
    pathlib.Path(".env").write_text('TEXT="variable\\n"')
    volumes = {
        "old": {"external": True, "name": "from-before"},
        "path": {"driver_opts": {"type": "none", "o": "bind", "device": str(host)}},
        "memory": {"driver_opts": {"type": "tmpfs", "device": "tmpfs", "o": "size=2m,uid=7"}},
    }
    mounts = [
        {
            "type": "bind",
            "source": str(host),
            "target": "/bound",
            "read_only": True,
            "bind": {"propagation": "rprivate"},
        },
        {"type": "tmpfs", "target": "/long", "tmpfs": {"size": "1m", "mode": 0o1750}},
        *(f"{name}:/{name}" for name in volumes),
    ]
    configs = {"own": {"environment": "TEXT"}, "outer": {"external": True, "name": "set-before"}}
    uses = ["outer", {"source": "own", "target": "/etc/own", "uid": "7", "gid": "8", "mode": 0o440}]
    looks = {
        "touch /bound/x || cat /bound/file": "host",
        "stat -fc '%T %b' /long; stat -c %a /long": "tmpfs 256 1750",
        "cat /old/row /path/file": "row host",
        "stat -fc '%T %b' /memory; stat -c %u /memory": "tmpfs 512 7",
        "cat /outer /etc/own; stat -c %u:%g:%a /etc/own": "host variable 7:8:440",
    }
    site.text("secret", "set", "--config", "set-before", "file")
    reader = {**ALONE, "volumes": mounts, "configs": uses, "sh": "\n".join(looks)}
    site.write({"reader": reader}, volumes=volumes, configs=configs)
    assert "external volume from-before does not exist" in site.up(status=1)
    site.text("run", "--image", site.box, "-v", "from-before:/v", "echo row >/v/row")
    site.up()
    assert site.said("reader") == " ".join(looks.values())


def test_the_long_form_of_ports_and_a_dependency_that_is_not_required(site):
    first, second = (agent.host for agent in site.cluster.agents)
    ports = [
        {"target": 8000, "published": "8090", "host_ip": second},
        {"target": 53, "published": "5353", "protocol": "udp"},
        {"target": 8000, "published": "31090", "mode": "host"},
    ]
    needs = {
        "failing": {"condition": "service_completed_successfully", "required": False},
        "other": {"condition": "service_started"},
    }
    placed = {"placement": {"constraints": ["node.hostname == a1"]}}
    web = {"ports": ports, "depends_on": needs, "deploy": placed, "sh": "httpd -p 8000 -h /data"}
    site.write({"web": web, "failing": {**ALONE, "sh": "exit 1"}, "other": {**ALONE, "sh": ""}})
    site.text("up", "-d")
    site.when("web", lambda view: view["services"][0]["ready"])
    for host, port in (second, 8090), (first, 31090):
        assert wait_until(f"port {port}", PATIENCE, lambda at=(host, port): fetch(*at, "/seed"), 0.2) == b"seed\n"
    for host, port in (first, 8090), (first, 5353):
        with pytest.raises(ConnectionRefusedError):
            fetch(host, port)
    assert [row["public_ports"] for row in site.view("web")["services"]] == [[f"{second}:8090:8000", "5353:53/udp"]]
    with socket.socket(type=socket.SOCK_DGRAM) as sock:

        def arrives() -> bool:
            """Nothing listens at that port of the copy, so its kernel counts the datagram under NoPorts."""
            sock.sendto(b"x", (first, 5353))
            return site.inside("web", "grep '^Udp: [0-9]' /proc/net/snmp")[2] != "0"

        wait_until("a datagram", PATIENCE, arrives, 0.2)
    assert "failing:done,other:started" in site.text("stack", "show")


def test_one_run_names_each_service_that_the_masters_refuse(site):
    site.write(
        {"low": {"ports": ["22:22"]}, "fine": {}, "lacking": {"secrets": ["s"]}}, secrets={"s": {"external": True}}
    )
    said = site.up(status=1)
    assert "Port 22 is not in the cluster's" in said and "secret or config s not found" in said
    assert "nothing was changed" in said
    site.text("ps", "fine", status=1)


def test_a_plain_file_becomes_a_stack_only_when_it_is_taken_over_and_keeps_its_volume(site):
    database = {"volumes": ["taken:/data"], "sh": "echo row >>/data/seed; cat /data/seed"}
    site.write({"store": database}, volumes={"taken": None})
    plan = site.text("up", "--plan")
    assert plan.startswith("compose.yaml is read as a plain file") and "volume names are shared" in plan
    pathlib.Path("compose.override.yaml").write_text("services: {}\n")
    said = site.up()
    assert "read as a plain file, not a stack" in said
    assert "compose.override.yaml: this override file is ignored" in said
    assert site.said("store") == "seed row"
    pathlib.Path("compose.override.yaml").unlink()
    site.write({"store": {**database, "hostname": "h"}}, volumes={"taken": None})
    assert "its service store still exists" in site.up(status=1)
    assert "the name and contents of volume" in site.up("--take-over")
    assert site.view("store")["services"][0]["name"] == f"{site.name}-store"
    assert site.said("store") == "seed row row"
    assert site.text("task", "exec", "store", "--", "cat", "/data/seed").split() == ["seed", "row", "row"]
    pathlib.Path("value").write_text("v")
    site.text("secret", "set", f"{site.name}_pw", "value")
    assert f"did you mean {site.name}_pw?" in site.text("secret", "set", "pw", "value")
    site.text("down")
    site.write({"store": database}, volumes={"taken": None})
    assert "read as the stack" in site.up()
    assert site.said("store") == "seed row row row"


def test_the_commands_for_tasks_take_the_name_that_the_file_has(site, tmp_path, monkeypatch):
    key = f"db{site.name}"  # No other stack has it.
    database = {**ALONE, "environment": ["WHO=db"], "sh": "echo hello"}
    site.write({key: database, "php8.1": {**ALONE, "sh": "echo dotted"}})
    site.up("-p", site.name)
    assert site.said(key) == "hello"
    whole = site.view(key)["copies"][0]["task"]
    copy, suffix = f"{key}.1", whole.removeprefix(f"{site.name}-{key}")

    def shown(*words) -> str:
        return json.loads(site.text("task", "show", "-o", "json", *words))["id"]

    assert site.text("task", "exec", copy, "--", "sh", "-c", "echo $WHO") == "db\n"
    assert shown(copy) == shown(key + suffix) == whole
    assert shown("php8.1") == shown("php8.1.1") == site.view("php8.1")["copies"][0]["task"]
    assert site.said("php8.1") == "dotted" and "dotted" in site.text("logs", "php8.1.1")
    assert f"task {site.name}-{key}.2 not found" in site.text("task", "exec", f"{key}.2", "true", status=1)

    monkeypatch.chdir(tmp_path)
    assert shown(copy) == whole and "hello" in site.text("task", "logs", copy)
    assert "processes" in site.text("task", "stats", copy)
    assert f"--task {whole}\n" in site.text("task", "history", copy)
    for words in ("exec", copy, "true"), ("attach", copy), ("kill", key + suffix):
        assert f"use {site.name}-{key}" in site.text("task", *words, status=1)
    assert "stack other has no service" in site.text("task", "show", "-p", "other", copy, status=1)
    assert "hello" in site.text("task", "logs", "--project-name", site.name, copy)
    assert f"--task {whole}\n" in site.text("task", "history", "-p", site.name, copy)
    assert site.text("task", "exec", "-p", site.name, copy, "echo", "-p") == "-p\n"
    assert f"did you mean {whole}?" in site.text("task", "kill", "-p", site.name, copy, status=1)
    site.text("task", "kill", "-p", site.name, key + suffix)
    site.when(f"{site.name}-{key}", lambda view: view["copies"][0].get("task", whole) != whole)


def test_a_volume_remembers_that_its_file_was_plain(site):
    site.write({"left": {"volumes": ["left:/data"], "sh": ""}}, volumes={"left": None})
    site.up()
    site.text("down")
    assert "its volume left still exists" in site.up("-p", site.name, status=1)


def test_two_stacks_of_one_file_have_their_own_services_and_volumes(site):
    both = site.name, f"{site.name}_b"
    database = {"volumes": ["v:/v"], "environment": ["N=$COMPOSE_PROJECT_NAME"], "sh": "echo $N >>/v/n; cat /v/n"}
    site.write({"db": database, "extra": {"sh": ""}}, volumes={"v": None})
    for name in both:
        site.up("-p", name)
    assert [site.said(f"{name}-db".replace("_", "-")) for name in both] == list(both)
    assert site.text("logs", "db.1").count(f"{both[0]}\n") == 1
    site.write({"db": database}, volumes={"v": None})
    assert "extra is no longer defined in the file" in site.up()
    assert f"{site.name}-extra: removed" in site.up("--remove-orphans")
    os.chdir(WHERE)
    assert "db exists in multiple stacks" in site.text("ps", "db", status=1)
    assert site.text("down", "-p", both[1]).count(": removed") == 2
    assert site.view("db")["services"][0]["stack"] == both[0]


def test_pull_policy_always_takes_a_new_build(site):
    site.write({"moving": {"image": site.push("moving", Env=["B=1"]), "pull_policy": "always", "sh": "echo $B"}})
    site.up()
    site.push("moving", Env=["B=2"])
    site.up()
    assert site.said("moving") == "2"


def test_credentials_that_were_saved_as_utf_16_open_a_registry(site):
    private = FakeRegistry("ada:secret")
    private.push("closed", "closed")
    login = {"auths": {private.address: {"auth": private.authorization}}}
    pathlib.Path("login.json").write_text(json.dumps(login), encoding="utf-16")
    app = {**ALONE, "image": f"{private.address}/closed", "x-pull-secret": "login", "sh": "cat /build"}
    site.write({"app": app}, secrets={"login": {"file": "login.json"}})
    site.up()
    private.close()
    assert site.said("app") == "closed"


def test_up_waits_for_a_copy_that_fails_its_first_checks(site):
    """For any other trouble it waits only 10 s."""
    check = {"test": "test -e /ok", "interval": "3s", "retries": 100}
    site.write({"late": {**ALONE, "sh": "sleep 16; touch /ok", "healthcheck": check}})
    assert "1 of 1 copies are up" in site.text("up", "-p", site.name)


def test_up_tells_of_each_pull_while_it_goes_on(site):
    """The registry holds each image back until `up` has spoken of it."""
    told = {"job": threading.Event(), "server": threading.Event()}

    def hold(path: str) -> None:
        if "/blobs/" in path:
            told[path.split("/")[2]].wait(PATIENCE)

    after = {"first": {"condition": "service_completed_successfully"}}
    first = {**ALONE, "image": site.push("job"), "sh": "exit 0"}
    site.write({"first": first, "second": {**ALONE, "image": site.push("server"), "sh": "", "depends_on": after}})
    site.registry.before = hold
    said = []
    variables = {**os.environ, "CONCLAVE_MASTERS": site.cluster.http}
    with subprocess.Popen([BINARY, "up"], env=variables, stdout=subprocess.PIPE, text=True) as up:
        for line in up.stdout:
            said.append(line)
            for name, event in told.items():
                if f"Pulling the image {site.registry.address}/{name}" in line:
                    event.set()
    site.registry.before = lambda path: None
    assert up.returncode == 0 and all(event.is_set() for event in told.values()), said
    assert any(f"waits for {site.name}-first to finish" in line for line in said), said
