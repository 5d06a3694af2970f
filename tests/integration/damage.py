#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Wrong flags, foreign and shared directories, and damaged files: a clear error, the documented exit status, nothing changed.

One cluster of three masters writes a log of some segments, two snapshots and votes, then stops. Every case below damages a
copy of one master's directory; a master that was started on it while it is damaged must refuse with exit 4 and name file, offset
and remedy, unless the damage can be repaired, and `conclave log verify` must find it in every case."""
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run  # noqa: E402
from cluster import BINARY, TOP, Cluster, Node, request, wait_until  # noqa: E402
from scheduler_api import subscribe_and_leave  # noqa: E402

WHERE = TOP / "build" / "damage-run" / os.urandom(3).hex()
CORRUPT, USAGE = 4, 64
BLOCK = 4096


def conclave(*arguments, timeout: float = 20, env: dict = None) -> subprocess.CompletedProcess:
    return subprocess.run([BINARY, *arguments], capture_output=True, text=True, timeout=timeout, stdin=subprocess.DEVNULL,
                          env=env, check=False)


class Directories:
    """A stopped master's directory with everything in it, and its copies."""

    def __init__(self):
        self.cluster = Cluster(WHERE, agents=0, master_flags=("--segment-mb", "1", "--snapshot-mb", "1"))
        self.cluster.start()
        self.cluster.ready()
        self.node = self.cluster.masters[0]
        self.copies = 0
        try:
            self.fill()
        except BaseException:
            self.stop()
            raise

    def names(self, prefix: str) -> list:
        return sorted(file.name for file in self.node.dir.iterdir() if file.name.startswith(prefix))

    def fill(self) -> None:
        """Frameworks with large labels until the first master has two snapshots; each ends with its stream."""
        for number in range(400):
            subscribe_and_leave(self.cluster, f"filler-{number}", 30_000)
            if number % 10 == 9 and len(self.names("snapshot")) >= 2:
                break
        wait_until("two snapshots", 20, lambda: len(self.names("snapshot")) >= 2)
        # The log must go on behind the newest snapshot, or the loss of its last segment is no loss.
        for number in range(3):
            subscribe_and_leave(self.cluster, f"last-{number}")

    def stop(self) -> None:
        for node in self.cluster.masters:
            node.kill(signal.SIGTERM)
        for node in self.cluster.masters:
            node.reap()

    def copy(self) -> pathlib.Path:
        self.copies += 1
        target = WHERE / f"copy-{self.copies}"
        shutil.copytree(self.node.dir, target)
        return target

    def start(self, directory: pathlib.Path, **changed) -> subprocess.CompletedProcess:
        """The first master on another directory; it is to end by itself."""
        arguments = self._arguments(directory)[1:]
        for name, value in changed.items():
            arguments[arguments.index("--" + name.replace("_", "-")) + 1] = value
        return conclave(*arguments)

    def _arguments(self, directory: pathlib.Path) -> list:
        arguments = list(self.node.arguments)
        arguments[arguments.index("--data-dir") + 1] = str(directory)
        return arguments

    def awaits_repair(self, directory: pathlib.Path) -> None:
        """The first master sets the log of this directory aside, and does not vote."""
        node = Node(directory.name, self.node.host, WHERE, self._arguments(directory))
        node.start()
        try:
            wait_until("CATCHING_UP", 30, lambda: "CATCHING_UP" in str(self.cluster.status(node).get("alarms")))
            check(any(directory.glob("aside-1-log-*")), "the log was not set aside")
        finally:
            node.kill()
            node.reap()


def flip(file: pathlib.Path, *offsets: int) -> None:
    with open(file, "r+b") as opened:
        for offset in offsets:
            opened.seek(offset)
            byte = opened.read(1)[0]
            opened.seek(offset)
            opened.write(bytes([byte ^ 0x10]))


def written(file: pathlib.Path) -> int:
    """Bytes of the file up to the last that is not zero."""
    return len(file.read_bytes().rstrip(b"\0"))


def begun(file: pathlib.Path) -> bool:
    """Whether the segment has begun its life under this name. One that is only prepared may hold what it held under an earlier one, and
    nothing is lost with it."""
    return written(file) > BLOCK and int.from_bytes(file.read_bytes()[48:56], "little") == int(file.name.split("-")[1], 16)


