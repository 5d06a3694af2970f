# SPDX-License-Identifier: Apache-2.0
"""Secrets, configs, shipped files and depends_on, as running containers see them."""

import base64
import contextlib
import itertools
import json
import os
import pathlib
import shutil
import tarfile
import textwrap

import pytest
from rig import PATIENCE, WHERE, Tasks, docker, plain
from apart import enter, needs_root
from cluster import BINARY, Node, paths_below, request, wait_until
from executor_api import executor_info
from executor_rig import Executors
from fake_registry import FakeRegistry
from testbed import Testbed

pytestmark = needs_root

PASSWORD, NEXT, TOKEN = "planted-password-one", "planted-password-two", "planted-token"
QUICK = "deploy: {update_config: {monitor: 0s}, rollback_config: {monitor: 0s}}, stop_grace_period: 0s"


class SecretsTestbed(Testbed):
    """A cluster with one agent. It remembers all that its commands have printed."""

    def __init__(self, name: str, masters: int = 1):
        super().__init__(WHERE / name, masters)
        self.said = ""

    def cli(self, *words, **options):
        done = super().cli(*words, **options)
        self.said += done.stdout + done.stderr
        return done

    def up(self, directory: pathlib.Path, *flags, **more) -> str:
        return self.text(
            "up", "--wait", f"{PATIENCE}s", "-p", directory.name, *flags, "-f", directory / "compose.yaml", **more
        )

    def task(self, name: str) -> str:
        return self.copies(name)[0]["task"]

    def inside(self, name: str, line: str) -> list:
        """The words that a command prints in the service's copy. They may be secret, so they are not remembered."""
        return super().cli("task", "exec", self.task(name), "sh", "-c", line).stdout.split()

    def expect_nowhere(self, *values: str) -> None:
        """Searches the files of masters and agents, a back-up, a bundle, and all output, in each usual encoding."""
        where = self.cluster.where
        for name in "backup", "bundle.tar.gz":
            (where / name).unlink(missing_ok=True)
        self.text("snapshot", "save", where / "backup")
        self.text("bundle", where / "bundle.tar.gz")
        for words in "secret ls -o json", "events --json", "log grep position -o jsonl", "state show secrets --json":
            self.text(*words.split())
        texts = {
            "the output": self.said.encode(),
            "/state": self.api("GET", "/state").body,
        }
        with tarfile.open(where / "bundle.tar.gz") as bundle:
            texts |= {member.name: bundle.extractfile(member).read() for member in bundle if member.isfile()}
        keys = [key for path in where.glob("*/secrets.key") for key in path.read_text().split("\n")[1:-1]]
        needles = [form for key in keys for form in (key.encode(), bytes.fromhex(key))]
        needles += [form for value in values for form in (value.encode(), base64.b64encode(value.encode())[:-4])]
        assert keys and b"secrets" in texts["the output"]
        for name, text in itertools.chain(texts.items(), files_below(where)):
            assert not any(needle in text for needle in needles), f"{name} has a secret or its key"


def files_below(top: pathlib.Path):
    for path in paths_below(top, "*"):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and not path.is_symlink() and path.name != "secrets.key":
                yield path, path.read_bytes()


def project(name: str, text: str, **files: str) -> pathlib.Path:
    """Writes a Compose file, and the files beside it. In their names, __ stands for / and _ for a dot."""
    directory = WHERE / "projects" / name
    for path, content in {"compose_yaml": textwrap.dedent(text), **files}.items():
        file = directory / path.replace("__", "/").replace("_", ".")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
    return directory


@pytest.fixture(scope="module", autouse=True)
def namespaces():
    enter("secrets")
    os.environ["no_proxy"] = "*"


@pytest.fixture(scope="module")
def image(namespaces):
    registry = FakeRegistry()
    registry.push("box", "1")
    yield f"{registry.address}/box"
    registry.close()


@pytest.fixture(scope="module")
def site(namespaces):
    with SecretsTestbed("one") as made:
        yield made


