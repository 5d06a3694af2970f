# SPDX-License-Identifier: Apache-2.0
"""Three installed hosts that share a directory with Spark and Java, and users who submit applications to them."""

import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys

from cluster import TOP
from testbed import Testbed, until
from testbed.installed import Installed

HERE = pathlib.Path(__file__).parent
CACHE = TOP / "build" / "spark"
OLDEST, NEWEST, UNSUPPORTED = "4.0.6", "4.3.0", "3.5.10"
PATIENCE = 300
PYTHON = "/usr/bin/python3"
SHORT_RUN = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
SMALL = {
    "spark.executor.memory": "512m",
    "spark.driver.memory": "512m",
    "spark.ui.enabled": "false",
    "spark.sql.shuffle.partitions": "2",
    "spark.driver.extraJavaOptions": SHORT_RUN,
    "spark.executor.extraJavaOptions": SHORT_RUN,
}


def install() -> None:
    """Downloads Spark, and builds the jar. This needs the network, so it runs before the campaign is enclosed."""
    CACHE.mkdir(parents=True, exist_ok=True)
    for version in OLDEST, NEWEST, UNSUPPORTED:
        target, partial = CACHE / f"pyspark-{version}", CACHE / "partial"
        if not target.exists():
            shutil.rmtree(partial, ignore_errors=True)
            subprocess.run([sys.executable, "-m", "venv", CACHE / "venv"], check=True)
            pip = [CACHE / "venv/bin/pip", "install", "-q", "--no-compile", "--target", partial, f"pyspark=={version}"]
            subprocess.run(pip, check=True)
            partial.rename(target)
    if not (CACHE / "jdk").exists():  # Debian's JDK links to files in /etc, which the hosts do not have.
        java = max(pathlib.Path("/usr/lib/jvm").glob("java-[12][71]-openjdk-*"))  # Spark 4.0 runs on 17 and 21.
        shutil.copytree(java, CACHE / "partial", ignore=_unneeded, dirs_exist_ok=True).rename(CACHE / "jdk")
    subprocess.run(["bash", TOP / "spark/build.sh", "jar", CACHE / "conclave-spark.jar"], check=True)


def _unneeded(directory: str, names: list[str]) -> list[str]:
    return [name for name in names if name in ("jmods", "docs", "legal") or not os.path.exists(f"{directory}/{name}")]


