# SPDX-License-Identifier: Apache-2.0
"""A tag moves, and all copies of a version still run one build."""

import itertools
import json
import os

import pytest
from rig import PATIENCE, WHERE
from apart import enter, needs_root
import releases
from cluster import request, wait_until
from fake_registry import FakeRegistry
from images import tool
from testbed import Testbed

pytestmark = needs_root

LINE = "cat /build; exec sleep 600"
QUICK = ("--set", "deploy.update_config.monitor=0s", "--set", "deploy.rollback_config.monitor=0s")
NUMBERS = itertools.count()


class RegistryTestbed(Testbed):
    """A cluster with two agents, and a registry whose password only those have."""

    def __init__(self, masters: int = 1, master_flags: tuple = (), second_agent: str = ""):
        self.registry = FakeRegistry("ada:secret")
        super().__init__(WHERE / f"c{next(NUMBERS)}", masters=masters, agents=2, master_flags=master_flags)
        auth = self.where / "auth.json"
        auth.write_text(json.dumps({"auths": {self.registry.address: {"auth": self.registry.authorization}}}))
        for agent in self.agents:
            agent.arguments += ["--registry-auth", str(auth)]
        if second_agent:
            self.agents[1].arguments[0] = second_agent

    def stop(self) -> None:
        super().stop()
        self.registry.close()

    def change(self, verb: str, *words, status: int = 0) -> str:
        return self.text(verb, "--wait", f"{PATIENCE}s", *words, status=status)

    def run(self, name: str, image: str, *flags) -> None:
        self.change("run", "--name", name, "--image", image, *QUICK, *flags, LINE)

    def slots(self, name: str) -> list:
        """All copies, including those that are not ready."""
        return self.view(name)["copies"]

    def printed(self, pattern: str) -> list:
        paths = self.where.glob(f"a?/containers/*/*/tasks/{pattern}/sandbox/stdout")
        return [path.read_text().strip() for path in paths]

    def builds(self, name: str) -> list:
        """What the copies have found in their images."""
        tasks = [copy["task"] for copy in self.slots(name)]
        return self.until("their lines", lambda: all(found := ["".join(self.printed(one)) for one in tasks]) and found)


@pytest.fixture(scope="module", autouse=True)
def namespaces():
    enter("builds")
    os.environ["no_proxy"] = "*"


@pytest.fixture(scope="module")
def site():
    with RegistryTestbed() as made:
        yield made


def test_all_copies_run_one_build_and_restart_update_and_rollback_choose_it(site):
    image = f"{site.registry.address}/web"
    one = site.registry.push("web", "1")["digest"]
    site.run("web", image)
    two = site.registry.push("web", "2")["digest"]
    site.change("scale", "web", "2")
    assert site.builds("web") == ["1", "1"]
    assert {copy["host"] for copy in site.slots("web")} == {"a1", "a2"}
    assert one[:19] in site.text("ps") and site.text("ps", "web").count(one[:19]) == 3
    site.change("update", "web", "--env", "A=1")
    assert site.builds("web") == ["1", "1"]
    site.change("update", "web", "--image", image)
    assert site.builds("web") == ["2", "2"]
    three = site.registry.push("web", "3")["digest"]
    site.change("restart", "web")
    assert site.builds("web") == ["3", "3"]
    assert two in site.change("rollback", "web")
    assert site.builds("web") == ["2", "2"]
    history = site.text("history", "web")
    assert [history.count(digest) for digest in (one, two, three)] == [2, 1, 1]
    site.change("restart", "--no-pull", "web")
    assert site.builds("web") == ["2", "2"]
    site.change("stop", "web")
    site.change("restart", "web")
    assert site.builds("web") == ["3", "3"]


def test_up_with_pull_replaces_copies_only_for_a_new_build(site):
    file = WHERE / "compose.yaml"
    deploy = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
    file.write_text(
        json.dumps({"services": {"up": {"image": f"{site.registry.address}/up", "command": LINE, "deploy": deploy}}})
    )
    site.registry.push("up", "1", docker=True)
    site.change("up", file)
    digest = site.registry.push("up", "2", docker=True)["digest"]
    assert "unchanged" in site.change("up", file)
    site.change("up", "--pull", file)
    (copy,) = site.slots("up")
    assert (site.builds("up"), copy["digest"]) == (["2"], digest)
    assert "no new build" in site.change("up", "--pull", file)
    assert [one["task"] for one in site.slots("up")] == [copy["task"]]
    assert "its image is unchanged" in site.text("events", "up")
    site.change("rollback", "up")
    assert site.builds("up") == ["1"]


def test_a_look_up_that_fails_leaves_the_copies_alone(site):
    site.registry.push("gone", "1")
    site.run("gone", f"{site.registry.address}/gone")
    (copy,) = site.slots("gone")
    del site.registry.files["/v2/gone/manifests/latest"]
    assert "manifest unknown" in site.change("restart", "gone", status=1)
    assert [one["task"] for one in site.slots("gone")] == [copy["task"]]


