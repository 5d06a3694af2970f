# SPDX-License-Identifier: Apache-2.0
"""Image storage limits per role, and giving up the images of old versions (docs/IMAGES.md). Each store has 64 MB."""

import json
import re
import shlex

import pytest
from pushed_images import STORE_MB, archive, digest, site_of
from rig import PATIENCE

from apart import needs_root
from cluster import request, wait_until
from images import entry

pytestmark = needs_root
MB = 1 << 20


@pytest.fixture(scope="module")
def site():
    with site_of("image_limits", masters=1, agents=2) as made:
        yield made


def build(name: str, megabytes: int):
    return archive(name, entry("large", bytes(megabytes * MB)))


def alarms(site) -> list[dict]:
    return [one for one in site.cluster.status().get("warnings", []) if one["code"] == "IMAGE_STORE_FULL"]


def advice(text: str) -> list[str]:
    return shlex.split(re.search(r"`conclave (.*?)`", text)[1])


def remove_all(site) -> None:
    def is_empty() -> bool:
        for role in {row["role"] for row in site.images()}:
            site.cluster.must("image", "prune", "--role", role)
        return not site.images()

    wait_until("no image is left", PATIENCE, is_empty, 0.2)


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


class Upload:
    """A push by ada through the HTTP API, to an agent of her choice."""

    def __init__(self, site, agent: int, role: str, *blobs: bytes):
        self.host, self.role, self.blobs = site.cluster.at(site.cluster.leading(), site.ada), role, blobs
        self.agent = json.loads(site.cluster.must("agent", "ls", "-o", "json"))[agent]["id"]
        rows = [b"\x0a\x47" + digest(blob).encode() + b"\x10" + varint(len(blob)) for blob in blobs]
        self.status, self.text = self.post("", b"".join(b"\x0a" + varint(len(row)) + row for row in rows))

    def post(self, query: str, body: bytes) -> tuple[int, bytes]:
        path = f"/conclave/v1/images/upload?agent={self.agent}&role={self.role}{query}"
        return request(self.host, "POST", path, body, {"Content-Type": "application/octet-stream"}, PATIENCE)[::2]

    def send(self, index: int) -> None:
        for at in range(0, len(self.blobs[index]), 2 * MB):
            query = f"&upload={json.loads(self.text)['upload']}&blob={index}&offset={at}"
            assert self.post(query, self.blobs[index][at : at + 2 * MB])[0] == 204

    def abort(self, index: int) -> None:
        assert self.post(f"&upload={json.loads(self.text)['upload']}&blob={index}&unpacked=9", b"\xff")[0] == 400

    def register(self) -> bool:
        body = json.dumps({"role": self.role, "name": "raw:1", "digest": digest(self.blobs[0]), "agent": self.agent})
        return request(self.host, "POST", "/conclave/v1/images", body, {"Content-Type": "application/json"})[0] == 200


def test_a_role_at_its_limit_leaves_space_and_can_give_up_old_versions(site):
    def deploy(reference: str) -> None:
        service = {"image": reference, "command": "sleep 900", "x-role": "shop", "stop_grace_period": "0s"}
        service["deploy"] = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
        (site.cluster.where / "web.yaml").write_text(json.dumps({"services": {"web": service}}))
        site.cli("up", site.cluster.where / "web.yaml")

    def tasks() -> list[str]:
        return [copy["task"] for copy in json.loads(site.cli("ps", "web", "-o", "json").stdout)["copies"]]

    references = [site.push(build(f"v{number}", 14), "app") for number in (1, 2, 3)]
    for reference in references:
        deploy(reference)
    error = site.refusal("image", "push", "--role", "shop/child", build("v4", 14))
    site.cli("image", "push", "--role", "blog", build("blog", 10), user="bob")
    (alarm,) = wait_until("the alarm", PATIENCE, lambda: alarms(site), 0.1)
    assert "role shop" in alarm["text"] and advice(alarm["next"]) == advice(error)
    site.cluster.must("status")
    metrics = request(site.cluster.at(site.cluster.leading(), site.cluster.admin), "GET", "/metrics")[2].decode()
    assert int(re.search(r'conclave_role_image_bytes{role="shop"} (\d+)', metrics)[1]) > 42 * MB
    assert "shop" in site.cli("image", "df").stdout and "shop" not in site.cli("image", "df", user="bob").stdout

    assert "add --force" in site.refusal("image", "rm", references[0])
    assert "--force" not in site.refusal("image", "rm", "--force", references[2])
    site.cli("image", "rm", "--force", references[0])
    assert site.cli(*advice(error)).stdout.count("removed") == 1
    assert "2 machines keep" in site.cli("image", "push", "--role", "shop/child", build("v4", 14)).stderr
    wait_until("the alarm clears", PATIENCE, lambda: not alarms(site), 0.1)

    running = tasks()
    assert "app was removed; push that build again" in site.refusal("rollback", "web")
    assert tasks() == running
    site.cli("image", "rm", "v4")
    site.push(build("v2", 14), "app")
    site.cli("rollback", "web")
    site.cli("down", "web")
    remove_all(site)


