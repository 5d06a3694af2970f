# SPDX-License-Identifier: Apache-2.0
"""conclave image push|ls|rm, and how the cluster keeps what was pushed (docs/IMAGES.md)."""

import json
import os
import shutil

import pytest
from pushed_images import ARCHITECTURE, STORE_MB, archive, digest, site_of
from rig import PATIENCE, WHERE

from apart import needs_root
from cluster import request, wait_until
from images import entry, tool

pytestmark = needs_root
MACHINES = {"a1", "a2", "a3", "a4"}
OTHER = "arm64" if ARCHITECTURE == "amd64" else "amd64"


@pytest.fixture(scope="module")
def site():
    with site_of("pushed_images", masters=3, agents=4) as made:
        yield made


class Upload:
    """A push by hand, through a follower. Its image has one blob."""

    def __init__(self, site, blob: bytes, secret: str = ""):
        cluster = site.cluster
        self.host = cluster.at(next(m for m in cluster.masters if m is not cluster.leading()), secret or site.ada)
        self.agent = json.loads(cluster.must("agent", "ls", "-o", "json"))[0]["id"]
        self.digest = digest(blob)
        size = bytes([len(blob) & 127 | 128, len(blob) >> 7])
        inner = b"\x0a\x47" + self.digest.encode() + b"\x10" + size
        self.contents = b"\x0a" + bytes([len(inner)]) + inner

    def send(self, query: str, body: bytes, role: str = "shop") -> tuple[int, str]:
        path = f"/conclave/v1/images/upload?agent={self.agent}&role={role}{query}"
        status, _, text = request(self.host, "POST", path, body, {"Content-Type": "application/octet-stream"}, PATIENCE)
        return status, text.decode()

    def begin(self) -> str:
        status, text = self.send("", self.contents)
        assert status == 200, text
        return f"&upload={json.loads(text)['upload']}"

    def record(self) -> tuple[int, str]:
        body = json.dumps({"role": "shop", "name": "by-hand:1", "digest": self.digest, "agent": self.agent})
        status, _, text = request(self.host, "POST", "/conclave/v1/images", body, {"Content-Type": "application/json"})
        return status, text.decode()


def test_an_image_is_kept_three_times_and_runs_on_any_machine_but_only_for_its_role(site):
    done = site.cli("image", "push", "--role", "shop", archive("first", entry("large", os.urandom(5 << 20))))
    reference = done.stdout.strip()
    assert reference.startswith("images.conclave/first@sha256:") and "which 3 machines keep" in done.stderr
    (fourth,) = MACHINES - site.keepers(reference)
    assert site.blobs(fourth) == []
    assert site.output(reference, "cat /name", fourth) == "first"
    for name in reference, "images.conclave/first":
        failure = site.output(name, "true", fourth, "blog", user="bob", status=127)
        assert "image not found in role blog" in failure
    assert "3/3" in site.cli("image", "ls").stdout and "first" not in site.cli("image", "ls", user="bob").stdout
    assert "image first with the tag latest not found" in site.refusal("image", "rm", "first", user="bob")


def test_a_tag_means_the_last_push_and_only_new_layers_are_sent(site):
    old = site.push(archive("one"), "app:v")
    done = site.cli("image", "push", "--role", "shop", archive("two"), "app:v")
    assert float(done.stderr.split("sent ")[1].split(" KB")[0]) < 10
    assert site.output("images.conclave/app:v", "cat /name") == "two"
    assert site.push(archive("one"), "app:v") == old
    site.cli("run", "--name", "web", "--role", "shop", "--image", "images.conclave/app:v", "sleep 900")
    assert site.cli("task", "exec", "web.1.1", "cat", "/name").stdout == "one"
    refused = site.cli("image", "rm", "app:v", status=1)
    assert "while version 1 of web references it" in refused.stderr and refused.stdout.count("removed") == 1
    site.cli("down", "web")
    wait_until("web has gone", PATIENCE, lambda: site.cli("image", "rm", old, status=None).returncode == 0, 0.2)
    assert [row for row in site.images() if row["name"] == "app:v"] == []


def test_every_form_of_one_build_runs_and_an_index_has_each_processor(site):
    source, layout = archive("forms"), WHERE / "layout"
    tool("skopeo", "copy", "-q", f"docker-archive:{source}", f"docker-archive:{WHERE}/saved.tar:forms:2")
    tool("skopeo", "copy", "-q", f"docker-archive:{source}", f"oci-archive:{WHERE}/oci.tar")
    assert site.push(WHERE / "saved.tar") == site.push(source).replace("@", ":2@")
    assert "specify NAME" in site.refusal("image", "push", "--role", "shop", WHERE / "oci.tar", status=64)
    assert site.output(site.push(WHERE / "oci.tar", "packed"), "cat /name") == "forms"
    foreign = archive("foreign", architecture=OTHER)
    assert f"--platform linux/{ARCHITECTURE}" in site.refusal("image", "push", "--role", "shop", foreign)
    tool("buildah", "manifest", "create", "both")
    for one in foreign, source:
        tool("buildah", "manifest", "add", "both", f"docker-archive:{one}")
    tool("buildah", "manifest", "push", "-q", "--all", "both", f"oci:{layout}:both")
    assert site.output(site.push(layout, "both"), "cat /name") == "forms"


