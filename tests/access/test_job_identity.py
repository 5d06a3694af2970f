# SPDX-License-Identifier: Apache-2.0
"""A job's credential reaches only what its identity permits, and only while its attempt and its submitter last."""

import json
import pathlib
import re
import shutil
import stat
import subprocess
import sys

import pytest
from cluster import BINARY, TOP, Endpoint, request
from images import tool
from marks import needs_root
from testbed import PATIENCE, Testbed, isolate, until

sys.path.insert(0, str(TOP / "tests/manual"))
from guide import User, text_of

pytestmark = needs_root

SMALL = ("--cpus", "0.01", "--mem", "64")


@pytest.fixture(scope="module")
def where():
    top = isolate("test_job_identity")
    (top / "bin").mkdir()
    shutil.copy(BINARY, top / "bin/conclave")
    for name in "sbatch", "squeue", "scancel":
        (top / "bin" / name).symlink_to("conclave")
    (top / "work").mkdir()
    (top / "work").chmod(0o777)
    return top


@pytest.fixture(scope="module")
def bed(where):
    flags = ("--host-paths", f"{where}/c/layout,{where}/work,{where}/bin")
    made = Testbed(where / "c", masters=3, tls=True, images=True, agent_flags=flags)
    made.cluster.hold_ca_key()  # Their certificates then name their addresses, as on installed hosts.
    with made:
        made.user("ada", "run lab as nobody,daemon", "run shop as nobody")
        made.user("bob", "run lab as nobody")
        yield made


class Job:
    """A running batch. Its token is known to the testbed as a user whose name is the task ID."""

    def __init__(self, bed: Testbed, number: int, index: int = 1, attempt: int = 1):
        self.bed, self.number, self.task = bed, number, f"batch-{number}.{index}.{attempt}"
        until(self.task, lambda: "RUNNING" in json.dumps(bed.get(f"tasks?task={self.task}")))
        self.token = bed.tokens[self.task] = self.shell('cat "${CONCLAVE_JOB_TOKEN_FILE:-/dev/null}"').strip()

    def shell(self, line: str, status: int = 0) -> str:
        words = "task", "exec", self.task, "--", "sh", "-c", f"PATH={self.bed.where.parent}/bin:$PATH; {line} 2>&1"
        return self.bed.must(*words, status=status)

    def api(self, method: str, path: str, body: object = None, status: int | None = 200):
        return self.bed.api(method, path, body, user=self.task, status=status)

    def submit(self, status: int = 200, **task: object) -> dict:
        response = self.api("POST", "batches", {"task": {"command": "true"} | task, "held": True}, status)
        return response.json()["batch"] if status == 200 else {"error": response.body.decode()}

    def statuses(self) -> set:
        return {request(one, "GET", "/conclave/v1/whoami")[0] for one in self.bed.endpoints(self.task)}

    def await_status(self, status: int) -> None:
        until(f"every master responds with {status}", lambda: self.statuses() == {status})


def start(bed: Testbed, identity: str, *flags: object, user: str = "ada", role: str = "lab") -> Job:
    account = () if "--image" in flags else ("--user", "nobody")
    chosen = ("--identity", identity) if identity else ()
    words = "batch", "run", "-d", "--role", role, *SMALL, *account, *chosen, *flags, "echo hello; exec sleep 900"
    return Job(bed, int(bed.must(*words, user=user)), index=0 if "--gang" in flags else 1)


@pytest.fixture(scope="module")
def gang(bed):
    return start(bed, "job", "--gang", "2")


@pytest.fixture(scope="module")
def driver(bed):
    for name in "given", "other":
        bed.cli("secret", "set", name, "--role", "lab", stdin="value")
    return start(bed, "submit", "--secret", "given:GIVEN")


@pytest.fixture(scope="module")
def neighbor(bed):
    return start(bed, "", "-e", "KEY=hunter2", user="bob")


def test_a_job_has_no_identity_by_default(neighbor):
    assert "CONCLAVE_JOB" not in neighbor.shell("env")


