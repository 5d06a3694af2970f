# SPDX-License-Identifier: Apache-2.0
"""What agents keep on their disks: files that copies write, edits of shipped directories, volumes that are saved and
loaded, and what gives way when room lacks."""

import contextlib
import functools
import hashlib
import http.server
import os
import pathlib
import random
import stat
import struct
import threading

import pytest
from rig import PATIENCE, WHERE
from apart import enter, needs_root
from cluster import wait_until
from fake_registry import FakeRegistry
from images import entry, link, tar, tool
from testbed import Testbed

pytestmark = needs_root

MB = 1 << 20
SMALL_MB = 160  # the disk of the agent a3
QUICK = "update_config: {monitor: 0s}, rollback_config: {monitor: 0s}"


class FilesTestbed(Testbed):
    def __init__(self, registry: FakeRegistry):
        super().__init__(WHERE / "kept", agents=3)
        self.registry, self.image = registry, f"{registry.address}/box"

    def project(self, name: str, files: dict, where: str = "!= a3", **services: str) -> pathlib.Path:
        """Writes a stack whose services have these further keys, and the files beside it."""
        placed = f"deploy: {{{QUICK}, placement: {{constraints: [node.hostname {where}]}}}}"
        common = f'image: "{self.image}", network_mode: none, stop_grace_period: 0s, restart: always, {placed}'
        text = "services:\n" + "".join(f"  {key}: {{{common}, {more}}}\n" for key, more in services.items())
        for path, content in {"compose.yaml": text, **files}.items():
            (WHERE / name / path).parent.mkdir(parents=True, exist_ok=True)
            (WHERE / name / path).write_text(content)
        return WHERE / name

    def up(self, name: str, *words: str) -> str:
        return self.text("up", "-p", name, "-f", WHERE / name / "compose.yaml", *words)

    def copy(self, service: str, but: str = "") -> dict:
        return self.until(f"a copy of {service}", lambda: [c for c in self.copies(service) if c["task"] != but])[0]

    def inside(self, service: str, line: str) -> list:
        return self.text("task", "exec", self.copy(service)["task"], "--", "sh", "-c", line).split()

    def volume(self, name: str, machine: str) -> pathlib.Path:
        return next((self.cluster.where / machine).glob(f"volumes/*/{name}"))

    def alarms(self) -> list:
        return [alarm["code"] for alarm in self.cluster.status().get("alarms", [])]


@pytest.fixture(scope="module")
def site():
    enter("kept-files")
    os.environ["no_proxy"] = "*"
    registry = FakeRegistry()
    registry.push("box", "1", *(link(f"bin/{name}", "busybox") for name in ("chown", "find", "rm", "touch")))
    made = FilesTestbed(registry)
    made.agents[2].dir.mkdir()
    tool("mount", "-t", "tmpfs", "-o", f"size={SMALL_MB}m,mode=0755", "small", made.agents[2].dir)
    with contextlib.closing(registry), made:
        yield made


# ---- written files ----


def test_a_file_is_kept_once_the_copy_has_written_it(site):
    def counter(more: str = "") -> pathlib.Path:
        command = "[sh, -c, 'echo row >>/app.db; while ! rm /crash 2>/dev/null; do sleep 0.1; done; sleep 1; exit 1']"
        mounts = "[./app.db:/app.db, ./app.conf:/app.conf]"
        return site.project("rows", {}, app=f"command: {command}, volumes: {mounts}{more}")

    def rows(count: int) -> None:
        wait_until("its row", PATIENCE, lambda: len(site.inside("rows-app", "cat /app.db")) > 1, 0.1)
        assert site.inside("rows-app", "cat /app.db") == ["shipped", *["row"] * count]

    top = counter()
    (top / "app.db").write_text("shipped\n")
    (top / "app.conf").write_text("one")
    site.up("rows")
    first = site.copy("rows-app")
    site.text("task", "exec", first["task"], "--", "touch", "/crash")
    site.copy("rows-app", but=first["task"])
    rows(2)
    site.text("restart", "rows-app")
    rows(3)
    (top / "app.conf").write_text("two")
    assert "no longer" not in site.up("rows")
    rows(4)
    assert site.inside("rows-app", "cat /app.conf") == ["two"]
    site.cli("down", "-p", "rows")
    site.up("rows")
    rows(5)
    assert site.copy("rows-app")["host"] == first["host"]
    listed = site.text("volume", "ls")
    assert "rows_local_app.db" in listed and "app.conf" not in listed

    (top / "app.db").write_text("edited\n")
    said = site.up("rows")
    assert "changes to ./app.db are not applied" in said
    assert "volume rm rows_local_app.db" in said and "unchanged" in said
    other = "a1" if first["host"] == "a2" else "a2"
    site.text("volume", "move", "rows_local_app.db", other)
    assert site.copy("rows-app")["host"] == other
    rows(6)
    site.cli("down", "-p", "rows")


