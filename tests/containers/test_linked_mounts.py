# SPDX-License-Identifier: Apache-2.0
"""Relative mounts that lead into another mount through a symbolic link."""

import shutil

import pytest
import releases
from apart import needs_root
from testbed import Testbed, isolate

pytestmark = needs_root

IDLE = {"image": "IMAGE", "command": ["sleep", "1000"], "network_mode": "none", "stop_grace_period": "0s"}


@pytest.fixture(scope="module")
def released():
    return releases.program("9409f4fe")


@pytest.fixture(scope="module")
def bed(released):
    with Testbed(isolate("linked_mounts") / "c", images=True) as made:
        yield made


def checkout(bed, stack, **links):
    top = bed.stack_file(stack).parent
    (top / "data/public").mkdir(parents=True)
    (top / "data/public/page").write_text("old\n")
    for name, target in links.items():
        (top / name).symlink_to(target)
    return top


def file_of(**mounts):
    return {"services": {name: IDLE | {"volumes": volumes} for name, volumes in mounts.items()}}


def test_new_mounts_are_nested_by_their_resolved_paths(bed):
    top = checkout(bed, "new", public="data/public", alias="data", page="public/page", dangling="data/later")
    (top / "absolute").symlink_to(top / "data/public")
    sources = ["public", "alias", "alias/public", "page", "absolute"]
    web = [f"./{source}:/m{i}:ro" for i, source in enumerate(sources)] + ["./dangling:/later"]
    bed.up("new", file_of(app=["./data:/data"], web=web))
    bed.shell("new-app", "echo new >/data/public/page")
    assert bed.shell("new-web", "cat /m0/page /m1/public/page /m2/page /m3 /m4/page").stdout == "new\n" * 5
    bed.shell("new-web", "echo row >/later/rows")
    assert bed.shell("new-app", "cat /data/later/rows").stdout == "row\n"
    before = bed.copies("new-web")[0]["task"]
    bed.up("new", file_of(app=["./data:/data"], web=web))
    assert bed.copies("new-web")[0]["task"] == before

    # The data stays reachable without the outer mount.
    bed.down("new")
    bed.up("new", file_of(web=["./dangling:/later"]))
    assert bed.shell("new-web", "cat /later/rows").stdout == "row\n"


def test_a_mount_stays_when_its_link_is_replaced(bed):
    top = checkout(bed, "copy", public="data/public")
    file = file_of(app=["./data:/data"], web=["./public:/public"])
    bed.up("copy", file)
    bed.shell("copy-web", "echo row >/public/upload")
    before = bed.copies("copy-web")[0]["task"]
    (top / "public").unlink()
    shutil.copytree(top / "data/public", top / "public")
    notes = bed.up("copy", file).stderr
    assert bed.copies("copy-web")[0]["task"] == before
    assert "no longer a symbolic link" in notes
    assert "volume rm" not in bed.up("copy", file_of(web=["./public:/public"]), "--remove-orphans").stderr
    assert bed.shell("copy-web", "cat /public/upload").stdout == "row\n"

    (top / "public").rename(top / "other")
    assert "mount the previous source" in bed.up("copy", file_of(web=["./other:/public"])).stderr
    assert bed.shell("copy-web", "ls /public").stdout == "page\n"


def test_the_outer_mount_can_be_the_link(bed):
    checkout(bed, "outer", alias="data")
    bed.up("outer", file_of(app=["./alias:/data", "./data/public:/public:ro"]))
    assert bed.shell("outer-app", "echo new >/data/public/page; cat /public/page").stdout == "new\n"


def test_deployed_mounts_stay(bed, released):
    checkout(bed, "kept", public="data/public", uploads="data/public")
    file = file_of(app=["./data:/data"], web=["./public:/public:ro", "./uploads:/uploads"])
    bed.up("kept", file, program=released)
    bed.shell("kept-web", "echo row >/uploads/rows")
    before = [bed.copies(name)[0]["task"] for name in ("kept-app", "kept-web")]
    assert "stored separately" in bed.up("kept", file).stderr
    assert [bed.copies(name)[0]["task"] for name in ("kept-app", "kept-web")] == before
    bed.down("kept")
    bed.up("kept", file)
    assert bed.shell("kept-web", "cat /uploads/rows").stdout == "row\n"