def test_a_job_reaches_its_own_members_through_every_master(bed, gang):
    gang.await_status(200)
    member = f"batch-{gang.number}.1.1"
    assert gang.token != Job(bed, gang.number, 1).token
    until("its output", lambda: bed.must("task", "logs", member))
    assert gang.shell(f"conclave task exec {member} -- printenv CONCLAVE_RANK") == "1\n"
    for master in bed.endpoints():
        assert gang.shell(f"conclave task logs --master {master} {member}") == "hello\n"
    assert gang.api("GET", "whoami").json() == {"name": "ada", "kind": "job", "rights": "job"}


def test_a_job_sees_no_other_job(gang, neighbor):
    assert [one["number"] for one in gang.api("GET", "batches").json()["batches"]] == [gang.number]
    for path in "tasks", f"tasks?task={neighbor.task}", "tasks?find=batch":
        assert neighbor.task.encode() not in gang.api("GET", path).body
    for path in f"batches/{neighbor.number}", f"files/read?task={neighbor.task}&path=stdout":
        gang.api("GET", path, status=404)
    gang.api("POST", f"exec?task={neighbor.task}", {}, 404)
    assert "--identity submit" in gang.shell("conclave batch run true", status=1)
    gang.api("POST", f"batches/{gang.number}/cancel", {}, 403)


def test_a_submitting_job_controls_only_its_children(bed, driver, neighbor):
    shown = driver.api("GET", f"batches/{neighbor.number}")
    assert b"hunter2" not in shown.body
    assert "hunter2" in json.dumps(bed.get(f"batches/{neighbor.number}", user="ada"))
    [task] = bed.get(f"tasks?task={neighbor.task}")["tasks"]
    machine = f"framework={task['framework']}&agent={task['agent']}"
    for path in f"read?task={neighbor.task}&path=stdout&", "tasks?", "tasks?prefix=batch-&":
        driver.api("GET", f"files/{path}{machine}", status=403)
    driver.api("POST", f"exec?task={neighbor.task}", {}, 403)
    child = driver.submit()
    for verb in "hold", "cancel", "retry":
        driver.api("POST", f"batches/{neighbor.number}/{verb}", {}, 403)
        driver.api("POST", f"batches/{child['number']}/{verb}", {})
    driver.api("POST", f"batches/{driver.number}/retry", {}, 403)
    for role in "shop", "lab/below":
        number = bed.must("batch", "run", "-d", "--hold", "--role", role, "true").strip()
        driver.api("GET", f"batches/{number}", status=404)


def test_the_commands_work_inside_a_job(bed, where, driver):
    assert "42" in driver.shell("conclave batch run -q --name sum 'echo $((6 * 7))' && conclave batch logs sum")
    number = driver.shell(f"cd {where}/work && sbatch --parsable --wait --mem 64 -o out --wrap 'id -un; env'").strip()
    output = (where / "work/out").read_text()
    assert output.startswith("nobody\n") and "CONCLAVE_JOB" not in output
    child = bed.get(f"batches/{number}")
    assert (child["owner"], child["role"], child["parent"]) == ("ada", "lab", driver.number)
    number = driver.shell("sbatch --parsable --hold --wrap true").strip()
    assert number in driver.shell("squeue -h -o %i").split()
    driver.shell(f"scancel {number}")
    entries = [(one["principal"], one["action"]) for one in bed.get("audit")["entries"] if driver.task in one["detail"]]
    assert set(entries) == {("ada", "batch_put"), ("ada", "batch_change")}


def test_the_guide_works_as_it_stands(bed, where, driver):
    variables = bed.environment() | {"PATH": f"{where}/bin:/usr/bin:/bin", "CONCLAVE_USER": "nobody"}
    user = User(text_of("JOB-IDENTITY.md"), where / "work/guide", variables)
    user.write("nextflow", f"#!/bin/sh\nexec {where}/bin/conclave batch run --name step true")
    user.stands_for["nextflow"] = "./nextflow"
    user.type("nextflow run")
    user.run("conclave batch show step", "^parent +batch ")
    user.write("controller.sh", "#!/bin/sh\n#SBATCH --hold --job-name=controller\ntrue")
    user.type("sbatch controller.sh")
    user.run("conclave batch show controller", "^identity +submit")
    user.type("role set lab")
    bed.cli("role", "reset", "lab")
    assert '"name":"step"' in driver.shell(user.left.popleft())
    bed.tokens["bob"] = re.search(r"^\S+$", user.type("user token bob"), re.M)[0]
    assert not user.left
    (user.home / ".variables").unlink()  # The saved environment of the user's shell contains a token.


