# SPDX-License-Identifier: Apache-2.0
"""Stacks on two agents: what each key does in a running container, and how the commands treat a stack.
tests/unit/test_stack.c has the reading of files. Networks, secrets and order have tests of their own."""

import json
import os
import pathlib

import pytest
from apart import enter, needs_root
from cluster import Cluster, request, wait_until
from fake_registry import FakeRegistry
from images import entry, link
from rig import PATIENCE, WHERE

pytestmark = needs_root

APPLETS = "echo", "hostname", "ls", "stat", "test", "touch", "tr", "df", "head", "yes", "rm"
ENTRYPOINT = b'#!/bin/sh\nprintf "<%s>" "$@"; echo; case $1 in -*) exec sleep 600;; esac; exec "$@"\n'
QUICK = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
SECOND = 10**9


class Site:
    def __init__(self):
        self.registry = FakeRegistry()
        self.cluster = Cluster(WHERE / "c", masters=1, agents=2)
        self.box = self.image("box")

    def image(self, name: str, **config) -> str:
        files = *(link(f"bin/{one}", "busybox") for one in APPLETS), entry("data/seed", b"seed\n")
        self.registry.push(name, name, *files, entry("entry", ENTRYPOINT, mode=0o755), **config)
        return f"{self.registry.address}/{name}"

    def typed(self, *words, status: int = 0) -> str:
        done = self.cluster.conclave(*words, timeout=3 * PATIENCE, status=status)
        return done.stdout + done.stderr

    def write(self, services: dict, **top) -> None:
        """Writes compose.yaml. A service's `sh` is a script, after which it sleeps."""
        whole = {}
        for name, service in services.items():
            keys = {"image": self.box, "stop_grace_period": "0s", **service}
            keys["deploy"] = {**QUICK, **keys.get("deploy", {})}
            if "sh" in keys:
                keys["command"] = ["sh", "-c", keys.pop("sh").replace("$", "$$") + "\necho end; exec sleep 600"]
            whole[name] = keys
        pathlib.Path("compose.yaml").write_text(json.dumps({"services": whole, **top}, indent=1))

    def up(self, *words, status: int = 0) -> str:
        return self.typed("up", "--wait", f"{PATIENCE}s", *words, status=status)

    def view(self, name: str) -> dict:
        return json.loads(self.cluster.conclave("ps", name, "-o", "json", status=0).stdout)

    def output(self, task: str) -> str:
        paths = self.cluster.where.glob(f"a?/containers/*/*/tasks/{task}/sandbox/stdout")
        newest = sorted(paths, key=lambda path: int(path.parts[-5].split(".")[0]))[-1:]  # ids return after `down`
        return " ".join("".join(path.read_text() for path in newest).split())

    def said(self, name: str, ending: str = "end") -> str:
        """What the first copy has printed, when it has come that far."""
        task = self.view(name)["copies"][0]["task"]
        wait_until(f"the output of {task}", PATIENCE, lambda: self.output(task).endswith(ending), 0.1)
        return self.output(task).removesuffix("end").strip()

    def until(self, name: str, holds) -> dict:
        return wait_until(f"a change of {name}", PATIENCE, lambda: holds(view := self.view(name)) and view, 0.2)


@pytest.fixture(scope="module")
def running():
    enter("stacks")
    os.environ["no_proxy"] = "*"
    made = Site()
    try:
        made.cluster.start()
        made.cluster.ready(PATIENCE)
        yield made
    finally:
        print(made.cluster.tails())
        made.cluster.stop()
        made.registry.close()


@pytest.fixture
def site(running, request, monkeypatch):
    """Each test has a directory, whose name is that of its stack."""
    name = f"t{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / name).mkdir()
    monkeypatch.chdir(WHERE / name)
    running.name = name
    yield running
    running.typed("down", "-d", "-p", name)


def test_the_keys_of_the_process(site):
    entered = site.image("entered", docker=True, Entrypoint=["/entry"])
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
    site.typed("ps", "off", status=1)
    site.up("--profile", "debug", "off")
    assert site.said("off") == ""
    assert site.typed("up", "--plan").count(": unchanged") == 3
    pathlib.Path("inspected.yaml").write_text(site.typed("inspect", "own"))
    assert f"{site.name}-own: unchanged" in site.typed("up", "inspected.yaml", "--plan")


