# SPDX-License-Identifier: Apache-2.0
"""Images share their unpacked layers, and a stack of them is the tree that umoci makes. All files lie below /t."""

import os
import pathlib
import random
import shutil
import struct
import tarfile

import pytest
import releases
from rig import PATIENCE, WHERE, Tasks, docker
from apart import enter, needs_root, one_agent
from cluster import wait_until
from fake_registry import FakeRegistry, base_layer, digest_of, packed
from images import entry, link, tar, tool
from trees import by_umoci, in_task

pytestmark = needs_root

NET_RAW = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0).decode("utf-8", "surrogateescape")
ABLE = {"SCHILY.xattr.security.capability": NET_RAW}
OPAQUE = ".wh..wh..opq"


@pytest.fixture(scope="module")
def tasks():
    enter("layers")
    os.environ["no_proxy"] = "*"
    with one_agent("c") as tasks:
        yield tasks


@pytest.fixture
def registry(tasks):
    tool("rm", "-rf", tasks.agent.dir / "cache/images")
    server = FakeRegistry()
    yield server
    server.close()


def directory(name: str, **fields) -> tuple:
    return entry(name, type=tarfile.DIRTYPE, **fields)


def hard_link(name: str, target: str) -> tuple:
    return entry(name, type=tarfile.LNKTYPE, linkname=target)


def pushed(registry: FakeRegistry, name: str, *layers: list | bytes) -> str:
    registry.push_layers(name, [base_layer(), *(one if isinstance(one, bytes) else tar(*one) for one in layers)])
    return f"{registry.address}/{name}"


def layers_of(tasks: Tasks) -> list:
    return sorted(tasks.agent.dir.glob("cache/images/l*[0-9a-f]"))


LOWER = [
    directory("t", mtime=5),
    directory("t/private", mode=0o2710, uid=7, gid=8, mtime=6, pax_headers={"SCHILY.xattr.user.old": "1"}),
    *(entry(f"t/{name}", name.encode()) for name in ("gone", "file", "private/a", "full/a", "full/in/b", "dir/a")),
    entry("t/deep/" + "d/" * 40 + "file"),
    entry("t/able", b"able", mode=0o4755, uid=3, pax_headers=ABLE),
    entry("t/one", b"one"),
    hard_link("t/two", "t/one"),
    directory("t/usr/lib"),
    link("t/lib", "usr/lib"),
    link("t/absolute", "/t/usr"),
    link("t/dangling", "not/yet"),
]
UPPER = {
    "whiteouts": [entry(f"t/.wh.{name}") for name in ("gone", "full", "deep", "lib", "never")] + [entry("t/no/.wh.x")],
    "a whiteout behind its layer's file": [entry("t/full/new"), entry("t/.wh.full"), entry("t/x"), entry("t/.wh.x")],
    "an opaque directory": [directory("t/full"), entry(f"t/full/{OPAQUE}"), entry("t/full/new")],
    "an opaque directory, said last": [entry("t/full/in/new"), directory("t/full/in"), entry(f"t/full/{OPAQUE}")],
    "a directory anew": [entry("t/.wh.full"), directory("t/full", mode=0o700), entry("t/full/a", b"new")],
    "other types": [entry("t/dir", b"a file"), directory("t/file"), directory("t/lib"), link("t/full", "gone")],
    "parents that are not named": [entry("t/private/b"), entry("t/new/er/c")],
    "parents that are links": [entry("t/lib/a"), entry("t/absolute/b"), entry("t/dangling/c"), entry("t/lib/.wh.z")],
    "new attributes": [directory("t/private", uid=9, mtime=77, pax_headers={"SCHILY.xattr.user.new": "2"})],
    "hard links": [entry("t/a", b"a"), hard_link("t/dir/b", "./t/a"), hard_link("t/c", "t/able"), entry("t/two", b"2")],
    "file capabilities": [entry("t/ping", b"ping", uid=5, gid=6, mode=0o6755, pax_headers=ABLE)],
    "odd names": [
        *(entry(f"t/{name}") for name in ("caf\u00e9", "cafe\u0301", "\udcff", "a b\n", "n" * 255, "../t/./x//y")),
        link("t/link", "\u00e9" * 99),
        entry("t/fifo", type=tarfile.FIFOTYPE, uid=3_000_000, mtime=1.5),
    ],
    "a tar without its end": tar(entry("t/last", b"odd"))[:515],
    "nothing": [],
}


@pytest.mark.parametrize("case", UPPER)
def test_a_layer_changes_those_below_it_as_with_umoci(tasks, registry, case):
    image = pushed(registry, "app", LOWER, UPPER[case])
    assert in_task(tasks, image, "t") == by_umoci(image, "t")


