#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes files.tar.xz with the real 5b80e55: a back-up, an export, the directories of a master and two agents, and what that program
printed of them (told.json). It also writes the seeds of fuzz_convert. Needs root."""
import json
import pathlib
import shutil
import struct
import subprocess
import tarfile
import tempfile

from old_scene import KEPT, ask, cluster_make, fill_and_stop, sandbox, told_by  # it sets the path for the others

import releases
from cluster import TOP
from enclosed import enclose


def seeds_write(where: pathlib.Path) -> None:
    """The first byte chooses the parser, as tests/fuzz/fuzz_convert.c has them."""
    backup, launch = (where / "backup").read_bytes(), sandbox(where / "a1", "dying").parent
    chunk = backup.index(b"CHNK")
    frame = backup[chunk + 24:chunk + 24 + struct.unpack_from("<I", backup, chunk + 12)[0]]
    state = subprocess.run(["lz4", "-dc"], input=frame, capture_output=True, check=True).stdout
    files = {"state": state, "journal": (where / "a1/meta/launches").read_bytes().rstrip(b"\0") + bytes(32)}
    files |= {path.name: path.read_bytes() for path in (launch / "launch", launch / "spec", launch / "kill", where / "a1/meta/fence",
                                                        where / "m1/identity", where / "export")}
    corpus = TOP / "tests/fuzz/corpus/fuzz_convert"
    corpus.mkdir(exist_ok=True)
    for number, (name, data) in enumerate(files.items()):
        (corpus / name).write_bytes(bytes([number]) + data)


def main() -> None:
    old = releases.program("5b80e55")
    enclose()
    with tempfile.TemporaryDirectory(dir="/tmp") as top:
        cluster = cluster_make(old, pathlib.Path(top) / "old", masters=1, flags=("--segment-mb", "1"))
        where = cluster.where
        for agent in cluster.agents:        # the paths of this host's control groups are not to be kept
            agent.arguments.append("--cgroups=false")
        try:
            fill_and_stop(old, cluster, meanwhile=lambda: ask(old, "members", "add", "--peer", "127.0.0.2", "--master", cluster.http))
            # The copy is made while the tasks run, as a power cut would leave the directories.
            for name in "a1", "a2":
                subprocess.run(["cp", "-a", where / name, where / f"{name}.copy"], check=True)
        finally:
            cluster.stop()
        for name in "a1", "a2":
            shutil.rmtree(where / name)
            (where / f"{name}.copy").rename(where / name)
        (where / "told.json").write_text(json.dumps(told_by(old, where)))
        seeds_write(where)
        with tarfile.open(KEPT, "w:xz") as kept:
            for name in "backup", "export", "m1", "leader", "a1", "a2", "told.json":
                kept.add(where / name, name)


if __name__ == "__main__":
    main()
