# SPDX-License-Identifier: Apache-2.0
"""Restores of relative mounts, whose volumes begin as uploaded files."""

import pytest
from marks import needs_root
from testbed import Namespaces, Testbed, isolate

pytestmark = needs_root


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("test_mount_restore") / "c", agents=2, images=True, hosts=Namespaces) as made:
        yield made


def mounting(mount: str, machine: str = "a1") -> dict:
    deploy = {"update_config": {"monitor": "0s"}, "placement": {"constraints": [f"node.hostname == {machine}"]}}
    service = {"image": "IMAGE", "command": "sleep 900", "stop_signal": "SIGKILL", "x-drain": "0s", "deploy": deploy}
    return {"services": {"db": service | {"restart": "always", "volumes": [mount]}}}


@pytest.mark.parametrize(("stack", "machine"), [("same", "a1"), ("other", "a2")])
def test_a_removed_file_replaces_the_unwritten_one_of_a_running_service(bed, stack, machine):
    directory = bed.stack_file(stack).parent
    (directory / "one").write_text("uploaded")
    bed.up(stack, mounting("./one:/one") | {"name": stack})
    bed.shell(f"{stack}-db", "echo written >/one")
    bed.cli("compose", "down", cwd=directory)
    bed.cli("volume", "rm", f"{stack}_local_one")
    bed.up(stack, mounting("./one:/one", machine) | {"name": stack})
    assert bed.shell(f"{stack}-db", "cat /one").stdout == "uploaded"
    bed.cli("volume", "restore", f"{stack}_local_one")
    assert bed.shell(f"{stack}-db", "cat /one").stdout == "written\n"


def test_a_restore_outlasts_the_restart_but_not_the_next_edit(bed):
    directory = bed.stack_file("site").parent / "data"
    directory.mkdir()

    def deploy(text: str) -> str:
        (directory / "page").write_text(text)
        bed.up("site", mounting("./data:/data"))
        return bed.shell("site-db", "cat /data/page").stdout

    assert deploy("1") == "1"
    bed.cli("volume", "snapshot", "site_local_data")
    assert deploy("2") == "2"
    bed.cli("volume", "restore", "site_local_data")
    assert bed.shell("site-db", "cat /data/page").stdout == "1"
    assert deploy("3") == "3"
