# SPDX-License-Identifier: Apache-2.0
"""What an agent asks of registries and web servers, what it makes of their bad days, and the forms of images."""

import gzip
import json
import os
import struct
import time

import pytest
from rig import PATIENCE, WHERE, Tasks, docker
from apart import enter, needs_root, one_agent
from cluster import request, wait_until
from fake_registry import BUSY, MAINTENANCE, PAGE, Answer, FakeRegistry, base_layer, digest_of, packed
from images import BUSYBOX, entry, tar, tool

pytestmark = needs_root

BASE = digest_of(packed(base_layer(), "gzip"))


@pytest.fixture(scope="module")
def tasks():
    enter("pulls")
    os.environ["no_proxy"] = "*"
    with one_agent("c") as tasks:
        yield tasks


@pytest.fixture
def registry(tasks):
    """Its port is new, and so are the names of its images. No task runs between tests, so the store can be emptied."""
    tool("rm", "-rf", tasks.agent.dir / "cache/images")
    server = FakeRegistry()
    yield server
    server.close()


def outputs(tasks: Tasks, *infos: dict) -> list:
    """Runs the tasks side by side. Returns what each has printed, or the message of its failure."""
    names = tasks.launch_all(list(infos))
    return [
        " ".join(tasks.file(name).split()) if end["state"] == "TASK_FINISHED" else end["message"]
        for name, end in zip(names, tasks.ends(names), strict=True)
    ]


def preparing(tasks: Tasks, words: str) -> int:
    """How many tasks have these words in their line of progress."""
    return sum(words in path.read_text() for path in tasks.agent.dir.glob("containers/*/*/progress"))


def build_of(tasks: Tasks, image: str, force: bool = False) -> str:
    return tasks.output("cat /build", docker(image, force_pull_image=force))


@pytest.mark.parametrize("is_docker", [False, True], ids=["oci", "docker"])
def test_a_new_build_costs_its_manifest_once_and_only_its_new_layers(tasks, registry, is_docker):
    for name, build, force in ("app", "1", False), ("app", "2", True), ("other", "3", False):
        registry.push(name, build, docker=is_docker)
        assert build_of(tasks, f"{registry.address}/{name}", force) == build
    assert (registry.count(BASE), registry.count("/manifests/")) == (1, 3)


def test_pruning_removes_the_images_that_are_neither_used_nor_excluded(tasks, registry):
    def pruned(*excluded: dict) -> int:
        call = {"type": "PRUNE_IMAGES", "prune_images": {"excluded_images": excluded}}
        return request(f"{tasks.agent.host}:5051", "POST", "/api/v1", json.dumps(call), timeout=PATIENCE)[0]

    def stored() -> list:
        return sorted(path.read_text().strip() for path in tasks.agent.dir.glob("cache/images/l*/rootfs/build"))

    for name in "idle", "kept", "used":
        registry.push(name, name)
    for name in "idle", "kept":
        assert build_of(tasks, f"{registry.address}/{name}") == name
    used = tasks.launch("sleep 600", docker(f"{registry.address}/used"))
    tasks.until(used, "TASK_RUNNING")
    assert pruned({"type": "APPC", "appc": {"name": "idle"}}) == 400 and stored() == ["idle", "kept", "used"]
    assert pruned({"type": "DOCKER", "docker": {"name": f"{registry.address}/kept:latest"}}) == 200
    assert stored() == ["kept", "used"]
    tasks.kill(used)
    wait_until("the store is empty", PATIENCE, lambda: pruned() == 200 and not stored(), 0.2)
    assert build_of(tasks, f"{registry.address}/idle") == "idle"


def test_an_index_and_its_image_are_each_asked_for_once(tasks, registry):
    registry.push_index("multi", "1")
    assert build_of(tasks, f"{registry.address}/multi", force=True) == "1"
    assert registry.count("/manifests/") == 2
    assert build_of(tasks, f"{registry.address}/multi", force=True) == "1"
    assert registry.count("/manifests/") == 3


def test_a_kept_layer_that_is_damaged_is_downloaded_again(tasks, registry):
    registry.push("a", "a")
    registry.push_layers("b", [tar(entry("build", b"b")), base_layer()])  # Above another layer it is unpacked anew.
    assert build_of(tasks, f"{registry.address}/a") == "a"
    (kept,) = tasks.agent.dir.glob(f"cache/images/l*/layers/{BASE[7:]}")
    kept.write_bytes(kept.read_bytes()[:-999] + bytes(999))
    assert (build_of(tasks, f"{registry.address}/b"), registry.count(BASE)) == ("b", 2)