def random_layers(seed: int, count: int) -> list:
    """Few names, so that layers keep meeting each other's files. A link leads to a file of its own layer."""
    draw, directories, layers = random.Random(seed), {"t"}, [[directory("t")]]
    while len(layers) < count:
        entries, used = [entry(f"t/layer-{len(layers)}")], set()
        for parent in draw.choices(sorted(directories), k=4):
            name, kind = draw.choice("abcd"), draw.choice(["dir", "dir", "dir", "file", "link", "whiteout", "opaque"])
            path = parent if kind == "opaque" else f"{parent}/{name}"
            if path == "t" or any(f"{path}/".startswith(f"{one}/") or one.startswith(f"{path}/") for one in used):
                continue
            used.add(path)
            fields = {"mode": draw.randrange(0o7777), "uid": draw.randrange(3), "mtime": len(layers)}
            entries += {
                "dir": [directory(path, **fields)],
                "file": [entry(path, draw.randbytes(9), **fields), hard_link(f"{path}-{len(layers)}", path)],
                "link": [link(path, name)],
                "whiteout": [entry(f"{parent}/.wh.{name}")],
                "opaque": [entry(f"{path}/{OPAQUE}")],
            }[kind]
            if kind != "dir":
                directories -= {one for one in directories if f"{one}/".startswith(f"{path}/")}
            if kind in ("dir", "opaque"):
                directories.add(path)
        layers.append(entries)
    return layers


@pytest.mark.parametrize(("count", "entries"), [(120, 120), (140, 128)])
def test_many_layers_give_the_tree_of_umoci(tasks, registry, count, entries):
    image = pushed(registry, "tall", *random_layers(count, count - 1))
    ours = in_task(tasks, image, "t")
    assert ours == by_umoci(image, "t")
    assert f"layer-{count - 2}" in ours and len(layers_of(tasks)) == entries


def test_builds_that_come_together_unpack_their_base_once(tasks, registry):
    large = [entry("t/large", bytes(9 << 20))]
    images = [pushed(registry, name, large, [entry("build", name.encode())]) for name in "abc"]
    names = tasks.launch_all([tasks.info("cat /build", docker(image)) for image in images])
    assert {end["state"] for end in tasks.ends(names)} == {"TASK_FINISHED"}
    assert [tasks.file(name) for name in names] == list("abc") and len(layers_of(tasks)) == 5
    assert int(tool("du", "-sm", tasks.agent.dir / "cache/images").split()[0]) < 2 * 9


@pytest.fixture
def layout_sizes_kb(tasks):
    """Returns the disk usage of the agent's temporary layout after each `skopeo copy`."""
    log, real, wrapper = WHERE / "layout-sizes", WHERE / "real-skopeo", WHERE / "skopeo"
    program = shutil.which("skopeo")
    log.write_text("")
    real.touch()
    wrapper.write_text(f'#!/bin/sh -e\n{real} "$@"\n[ "$2" != copy ] || du -sk layout >>{log}\n')
    wrapper.chmod(0o755)
    tool("mount", "--bind", program, real)
    tool("mount", "--bind", wrapper, program)
    yield lambda: [int(line.split()[0]) for line in log.read_text().splitlines()]
    tool("umount", program, real)


def local_image(registry: FakeRegistry, name: str, *layers: list) -> str:
    """Exports an image as `name`, which is TRANSPORT:PATH or TRANSPORT:PATH:TAG. An archive is replaced."""
    transport, path = name.split(":")[:2]
    if transport != "oci":
        pathlib.Path(path).unlink(missing_ok=True)
    tool("skopeo", "copy", "-q", "--src-tls-verify=false", f"docker://{pushed(registry, 'local', *layers)}", name)
    return name


BASE_KB = 2048
BASE = [entry("t/base", random.Random(0).randbytes(BASE_KB << 10))]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("oci:{}/same:1", "oci:{}/same:2"),
        ("oci:{}/one:1", "oci:{}/other:1"),
        ("oci-archive:{}/oci.tar",) * 2,
        ("docker-archive:{}/docker.tar",) * 2,
    ],
)
def test_a_local_image_with_a_new_layer_does_not_copy_its_base(tasks, registry, layout_sizes_kb, first, second):
    for build, name in enumerate([first, second]):
        image = local_image(registry, name.format(WHERE), BASE, [entry("build", b"%d" % build)])
        assert tasks.output("cat /t/base >/dev/null && cat /build", docker(image)) == str(build)
    whole, new_layer = layout_sizes_kb()
    assert whole > BASE_KB and new_layer < BASE_KB / 10
    assert len(layers_of(tasks)) == 4


def test_a_local_image_may_repeat_a_stored_layer_above_a_new_one(tasks, registry):
    old, new = [entry("build", b"old")], [entry("build", b"new")]
    for tag, layers in enumerate([[old], [old, new, old]]):
        assert tasks.output("cat /build", docker(local_image(registry, f"oci:{WHERE}/repeat:{tag}", *layers))) == "old"