def test_secrets_and_configs_are_files_in_memory_and_a_change_updates_only_who_mounts_it(site, image):
    shop = project(
        "shop",
        f"""
        x-box: &box {{image: "{image}", command: sleep 600, {QUICK}}}
        services:
          web:
            <<: *box
            user: "1234:1235"
            secrets: [password, {{source: token, target: /etc/token, uid: "7", gid: "8", mode: 0440}}, outer]
            configs: [inline, {{source: site, target: /etc/site.conf}}]
          db: {{<<: *box, secrets: [token]}}
        secrets:
          password: {{file: ./password.txt}}
          token: {{environment: TOKEN}}
          outer: {{external: true, name: made-before}}
        configs:
          inline: {{content: "level=$${{LEVEL}}-${{LEVEL:-3}}"}}
          site: {{file: site.conf}}
        """,
        password_txt=PASSWORD,
        site_conf="listen",
    )
    assert "conclave secret set made-before FILE" in site.up(shop, status=1, TOKEN=TOKEN)
    site.text("secret", "set", "made-before", stdin="first")
    assert "secret shop_password: create" in site.up(shop, "--plan", TOKEN=TOKEN)
    assert "shop_password" not in site.text("secret", "ls")
    site.up(shop, TOKEN=TOKEN)
    read = "for f in /run/secrets/password /run/secrets/outer /inline /etc/site.conf; do cat $f; echo; done"
    assert site.inside("shop-web", read) == [PASSWORD, "first", "level=${LEVEL}-3", "listen"]
    assert site.inside("shop-web", "stat -c %u:%g:%a /run/secrets/password /etc/token") == ["1234:1235:444", "7:8:440"]
    assert site.inside("shop-db", "stat -fc %T /run/secrets/token; echo x >/run/secrets/token || ls /run/secrets") == [
        "tmpfs",
        "token",
    ]
    db = site.task("shop-db")
    assert site.up(shop, TOKEN=TOKEN).count("unchanged") == 2

    (shop / "password.txt").write_text(NEXT)
    site.up(shop, TOKEN=TOKEN)
    assert site.inside("shop-web", read)[:2] == [NEXT, "first"]
    site.text("rollback", "--wait", f"{PATIENCE}s", "shop-web")
    assert site.inside("shop-web", read)[:2] == [PASSWORD, "first"]
    site.text("secret", "set", "--wait", f"{PATIENCE}s", "made-before", stdin="second")
    assert site.inside("shop-web", read)[:2] == [PASSWORD, "second"]
    assert site.task("shop-db") == db

    assert site.text("secret", "show", "shop_site") == "listen"
    assert "only tasks can read its value" in site.text("secret", "show", "shop_password", status=1)
    assert "of shop-web: update or remove" in site.text("secret", "rm", "made-before", status=1)
    site.expect_nowhere(PASSWORD, NEXT, TOKEN)
    site.text("down", "--wait", f"{PATIENCE}s", "shop-web", "shop-db")
    assert [row["name"] for row in json.loads(site.text("secret", "ls", "-o", "json"))] == ["made-before"]
    site.text("secret", "rm", "made-before")


def test_relative_mounts_are_shipped_or_become_volumes(site, image):
    blog = project(
        "blog",
        f"""
        services:
          web:
            <<: {{image: "{image}", command: sleep 600, {QUICK}}}
            volumes: [./run.sh:/run.sh, "./html:/www:ro", ./data:/data, ./cache:/cache, ./state:/state]
        """,
        run_sh="#!/bin/sh\necho ran",
        html__css__a_css="one",
        data__seed="seed",
        cache___gitkeep="",
    )
    (blog / "run.sh").chmod(0o775)
    plan = site.up(blog)
    for words in (
        "./run.sh is uploaded",
        "./html is uploaded",
        "./data is used to populate volume",
        "./cache is empty",
        "./state is missing",
    ):
        assert words in plan
    line = (
        "/run.sh; cat /www/css/a.css; echo; cat /data/seed; echo; touch /www/x || echo read-only; ls -A /cache /state"
    )
    assert site.inside("blog-web", f"{line}; echo row >/state/rows") == [
        "ran",
        "one",
        "seed",
        "read-only",
        "/cache:",
        "/state:",
    ]
    site.inside("blog-web", "echo row >/data/rows")
    (blog / "data/seed").write_text("other")
    said = site.up(blog)
    assert "changes to ./data are not applied to blog-web" in said and "unchanged" in said
    (blog / "html/css/a.css").write_text("two")
    site.up(blog)
    assert site.inside("blog-web", line) == ["ran", "two", "seed", "read-only", "/cache:", "/state:", "rows"]
    (blog / "html/large").write_bytes(bytes(600_000))
    assert "exceeds the 500 KB" in site.up(blog, status=1)