def test_waiting_tasks_share_one_attempt_and_back_off_from_a_registry_that_says_429(tasks, registry):
    for name in "app", "other":
        registry.push(name, name)
    full = Answer(b'{"errors": [{"code": "TOOMANYREQUESTS", "message": "slow down"}]}', 429, {"Retry-After": "0"})
    registry.before = lambda path: full if "/manifests/" in path else None
    names = tasks.launch_all([tasks.info("true", docker(f"{registry.address}/app")) for _ in range(6)])
    began = time.monotonic()

    def pause(count: int) -> None:
        wait_until("a pause", PATIENCE, lambda: preparing(tasks, "again") >= count or registry.count("/manifests/") > 5)

    pause(1)
    names.append(tasks.launch("true", docker(f"{registry.address}/other")))
    pause(2)
    # One run of skopeo asks five times, and the first pause has 30 s. Only a crowded machine gets beyond that.
    assert registry.count("/manifests/") <= 5 * (1 + 2 * ((time.monotonic() - began) // 30))
    for name in names:
        tasks.framework.must("KILL", {"task_id": {"value": name}})
    assert {end["state"] for end in tasks.ends(names)} == {"TASK_KILLED"}


def test_waiting_tasks_share_a_failure_that_lasts(tasks, registry):
    def hold(path: str) -> None:
        if "/manifests/" in path and registry.count("/manifests/") == 1:
            wait_until("the others wait", PATIENCE, lambda: preparing(tasks, "another task") == 3)

    registry.before = hold
    said = outputs(tasks, *(tasks.info("true", docker(f"{registry.address}/none")) for _ in range(4)))
    assert all("manifest unknown" in one for one in said), said
    assert registry.count("/manifests/") == 1


def test_a_pull_outlasts_errors_that_pass(tasks, registry):
    cut = Answer(b"half", headers={"Content-Length": 99})
    cases = {"a": ("manifests", BUSY), "b": ("manifests", MAINTENANCE), "c": ("blobs", BUSY)}
    cases |= {"d": ("blobs", MAINTENANCE), "e": ("blobs", cut)}
    for name, (kind, fault) in cases.items():
        registry.push(name, name)
        own = [path for path in registry.files if path.startswith(f"/v2/{name}/blobs/")][-1]
        registry.faults[own if kind == "blobs" else f"/v2/{name}/manifests/latest"].append(fault)
    infos = [tasks.info("cat /build", docker(f"{registry.address}/{name}")) for name in cases]
    assert outputs(tasks, *infos) == list(cases)
    assert not any(registry.faults.values())


def test_layers_and_archives_may_be_packed_in_any_way(tasks, registry):
    registry.push("zstd", "zstd", packing="zstd")
    registry.push("plain", "plain", packing="")
    registry.push("xz", "xz", packing="xz", docker=True)
    images = {f"{registry.address}/{name}": name for name in ("zstd", "plain", "xz")}
    for kind, ways in ("docker-archive", ("gzip", "zstd")), ("oci-archive", ("gzip",)):
        tool(
            "skopeo", "copy", "-q", "--src-tls-verify=false", f"docker://{registry.address}/plain", f"{kind}:{WHERE}/t"
        )
        for how in ways:
            (WHERE / f"{kind}.{how}").write_bytes(packed((WHERE / "t").read_bytes(), how))
            images[f"{kind}:{WHERE}/{kind}.{how}"] = "plain"
        (WHERE / "t").unlink()
    assert outputs(tasks, *(tasks.info("cat /build", docker(image)) for image in images)) == list(images.values())
    assert build_of(tasks, f"{registry.address}/zstd", force=True) == "zstd"


def test_a_stop_signal_may_have_any_form(tasks, registry):
    forms = {"SIGRTMIN+3": 37, "sigquit": 3, "rtmax-1": 63}
    script = 'for n in 3 15 37 63; do trap "echo $n; exit" $n; done; echo ready; while :; do sleep 0.2; done'
    for number, form in enumerate([*forms, "SIGNONE"]):
        registry.push(f"s{number}", "1", StopSignal=form)
    grace = {"kill_policy": {"grace_period": {"nanoseconds": PATIENCE * 10**9}}}
    for number, signal in enumerate(forms.values()):
        name = tasks.launch(script, docker(f"{registry.address}/s{number}"), more=grace)
        tasks.until(name, "TASK_RUNNING")
        wait_until("its traps", PATIENCE, lambda name=name: tasks.file(name))
        tasks.kill(name)
        assert tasks.file(name) == f"ready\n{signal}\n"
    tasks.fails("STOPSIGNAL 'SIGNONE'", "true", docker(f"{registry.address}/s{len(forms)}"))


def test_a_user_may_have_any_form(tasks, registry):
    forms = {"app:": "1234 1235 77", "1234:": "1234 1235 77", ":extra": "0 77", "app:extra:x": "1234 77"}
    for number, form in enumerate(forms):
        registry.push(f"u{number}", "1", User=form)
    infos = [tasks.info("id -u; id -G", docker(f"{registry.address}/u{n}")) for n in range(len(forms))]
    assert outputs(tasks, *infos) == list(forms.values())


def test_a_program_gets_its_file_capability_unless_the_task_forbids_it(tasks, registry):
    net_bind_service = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0).decode("utf-8", "surrogateescape")
    with open(BUSYBOX, "rb") as file:
        program = entry("grep", file.read(), pax_headers={"SCHILY.xattr.security.capability": net_bind_service})
    registry.push("able", "1", program, User="app")
    image, line = f"{registry.address}/able", "/grep CapEff /proc/self/status"
    infos = [
        tasks.info(line, docker(image)),
        tasks.info({"value": line, "user": "nobody"}, docker(image)),
        tasks.info(line, docker(image, "security-opt=no-new-privileges")),
    ]
    assert [int(one.split()[-1], 16) for one in outputs(tasks, *infos)] == [1 << 10, 1 << 10, 0]


# ---- downloads ----

TAR = tar(entry("file", b"whole"), entry("filler", os.urandom(20_000)))
TGZ = gzip.compress(TAR, 0)


def fetching(tasks: Tasks, registry: FakeRegistry, name: str, line: str = "cat file", **fields) -> dict:
    return tasks.info({"value": line, "uris": [{"value": f"http://{registry.address}/{name}", **fields}]})


@pytest.mark.parametrize("cache", [False, True], ids=["direct", "cached"])
def test_a_download_outlasts_errors_that_pass(tasks, registry, cache):
    cases = {  # name: the file, the first answer, and how the task reads it
        "busy.tgz": (TGZ, BUSY, "cat file"),
        "limit.tgz": (TGZ, Answer(status=429, headers={"Retry-After": "1"}), "cat file"),
        "later.tgz": (TGZ, Answer(b"not yet", 202), "cat file"),
        "page.tgz": (TGZ, MAINTENANCE, "cat file"),
        "flipped.tgz": (TGZ, Answer(TGZ.replace(b"whole", b"whale")), "cat file"),
        "short.tgz": (TGZ, Answer(TGZ[:-9000]), "cat file"),
        "short.tar": (TAR, Answer(tar(entry("stray"), entry("filler", bytes(9000)))[:5000]), "cat file stray; true"),
        "file.gz": (gzip.compress(b"whole"), Answer(b"down for maintenance"), "cat file"),
        "cut": (b"whole", Answer(b"a longer half", headers={"Content-Length": 99}), "cat cut"),
        "app.jar": (b"whole", Answer(PAGE), "cat app.jar"),
        "app.json": (b"whole", MAINTENANCE, "cat app.json"),
    }
    for name, (data, fault, _) in cases.items():
        registry.files[f"/{name}"] = Answer(data)
        registry.faults[f"/{name}"].append(fault)
    infos = [fetching(tasks, registry, name, line, cache=cache) for name, (_, _, line) in cases.items()]
    assert dict(zip(cases, outputs(tasks, *infos), strict=True)) == dict.fromkeys(cases, "whole")
    assert not list(tasks.agent.dir.glob("containers/*/*/tasks/*/sandbox/stray"))


def test_a_page_is_not_kept_and_its_waiting_tasks_share_the_attempts(tasks, registry):
    for name in "/app.tgz", "/tool", "/index.html":
        registry.files[name] = MAINTENANCE

    def hold(path: str) -> None:
        if path == "/app.tgz" and registry.count(path) == 1:
            wait_until("the others wait", PATIENCE, lambda: preparing(tasks, "app.tgz") == 3)

    registry.before = hold
    infos = [fetching(tasks, registry, "app.tgz", cache=True) for _ in range(3)]
    infos += [fetching(tasks, registry, "tool", "true", executable=True)]
    *failures, page = outputs(tasks, *infos, fetching(tasks, registry, "index.html", "grep -c soon index.html"))
    assert not [path for path in tasks.agent.dir.glob("cache/files/*/file") if path.read_bytes() == PAGE]
    assert all("a web page instead of the file" in one for one in failures), failures
    assert (page, registry.count("/app.tgz")) == ("1", 4)
    assert not (tasks.sandbox(infos[-1]["name"]) / "tool").exists()


def test_a_page_that_is_in_the_cache_already_is_replaced(tasks, registry):
    registry.files["/app.tgz"] = Answer(TGZ + b"\0")
    assert outputs(tasks, fetching(tasks, registry, "app.tgz", cache=True)) == ["whole"]
    (kept,) = (path for path in tasks.agent.dir.glob("cache/files/*/file") if path.read_bytes() == TGZ + b"\0")
    kept.write_bytes(PAGE)
    assert outputs(tasks, fetching(tasks, registry, "app.tgz", cache=True)) == ["whole"]
