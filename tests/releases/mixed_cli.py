# SPDX-License-Identifier: Apache-2.0
"""The CLI of a release against today's masters and agents, and today's CLI against those of the release.
CONCLAVE_TEST_RELEASE names its commit; the default is the latest release.

Version 0.3.0 has no error codes. Its CLI recognizes errors by their text, so today's masters must keep those phrases,
and today's CLI must still recognize them. Each test expects the same result in both directions."""

import pathlib
import re
import signal
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "containers"))
import releases
from apart import enter, needs_root
from cluster import BINARY, wait_until
from images import entry
from pushed_images import archive
from rig import PATIENCE, WHERE
from run_cli import ANY, run_cli
from testbed import Testbed

pytestmark = needs_root

RELEASE = releases.chosen()
SLEEP = "exec sleep 100000"
QUICK = "--drain", "0s", "--set", "deploy.update_config.monitor=0s"
STORE_MB = 16
NO_QUORUM = 3  # the exit status


class MixedTestbed(Testbed):
    """A cluster of one version, and the CLI of the other."""

    def __init__(self, name: str, server: str, client: str, **options):
        super().__init__(WHERE / name, program=server, agent_flags=("--image-store-mb", str(STORE_MB)), **options)
        self.program = client
        self.has_old_wording = client != BINARY and RELEASE.version == "0.3.0"
        self.variables = {
            "CONCLAVE_RUN_DIR": "",
            "CONCLAVE_WAIT": f"{PATIENCE}s",
            "XDG_CONFIG_HOME": str(self.where / "config"),
        }

    def environment(self, user: str = "") -> dict[str, str]:
        return super().environment(user) | self.variables

    def error(self, *words, status: int = 1, **more) -> str:
        return self.cli(*words, status=status, **more).stderr

    def slurm(self, name: str, *words) -> str:
        link = self.cluster.where / name
        if not link.exists():
            link.symlink_to(self.program)
        return self.cli(*words, program=str(link)).stdout

    def up(self, stack: str, services: dict, *words, status: int = 0) -> str:
        usual = {"image": "images.conclave/base", "command": ["sh", "-c", SLEEP], "stop_signal": "SIGKILL"}
        file = {"services": {name: usual | keys for name, keys in services.items()}}
        done = super().up(stack, file, *words, status=status)
        return done.stdout + done.stderr


@pytest.fixture(scope="module")
def old():
    program = releases.program(RELEASE.commit)
    enter(f"mixed_cli_{RELEASE.commit}")
    return program


@pytest.fixture(scope="module", params=["old_cli", "old_masters"])
def start(request, old):
    """A function that creates a testbed with this pair of versions."""
    client, server = (old, BINARY) if request.param == "old_cli" else (BINARY, old)
    return lambda name, **options: MixedTestbed(f"{request.param}-{name}", server, client, **options)


@pytest.fixture(scope="module")
def site(start):
    with start("main", tls=True, masters=1, agents=1) as made:
        made.cli("image", "push", archive("base"))
        yield made


def test_a_service_is_deployed_updated_rolled_back_and_removed(site):
    site.cli("run", "--name", "web", *QUICK, "-e", "COLOR=red", "-v", "data:/mnt", f"echo $COLOR; {SLEEP}")
    site.cli("update", "web", "-e", "COLOR=blue")
    wait_until("the output", PATIENCE, lambda: "blue" in site.cli("logs", "web").stdout, 0.1)
    site.cli("rollback", "web")
    assert site.cli("task", "exec", "web.1", "--", "sh", "-c", "echo $COLOR; exit 7", status=7).stdout == "red\n"
    assert site.json("ps", "web")["services"][0]["ready"] == 1
    for line in "inspect web", "history web", "why web", "volume show data", "task ls", "agent ls", "image ls":
        assert site.cli(*line.split()).stdout
        assert site.json(*line.split())
    site.cli("down", "web")