def test_concurrent_and_abandoned_uploads_count(site):
    def admitted() -> Upload | None:
        upload = Upload(site, 0, "shop/a", b"a" * (30 * MB), b"rest")
        return upload if upload.status == 200 else None

    wait_until("the upload begins", PATIENCE, admitted, 0.2)
    first = wait_until("its repetition replaces it", 10, admitted, 0.2)
    assert Upload(site, 0, "shop/b", b"b" * (30 * MB)).status == 413
    first.send(0)
    idle = Upload(site, 0, "shop/c", b"stays open")
    first.abort(1)
    assert "2 machines keep" in site.cli("image", "push", "--role", "blog", build("big", 40), user="bob").stderr
    idle.send(0)
    remove_all(site)


def test_replication_stays_within_the_limit_and_continues_for_other_roles(site):
    uploads = [Upload(site, agent, "shop", bytes([agent]) * (30 * MB)) for agent in (0, 1)]
    for upload in uploads:
        upload.send(0)
    for upload in uploads:
        wait_until("the image is registered", PATIENCE, upload.register, 0.1)
    wait_until(
        "replication ends",
        PATIENCE,
        lambda: all(len(row["machines"]) == row["copies_wanted"] for row in site.images()),
        0.1,
    )
    assert "2 machines keep" in site.cli("image", "push", "--role", "blog", build("blog", 10), user="bob").stderr
    wait_until("the alarm", PATIENCE, lambda: any("replicate" in one["text"] for one in alarms(site)), 0.1)
    remove_all(site)


def test_a_configured_limit_replaces_the_default_and_does_not_stop_repairs(site):
    site.cluster.must("role", "set", "shop", "--max-image-mb", "60")
    assert "60 MB" in site.cluster.must("role", "show", "shop")
    reference = site.push(build("wide", 52))
    site.cluster.must("role", "set", "shop", "--max-image-mb", "5")
    assert "of its 5 MB" in site.refusal("image", "push", "--role", "shop", build("small", 1))
    assert site.push(build("wide", 52)) == reference
    wait_until("both agents store it", PATIENCE, lambda: len(site.keepers(reference)) == 2, 0.1)
    agent, layer = site.machine("a2"), max(site.blobs("a2"), key=lambda path: path.stat().st_size)
    agent.kill()
    agent.reap()
    layer.unlink()
    agent.start()
    wait_until("the layer is back", PATIENCE, layer.exists, 0.1)
    site.cluster.must("role", "reset", "shop")
    remove_all(site)


def test_the_only_role_may_use_the_whole_store_and_a_prune_keeps_the_image_of_a_task(site):
    site.cluster.must("user", "rm", "bob")
    site.cluster.must("role", "set", "reports", "--weight", "2")  # It has neither images nor a user.
    used = site.push(build("used", 0))
    site.push(build("all", STORE_MB - 5))
    with site.task(used):
        site.cli("image", "prune")
        assert [row["reference"] for row in site.images()] == [used]