def test_a_push_that_is_cut_off_damaged_too_large_or_anothers_changes_nothing(site):
    def state() -> tuple:
        return [row["reference"] for row in site.images()], site.blobs()

    site.push(archive("sound"))
    before, whole = state(), archive("bad", entry("mark", b"MARK")).read_bytes()
    files = {
        "is truncated": whole[: len(whole) // 2],
        "layer l1/layer.tar is corrupt": whole.replace(b"MARK", b"DARK"),
        "not a tar archive": b"text\n" * 200,
        f"of {STORE_MB} MB: raise the agent's --image-store-mb": archive(
            "huge", entry("zeros", bytes(STORE_MB << 20))
        ).read_bytes(),
    }
    for words, data in files.items():
        (WHERE / "bad.tar").write_bytes(data)
        assert words in site.refusal("image", "push", "--role", "shop", WHERE / "bad.tar")
    assert "'bob' is not allowed to modify images in role shop" in site.refusal(
        "image", "push", "--role", "shop", archive("bobs"), user="bob"
    )

    blob = b"0123456789" * 100
    cut, bobs = Upload(site, blob), Upload(site, blob, site.bob)
    upload = cut.begin()
    assert cut.send(upload, blob[:500]) == (204, "")
    assert cut.record() == (404, "The agent has not confirmed that it has the complete image: push the image again")
    assert bobs.send(f"{upload}&offset=500", blob[500:])[0] == bobs.record()[0] == 403
    assert "the upload is no longer active" in bobs.send(f"{upload}&offset=500", blob[500:], role="blog")[1]
    assert "out of order" in cut.send(f"{upload}&offset=400", blob[400:])[1]
    status, text = cut.send(f"{upload}&offset=500", bytes(500))
    assert status == 400 and f"blob {cut.digest[:19]} was corrupted in transit" in text
    for query, data, words in (
        ("", blob + b"!", "does not match its declared size"),
        ("&unpacked=1000", b"no LZ4", "a chunk was corrupted in transit"),
    ):
        status, text = cut.send(cut.begin() + query, data)
        assert status == 400 and words in text
    assert cut.send("", b"no list")[0] == 400 and cut.record()[0] == 404
    assert state() == before


def test_a_layer_that_was_damaged_on_a_disk_is_fetched_anew(site):
    reference = site.push(archive("rot", entry("mark", b"MARK")))
    machine = min(site.keepers(reference))
    (layer,) = [path for path in site.blobs(machine) if b"MARK" in path.read_bytes()[:4096]]
    layer.write_bytes(layer.read_bytes().replace(b"MARK", b"DARK"))
    assert site.output(reference, "cat /mark", machine) == "MARK"
    assert digest(layer.read_bytes())[7:] == layer.name


def test_an_image_goes_from_the_list_and_the_disks_once_nothing_names_it(site):
    def names() -> set[str]:
        return {row["name"].removesuffix(":latest") for row in site.images()}

    def unused() -> list[dict]:
        return [row for row in site.images() if row["name"] == "unused:latest" and "expires_wall_ms" in row]

    used = {name: site.push(archive(name)) for name in ("of-version", "of-batch", "of-task", "unused")}
    plain = "--role", "shop", "--image"
    site.cli("run", "--name", "db", *plain, used["of-version"], "sleep 900")
    site.cli("stop", "db")
    site.cli("batch", "run", "--name", "many", "--array", "1-1", *plain, used["of-batch"], "true")
    with site.task(used["of-task"]):
        (row,) = wait_until("a time of expiry", PATIENCE, unused, 0.2)
        assert 0 <= row["expires_wall_ms"] - row["pushed_wall_ms"] - 24 * 3600_000 < 2 * PATIENCE * 1000
        site.cluster.must("config", "set", "image_keep_ms", "1000")
        wait_until("the others expire", PATIENCE, lambda: names() <= {"of-version", "of-batch", "of-task"}, 0.2)
        wait_until("their blobs go", PATIENCE, lambda: len({path.name for path in site.blobs()}) <= 10, 0.2)
        assert names() == {"of-version", "of-batch", "of-task"}
    wait_until("the task's image expires", PATIENCE, lambda: names() == {"of-version", "of-batch"}, 0.2)
    site.cluster.must("config", "set", "image_keep_ms", "0")
    assert site.output(used["of-batch"], "cat /name", min(MACHINES - site.keepers(used["of-batch"]))) == "of-batch"


def test_a_copy_is_made_up_for_after_a_drain_a_lost_disk_and_a_lost_machine_with_the_leader(site):
    reference = site.push(archive("precious"))
    drained = min(site.keepers(reference))
    site.cluster.must("agent", "drain", drained)
    keepers = site.kept_by_three(reference, without=drained)
    site.cluster.must("agent", "undrain", drained)

    for name in drained, min(keepers):
        agent = site.machine(name)
        agent.kill()
        agent.reap()
        shutil.rmtree(agent.dir / "pushed")
        agent.start()
    manifest = reference.split(":")[-1]
    wait_until("a third copy", PATIENCE, lambda: sum(path.name == manifest for path in site.blobs()) >= 3)

    lost = min(site.kept_by_three(reference))
    site.machine(lost).kill()
    site.cluster.leading().kill()
    for name in site.kept_by_three(reference, without=lost):
        assert manifest in {path.name for path in site.blobs(name)}
    assert site.output(reference, "cat /name") == "precious"