def test_a_layout_gets_a_stored_layer_only_if_it_has_had_the_blob(tasks, registry):
    private = [entry("private", b"content")]
    owner = local_image(registry, f"oci:{WHERE}/owner:1", private)
    assert tasks.output("cat /private", docker(owner)) == "content"
    stranger = local_image(registry, f"oci:{WHERE}/stranger:1", private, [entry("a")])
    local_image(registry, f"oci:{WHERE}/owner:2", private, [entry("b")])
    for layout in "owner", "stranger":
        blob = WHERE / layout / "blobs" / digest_of(packed(tar(*private), "gzip")).replace(":", "/")
        blob.write_bytes(bytes(blob.stat().st_size))
    tasks.fails("did not match", "cat /private", docker(stranger))
    assert tasks.output("cat /private", docker(f"oci:{WHERE}/owner:2")) == "content"


def test_a_task_cannot_change_a_layer_that_others_have(tasks, registry):
    first, second = (pushed(registry, name, [entry("t/file", b"kept")], [entry(name)]) for name in "ab")
    assert tasks.output("echo changed >/t/file; cat /t/file", docker(first)) == "changed"
    assert tasks.output("cat /t/file", docker(second)) == "kept"


def test_a_layer_cannot_speak_to_overlayfs(tasks, registry):
    marks = {"SCHILY.xattr.trusted.overlay.opaque": "y", "SCHILY.xattr.trusted.overlay.redirect": "/etc"}
    device = entry("t/zero", type=tarfile.CHRTYPE, devmajor=1, devminor=5)
    layer = tar(directory("t", pax_headers=marks), device, hard_link("t/z", "t/zero"))
    registry.push_layers("app", [layer, base_layer()])
    assert in_task(tasks, f"{registry.address}/app", "t") == {}
    assert [os.listxattr(path / "rootfs/t") for path in layers_of(tasks) if (path / "rootfs/t").exists()] == [[]]


def test_an_image_whose_layer_was_evicted_is_pulled_again(tasks, registry):
    image = pushed(registry, "app", [entry("build", b"1")])
    for gone in range(2):
        assert tasks.output("cat /build", docker(image)) == "1"
        tool("rm", "-r", layers_of(tasks)[gone])
    assert tasks.output("cat /build", docker(image)) == "1"


def test_an_image_that_has_lost_its_files_is_pulled_again(tasks, registry):
    images = {name: pushed(registry, name, [entry("build", name.encode())]) for name in "ab"}
    assert tasks.output("cat /build", docker(images["a"])) == "a"
    [base] = [path for path in layers_of(tasks) if (path / "rootfs/bin").exists()]
    [config] = base.parent.glob("i*/config.json")
    for lost, name in (base / "rootfs", "a"), (config, "a"), (base / "rootfs", "b"):
        tool("rm", "-r", lost)
        assert tasks.output("cat /build", docker(images[name])) == name


@pytest.mark.parametrize(
    ("layer", "said"),
    [
        (b"no tar" * 200, "incomplete or invalid tar archive"),
        (tar(entry("t/cut", bytes(9000)))[:5000], "incomplete or invalid tar archive"),
        (tar(entry("t/file"), entry("t/file/below")), "archive entry t/file/below: Not a directory"),
        (tar(link("t/loop", "loop"), entry("t/loop/x")), "Too many levels of symbolic links"),
        (tar(hard_link("t/a", "t/none")), "archive entry t/a: No such file"),
        (tar(entry("bin/.wh...")), "Invalid argument"),
    ],
    ids=["no tar", "cut", "below a file", "loop", "link to nothing", "whiteout of the parent"],
)
def test_a_bad_layer_is_named_and_leaves_nothing(tasks, registry, layer, said):
    status = tasks.fails(said, "true", docker(pushed(registry, "bad", layer)))
    assert f"layer {digest_of(packed(layer, 'gzip'))[:19]}" in status["message"]
    wait_until("an empty store", PATIENCE, lambda: not os.listdir(tasks.agent.dir / "cache/images"))


def test_the_last_release_and_this_one_use_one_store_in_turns(registry):
    old, new = (pushed(registry, name, [entry("build", name.encode())]) for name in ("old", "new"))
    with one_agent("turns") as tasks:
        ours = tasks.agent.arguments[0]

        def builds(by: str, *images: str) -> list:
            tasks.agent.arguments[0] = by
            tasks.restart_agent()
            return [tasks.output("cat /build", docker(image)) for image in images]

        assert builds(releases.program("16dffd8b"), old) == ["old"]
        assert builds(ours, old, new) == ["old", "new"]
        assert (registry.count("/old/manifests/"), registry.count(digest_of(packed(base_layer(), "gzip")))) == (1, 1)
        assert builds(releases.program("16dffd8b"), old, new) == ["old", "new"]
        assert builds(ours, old, new) == ["old", "new"]
        assert len(list(WHERE.glob("turns/*/cache/images/l*"))) == 2