@pytest.mark.parametrize("is_docker", [False, True], ids=["oci", "docker"])
def test_copies_agree_on_an_index_while_its_tag_moves_at_every_request(site, is_docker):
    name, digests = f"multi{int(is_docker)}", []

    def move(path: str) -> None:
        if path == f"/v2/{name}/manifests/latest":
            digests.append(site.registry.push_index(name, str(len(digests)), is_docker)["digest"])

    site.registry.before = move
    site.run(name, f"{site.registry.address}/{name}", "--count", "4")
    (build,) = set(site.builds(name))
    assert site.printed(f"{name}.*") == [build] * 4
    assert {copy["digest"] for copy in site.slots(name)} == {digests[int(build)]}


def test_the_runs_of_a_job_have_the_build_of_its_version(site):
    def run_now(label: str) -> list:
        site.text("job", "run", "job")
        wait_until("its end", PATIENCE, lambda: site.slots("job")[0]["status"] == "finished")
        return site.printed(f"job.{label}")

    image = f"{site.registry.address}/job"
    site.registry.push("job", "1")
    site.text("job", "run", "--name", "job", "--cron", "0 0 29 2 *", "--image", image, "cat", "/build")
    assert run_now("run-1") == ["1"]
    digest = site.registry.push("job", "2")["digest"]
    assert run_now("run-2") == ["1"]
    site.change("update", "job", "--image", image)
    assert run_now("run-3") == ["2"]
    assert digest[:19] in site.text("job", "history", "job")


@pytest.mark.parametrize("kind", ["oci", "docker-archive"])
def test_an_image_on_disk_is_pinned_too(site, kind):
    image = f"{kind}:{WHERE}/{kind}" + (":app" if kind == "oci" else "")

    def write(build: str) -> None:
        site.registry.push(kind, build)
        if kind != "oci":
            (WHERE / kind).unlink(missing_ok=True)
        source = f"docker://{site.registry.address}/{kind}"
        tool("skopeo", "copy", "-q", "--src-tls-verify=false", "--src-creds=ada:secret", source, image)

    write("1")
    if kind == "oci":
        said = site.text("run", "--image", f"{image}p", status=None)
        assert "origin" not in said and "appp" in said
    site.run(kind, image)
    write("2")
    site.text("scale", "-d", kind, "2")
    if kind == "oci":  # A layout still has the earlier build.
        wait_until("both copies", PATIENCE, lambda: sum(copy["ready"] for copy in site.slots(kind)) == 2)
    else:  # The other machine refuses the copy, which then joins the first.
        wait_until(
            "a refusal",
            PATIENCE,
            lambda: "but the service expects" in str(site.slots(kind)) or "2" in site.printed(f"{kind}.*"),
        )
    assert set(site.printed(f"{kind}.*")) - {""} == {"1"}
    site.change("restart", kind)
    assert site.builds(kind) == ["2", "2"]


def test_a_failover_during_the_look_up_changes_nothing():
    with RegistryTestbed(masters=3) as site:
        site.registry.push("web", "1")
        leader = site.cluster.leading()

        def strike(path: str) -> None:
            if "/blobs/" in path and leader.alive():
                leader.kill()
                site.registry.push("web", "2")

        site.registry.before = strike
        site.run("web", f"{site.registry.address}/web", "--count", "3")
        assert (site.builds("web"), leader.alive()) == (["1"] * 3, False)


def test_an_agent_of_the_second_release_runs_the_same_build():
    with RegistryTestbed(second_agent=releases.program("e321a4b")) as site:
        image = f"{site.registry.address}/web"
        site.registry.push("web", "1")
        site.text("run", "-d", "--name", "odd", "--count", "0", "--set", "stop_signal=SIGRTMIN+3", "true")
        wait_until("a1 has told what it can", PATIENCE, lambda: site.text("why", "odd").count("too old to send") == 1)
        site.run("web", image, "--count", "2")
        site.registry.push("web", "2")
        site.change("restart", "web")
        assert site.builds("web") == ["2", "2"]
        assert {copy["host"] for copy in site.slots("web")} == {"a1", "a2"}


def test_level_1_works_as_before_and_says_what_it_lacks():
    with RegistryTestbed(master_flags=("--feature-level", "1")) as site:
        image = f"{site.registry.address}/web"
        site.registry.push("web", "1")
        site.run("web", image, "--constraint", "node.hostname == a1")
        digest = site.registry.push("web", "2")["digest"]
        said = site.change("update", "web", "--image", image)
        assert "unchanged" in said and "image tag requires feature level 2" in said
        assert "feature level 2" in site.change("update", "web", "--set", "stop_signal=quit", status=1)
        assert request(site.cluster.leading().host, "POST", "/conclave/v1/services/web/restart?pull=0")[0] == 409
        site.text("config", "set", "level", "2")
        site.change("restart", "web")
        assert (site.builds("web"), site.slots("web")[0]["digest"]) == (["2"], digest)
        site.change("rollback", "web", "--to", "1")
        assert site.builds("web") == ["1"]
