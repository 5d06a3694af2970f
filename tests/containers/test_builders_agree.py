# SPDX-License-Identifier: Apache-2.0
"""`conclave compose build` stores the files and configuration that `docker compose build` produces, with any builder.

`./dev compose builds` sets CONCLAVE_PODMAN, which enables all scenarios and builders."""

import contextlib
import io
import json
import os
import pathlib
import posixpath
import re
import subprocess
import tarfile

import build_scenarios
import pytest
import unpacked
from apart import needs_root
from build_projects import base_context, project
from docker_engine import DockerEngine, packages
from images import tool
from pushed_images import digest, site_of
from rig import WHERE

pytestmark = needs_root

PODMAN = os.environ.get("CONCLAVE_PODMAN")
SCENARIOS = build_scenarios.ALL if PODMAN else build_scenarios.SHORT
MOUNT_POINTS = re.compile(r"\.|dev|proc|sys|run|run/(secrets.*|buildkit.*|\.containerenv)|etc/(host.*|resolv\.conf)")
SETTINGS = "User ExposedPorts Env Entrypoint Cmd Volumes WorkingDir Labels StopSignal Healthcheck Shell".split()


@pytest.fixture(scope="module")
def site():
    packages()
    with site_of("builders_agree", masters=1, agents=1) as made:
        if PODMAN:
            tool("openssl", "genrsa", "-out", WHERE / "ssh-key")
        yield made


def podman_variables() -> dict:
    storage = f'[storage]\ndriver = "vfs"\ngraphroot = "{WHERE}/podman/graph"\nrunroot = "/run/podman-graph"\n'
    engine = '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\nlock_type = "file"\n'
    where = project("podman", {"storage.conf": storage, "containers.conf": engine}).parent
    return {
        "CONCLAVE_BUILDER": "podman",
        "PATH": f"{unpacked.root('podman')}/usr/bin:{os.environ['PATH']}",
        "CONTAINERS_STORAGE_CONF": str(where / "storage.conf"),
        "CONTAINERS_CONF": str(where / "containers.conf"),
    }


@pytest.fixture(scope="module")
def builders(site):
    """The environment of each builder. No two share a cache."""
    with contextlib.ExitStack() as engines:
        made = {"buildah": {"CONCLAVE_BUILDER": "buildah"}, **({"podman": podman_variables()} if PODMAN else {})}
        for store in ["classic", "containerd"] if PODMAN else ["containerd"]:
            engine = engines.enter_context(DockerEngine(WHERE / store[:2], store == "containerd"))
            made[store] = {"CONCLAVE_BUILDER": "docker", **engine.variables}
        for variables in made.values():
            command = [variables["CONCLAVE_BUILDER"], "build", "-q", "-t", "localhost/base", base_context()]
            subprocess.run(command, env={**os.environ, **variables}, check=True)
        yield made


@pytest.fixture(scope="module")
def oracle(site):
    with DockerEngine(WHERE / "o", False) as engine:
        engine.docker("build", "-t", "localhost/base", base_context())
        yield engine


def facts_of(configuration: bytes, layers: list[bytes]) -> dict:
    """Omits times, the builders' own labels, and the empty mount points that they leave behind."""
    settings = json.loads(configuration)["config"]
    labels = (settings.get("Labels") or {}).items()
    settings["Labels"] = {key: value for key, value in labels if not key.startswith(("com.docker.", "io.buildah."))}
    settings["WorkingDir"] = settings.get("WorkingDir") or "/"
    facts = {key: settings.get(key) or None for key in SETTINGS}
    # Buildah 1.28 leaves an unused WORKDIR for the container runtime to create.
    workdir = pathlib.PurePath(settings["WorkingDir"])
    facts |= {str(path): (tarfile.DIRTYPE, "0o755", 0, 0, "", b"") for path in (workdir, *workdir.parents)}
    for layer in layers:
        with tarfile.open(fileobj=io.BytesIO(layer)) as archive:
            for one in archive:
                name, data = posixpath.normpath(one.name), archive.extractfile(one).read() if one.isfile() else b""
                if data or not (MOUNT_POINTS.fullmatch(name) or name.endswith(".wh..wh..opq")):
                    content = data if len(data) < 200 else digest(data)
                    facts["/" + name] = one.type, oct(one.mode & 0o7777), one.uid, one.gid, one.linkname, content
    return facts


def docker_facts(oracle: DockerEngine, image: str) -> dict:
    oracle.docker("save", "-o", WHERE / "expected.tar", image)
    with tarfile.open(WHERE / "expected.tar") as archive:
        manifest = json.load(archive.extractfile("manifest.json"))[0]
        configuration, *layers = (archive.extractfile(one).read() for one in (manifest["Config"], *manifest["Layers"]))
    return facts_of(configuration, layers)


def stored_facts(site, image: str) -> tuple[str, dict]:
    def blob(descriptor: dict) -> bytes:
        return next(path for path in site.blobs() if path.name.endswith(descriptor["digest"][7:])).read_bytes()

    newest = next(row for row in site.images() if row["name"] == image)
    manifest = json.loads(blob(newest))
    return newest["digest"], facts_of(blob(manifest["config"]), [blob(layer) for layer in manifest["layers"]])


@pytest.mark.parametrize("name", SCENARIOS)
def test_every_builder_agrees_with_docker_compose(site, oracle, builders, name):
    file, image = project(name, {"compose.yaml": build_scenarios.app(".")}), f"{name}-app:latest"
    differences, digests = [], {}
    for number, step in enumerate(SCENARIOS[name]):
        project(name, step["files"])
        command = ["compose", "--project-directory", file.parent, "build", *step["flags"]]
        oracle.docker(*command)
        expected = docker_facts(oracle, image)
        for builder, variables in builders.items():
            site.cli(*command, "--role", "shop", **variables)
            built, facts = stored_facts(site, image)
            differences += [
                f"step {number}, {builder}: {key} is {facts.get(key)}, expected {expected.get(key)}"
                for key in expected | facts
                if facts.get(key) != expected.get(key)
            ]
            if step.get("cached") and built != digests[builder]:
                differences.append(f"step {number}, {builder}: the digest changed")
            digests[builder] = built
    assert not differences, "\n".join(differences)


if PODMAN:

    def test_podman_is_recognized_under_the_name_docker(site, builders):
        dockerfile = build_scenarios.BASE + "HEALTHCHECK CMD true\n"
        files = {"compose.yaml": build_scenarios.app("."), "Dockerfile": dockerfile}
        file = project("alias", {**files, "docker": '#!/bin/sh\nexec podman "$@"\n'})
        (file.parent / "docker").chmod(0o755)
        variables = {**builders["podman"], "PATH": f"{file.parent}:{builders['podman']['PATH']}"}
        site.cli("compose", "-f", file, "build", "--role", "shop", "--builder", "docker", **variables)
        assert stored_facts(site, "alias-app:latest")[1]["Healthcheck"]