def test_a_jobs_own_token_takes_precedence(bed, gang):
    own = f"CONCLAVE_TOKEN={bed.tokens['bob']} CONCLAVE_CA=$CONCLAVE_JOB_CA_FILE CONCLAVE_MASTERS=$CONCLAVE_JOB_MASTERS"
    assert "run lab as nobody" in gang.shell(f"{own} conclave user show")
    assert "ada" in gang.shell(f"{own} CONCLAVE_CONTEXT=@job conclave user show")
    assert "ada" in gang.shell("CONCLAVE_CA=/none CONCLAVE_MASTERS=$CONCLAVE_JOB_MASTERS conclave user show")


def test_a_child_gets_nothing_that_its_parent_lacks(bed, driver):
    assert "another user" in driver.submit(403, user="daemon")["error"]
    assert "another role" in driver.submit(403, **{"x-role": "shop"})["error"]
    assert "another role" in driver.submit(403, **{"x-role": "lab/below"})["error"]
    assert "a secret" in driver.shell("conclave batch run -d --hold --secret other:V true", status=1)
    driver.shell("conclave batch run -d --hold --secret given:V true")
    of_admin = start(bed, "submit", user="admin")
    of_admin.submit(image=bed.image)
    for task in (
        {"user": "root"},
        {"image": bed.image, "user": "0"},
        {"image": bed.image, "x-options": ["privileged=true"]},
        {"image": bed.image, "x-options": ["group-add=disk"]},
        {"x-host": True},
    ):
        assert "A batch that a job submits" in of_admin.submit(403, **task)["error"]
    for path in "users", "secrets", "services", "events?follow=0", "/state":
        of_admin.api("GET", path, status=403)


def test_a_container_submits_only_containers_like_itself(bed, where):
    mount = f"{where}/work:/work"
    flags = "--image", bed.image, "-v", f"{mount}:ro", "--set", "x-options=cap-drop=CHOWN"
    job = start(bed, "submit", *flags, user="admin")
    assert "Read-only" in job.shell("touch /run/conclave-job/x", status=1)
    child = job.submit()
    assert bed.get(f"batches/{child['number']}")["spec"]["image"] == bed.image
    job.api("POST", f"batches/{child['number']}/release", {})
    bed.cli("batch", "wait", child["number"])
    same = {"image": bed.image, "x-options": ["cap-drop=CHOWN"]}
    job.submit(**same, volumes=[f"{where}/work:/elsewhere:ro"])
    assert "a host path" in job.submit(403, **same, volumes=[mount])["error"]
    assert "a host path" in job.submit(403, **same, volumes=[f"{where}/bin:/x:ro"])["error"]
    assert "a capability" in job.submit(403, image=bed.image)["error"]
    words = "task", "exec", "--user", "0", job.task, "true"
    assert "cannot choose a user" in bed.text(*words, user=job.task, status=None)


def test_a_confined_job_submits_only_confined_batches(bed):
    archive = bed.where.parent / "box.tar"
    tool("tar", "-C", bed.where / "layout", "-cf", archive, ".")
    box = bed.must("image", "push", "--role", "lab", archive, "box").strip()
    job = start(bed, "submit", "--image", box, "--user", "1000", "--set", "x-confined=true", user="admin")
    spec = bed.get(f"batches/{job.submit(image=box)['number']}")["spec"]
    assert spec["confined"] and spec["user"] == "1000"
    job.submit(403, image=box, user="0")
    job.submit(403, image=box, **{"x-confined": False})
    job.submit(400, image=box, network_mode="host")


def test_a_credential_ends_with_its_attempt(bed):
    first = start(bed, "submit")
    body = {"task": {"command": "sleep 900"}, "identity": "submit"}
    child = Job(bed, first.api("POST", "batches", body).json()["number"])
    child.submit()
    bed.cli("batch", "cancel", first.number)
    first.await_status(401)
    assert "must still be running" in child.submit(403)["error"]
    assert child.api("GET", "whoami").json()["rights"] == "job"
    bed.cli("batch", "retry", first.number)
    second = Job(bed, first.number, attempt=2)
    second.api("POST", f"batches/{child.number}/hold", {})
    first.api("GET", "whoami", status=401)
    child.submit(403)
    bed.tokens["renamed"] = first.token.replace(first.task, second.task)
    bed.api("GET", "whoami", user="renamed", status=401)


