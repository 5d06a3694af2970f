# SPDX-License-Identifier: Apache-2.0
"""What the tests of pushed images share: a cluster with users, and archives that are made by hand. The network has no
way out."""

import contextlib
import hashlib
import json
import os
import pathlib
import tarfile

from apart import enter
from buildah_store import builder_set_up
from framework import Framework
from images import BUSYBOX, entry, link, tar, tool
from rig import PATIENCE, WHERE, Tasks, docker
from testbed import Testbed

ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine]
STORE_MB = 64


def digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def base_layer() -> bytes:
    folders = [entry(name, type=tarfile.DIRTYPE) for name in ("bin", "etc", "tmp")]
    applets = [link(f"bin/{name}", "busybox") for name in tool(BUSYBOX, "--list").split() if name != "busybox"]
    return tar(*folders, entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), *applets)


def archive(name: str, *entries: tuple, architecture: str = ARCHITECTURE) -> pathlib.Path:
    """What `docker save NAME` wrote before version 25: BusyBox, and a layer with the file /name and these others."""
    layers = [base_layer(), tar(entry("name", name.encode()), *entries)]
    rootfs = {"type": "layers", "diff_ids": [digest(layer) for layer in layers]}
    config = json.dumps({"architecture": architecture, "os": "linux", "config": {}, "rootfs": rootfs}).encode()
    files = {f"{digest(config)[7:]}.json": config, **{f"l{i}/layer.tar": layer for i, layer in enumerate(layers)}}
    manifest = [{"Config": next(iter(files)), "RepoTags": [f"{name}:latest"], "Layers": list(files)[1:]}]
    path = WHERE / f"{name}.tar"
    files["manifest.json"] = json.dumps(manifest).encode()
    path.write_bytes(tar(*(entry(*file) for file in files.items())))
    return path


class ImageTestbed(Testbed):
    """ada may only run images in the role shop, and bob in the role blog."""

    default_user = "ada"

    def start(self) -> None:
        super().start()
        self.ada, self.bob = self.user("ada", "run shop in images"), self.user("bob", "run blog in images")

    def refusal(self, *words, status: int = 1, **more) -> str:
        return self.cli(*words, status=status, **more).stderr

    def push(self, *words) -> str:
        return self.cli("image", "push", "--role", "shop", *words).stdout.strip()

    def images(self) -> list[dict]:
        return self.json("image", "ls", user="admin")

    def keepers(self, reference: str) -> set[str]:
        return {name for row in self.images() if row["reference"] == reference for name in row.get("machines", [])}

    def kept_by_three(self, reference: str, without: str = "") -> set[str]:
        def found() -> set[str]:
            names = self.keepers(reference)
            return names if len(names) == 3 and without not in names else set()

        return self.until(f"three machines keep {reference}", found)

    def blobs(self, name: str = "*") -> list[pathlib.Path]:
        return sorted(self.cluster.where.glob(f"{name}/pushed/roles/shop/blobs/*"))

    def output(self, image: str, line: str, machine: str = "", role: str = "shop", **more) -> str:
        """What a task prints, or why it has failed."""
        where = ("--host", machine) if machine else ()
        done = self.cli("run", "--role", role, "--image", image, *where, line, **more)
        return done.stdout if done.returncode == 0 else done.stderr

    @contextlib.contextmanager
    def task(self, image: str):
        """A framework's task runs meanwhile."""
        with Framework(self.cluster.at(self.cluster.leading(), self.ada), role="shop", user="root") as framework:
            tasks, offer = Tasks(self.cluster, framework), framework.offer(PATIENCE)
            info = tasks.info("sleep 900", docker(image, network="NONE"))
            assert framework.accept([offer], {**info, "agent_id": offer["agent_id"]}) == 202
            tasks.until(info["name"], "TASK_RUNNING")
            yield
            tasks.kill(info["name"])


@contextlib.contextmanager
def site_of(name: str, masters: int, agents: int):
    enter(name)
    builder_set_up(WHERE)
    with ImageTestbed(WHERE / "c", masters, agents, agent_flags=("--image-store-mb", str(STORE_MB)), tls=True) as site:
        yield site
