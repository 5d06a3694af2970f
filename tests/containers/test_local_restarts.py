# SPDX-License-Identifier: Apache-2.0
"""Without a leader, an agent restarts a crashed copy as the same task, unless the copy must wait for the masters."""

import pathlib
import re
import signal

import pytest
from apart import enter, needs_root
from rig import PATIENCE, WHERE
from stack_hosts import fetch
from testbed import Testbed

pytestmark = needs_root

SECRET = "opensesame4711"
AWAIT_CRASH = "cd $MESOS_SANDBOX; until [ -e crash ]; do sleep 0.1; done; read status <crash; rm crash; exit $status"
QUICK = {"condition": "any", "delay": "100ms"}
ON_FAILURE = QUICK | {"condition": "on-failure"}
CHECK = {"test": "test -e /tmp/ready", "interval": "200ms", "timeout": "60s", "retries": 1000}
NEVER_RESTARTED = "once", "exclusive", "shared", "unready", "step", "done", "host"


def service(first: str = "echo run", policy: dict = QUICK, **keys) -> dict:
    line = f"{first}; {AWAIT_CRASH}".replace("$", "$$")
    deploy = {"update_config": {"monitor": "0s"}, "restart_policy": policy}
    return {"image": "IMAGE", "command": ["sh", "-c", line], "x-drain": "0s", "deploy": deploy} | keys


def alone(*arguments, **keys) -> dict:
    return service(*arguments, network_mode="none", **keys)


class Site(Testbed):
    """Observes copies through the agent's files, because the master is down."""

    def directory(self, name: str) -> pathlib.Path:
        def found() -> list:
            return list(self.agents[0].dir.glob(f"containers/*/*/tasks/{name}.*"))

        return min(self.until(f"a task of {name}", found), key=lambda path: path.name)

    def output(self, name: str) -> list:
        path = self.directory(name) / "sandbox/stdout"
        return path.read_text().splitlines() if path.exists() else []

    def record(self, name: str) -> pathlib.Path:
        return self.directory(name).parents[1] / "restart"

    def await_runs(self, name: str, count: int) -> None:
        self.until(f"run {count} of {name}", lambda: len(self.output(name)) >= count)

    def crash(self, name: str, status: int = 3) -> None:
        sandbox = self.directory(name) / "sandbox"
        (sandbox / "next").write_text(f"{status}\n")
        (sandbox / "next").rename(sandbox / "crash")

    def has_ended(self, name: str) -> bool:
        pattern = rf"task={self.directory(name).name} \S+ state=TASK_(FAILED|FINISHED)"
        return re.search(pattern, self.agents[0].log.read_text()) is not None

    def await_end(self, name: str, runs: int) -> None:
        self.until(f"the end of {name}", lambda: self.has_ended(name))
        assert len(self.output(name)) == runs, name

    def await_copy(self, name: str, **wanted) -> dict:
        def found() -> list:
            return [copy for copy in self.view(name).get("copies", []) if wanted.items() <= copy.items()]

        return self.until(f"a copy of {name} with {wanted}", found)[0]

    def is_published(self) -> bool:
        try:
            return bool(fetch(self.agents[0].host, 8080, "/"))
        except ConnectionError:
            return False

    def restarts(self, name: str) -> int:
        metrics = self.api("GET", "/metrics/services", status=200).body.decode()
        return int(re.findall(rf'conclave_service_restarts_total{{service="{name}"}} (\d+)', metrics)[0])


@pytest.fixture
def site():
    enter("local_restarts")
    with Site(WHERE / "c", images=True) as made:
        yield made