def test_a_credential_follows_its_submitter(bed):
    bed.user("eve", "run lab as nobody")
    job = start(bed, "submit", user="eve")
    with bed.spawn("task", "exec", job.task, "--", "sh", "-c", "touch entered; sleep 900", user=job.task) as session:
        until("the session", lambda: "entered" in job.shell("ls"))
        bed.cli("user", "revoke", "eve", "run lab")
        assert session.wait(PATIENCE) != 0
    job.await_status(401)
    bed.cli("user", "grant", "eve", "run lab as nobody")
    bed.cli("user", "token", "eve", "--keep-old", "1ms")
    job.await_status(200)
    bed.tokens["eve"] = bed.must("user", "token", "eve").strip()
    job.await_status(401)
    later = start(bed, "job", user="eve")
    later.await_status(200)
    bed.cli("user", "rm", "eve")
    later.await_status(401)
    bed.user("eve", "run lab as nobody")
    assert later.statuses() == {401}


def test_a_role_sets_the_default(bed):
    def identity(*flags: str) -> str:
        number = bed.must("batch", "run", "-d", "--hold", "--role", "shop/eu", *flags, "true").strip()
        return bed.get(f"batches/{number}").get("identity", "none")

    bed.cli("role", "set", "shop", "--identity", "submit")
    assert "is submit" in bed.must("role", "show", "shop")
    assert [identity(), identity("--identity", "job"), identity("--identity", "none")] == ["submit", "job", "none"]
    bed.cli("role", "reset", "shop")
    bed.cli("role", "set", "shop", "--weight", "2", CONCLAVE_IDENTITY="submit")
    assert identity() == "none"


def test_only_the_task_can_read_its_token(bed, driver, neighbor):
    secret = driver.token.split("_")[1]
    path = pathlib.Path(driver.shell("echo $CONCLAVE_JOB_TOKEN_FILE").strip())
    assert (path.owner(), stat.S_IMODE(path.stat().st_mode)) == ("nobody", 0o400)
    assert "No such file" in neighbor.shell(f"cat {path}", status=1)
    assert secret not in driver.shell("ln -s $CONCLAVE_JOB_TOKEN_FILE link; env")
    for name in "link", "../identity/token":
        assert bed.api("GET", f"files/download?task={driver.task}&path={name}").status in (400, 403, 404)
    agent = Endpoint(f"{bed.agents[0].host}:5051", bed.leader().context, f"Bearer {driver.token}")
    assert request(agent, "GET", "/state")[0] == 401
    bed.cli("snapshot", "save", bed.where / "snapshot")
    # grep skips the files that the cluster deletes meanwhile.
    words = "grep", "-rlsF", "-D", "skip", "-e", secret, "-e", "CONCLAVE_JOB_KEY", bed.where
    assert subprocess.run(words, capture_output=True, text=True, check=False).stdout.split() == [str(path)]


def test_a_credential_survives_changes_of_the_cluster(bed, driver):
    bed.cli("key", "rotate")
    masters = pathlib.Path(driver.shell("echo $CONCLAVE_JOB_MASTERS_FILE").strip())
    current = set(masters.read_text().strip().split(","))
    for node in bed.leading(), bed.agents[0]:
        node.kill()
        node.reap()
    masters.write_text("127.0.0.1:1\n")
    bed.agents[0].start()
    until("the agent updates the addresses", lambda: set(masters.read_text().strip().split(",")) == current)
    driver.shell(f"conclave batch run {' '.join(SMALL)} true")


def test_a_cluster_without_tls_needs_no_token(where):
    with Testbed(where / "plain") as plain:
        plain.where.chmod(0o700)  # The shim must then open a path to the files for the task's user.
        line = "test -s $CONCLAVE_JOB_MASTERS_FILE && ! printenv CONCLAVE_JOB_TOKEN_FILE"
        line += f" && {where}/bin/conclave batch run --name inner true"
        plain.cli("batch", "run", "--identity", "submit", "--user", "nobody", line, timeout=PATIENCE)
        assert plain.json("batch", "show", "inner")["state"] == "succeeded"
