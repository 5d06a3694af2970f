# SPDX-License-Identifier: Apache-2.0
"""Unmodified PySpark runs on three hosts with TLS and users. Needs root. The arguments are pytest's."""

import os
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import time

import enclosed
import pytest
from cluster import TOP
from data_teams import example
from spark_image import spark_image
from spark_site import NEWEST, OLDEST, PATIENCE, UNSUPPORTED, Site, install
from testbed import installed, until

SUMS = [sum(n * n for n in range(digit, 60_000, 10)) for digit in range(10)]
ONE = {"spark.executor.instances": 1}
DYNAMIC = {"spark.dynamicAllocation.enabled": "true", "spark.dynamicAllocation.executorIdleTimeout": "10s"}


@pytest.fixture(scope="module")
def cluster():
    where = TOP / "build" / "spark-run"
    shutil.rmtree(where, ignore_errors=True)
    with Site(where) as site:
        for team in "red", "blue":
            site.log_in(team, f"run {team} as spark")
        yield site


@pytest.fixture
def site(cluster):
    yield cluster
    cluster.clean_up()


def machine_of(site, executor):
    name = site.get(f"batches/{executor}/tasks/1")["machine"]
    return next(machine for machine in site.machines if name in (machine.name, machine.host))


def working(app):
    """The executors that have finished a task."""
    return set(re.findall(r"Finished task .* \(executor (\d+)\)", app.log()))


def kill_leader(site):
    """The old leader stays down."""
    old = next(machine for machine in site.machines if site.leader().startswith(f"{machine.host}:"))
    old.stop("master")
    assert not site.leader().startswith(f"{old.host}:")
    return old


@pytest.mark.parametrize("version", [OLDEST, NEWEST])
def test_a_shuffle_survives_a_killed_leader_a_drain_and_a_power_cut(site, version):
    # With one failure allowed, a task that Spark blames for a fault of the cluster fails the job.
    limits = {"spark.dynamicAllocation.maxExecutors": 3, "spark.task.maxFailures": 1}
    # A task that fetches from the dead host would otherwise keep its executor busy for two more minutes.
    app = site.application("red", DYNAMIC | limits | {"spark.shuffle.io.connectionTimeout": "30s"}, version)
    assert app.batches() == []

    job = app.begin("shuffle")
    app.await_executors("map", 1)
    old_leader = kill_leader(site)
    app.await_executors("map", 3)
    app.open("map.open")
    app.await_executors("reduce", 3)

    drained = machine_of(site, app.attempts("reduce")[0][1])
    leaving = [(task, executor) for task, executor in app.attempts("reduce") if machine_of(site, executor) is drained]
    site.must("agent", "drain", drained.host)
    for task, executor in leaving:
        app.until("the decommissioning", lambda executor=executor: f"Decommissioning executor {executor}," in app.log())
        app.open(f"reduce.open-{task}")
    app.until("the drained executors exit", lambda: all(app.states()[one] == "succeeded" for _, one in leaving))
    app.await_executors("reduce", 3 + len(leaving))
    app.open("reduce.open")
    assert app.result(job) == SUMS
    assert len(app.attempts("map")) == 6, "shuffle blocks were computed again instead of being migrated"
    site.must("agent", "undrain", drained.host)
    old_leader.start("master")
    site.hosts.await_members()

    job = app.begin("shuffle")
    app.await_executors("map", 3)
    app.open("map.open")
    app.await_executors("reduce", 3)
    cut = machine_of(site, app.attempts("reduce")[0][1])
    lost = {executor for _, executor in app.attempts("reduce") if machine_of(site, executor) is cut}
    began = time.monotonic()
    cut.power_cut()
    app.until("Spark learns of the loss", lambda: all(f"Lost executor {one} " in app.log() for one in lost))
    print(f"Spark {version}: the executors were reported lost {time.monotonic() - began:.0f} s after the power cut")
    app.open("reduce.open")
    assert app.result(job) == SUMS

    app.until("no executor is left", lambda: not app.batches("active"))
    app.stop()
    assert {number: state for number, state in app.states().items() if state != "succeeded"} == dict.fromkeys(
        lost, "failed"
    )