def test_the_keys_of_the_container(site):
    """A container's init does not count against its limit of processes."""
    groups = (
        "cd /sys/fs/cgroup; cat memory.max */memory.limit_in_bytes cpu.max cpu/cpu.cfs_quota_us pids.max */pids.max"
    )
    status = "grep -E 'CapBnd|NoNewPrivs' /proc/self/status"
    limits = {"resources": {"limits": {"memory": "128m", "cpus": "0.25", "pids": 50}}}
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
            {"read_only": True, "tmpfs": "/t:mode=1770", "devices": ["/dev/zero:/dev/own"]},
            "touch /x || stat -c %a /t; stat -c %t:%T /dev/own",
            "1770 1:5",
        ),
        "long": ({"deploy": limits}, groups, f"{128 << 20} 25000 51"),
        "short": ({"mem_limit": "64m", "cpus": 0.5, "pids_limit": 40}, groups, f"{64 << 20} 50000 41"),
        "quota": (
            {"mem_limit": "48m", "cpu_quota": 10000, "cpu_period": 50000, "pids_limit": 30},
            groups,
            f"{48 << 20} 20000 31",
        ),
        "hungry": ({"mem_reservation": "16m"}, "x=$(yes | head -c 20000000); echo survived", "survived"),
    }
    site.write({name: {**keys, "sh": script} for name, (keys, script, _) in cases.items()})
    site.up("-p", site.name)
    assert {name: site.said(name).replace(" 100000 ", " ") for name in cases} == {n: c[2] for n, c in cases.items()}


def test_the_keys_of_starting_and_ending(site):
    script = "trap 'echo got; sleep 1; echo end; exit' USR1; echo ready; while :; do sleep 0.1; done"
    retried = {"restart_policy": {"condition": "on-failure", "max_attempts": 2, "delay": "100ms"}}
    site.write(
        {
            "signal": {"sh": script, "stop_signal": "SIGUSR1", "stop_grace_period": "60s"},
            "done": {"sh": "exit 0"},
            "again": {"sh": "sleep 1; exit 0", "restart": "always"},
            "never": {"sh": "exit 1", "restart": "no"},
            "twice": {"sh": "exit 1", "deploy": retried},
            "once": {"sh": "echo ran; exit", "deploy": {"mode": "replicated-job"}},
            "placed": {"sh": "", "scale": 2, "deploy": {"placement": {"constraints": ["node.hostname == a2"]}}},
            "apart": {"sh": "", "deploy": {"replicas": 3, "placement": {"max_replicas_per_node": 1}}},
            "each": {"sh": "", "deploy": {"mode": "global"}},
        }
    )
    site.typed("up", "-d")
    ends = {"done": ("finished", 1), "never": ("failed", 1), "twice": ("failed", 3), "once": ("finished", 1)}
    for name, (status, attempts) in ends.items():
        copy = site.until(name, lambda view, s=status: [c["status"] for c in view.get("copies", [])] == [s])["copies"][
            0
        ]
        assert len(copy["ends"]) == attempts
    site.until("again", lambda view: len(view["copies"][0].get("ends", [])) > 1)
    for name, hosts in ("placed", ["a2", "a2"]), ("apart", ["a1", "a2"]), ("each", ["a1", "a2"]):
        view = site.until(name, lambda view: view["services"][0]["ready"] == 2)
        assert sorted(copy["host"] for copy in view["copies"] if copy["ready"]) == hosts
    assert "is global" in site.typed("scale", "each", "3", status=1)
    site.until("signal", lambda view: view["services"][0]["ready"])
    site.said("signal", "ready")
    site.typed("stop", "signal")
    assert site.said("signal") == "ready got"