def test_the_masters_keep_the_order_and_a_failed_migration_leaves_the_old_copies(site, image):
    app = project(
        "app",
        f"""
        x-box: &box {{image: "{image}", {QUICK}, volumes: ["ledger:/ledger"]}}
        services:
          web:
            <<: *box
            command: sh -c 'echo web$V >>/ledger/order; exec sleep 600'
            depends_on: {{migrate: {{condition: service_completed_successfully}}}}
          migrate:
            <<: *box
            command: sh -c 'echo migrate$V >>/ledger/order; echo no such table; test $V != 2'
            depends_on: {{db: {{condition: service_healthy}}}}
          db:
            <<: *box
            command: sleep 600
            healthcheck: {{test: test -e /ledger/open, interval: 200ms, start_period: 10m}}
        volumes: {{ledger: }}
        """,
    )
    site.up(app, "-d", V="1")
    wait_until("the database runs", PATIENCE, lambda: site.view("app-db")["services"][0]["running"])
    assert "waits for app-db to be healthy" in site.text("why", "app-migrate", status=None)
    assert "waits for app-migrate to finish" in site.text("ps", status=None)
    site.text(
        "task",
        "exec",
        site.view("app-db")["copies"][0]["task"],
        "sh",
        "-c",
        "echo db >/ledger/order; touch /ledger/open",
    )
    wait_until("web", PATIENCE, lambda: site.view("app-web")["services"][0]["ready"])
    web = site.task("app-web")
    said = site.up(app, status=1, V="2")
    assert "no such table" in said and "the old copies keep serving" in said
    assert site.task("app-web") == web
    site.up(app, V="3")
    site.up(app, V="3")
    assert site.inside("app-db", "cat /ledger/order") == ["db", "migrate1", "web1", "migrate2", "migrate3", "web3"]
    circle = project(
        "circle", f"services: {{a: {{image: {image}, depends_on: [b]}}, b: {{image: {image}, depends_on: [a, c]}}}}"
    )
    said = site.up(circle, status=1)
    assert "depends on itself" in said and "service c not found in this stack" in said


def reference(name: str) -> dict:
    return {"type": "REFERENCE", "reference": {"name": name}}


def with_variable(line: str, secret: dict) -> dict:
    return {"value": line, "environment": {"variables": [{"name": "KEY", "type": "SECRET", "secret": secret}]}}


def test_a_private_registry_and_the_secret_fields_of_a_task_take_secrets_of_the_role(site, image):
    private = FakeRegistry("ada:secret")
    for name in "one", "two":
        private.push(name, name)
    site.text("secret", "set", "login", stdin=json.dumps({"auths": {private.address: {"auth": "YWRhOm9sZA=="}}}))
    site.text("secret", "set", "key", stdin=TOKEN)
    site.text("secret", "set", "--role", "other", "foreign", stdin="x")
    site.up(
        project(
            "closed", f"services: {{web: {{image: {private.address}/one, command: sleep 600, x-pull-secret: login}}}}"
        ),
        "-d",
    )
    wait_until(
        "the old token is refused",
        PATIENCE,
        lambda: "authentication required" in site.text("why", "closed-web", status=None),
        0.2,
    )
    site.text(
        "secret", "set", "login", stdin=json.dumps({"auths": {private.address: {"auth": private.authorization}}})
    )
    assert (
        wait_until("a copy", PATIENCE, lambda: (web := site.view("closed-web")["services"][0])["ready"] and web, 0.2)[
            "version"
        ]
        == 1
    )
    assert site.inside("closed-web", "cat /build") == ["one"]
    tasks = Tasks(site.cluster)
    volumes = [{"container_path": "key", "mode": "RO", "source": {"type": "SECRET", "secret": reference("key")}}]
    lengths = with_variable("echo ${#KEY}; wc -c <$MESOS_SANDBOX/key", reference("key"))
    with tasks.framework:
        for container in plain(volumes=volumes), docker(image, volumes=volumes):
            assert tasks.output(lengths, container) == f"{len(TOKEN)} {len(TOKEN)}"
        assert tasks.output(with_variable("echo ${#KEY}", reference("key"))) == str(len(TOKEN))
        tasks.fails(
            "authentication required", "true", docker(f"{private.address}/one")
        )  # the kept image is not for everybody
        closed = {"type": "DOCKER", "docker": {"name": f"{private.address}/two", "config": reference("login")}}
        assert tasks.output("cat /build", plain(mesos={"image": closed})) == "two"
        tasks.fails("has no secret 'foreign'", with_variable("true", reference("foreign")), state="TASK_ERROR")
        tasks.fails(
            "conclave secret set",
            with_variable("true", {"type": "VALUE", "value": {"data": "eA=="}}),
            state="TASK_ERROR",
        )
    private.close()
    site.expect_nowhere(TOKEN, private.authorization)


def test_an_executor_and_the_tasks_of_a_group_get_their_secrets(site):
    site.text("secret", "set", "shared", stdin=NEXT)
    command = with_variable("echo ${#KEY} >length; sleep 600", reference("shared"))
    tasks = Executors(site.cluster)
    with tasks.framework:
        tasks.launch_all([tasks.task_of(executor_info("custom") | {"command": command})])
        (member,) = tasks.launch_group(executor_info("pod", None), tasks.info(command))
        for name in "executor%2F*%2Fcustom", member:
            assert wait_until(name, PATIENCE, lambda name=name: tasks.file(name, "length")) == f"{len(NEXT)}\n"
        site.expect_nowhere(NEXT)