def wrong_flags() -> None:
    good = ["--data-dir", str(WHERE / "never"), "--cluster-id", "0" * 32, "--node", "1", "--peers", "1=127.0.0.1"]
    for arguments in (["master"], ["master", "--nosuch", "1"], ["master", *good, "--node", "x"], ["master", *good, "--node", "7"],
                      ["master", *good, "--cluster-id", "xyz"], ["master", *good, "--cluster-id", "0" * 31],
                      ["master", *good, "--peers", "1"], ["master", *good, "--peers", "1=a,1=b"], ["master", *good, "--peers", "0=127.0.0.1"],
                      ["master", *good, "--http-port", "70000"], ["master", *good, "--http-port", "-1"], ["master", *good, "--listen", "nowhere at all"],
                      ["master", *good, "--election-ms", "60", "--heartbeat-ms", "50"], ["master", *good, "operand"], ["master", *good, "--chaos=maybe"],
                      ["master", *good, "--data-dir"], ["agent"], ["agent", "--masters", "127.0.0.1:x", "--work-dir", str(WHERE / "never")],
                      ["agent", "--masters", "127.0.0.1", "--work-dir", str(WHERE / "never"), "--resources", "cpus:-1"],
                      ["agent", "--masters", "127.0.0.1", "--work-dir", str(WHERE / "never"), "--resources", "cpus:NaN"],
                      ["agent", "--masters", "127.0.0.1", "--work-dir", str(WHERE / "never"), "--resources", "ports:[9-1]"],
                      ["agent", "--masters", "127.0.0.1", "--work-dir", str(WHERE / "never"), "--tasks-max", "0"],
                      ["status", "--nosuch"], ["status", "-o", "xml"], ["log", "show", "x", "--data-dir", "/nowhere"], ["log", "verify"],
                      ["nosuch"], ["dev", "kill"], []):
        got = conclave(*arguments)
        said = got.stderr.strip()
        check(got.returncode == USAGE, f"{arguments}: exit {got.returncode}, {said!r}")
        check(said, f"{arguments}: no text")
    check(not (WHERE / "never").exists(), "a refused start made a directory")


def shared_directory(f: Directories) -> None:
    arguments = list(f.node.arguments[1:]) + ["--http-port", "5150", "--link-port", "5161"]
    arguments[arguments.index("--peers") + 1] = arguments[arguments.index("--peers") + 1].replace(f.node.host, f.node.host + ":5160")
    got = conclave(*arguments)
    check(got.returncode not in (0, USAGE), f"a second master on the directory exited {got.returncode}")
    check("another process" in got.stderr or "locked" in got.stderr.lower() or "in use" in got.stderr, f"it said {got.stderr[-300:]!r}")
    check(f.node.alive() and request(f.node.host, "GET", "/health")[0] == 200, "the first master is not well")


def foreign_directory(f: Directories) -> None:
    for changed, what in (({"cluster_id": "f" * 32}, "cluster"), ({"node": "2"}, "node")):
        directory = f.copy()
        before = {file: file.read_bytes() for file in directory.rglob("*") if file.is_file() and file.name != "LOCK"}
        got = f.start(directory, **changed)
        check(got.returncode == USAGE, f"another {what}: exit {got.returncode}: {got.stderr[-300:]!r}")
        check(what in got.stderr, f"another {what}: it said {got.stderr[-300:]!r}")
        after = {file: file.read_bytes() for file in directory.rglob("*") if file.is_file() and file.name != "LOCK"}
        check(before == after, f"another {what}: the directory was changed")


def verify(directory: pathlib.Path) -> tuple:
    got = conclave("log", "verify", "--data-dir", str(directory), "-o", "json")
    check(got.returncode in (0, CORRUPT), f"log verify exited {got.returncode}: {got.stderr!r}")
    return got.returncode, json.loads(got.stdout)


def sound(f: Directories) -> None:
    status, report = verify(f.copy())
    check(status == 0 and report["ok"] and not report.get("faults"), f"a sound directory: exit {status}, {report}")
    check(report["groups"] > 10 and int(report["last"]) > 10, f"there is too little to verify: {report}")


def damaged(f: Directories, name: str, offsets: list, refuses: bool) -> None:
    """One damage: the verifier finds it; a start refuses and names file, offset and remedy, or repairs it."""
    directory = f.copy()
    flip(directory / name, *offsets)
    status, report = verify(directory)
    check(status == CORRUPT and not report["ok"], f"{name} at {offsets}: the verifier says exit {status}, {report}")
    faults = [fault for fault in report["faults"] if fault["file"] == name]
    check(faults, f"{name} at {offsets}: the verifier names {report['faults']}")
    check(all(fault["remedy"] and fault["kind"] and "offset" in fault for fault in faults), f"{name}: {faults}")
    check(abs(int(faults[0]["offset"]) - offsets[0]) <= 1 << 20, f"{name}: damaged at {offsets}, told {faults}")
    if not refuses:
        return
    got = f.start(directory)
    check(got.returncode == CORRUPT, f"{name} at {offsets}: the master exited {got.returncode}: {got.stderr[-300:]!r}")
    said = got.stderr
    check(name in said and "offset" in said, f"{name} at {offsets}: it said {said[-300:]!r}")
    check(faults[0]["remedy"] in said, f"{name} at {offsets}: without its remedy: {said[-300:]!r}")