def deploy(site: Site) -> None:
    (WHERE / "nas").mkdir()
    site.text("secret", "set", "key", stdin=SECRET)
    till = "echo run >>/data/index.html; httpd -p 8000 -h /data; ls /tmp/ready 2>&-; touch /tmp/ready; hostname -i"
    services = {
        "till": service(till, ports=["8080:8000"], volumes=["sales:/data"], healthcheck=CHECK),
        "client": service("until wget -qO /dev/null http://till:8000; do sleep 0.1; done; echo run"),
        "secret": alone("echo $(wc -c </run/secrets/key)", secrets=["key"]),
        "limited": alone(policy=QUICK | {"max_attempts": 1}),
        "patient": alone(policy=QUICK | {"delay": "1h"}),
        "rebooted": alone(),
        "once": alone(policy={"condition": "none"}),
        "done": alone(policy=ON_FAILURE),
        "exclusive": alone(**{"x-exclusive": True}),
        "shared": alone(volumes=[f"{WHERE}/nas:/nas"], **{"x-shared-paths": [f"{WHERE}/nas"]}),
        "unready": alone(healthcheck=CHECK),
        "step": alone("touch /tmp/ready; echo run", policy=ON_FAILURE, healthcheck=CHECK),
        "late": alone("touch /tmp/ready; echo run", policy=ON_FAILURE, healthcheck=CHECK),
        "host": service(),
        "guest": service(network_mode="service:host"),
    }
    top = {"volumes": {"sales": {}}, "secrets": {"key": {"external": True}}}
    site.up("s", {"services": services, **top}, "-d")
    site.text("run", "-d", "--name", "plain", "--set", "deploy.restart_policy.delay=100ms", f"echo run; {AWAIT_CRASH}")
    for key in services:
        site.await_runs(f"s-{key}", 1)
    for name in ["plain"] + [f"s-{key}" for key in services if key not in ("once", "exclusive", "shared", "unready")]:
        site.until(f"the policy of {name}", site.record(name).exists)
    site.until("the published port", site.is_published)


def test_copies_restart_without_a_leader(site):
    deploy(site)
    master, agent = site.masters[0], site.agents[0]

    # A frozen master keeps its link open, as after a power cut.
    master.kill(signal.SIGSTOP)
    for key in "till", "secret", "limited", "patient", *NEVER_RESTARTED:
        site.crash(f"s-{key}", 0 if key == "done" else 3)
    site.crash("plain")
    for name in "s-till", "s-secret", "s-limited", "plain":
        site.await_runs(name, 2)
    master.kill()
    master.reap()
    for key in NEVER_RESTARTED:
        site.await_end(f"s-{key}", runs=1)
    assert len(set(site.output("s-till"))) == 1, "the address stays, and the writable layer is new"
    assert site.output("s-secret") == [str(len(SECRET))] * 2
    assert fetch(agent.host, 8080, "/").split() == [b"run"] * 2
    for path in agent.dir.glob("containers/**/*"):
        assert not path.is_file() or SECRET.encode() not in path.read_bytes(), path

    # The next run must not follow a link that the previous one has left in its sandbox.
    sandbox = site.directory("plain") / "sandbox"
    (sandbox / ".tmp").rename(sandbox / "old")
    (sandbox / ".tmp").symlink_to(WHERE / "nas")
    for name in "s-limited", "s-client", "plain":
        site.crash(name)
    site.await_end("s-limited", runs=2)
    site.await_runs("s-client", 2)
    site.await_runs("plain", 3)
    assert not (sandbox / ".tmp").is_symlink()

    agent.kill()
    agent.reap()
    record = site.record("s-rebooted")
    record.write_text("another-boot " + record.read_text().split(maxsplit=1)[1])
    for key in "till", "secret", "rebooted", "late":
        site.crash(f"s-{key}")
        site.until(f"the exit of {key}", site.record(f"s-{key}").with_name("exit").exists)
    agent.start()
    site.await_runs("s-till", 3)
    site.await_end("s-secret", runs=2)
    site.await_end("s-rebooted", runs=1)
    site.await_end("s-late", runs=1)
    assert fetch(agent.host, 8080, "/").split() == [b"run"] * 3
    assert not site.has_ended("s-patient")

    master.start()
    site.cluster.ready(PATIENCE)
    site.await_copy("s-till", task="s-till.1.1", ready=True, failures=2)
    site.await_copy("plain", task="plain.1.1", ready=True, failures=2)
    site.await_copy("s-limited", status="failed")
    waiting = site.await_copy("s-patient", status="restarting")
    assert waiting["ends"][0]["message"] == "Command exited with status 3"
    assert [site.restarts(name) for name in ("s-till", "s-limited", "s-patient")] == [2, 1, 1]

    # With a leader, the masters replace a crashed copy.
    site.crash("plain")
    site.await_copy("plain", task="plain.1.2", ready=True, failures=3)
    assert len(site.output("plain")) == 3