def master_replace(site: SecretsTestbed) -> None:
    cluster = site.cluster
    old = cluster.masters[0]
    host = f"{old.host.rsplit('.', 1)[0]}.{int(old.host.rsplit('.', 1)[1]) + 1}"
    added = cluster.conclave("members", "add", "--peer", host, "-o", "json", timeout=PATIENCE, status=0)
    number = json.loads(added.stdout)["id"]
    words = ["--join", "--node", str(number), "--cluster-id", cluster.cluster_id, "--peers", f"{number}={host}"]
    flags = old.arguments[old.arguments.index("--peers") + 2 :]
    new = Node(
        "fresh", host, cluster.where, [BINARY, "master", "--data-dir", str(cluster.where / "fresh"), *words, *flags]
    )
    cluster.masters.append(new)
    new.start()
    for change in ("promote", number), ("transfer", number), ("remove", 1):
        wait_until(change[0], PATIENCE, lambda change=change: cluster.conclave("members", *change).returncode == 0, 0.2)
    old.kill()
    old.reap()
    cluster.masters.remove(old)
    shutil.rmtree(old.dir)


def restore(site: SecretsTestbed, *flags) -> str:
    """Puts the only master back from the back-up, into an empty directory."""
    master = site.cluster.masters[0]
    master.kill()
    master.reap()
    shutil.rmtree(master.dir)
    peers = master.arguments[master.arguments.index("--peers") + 1]
    said = site.text(
        "snapshot",
        "restore",
        site.cluster.where / "backup",
        "--peers",
        peers,
        *flags,
        f"{peers.split('=')[0]}={master.dir}",
    )
    master.arguments = [word for word in master.arguments if word != "--join"]
    master.start()
    wait_until("a leader", PATIENCE, site.cluster.leader)
    return said


def test_secrets_survive_the_replacement_of_all_masters_and_a_restore(namespaces):
    def restarted() -> list:
        site.text("restart", "--wait", f"{PATIENCE}s", "vault-app")
        return site.inside("vault-app", "cat secrets/password")

    with SecretsTestbed("two") as site:
        text = f"services: {{app: {{command: sleep 600, secrets: [password], {QUICK}}}}}\n"
        text += "secrets: {password: {file: pw}}"
        site.up(project("vault", text, pw=PASSWORD))
        master_replace(site)
        assert restarted() == [PASSWORD]
        assert "not their encryption key" in site.text("snapshot", "save", site.cluster.where / "backup")
        key_file, saved = site.cluster.masters[0].dir / "secrets.key", WHERE / "saved.key"
        assert key_file.stat().st_mode & 0o777 == 0o600
        shutil.copy(key_file, saved)
        assert "cannot be decrypted" not in restore(site, "--secret-key", saved)
        assert restarted() == [PASSWORD]

        assert "cannot be decrypted because their key is missing: vault_password" in restore(site)
        wait_until("the alarm", PATIENCE, lambda: "SECRETS_LOST" in site.text("status", status=None), 0.2)
        assert "the encryption key for secret vault_password is missing" in site.text("why", "vault-app", status=None)
        shutil.copy(saved, key_file)
        wait_until("the key is back", PATIENCE, lambda: "kept" in site.text("secret", "ls"), 0.2)
        wait_until("a copy", PATIENCE, lambda: site.view("vault-app")["services"][0]["ready"])
        assert restarted() == [PASSWORD]


def test_the_first_secret_is_on_a_majority_with_its_key_when_it_is_acknowledged(namespaces):
    with SecretsTestbed("three", masters=3) as site:
        cluster = site.cluster
        leader, value = cluster.leading(), os.urandom(512_000)
        follower = next(master for master in cluster.masters if master is not leader)
        path, body = "/conclave/v1/secrets/large", {"value": base64.b64encode(value).decode(), "kind": "config"}
        wait_until(
            "it is set",
            PATIENCE,
            lambda: request(follower.host, "PUT", path, json.dumps(body), timeout=PATIENCE)[0] == 200,
        )
        assert len(list(cluster.where.glob("m?/secrets.key"))) >= 2
        leader.kill()
        shown = json.loads(
            wait_until(
                "its value",
                PATIENCE,
                lambda: (
                    "value" in (said := site.text("secret", "show", "large", "-o", "json", status=None))
                    and said[said.index("{") :]
                ),
            )
        )
        assert base64.b64decode(shown["value"]) == value
        assert "larger than 512000 bytes" in site.text("secret", "set", "larger", stdin="x" * 512_001, status=1)