def test_a_file_that_no_copy_writes_stays_a_config_and_ties_to_no_machine(site):
    web = "command: [sh, -c, 'chown 7 /web.conf; touch /web.conf; exec sleep 600'], volumes: [./web.conf:/web.conf]"
    for text, machine in ("one", "a1"), ("two", "a1"), ("three", "a2"):
        site.project("free", {"web.conf": text}, f"== {machine}", web=web)
        site.up("free")
        assert site.inside("free-web", "cat /web.conf") == [text] and site.copy("free-web")["host"] == machine
    assert "free_local" not in site.text("volume", "ls")
    site.cli("down", "-p", "free")
    wait_until("no trace", PATIENCE, lambda: not list(site.cluster.where.glob("a*/volumes/*/*free_local*")), 0.2)


def test_edits_of_a_directory_arrive_until_a_copy_changes_it(site):
    def seen(service: str = "conf-web") -> dict:
        words = site.inside(service, "cd /conf; for f in $(find * -type f -size +0); do echo $f $(cat $f); done")
        return dict(zip(words[::2], words[1::2], strict=True))

    files = {"conf/a": "one", "conf/gone": "x", "conf/kind/b": "x", "conf/same": "x"}
    web = "command: [sh, -c, 'chown -R 7 /conf; exec sleep 600'], volumes: [./conf:/conf], tmpfs: [/conf/run/sockets]"
    services = {"web": web, "other": "command: sleep 600, volumes: [./conf:/conf]"}
    top = site.project("conf", files, **services)
    site.up("conf")
    (top / "conf/gone").unlink()
    (top / "conf/kind/b").unlink()
    (top / "conf/kind").rmdir()
    site.project("conf", {"conf/a": "two", "conf/kind": "file", "conf/new/c": "new"}, **services)
    edited = {"a": "two", "kind": "file", "new/c": "new", "same": "x"}
    site.up("conf", "web")
    assert seen() == edited
    site.text("restart", "conf-other")
    assert seen("conf-other") == edited, "a service that was not updated takes no edit back"
    site.text("rollback", "conf-web")
    assert seen() == {path.removeprefix("conf/"): text for path, text in files.items()}
    site.cli("down", "-p", "conf")
    site.up("conf")
    assert seen() == edited

    for note in site.volume(".conf_local_conf", site.copy("conf-web")["host"]).glob("shipped"):
        note.unlink()  # as if an older agent had filled it
    (top / "conf/same").write_text("y")
    assert "conclave restart conf-" in site.up("conf") and seen() == edited
    site.text("restart", "conf-web")
    site.up("conf")
    edited["same"] = "y"
    assert seen() == edited

    site.inside("conf-web", "echo mine >/conf/new/own")
    (top / "conf/a").write_text("three")
    task, said = site.copy("conf-web")["task"], site.up("conf")
    assert "edited locally: a\n" in said and "changed by a copy: new/own\n" in said
    assert "volume rm conf_local_conf" in said
    assert site.copy("conf-web")["task"] == task
    site.cli("down", "-p", "conf")
    assert "changed by a copy: new/own" in site.up("conf")
    assert seen() == {**edited, "new/own": "mine"}
    site.text("stop", "-p", "conf")
    site.text("volume", "rm", "conf_local_conf")
    site.up("conf")
    assert seen() == {**edited, "a": "three"}
    site.cli("down", "-p", "conf")


