# SPDX-License-Identifier: Apache-2.0
"""What a package has beside the program, and what a plain build says of another libraft."""

import json
import os
import pathlib
import re
import subprocess

import pytest
from run_cli import TOP
from systemd_host import package


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    where = tmp_path_factory.mktemp("tarball")
    subprocess.run(["tar", "-xf", package(where / "conclave.tar.gz")], cwd=where, check=True)
    return where / "conclave"


def test_every_link_of_the_packaged_manual_leads_to_a_file(unpacked: pathlib.Path) -> None:
    manual = unpacked / "share/doc/conclave"
    links = [
        (str(page.relative_to(manual)), link)
        for page in manual.rglob("*.md")
        for link in re.findall(r'(?:\]\(|src=")([\w./-]+)[#)"]', page.read_text())
    ]
    assert ("README.md", "INSTALL.md") in links and ("README.md", "images/overview.png") in links
    assert ("README.md", "reference/CLI.md") in links and any(page.startswith("internals/") for page, _ in links)
    assert [(page, link) for page, link in links if not ((manual / page).parent / link).is_file()] == []


def test_the_examples_of_the_guides_are_packaged_without_local_secrets(unpacked: pathlib.Path) -> None:
    references = TOP / "docs/reference/PROXY.md", TOP / "docs/reference/FLOATING-ADDRESS.md"
    guides = "".join(page.read_text() for page in [*(TOP / "docs").glob("*.md"), *references])
    named = set(re.findall(r"(?<!\.\./)examples/[\w./-]*\w", guides))
    assert {"examples/proxy/compose.yaml", "examples/floating-ip/openstack.yaml"} <= named
    shared = unpacked / "share/conclave"
    assert [path for path in named if not (shared / path).exists()] == []
    assert os.access(shared / "examples/floating-ip/hooks/openstack.sh", os.X_OK)
    assert [*shared.rglob(".env"), *shared.rglob("secrets")] == []


def test_the_names_of_mesos_are_links_outside_of_the_path(unpacked: pathlib.Path) -> None:
    listed = (unpacked / "lib/conclave/files").read_text().split()
    for name in "mesos-master", "mesos-agent", "mesos-slave":
        assert (unpacked / "lib/conclave/mesos" / name).resolve() == unpacked.resolve() / "bin/conclave"
        assert f"lib/conclave/mesos/{name}" in listed and not (unpacked / "bin" / name).exists()


def test_the_commands_of_slurm_are_links_outside_of_the_path(unpacked: pathlib.Path) -> None:
    listed = (unpacked / "lib/conclave/files").read_text().split()
    for name in "sbatch", "squeue", "sacct", "scancel", "scontrol", "sinfo", "srun":
        assert (unpacked / "lib/conclave/slurm" / name).resolve() == unpacked.resolve() / "bin/conclave"
        assert f"lib/conclave/slurm/{name}" in listed and not (unpacked / "bin" / name).exists()


def test_the_notices_name_all_that_is_linked_in_or_bundled(unpacked: pathlib.Path) -> None:
    notices = (unpacked / "share/doc/conclave/NOTICES").read_text()
    headings = "\n".join(re.findall(r"^======== (.*)", notices, re.M)).lower()
    libraries = (TOP / "cmake/Libraries.cmake").read_text()
    linked = re.findall(r"^conclave_link_statically\(\w+ lib([\w-]+)", libraries, re.M)
    locked = json.loads((TOP / "web/package-lock.json").read_text())["packages"]
    bundled = [name.removeprefix("node_modules/") for name in locked if name and "esbuild" not in name]
    assert linked and bundled
    for name in *linked, *bundled, "libraft", "llhttp", "xxhash", "musl", "lgpl-3":
        assert name.replace("@xterm/headless", "xterm.js") in headings
    assert "links statically or dynamically" in notices and "The xterm.js authors" in notices


def test_the_tarball_points_to_where_it_is_installed(unpacked: pathlib.Path) -> None:
    for file in *unpacked.glob("lib/systemd/system/*.service"), *unpacked.glob("lib/conclave/p*"):
        for path in re.findall(r"/usr/\S*conclave[\w./-]*\w|/usr/\S*conclave", file.read_text()):
            assert (unpacked / pathlib.Path(path).relative_to("/usr/local")).exists(), file


def test_another_libraft_is_refused_in_one_sentence(tmp_path: pathlib.Path) -> None:
    # pkg-config finds this file first.
    (tmp_path / "raft.pc").write_text("Name: raft\nDescription: raft\nVersion: 0.22.1\nLibs: -lraft\n")
    done = subprocess.run(
        ["cmake", "-S", TOP, "-B", tmp_path / "build", "-G", "Ninja"],
        env={**os.environ, "PKG_CONFIG_PATH": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode != 0 and done.stderr.count("CMake Error") == 1
    assert "needs libraft 0.15.0, but this system has 0.22.1: build with ./dev" in " ".join(done.stderr.split())