def damages(f: Directories) -> list:
    segment = next(name for name in f.names("log-") if written(f.node.dir / name) > 100_000)
    middle = written(f.node.dir / segment) // 2
    newest = f.names("snapshot")[-1]
    snapshot_end = (f.node.dir / newest).stat().st_size
    rows = [("the identity", "identity", [20], True), ("both slots of the vote", "vote", [8, BLOCK + 8], True),
            ("one slot of the vote, which the other repairs", "vote", [8], False),
            ("both slots of the known nodes", "known_nodes", [8, BLOCK + 8], True), ("one slot of the known nodes", "known_nodes", [8], False),
            ("a segment's header", segment, [10], False), ("a group in the middle of the log", segment, [middle], False),
            ("a snapshot's header", newest, [20], False), ("a snapshot's middle", newest, [snapshot_end // 2], False),
            ("a snapshot's end", newest, [snapshot_end - 4], False)]
    return [(f"a flipped bit in {what} is found", lambda row=row: damaged(f, *row)) for what, *row in rows]


def swept(f: Directories) -> None:
    """Bits all over each kind of file, one at a time in one copy; the verifier finds every one."""
    directory, rng = f.copy(), random.Random(7)
    segment = next(name for name in f.names("log-") if written(f.node.dir / name) > 100_000)
    snapshot = f.names("snapshot")[0]
    for name, size in (("identity", 64), ("vote", 64), ("known_nodes", 64), (segment, written(directory / segment)), (snapshot, (directory / snapshot).stat().st_size)):
        for offset in [0, size - 1] + [rng.randrange(size) for _ in range(10)]:
            flip(directory / name, offset)
            status, report = verify(directory)
            check(status == CORRUPT and any(fault["file"] == name for fault in report["faults"]), f"{name} at {offset}: {report}")
            flip(directory / name, offset)
    check(verify(directory)[0] == 0, "the copy is not as it was")


def shared_agent_directory(f: Directories) -> None:
    host = f.node.host.rsplit(".", 1)[0]
    arguments = ["agent", "--masters", f.node.host, "--work-dir", str(WHERE / "agent"), "--resources", "cpus:1;mem:64"]
    first = Node("agent", f"{host}.21", WHERE, [BINARY, *arguments, "--listen", f"{host}.21", "--advertise", f"{host}.21"])
    first.start()
    try:
        wait_until("the agent answers", 10, lambda: first.log.read_text().count("agent_started"))
        got = conclave(*arguments, "--listen", f"{host}.22", "--advertise", f"{host}.22")
        check(got.returncode not in (0, USAGE), f"a second agent on the directory exited {got.returncode}")
        check(str(WHERE / "agent") in got.stderr or "another" in got.stderr, f"it said {got.stderr[-300:]!r}")
        check(first.alive(), "the first agent ended")
    finally:
        first.kill()
        first.reap()


def both_snapshots(f: Directories) -> None:
    directory = f.copy()
    for name in f.names("snapshot"):
        flip(directory / name, 40)
    f.awaits_repair(directory)


def lost_files(f: Directories) -> None:
    segment = [name for name in f.names("log-") if begun(f.node.dir / name)][-1]      # no snapshot covers it all
    for name in ("identity", "vote", segment):
        directory = f.copy()
        (directory / name).unlink()
        check(verify(directory)[0] == CORRUPT, f"without {name}: the verifier found nothing")
        if name == segment:
            f.awaits_repair(directory)
            continue
        got = f.start(directory)
        check(got.returncode == CORRUPT, f"without {name}: exit {got.returncode}: {got.stderr[-300:]!r}")


def main() -> int:
    shutil.rmtree(WHERE, ignore_errors=True)
    f = Directories()
    try:
        status = run([("wrong flags exit 64 with a text and make no directory", wrong_flags),
                      ("a second master on a directory is refused and the first runs on", lambda: shared_directory(f)),
                      ("a second agent on a directory is refused and the first runs on", lambda: shared_agent_directory(f))])
        f.stop()
        status |= run([("another cluster's and another node's directory are refused unchanged", lambda: foreign_directory(f)),
                       ("the verifier finds nothing in a sound directory", lambda: sound(f)),
                       *damages(f), ("a flipped bit anywhere in a file is found", lambda: swept(f)),
                       ("a master without a whole snapshot waits for its repair", lambda: both_snapshots(f)),
                       ("a lost file is noticed", lambda: lost_files(f))])
    finally:
        f.cluster.stop()
    if status == 0:
        shutil.rmtree(WHERE)
    return status


if __name__ == "__main__":
    sys.exit(main())