@pytest.mark.parametrize("docker", [False, True])
def test_the_images_health_check_counts_unless_the_file_has_one(site, docker):
    check = {"Test": ["CMD-SHELL", "test -e /ok"], "Interval": SECOND // 5, "Retries": 2, "StartPeriod": 600 * SECOND}
    image = site.image(f"checked{docker:d}", docker=docker, Healthcheck=check)
    own = {"test": ["CMD", "test", "-e", "/data/seed"], "start_interval": "100ms", "timeout": "60s"}
    site.write(
        {
            "slow": {"image": image, "sh": ""},
            "sick": {"image": image, "sh": "", "restart": "no", "healthcheck": {"start_period": "1ms"}},
            "own": {"image": image, "sh": "", "healthcheck": own},
            "off": {"image": image, "sh": "", "healthcheck": {"disable": True}},
        }
    )
    site.typed("up", "-d", "-p", site.name)
    for name in "own", "off":
        site.until(name, lambda view: view["services"][0]["ready"])
    view = site.until("sick", lambda view: view["copies"][0]["status"] == "failed")
    assert "health checks in a row failed" in view["copies"][0]["ends"][0]["message"]
    copy = site.until("slow", lambda view: view["services"][0]["running"])["copies"][0]
    assert copy["status"] == "starting"
    site.typed("task", "exec", copy["task"], "touch", "/ok")
    assert site.until("slow", lambda view: view["services"][0]["ready"])["copies"][0]["task"] == copy["task"]


def test_the_images_volume_outlasts_updates_and_down(site):
    image = site.image("keeping", Volumes={"/data/": {}, "/tmp/x": {}})
    for version in "1", "2", "3":
        script = f"echo {version} >>/data/seed; touch /tmp/x/y && cat /data/seed"
        common = {"image": image, "read_only": True, "sh": script}
        site.write({"one": common, "many": {**common, "scale": 2}})
        site.up()
        assert site.said("one") == "seed 1 2 3"[: 4 + 2 * int(version)]
        assert site.said("many") == f"seed {version}"
        assert site.view("one")["copies"][0]["failures"] == 0
        if version == "2":
            assert "stays" in site.typed("down")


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
    shown = site.typed("stack", "show")
    assert f"{site.name}_rows" in shown and "named" in shown
    row = next(one for one in json.loads(site.typed("stack", "ls", "-o", "json")) if one["name"] == site.name)
    assert (row["services"], row["ready"], row["count"], row["status"]) == (5, 7, 7, "running")


def test_a_plain_file_becomes_a_stack_only_when_it_is_taken_over_and_keeps_its_volume(site):
    database = {"volumes": ["taken:/data"], "sh": "echo row >>/data/seed; cat /data/seed"}
    site.write({"store": database}, volumes={"taken": None})
    plan = site.typed("up", "--plan")
    assert plan.startswith("compose.yaml is read as a plain file") and "a volume's name is shared" in plan
    site.up()
    assert site.said("store") == "seed row"
    site.write({"store": {**database, "hostname": "h"}}, volumes={"taken": None})
    assert "its service store exists" in site.up(status=1)
    assert "keeps its name" in site.up("--take-over")
    assert site.view("store")["services"][0]["name"] == f"{site.name}-store"
    assert site.said("store") == "seed row row"
    site.typed("down")
    site.write({"store": database}, volumes={"taken": None})
    assert "read as the stack" in site.up()
    assert site.said("store") == "seed row row row"


def test_a_volume_remembers_that_its_file_was_plain(site):
    site.write({"left": {"volumes": ["left:/data"], "sh": ""}}, volumes={"left": None})
    site.up()
    site.typed("down")
    assert "its volume left exists" in site.up("-p", site.name, status=1)


def test_two_stacks_of_one_file_have_their_own_services_and_volumes(site):
    both = site.name, f"{site.name}_b"
    database = {"volumes": ["v:/v"], "environment": ["N=$COMPOSE_PROJECT_NAME"], "sh": "echo $N >>/v/n; cat /v/n"}
    site.write({"db": database, "extra": {"sh": ""}}, volumes={"v": None})
    for name in both:
        site.up("-p", name)
    assert [site.said(f"{name}-db".replace("_", "-")) for name in both] == list(both)
    assert site.typed("logs", "db.1").count(f"{both[0]}\n") == 1
    site.write({"db": database}, volumes={"v": None})
    assert "extra is not in the file any more" in site.up()
    assert f"{site.name}-extra: removed" in site.up("--remove-orphans")
    os.chdir(WHERE)
    assert "several stacks have a db" in site.typed("ps", "db", status=1)
    assert site.typed("down", "-p", both[1]).count(": removed") == 2
    assert site.view("db")["services"][0]["stack"] == both[0]


def test_pull_policy_always_takes_a_new_build_and_up_tells_the_progress(site):
    site.write({"moving": {"image": site.image("moving", Env=["B=1"]), "pull_policy": "always", "sh": "echo $B"}})
    site.up()
    site.image("moving", Env=["B=2"])
    site.up()
    assert site.said("moving") == "2"
    site.write({"late": {"sh": "sleep 3; touch /ok", "healthcheck": {"test": "test -e /ok", "start_interval": "1s"}}})
    assert "has not passed its health check yet" in site.typed("up")