def test_the_cluster_is_administered(site):
    site.cli("config", "set", "history_tasks", "4321")
    assert site.cli("config", "get", "history_tasks").stdout == "4321\n"
    site.cli("role", "set", "team", "--limit", "cpus:3")
    assert "cpus:3" in site.cli("role", "ls").stdout
    site.cli("secret", "set", "--config", "motd", stdin="welcome\n")
    assert site.cli("secret", "show", "motd").stdout == "welcome\n"
    for line in "members ls", "user ls", "audit", "hash":
        assert site.json(*line.split())
    wait_until("a healthy cluster", PATIENCE, lambda: site.cli("status", status=ANY).returncode == 0, 0.5)
    site.cli("snapshot", "save", site.cluster.where / "backup")
    run_cli("snapshot", "verify", site.cluster.where / "backup")


def test_tasks_jobs_and_batches_report_their_results(site):
    done = site.cli("run", "echo hello; exit 7", status=7)
    assert (done.stdout, "exited" in done.stderr) == ("hello\n", False)
    site.cli("job", "run", "--name", "nightly", "--cron", "0 3 29 2 *", "echo ran")
    site.cli("job", "run", "nightly")
    wait_until("the job", PATIENCE, lambda: "ran" in site.cli("logs", "nightly", status=ANY).stdout, 0.1)
    script = "echo $COLOR; test $CONCLAVE_INDEX = 1"
    site.cli("batch", "run", "--name", "sums", "--array", "1-2", "--export=COLOR=grey", script, status=1)
    assert site.cli("batch", "logs", "sums", "1").stdout == "grey\n"


def test_slurm_jobs_are_submitted_listed_and_cancelled(site):
    def state(job: str) -> str:
        return site.slurm("sacct", "-nPX", "-o", "state", "-j", job)

    flags = "--parsable", "--export=NONE", "--chdir=/tmp", "--mem=32", "--output=/dev/null"
    held = site.slurm("sbatch", *flags, "--hold", "--wrap=true").strip()
    assert site.slurm("squeue", "-h", "-o", "%i %T") == f"{held} PENDING\n"
    site.slurm("scancel", held)
    wait_until("the cancellation", PATIENCE, lambda: state(held).startswith("CANCELLED"), 0.1)
    job = site.slurm("sbatch", *flags, "--wrap=true").strip()
    wait_until("the job", PATIENCE, lambda: state(job) == "COMPLETED\n", 0.1)


def test_up_fails_only_for_a_finished_server_that_another_service_depends_on(site):
    finishes = {"command": ["true"]}
    server = finishes | {"healthcheck": {"test": "true"}}
    services = {"db": server, "unused": server, "init": finishes, "app": {"depends_on": ["db", "init"]}}
    assert "but shop-app depends on it" in site.up("shop", services, status=1)
    assert "but shop-app depends on it" in site.up("shop", services, "init", "unused")
    site.cli("down", "-p", "shop")


if RELEASE.level >= 4:

    def test_a_stack_is_updated_atomically_rolled_back_and_managed_with_compose(site):
        compose = "compose", "-p", "blog", "-f", site.stack_file("blog")
        quick = {"x-drain": "0s", "deploy": {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}}
        for color in "red", "blue":
            site.up("blog", {"web": {"environment": {"COLOR": color}, **quick}}, "--atomic", "--message", color)
        assert [row["message"] for row in site.json("stack", "history", "blog")["revisions"]] == ["blue", "red"]
        site.cli("stack", "rollback", "blog")
        assert site.cli(*compose, "exec", "-T", "web", "sh", "-c", "echo $COLOR", stdin="").stdout == "red\n"
        site.cli(*compose, "down")