def test_the_first_and_the_last_file_of_a_directory_are_edits_too(site):
    web = "command: sleep 600, volumes: [./sites:/sites, ./data:/data]"
    site.project("ends", {}, web=web)
    site.up("ends")
    site.inside("ends-web", "echo row >/data/rows")
    top = site.project("ends", {"sites/a": "one", "data/late": "x"}, web=web)
    said = site.up("ends")
    assert "changes to ./data are not applied" in said and "changes to ./sites are not applied" not in said
    assert site.inside("ends-web", "find /sites /data -type f") == ["/sites/a", "/data/rows"]
    (top / "sites/a").unlink()
    site.up("ends")
    assert site.inside("ends-web", "find /sites -type f") == []
    assert "ends-web: unchanged" in site.up("ends")
    site.cli("down", "-p", "ends")


# ---- save and load ----

IDS = 0, 1, 65534, 2**21, 2**31 - 1, 2**31, 2**32 - 2
SECONDS = 0, -1, -2, -(2**31) + 1, 2**31, 2**33, 1_700_000_000
PIECES = [*b"a|=|%|%3D|%25| |\n|\\|\xff|\xc3|..|-|._".split(b"|"), "é".encode(), "e\u0301".encode()]


def odd_name(rng: random.Random, most: int) -> bytes:
    name = b"".join(rng.choices(rng.choice((PIECES, PIECES[:8], PIECES[-4:])), k=rng.choice((1, 3, 40, 300))))[:most]
    return name if name not in (b".", b"..") else b"..."


def odd_acl(rng: random.Random) -> bytes:
    named = [(tag, who) for tag in (2, 8) for who in rng.sample(IDS, rng.randint(1, 3))]
    rows = sorted([*named, *((tag, 2**32 - 1) for tag in (1, 4, 16, 32))])
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", tag, rng.randrange(8), who) for tag, who in rows)


def below(directory: int, name: bytes) -> bytes:
    return b"/proc/self/fd/%d/%s" % (directory, name)


def odd_metadata(rng: random.Random, path: bytes) -> None:
    mode = os.lstat(path).st_mode
    os.chown(path, rng.choice(IDS), rng.choice(IDS), follow_symlinks=False)
    for _ in range(rng.choice((0, 1, 3))):
        space = rng.choice((b"user.", b"trusted.")) if stat.S_ISREG(mode) or stat.S_ISDIR(mode) else b"trusted."
        value = rng.choice((b"", b"\n12 path=x\n", rng.randbytes(200)))
        os.setxattr(path, space + odd_name(rng, 255 - len(space)), value, follow_symlinks=False)
    if not stat.S_ISLNK(mode):
        os.chmod(path, rng.randrange(0o10000))
        for kind in ("access", "default")[: 1 + stat.S_ISDIR(mode)]:
            if rng.random() < 0.3:
                os.setxattr(path, f"system.posix_acl_{kind}", odd_acl(rng))
    os.utime(path, ns=(0, rng.choice(SECONDS) * 10**9 + rng.choice((0, 1, 999_999_999))), follow_symlinks=False)


def odd_entry(rng: random.Random, path: bytes, earlier: list) -> None:
    kind = rng.choice(("file", "holes", "link", "hard", "fifo", "directory"))
    if kind == "hard" and earlier:
        os.link(rng.choice(earlier), path, follow_symlinks=False)
        return
    if kind == "link":
        os.symlink(rng.choice((odd_name(rng, 255), b"/" + b"../x\xff" * 818, b"x" * 100, b"x" * 101)), path)
    elif kind == "fifo":
        os.mkfifo(path)
    elif kind == "directory":
        os.mkdir(path)
    else:
        with open(path, "wb") as file:
            for _ in range(rng.randrange(3)):
                file.seek(rng.randrange(4 * MB) if kind == "holes" else 0, os.SEEK_CUR)
                file.write(rng.randbytes(rng.choice((1, 512, 5000))))
            file.truncate(file.tell() + (rng.choice((0, MB)) if kind == "holes" else 0))
    odd_metadata(rng, path)
    if kind != "directory":
        earlier.append(path)