class Site(Testbed):
    """Each host has 2 CPUs, and the last one has a simulated GPU. Each user may run tasks in the role of that name."""

    def __init__(self, where: pathlib.Path):
        resources = "cpus:2;mem:8192;disk:8192;ports:[31000-31999]"
        super().__init__(where, masters=3, agents=3, tls=True, resources=resources, hosts=Installed)
        self.jar, self.java = where / "conclave-spark.jar", where / "jdk"
        self.applications: list[Application] = []
        software = [*CACHE.glob("pyspark-*"), CACHE / "jdk", CACHE / "conclave-spark.jar"]
        subprocess.run(["cp", "-al", *software, where], check=True)
        for program in "driver.py", "first_result.py":
            shutil.copy(HERE / program, where)

    def start(self) -> None:
        super().start()
        for machine in self.machines:
            machine.run(f"printf '127.0.0.1 localhost\\n127.0.1.1 {machine.name}\\n' >/etc/hosts; useradd spark")

    def log_in(self, name: str, *permissions: str) -> None:
        """Adds a user who has run `conclave login`."""
        token = self.user(name, *permissions)
        words = [self.program, "login", self.machines[0].host, "--ca", self.where / "ca.pem"]
        subprocess.run(words, input=token, text=True, env=self.variables(name), check=True)

    def spark_home(self, version: str) -> pathlib.Path:
        return self.where / f"pyspark-{version}" / "pyspark"

    def software(self, version: str) -> dict[str, str]:
        return {"SPARK_HOME": str(self.spark_home(version)), "JAVA_HOME": str(self.java), "PYSPARK_PYTHON": PYTHON}

    def variables(self, user: str, version: str = NEWEST) -> dict[str, str]:
        """A user's whole environment. No variable names the cluster or a credential."""
        own = {"PATH": "/usr/bin:/bin", "HOME": str(self.where / user), "SPARK_LOCAL_IP": self.hosts.own_address}
        (self.where / user).mkdir(exist_ok=True)
        return own | self.software(version)

    def submit_words(self, version: str, settings: dict, master: str = "spark+conclave://") -> list[str]:
        options = [f"--conf={key}={value}" for key, value in settings.items()]
        return [f"{self.spark_home(version)}/bin/spark-submit", "--master", master, "--jars", str(self.jar), *options]

    def application(self, user: str, settings: dict, version: str = NEWEST) -> "Application":
        """Submits driver.py from outside the cluster."""
        app = Application(self, f"{user}-{len(self.applications)}")
        words = self.submit_words(
            version, SMALL | {"spark.conclave.role": user, "spark.conclave.user": "spark"} | settings
        )
        with app.log_file.open("w") as log:
            app.process = subprocess.Popen(
                [*words, self.where / "driver.py", app.where],
                env=self.variables(user, version),
                cwd=app.where,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        return app

    def application_inside(self, user: str, settings: dict) -> tuple["Application", str]:
        """Submits driver.py as a job with an identity. Also returns the batch number."""
        app = Application(self, f"{user}-{len(self.applications)}")
        words = shlex.join([*self.submit_words(NEWEST, SMALL | settings), f"{self.where}/driver.py", str(app.where)])
        variables = [f"--env={name}={value}" for name, value in self.software(NEWEST).items()]
        flags = "-d", "--identity", "submit", "--role", user, "--user", "spark", "--cpus", "1", "--mem", "1500M"
        return app, self.must("batch", "run", *flags, *variables, f"{words} >{app.log_file} 2>&1", user=user).strip()

    def clean_up(self) -> None:
        for app in self.applications:
            app.kill()
        self.hosts.heal()
        for batch in self.get("batches?state=active&limit=1000")["batches"]:
            self.api("POST", f"batches/{batch['number']}/cancel", {})
        until("no batch is active", lambda: not self.get("batches?state=active")["batches"], PATIENCE, 1)


class Application:
    """The campaign's side of driver.py."""

    def __init__(self, site: Site, name: str):
        self.site, self.where, self.jobs = site, site.where / name, 0
        self.log_file = self.where / "driver.log"
        self.process: subprocess.Popen | None = None
        self.where.mkdir()
        self.where.chmod(0o777)
        site.applications.append(self)

    def log(self) -> str:
        return self.log_file.read_text(errors="replace") if self.log_file.exists() else ""

    def until(self, what: str, check):
        """Waits for a condition, but fails as soon as the driver has exited."""

        def checked():
            has_exited = self.process and self.process.poll() is not None
            result = check()
            assert result or not has_exited, f"the driver exited before {what}:\n{self.log()[-4000:]}"
            return result

        return until(f"{what} (see {self.log_file})", checked, PATIENCE, 0.5)

    def result(self, job: int | str):
        self.until(f"job {job} has a result", (self.where / f"{job}.result").exists)
        return json.loads((self.where / f"{job}.result").read_text())

    def begin(self, name: str) -> int:
        self.jobs += 1
        (self.where / "next").write_text(name)
        (self.where / "next").rename(self.where / f"{self.jobs}.job")
        return self.jobs

    def run(self, name: str):
        return self.result(self.begin(name))

    def open(self, name: str) -> None:
        (self.where / f"{self.jobs}.{name}").touch()

    def attempts(self, stage: str) -> list[tuple[int, int]]:
        """The partition and the executor of each task that has reached the stage's gate."""
        names = (path.name.split(".") for path in self.where.glob(f"{self.jobs}.{stage}.[0-9]*"))
        return [(int(partition), int(executor)) for _, _, partition, executor in names]

    def await_executors(self, stage: str, count: int) -> None:
        self.until(f"{count} executors run {stage} tasks", lambda: len({e for _, e in self.attempts(stage)}) >= count)

    def batches(self, state: str = "all") -> list[dict]:
        return self.site.get(f"batches?state={state}&limit=1000&name={self.result('started')}")["batches"]

    def running(self) -> int:
        return sum(batch["running"] for batch in self.batches("active"))

    def states(self) -> dict[int, str]:
        return {batch["number"]: batch["state"] for batch in self.batches()}

    def stop(self) -> None:
        self.begin("stop")
        assert self.exit_status() == 0, self.log()[-4000:]

    def exit_status(self) -> int:
        return self.process.wait(PATIENCE)

    def kill(self) -> None:
        if self.process and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