def test_two_teams_converge_to_their_weights(site):
    site.must("role", "set", "red", "--weight", "1")
    site.must("role", "set", "blue", "--weight", "2")
    red = site.application("red", DYNAMIC | {"spark.task.maxFailures": 1}, OLDEST)
    blue = site.application("blue", DYNAMIC | {"spark.task.maxFailures": 1}, NEWEST)
    red.begin("busy")
    red.until("red uses the whole pool", lambda: len(working(red)) == 6)
    assert blue.batches() == []

    began = time.monotonic()
    blue.begin("busy")
    blue.until("the shares are 2 to 4", lambda: (red.running(), blue.running()) == (2, 4))
    seconds = time.monotonic() - began
    blue.until("blue's executors work", lambda: len(working(blue)) >= 4)
    print(f"shares of 2 to 4 after {seconds:.0f} s; all had finished a task after {time.monotonic() - began:.0f} s")
    assert seconds < 60 and (red.running(), blue.running()) == (2, 4)

    for app in red, blue:
        app.open("open")
    for app in red, blue:
        assert app.result(1) == sum(n * n for n in range(200))
        app.stop()
        assert set(app.states().values()) == {"succeeded"}
    assert len(re.findall(r"Received executor \d+ decommissioned message", red.log())) == 4


def test_an_executor_gets_its_gpu_and_settings(site):
    host = site.machines[-1]
    devices = "for name in 0 1 ctl -uvm; do mknod -m 666 /opt/gpu/dev/nvidia$name c 1 5; done"
    flags = "gpu-root = /opt/gpu\\ngpu-devices = 1"
    host.run(f"mkdir -p /opt/gpu/dev; {devices}; sed -i 's,^\\[agent]$,&\\n{flags},' /etc/conclave/conclave.conf")
    host.run("systemctl restart conclave-agent")
    settings = {
        "spark.executor.resource.gpu.amount": 1,
        "spark.task.resource.gpu.amount": 1,
        "spark.authenticate": "true",
        "spark.authenticate.secret": "hunter2",
        "spark.executorEnv.GREETING": "it's $HOME and ${X}",
        "spark.executor.extraJavaOptions": '-XX:TieredStopAtLevel=1 "-Did={{EXECUTOR_ID}} \'$(x)"',
    }
    app = site.application("red", ONE | settings)
    seen = app.run("surroundings")
    [batch] = app.batches()
    assert (seen["gpus"], seen["environment"]["CONCLAVE_GPUS"]) == (["0"], "1")
    assert seen["environment"]["GREETING"] == "it's $HOME and ${X}"
    assert f"-Did={batch['number']} '$(x)" in seen["options"] and "hunter2" not in str(seen["options"])
    assert "CONCLAVE_JOB_TOKEN_FILE" not in seen["environment"]
    app.stop()


def test_executors_run_in_an_image(site):
    """The user has no access to the hosts, so the executors are on the bridge network."""
    site.log_in("green", "run green in images")
    image = spark_image(site.where / "image", site.java, site.spark_home(NEWEST))
    site.must("image", "push", image, "spark:4", "--role", "green", timeout=PATIENCE)
    host = f"node.hostname == {site.json('agent', 'ls')[0]['hostname']}"
    settings = {"spark.conclave.image": "images.conclave/spark:4", "spark.conclave.executor.constraints": host}
    waits = {
        "spark.scheduler.minRegisteredResourcesRatio": 1,
        "spark.scheduler.maxRegisteredResourcesWaitingTime": "5m",
    }
    app = site.application("green", settings | waits | {"spark.conclave.user": "", "spark.cores.max": 2})
    assert app.run("sql") == sum(range(60_000))
    app.stop()
    assert list(app.states().values()) == ["succeeded"] * 2
    assert len(working(app)) == 2


def test_the_driver_runs_inside_the_cluster(site):
    app, driver = site.application_inside("blue", ONE)
    assert app.run("sql") == sum(range(60_000))
    app.begin("stop")
    site.must("batch", "wait", driver)
    assert [(batch["role"], batch["owner"], batch["state"]) for batch in app.batches()] == [
        ("blue", "blue", "succeeded")
    ]