if RELEASE.level >= 5:

    def test_a_volume_is_restored_from_a_snapshot_and_from_the_trash(site):
        def shell(script: str) -> str:
            return site.cli("task", "exec", "notes.1", "--", "sh", "-c", script).stdout

        site.cli("run", "--name", "notes", *QUICK, "-v", "pad:/mnt", SLEEP)
        shell("echo first >/mnt/note")
        site.cli("volume", "snapshot", "pad")
        shell("echo second >/mnt/note")
        site.cli("volume", "restore", "pad")
        assert shell("cat /mnt/note") == "first\n"
        site.cli("down", "notes")
        site.cli("volume", "rm", "pad", "--yes")
        wait_until("the trash", PATIENCE, lambda: "trash" in site.cli("volume", "history", "pad").stdout, 0.1)
        site.cli("volume", "restore", "pad")
        assert [file.read_text() for file in site.where.glob("a1/volumes/*/pad/note")] == ["first\n"]


def test_a_failed_update_names_its_cause(site):
    site.cli("run", "--name", "api", "--drain", "0s", SLEEP)
    assert re.search(r"version 2 has failed: .*\b9\b", site.error("update", "api", "exit 9"))
    site.cli("down", "api")


def test_a_missing_object_is_not_mistaken_for_a_missing_route(site):
    outdated = "too old|newer master version|version that does not support|must be upgraded"
    for line in "ps", "secret show", "secret rm", "batch show", "image rm", "volume show":
        message = site.error(*line.split(), "nothing")
        assert "nothing" in message and not re.search(outdated, message)
    assert not re.search(outdated, site.error("batch", "show", "999"))


def test_an_oversized_image_names_the_limit(site):
    message = site.error("image", "push", archive("huge", entry("zeros", bytes(STORE_MB << 20))))
    assert "--image-store-mb" in message and "HTTP 413" not in message


def test_missing_credentials_are_told_apart_from_missing_permissions(site):
    assert "run conclave login" in site.error("ps", CONCLAVE_TOKEN="")
    assert "run conclave login" in site.error("ps", CONCLAVE_TOKEN="", CONCLAVE_CA="")  # plain HTTP
    viewer = site.cli("user", "add", "viewer", "view").stdout.strip()
    message = site.error("config", "set", "history_tasks", "1", CONCLAVE_TOKEN=viewer)
    assert "viewer" in message and "conclave login" not in message


def test_an_import_skips_existing_users_but_fails_without_tls(site, start):
    (WHERE / "passwd").write_text("spark a-long-password-for-this-test\n")
    words = "import", "mesos", "--apply", "--accept-wider", "mesos-master", f"--credentials={WHERE}/passwd"
    site.cli("user", "add", "spark", "view")
    note = "spark is left alone" if site.has_old_wording else "skipping spark"
    assert note in site.cli(*words).stderr
    with start("plain", masters=1, agents=0) as plain:
        assert "need TLS" in plain.error(*words)


def test_a_script_is_submitted_without_its_environment_below_level_3(start):
    script = WHERE / "all.sh"
    script.write_text("#!/bin/sh\n#SBATCH --export=ALL\ntrue\n")
    with start("level-2", masters=1, agents=0, master_flags=("--feature-level", "2")) as site:
        assert "below feature level 3" in site.cli("batch", "run", "-d", script).stderr
        assert "--export=NONE" in site.error("batch", "run", "-d", "--export=ALL", script)


def test_a_lost_quorum_is_told_apart_from_an_unknown_outcome(start):
    with start("quorum", masters=2, agents=0) as site:
        site.cli("config", "set", "history_tasks", "1000")
        leader = site.cluster.leading()
        (follower,) = set(site.cluster.masters) - {leader}
        site.variables |= {"CONCLAVE_MASTERS": leader.host, "CONCLAVE_WAIT": "1s"}
        follower.kill(signal.SIGSTOP)
        assert "outcome is unknown" in site.error("config", "set", "history_tasks", "2000")
        follower.kill()
        wait_until("no leader", PATIENCE, lambda: not site.cluster.named_leader(leader), 0.1)
        assert "NO_QUORUM" in site.cli("status", status=NO_QUORUM).stdout
        for line in "agent ls", "config set history_tasks 3000":
            message = site.error(*line.split(), status=NO_QUORUM)
            advice = "conclave status shows" if site.has_old_wording else r"(with|see) conclave status"
            assert "no leader" in message and re.search(advice, message)