def odd_tree(rng: random.Random, top: pathlib.Path, depth: int) -> None:
    """Fills a chain of directories. It goes by descriptors, because its paths are longer than the kernel takes."""
    chain, earlier = [os.open(top, os.O_RDONLY)], []
    for level in range(depth):
        for _ in range(rng.randrange(6) if level < 30 or level > depth - 5 else 0):
            path = below(chain[-1], odd_name(rng, 255))
            if not os.path.lexists(path):
                odd_entry(rng, path, earlier)
        name = b"D" + (odd_name(rng, 254) if level % 3 == 0 else b"d" * 254)
        os.mkdir(name, dir_fd=chain[-1])
        chain.append(os.open(name, os.O_RDONLY, dir_fd=chain[-1]))
    for fd in reversed(chain):
        odd_metadata(rng, below(fd, b"."))
        os.close(fd)


def facts_of(top: pathlib.Path) -> dict:
    """All that a volume keeps of each entry, by a hash of its path."""
    found, inodes, waiting = {}, {}, [(os.open(top, os.O_RDONLY), "")]
    while waiting:
        fd, way = waiting.pop()
        for name in b".", *sorted(os.listdir(below(fd, b"."))):
            path = below(fd, name)
            st, key = os.lstat(path), hashlib.sha256(way.encode() + name).hexdigest()
            if stat.S_ISDIR(st.st_mode) and name != b".":
                waiting.append((os.open(path, os.O_RDONLY), key))
                continue
            names = set(os.listxattr(path, follow_symlinks=False)) - {"trusted.conclave.volume"}
            facts = {one: os.getxattr(path, one, follow_symlinks=False) for one in names}
            facts |= {"name": name, "mode": st.st_mode, "owner": (st.st_uid, st.st_gid), "time": st.st_mtime_ns}
            facts["first link"] = inodes.setdefault(st.st_ino, key)
            if stat.S_ISLNK(st.st_mode):
                facts["target"] = os.readlink(path)
            if stat.S_ISREG(st.st_mode):
                with open(path, "rb") as file:
                    facts["data"] = hashlib.sha256(file.read()).hexdigest()
                facts["has its holes"] = st.st_blocks * 512 < MB // 4
            found[key] = facts
        os.close(fd)
    return found


@pytest.mark.parametrize("seed", range(int(os.environ.get("CONCLAVE_TEST_SEEDS", "6"))))
def test_whatever_save_writes_load_restores_and_a_move_brings(site, seed):
    name, archive = f"odd{seed}", WHERE / "odd.tar"
    archive.write_bytes(tar(entry("first")))
    site.text("volume", "load", name, archive, "--machine", "a1")
    odd_tree(random.Random(seed), site.volume(name, "a1"), 511 if seed == 2 else (3, 30)[seed % 2])
    wanted = facts_of(site.volume(name, "a1"))
    try:
        site.text("volume", "save", name, archive)
        site.text("volume", "load", f"{name}-back", archive, "--machine", "a2")
        site.text("volume", "move", name, "a2")
        for arrived in f"{name}-back", name:
            found = facts_of(site.volume(arrived, "a2"))
            assert [facts["name"] for key, facts in wanted.items() if key not in found] == []
            assert len(found) == len(wanted)
            for key, facts in wanted.items():
                assert found[key] == facts
    finally:
        for volume, machine in (name, "a1"), (name, "a2"), (f"{name}-back", "a2"):
            site.text("volume", "rm", "--purge", volume, "--machine", machine, status=None)


# ---- room ----