def test_the_guide_for_data_teams(site):
    section, home = example("Spark"), site.where / "spark"
    site.log_in("spark", "run analytics as root")
    section.save(home)
    for machine in site.machines:
        machine.run(f"install -D -t /usr/share/conclave {site.jar}")
    # pip installs a spark-submit that finds its own Spark. The variables stand for an activated virtual environment.
    variables = site.variables("spark")
    variables["PATH"] = f"{site.where}:{variables.pop('SPARK_HOME')}/bin:{variables.pop('JAVA_HOME')}/bin:/usr/bin:/bin"
    outside, inside = section.scripts
    script = f"{outside.replace('/usr/share/conclave', str(site.where))}{inside}"
    done = subprocess.run(["bash", "-ec", script], env=variables, cwd=home, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0 and section.output in done.stdout, done.stdout[-4000:] + done.stderr[-4000:]
    [driver] = [batch for batch in site.get("batches?role=analytics")["batches"] if "spark-submit" in batch["command"]]
    assert section.output in site.must("batch", "logs", driver["number"])


def test_executors_end_when_their_driver_is_killed(site):
    site.must("role", "set", "red", "--limit", "cpus:1")
    try:
        app = site.application("red", {"spark.executor.instances": 2})
        app.begin("shuffle")
        app.await_executors("map", 1)
        app.until("the reason for the delay", lambda: re.search(r"Executor \d+ is waiting .*limit", app.log()))
        assert sorted(app.states().values()) == ["running", "waiting"]
        app.kill()
        until("the executors end", lambda: not app.batches("active"), PATIENCE, 1)
    finally:
        site.must("role", "set", "red", "--limit", "none")


def test_failing_executors_end_the_application(site):
    app = site.application("red", ONE | {"spark.conclave.executor.home": "/missing"})
    app.begin("sql")
    assert app.exit_status() != 0
    assert re.search(r"More than 3 executors have failed.*\nSpark is not installed in /missing", app.log())
    assert [batch["state"] for batch in site.get("batches?limit=4")["batches"]] == ["failed"] * 4


@pytest.mark.parametrize(
    ("version", "settings", "error"),
    [
        (UNSUPPORTED, {}, f"cannot run on Spark {UNSUPPORTED}: it supports Spark 4.0 to"),
        (NEWEST, {"spark.conclave.role": "blue"}, "Cannot request executors from Conclave: .*blue.*HTTP 403"),
    ],
    ids=["version", "permission"],
)
def test_an_application_that_cannot_run_fails_at_once(site, version, settings, error):
    before = site.get("batches")
    app = site.application("red", settings, version)
    assert app.exit_status() != 0
    assert re.search(error, app.log()), app.log()[-4000:]
    assert site.get("batches") == before


def start_standalone(site):
    """Starts Spark's own master, and a worker on each host. Returns the master's URL."""
    first = site.machines[0]
    url = f"spark://{first.host}:7077"
    daemons = [(first, "master", "master.Master")]
    daemons += [(machine, "worker", f"worker.Worker -c 2 -m 8g -d /var/tmp/spark {url}") for machine in site.machines]
    for machine, name, words in daemons:
        variables = site.software(NEWEST) | {"SPARK_LOCAL_IP": machine.host}
        flags = shlex.join(f"--setenv={key}={value}" for key, value in variables.items())
        command = f"{site.spark_home(NEWEST)}/bin/spark-class org.apache.spark.deploy.{words} --host {machine.host}"
        machine.run(f"systemd-run --unit=spark-{name} -p StandardError=append:/var/tmp/{name}.log {flags} {command}")
    count = "grep -c 'Registering worker' /var/tmp/master.log"
    until("three workers", lambda: first.attempt(count)[1] == "3", PATIENCE, 1)
    return url


def seconds_to_first_result(site, master):
    """Both cluster managers start two executors, with Spark's default JVM options."""
    settings = {"spark.cores.max": 2, "spark.executor.cores": 1}
    settings |= {"spark.conclave.role": "red", "spark.conclave.user": "spark"}
    words = [*site.submit_words(NEWEST, settings, master), site.where / "first_result.py"]
    if master.startswith("spark://"):
        words = [word for word in words if word not in ("--jars", str(site.jar))]
    began = time.monotonic()
    done = subprocess.run(words, env=site.variables("red"), capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode == 0, done.stdout + done.stderr
    return float(re.search(r"result at (\S+)", done.stdout)[1]) - began


def test_the_first_result_comes_as_fast_as_on_a_standalone_cluster(site):
    try:
        times = {start_standalone(site): [], "spark+conclave://": []}
        seconds_to_first_result(site, next(iter(times)))  # This warms the workers and the page cache.
        for turn in range(int(os.environ.get("SPARK_PAIRS", "5"))):
            for master in sorted(times, reverse=turn % 2 == 1):
                times[master].append(round(seconds_to_first_result(site, master), 1))
    finally:
        for machine in site.machines:
            machine.attempt("systemctl stop spark-worker spark-master")
    standalone, conclave = map(statistics.median, times.values())
    print(f"seconds to the first result: {times}; the ratio of the medians is {conclave / standalone:.2f}")
    assert conclave <= 1.2 * standalone


if __name__ == "__main__":
    if enclosed.INSIDE not in os.environ:
        install()
    installed.prepare()
    sys.exit(pytest.main(["-p", "no:cacheprovider", "-v", "-rA", "--tb=short", "--durations=0", *sys.argv]))