@functools.cache
def noise(megabytes: int) -> bytes:
    return random.Random(megabytes).randbytes(megabytes * MB)


def run_small(site: FilesTestbed, *words, status: int = 0) -> str:
    """The files of a tmpfs count as memory."""
    return site.text("run", "--host", "a3", "--mem", "512", *words, status=status)


def clutter(site: FilesTestbed, name: str, count: int) -> None:
    """Leaves unused images on the small disk, of about 32 MB each."""
    for number in range(count):
        site.registry.push(f"{name}{number}", f"{name}{number}", entry("large", noise(15)), packing="")
        run_small(site, "--image", f"{site.registry.address}/{name}{number}", "true")


@contextlib.contextmanager
def served(directory: pathlib.Path):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=directory)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_load_a_fetch_and_a_move_get_the_room_of_old_sandboxes(site):
    def sandbox(megabytes: int) -> None:
        run_small(site, f"head -c {megabytes * MB} /dev/zero >left")

    (WHERE / "large.tar").write_bytes(tar(entry("large", noise(60))))
    sandbox(110)
    site.text("volume", "load", "loaded", WHERE / "large.tar", "--machine", "a3")
    site.text("volume", "move", "loaded", "a1")
    site.text("volume", "rm", "--purge", "loaded", "--machine", "a3")
    sandbox(110)
    with served(WHERE) as address:
        fetch = f"x-fetch: [{{uri: {address}/large.tar, extract: false, cache: true}}]"
        memory = "resources: {limits: {memory: 512M}}"
        placed = f"deploy: {{{QUICK}, placement: {{constraints: [node.hostname == a3]}}, {memory}}}"
        (WHERE / "fetch.yaml").write_text(f"services: {{fetch: {{command: sleep 600, {fetch}, {placed}}}}}")
        site.text("up", WHERE / "fetch.yaml")
        assert site.inside("fetch", "wc -c <large.tar") == [str((WHERE / "large.tar").stat().st_size)]
        site.text("down", "fetch")
    site.text("volume", "move", "loaded", "a3")
    assert (site.volume("loaded", "a3") / "large").read_bytes() == noise(60)
    site.text("volume", "rm", "--purge", "loaded", "--machine", "a3")
    assert "AGENT_DISK_SHORT" not in site.alarms()


def test_pulls_drop_unused_images_but_no_volume_and_a_real_lack_raises_an_alarm(site):
    (WHERE / "kept.tar").write_bytes(tar(entry("rows", noise(15))))
    site.text("volume", "load", "kept", WHERE / "kept.tar", "--machine", "a3")
    site.text("run", "--name", "stays", "--constraint", "node.hostname==a3", "--image", site.image, "sleep", "600")
    clutter(site, "build", 5)
    site.registry.push("wide", "1", entry("large", noise(45)), packing="")
    run_small(site, "--image", f"{site.registry.address}/wide", "true")
    pulls = site.registry.count("/wide/blobs")
    run_small(site, "--image", f"{site.registry.address}/wide", "true")
    assert site.registry.count("/wide/blobs") == pulls, "the newest image has stayed"
    assert "AGENT_DISK_SHORT" not in site.alarms()

    site.registry.push("huge", "1", entry("large", noise(70)), packing="")
    said = run_small(site, "--image", f"{site.registry.address}/huge", "true", status=127)
    assert "nearly full" in said or "no space left" in said.lower()
    wait_until("the alarm", PATIENCE, lambda: "AGENT_DISK_SHORT" in site.alarms(), 0.2)
    tool("mount", "-o", f"remount,size={4 * SMALL_MB}m", site.agents[2].dir)
    wait_until("the alarm ends on a larger disk", PATIENCE, lambda: "AGENT_DISK_SHORT" not in site.alarms(), 0.2)
    tool("mount", "-o", f"remount,size={SMALL_MB}m", site.agents[2].dir)
    assert (site.volume("kept", "a3") / "rows").read_bytes() == noise(15)
    assert site.inside("stays", "cat /build") == ["1"]
