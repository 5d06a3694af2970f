#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how long `conclave volume snapshot` pauses a writer, the copier's memory, and the size of a second snapshot.

The data sets are 1g and 10g (PostgreSQL under pgbench, with five checkpoints and WAL switches per second), and files
(500,000 files of 1 KB, of which one changes). They are generated in DIRECTORY and kept there for the next run.
Each result is a line of JSON. This needs root."""

import argparse
import ast
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import enclosed
import snapshot_workloads as workloads
from snapshot_workloads import AS_NOBODY, MOUNT, POSTGRES
from testbed import Testbed, isolate, until

# The low fill factor gives ten times the pages for about the same number of rows, and so loads quickly.
DATABASES = {"1g": "--scale 70", "10g": "--scale 75 --fillfactor 10"}
VOLUME = "data"
WARM_UP_SECONDS = 3


def shell(line: str, check: bool = True) -> bool:
    done = subprocess.run(line, shell=True, cwd="/", capture_output=True, text=True, check=False)
    assert done.returncode == 0 or not check, f"`{line}` failed: {done.stderr}"
    return done.returncode == 0


def generate(target: Path, sockets: Path) -> None:
    part = target.with_suffix(".part")
    shutil.rmtree(part, ignore_errors=True)
    part.mkdir()
    if target.name in DATABASES:
        control = f"{AS_NOBODY} {POSTGRES}/pg_ctl -D {part} -t 600"
        shell(f"chown nobody {part} && {AS_NOBODY} {POSTGRES}/initdb -N -D {part}")
        fast = "-c wal_level=minimal -c max_wal_senders=0 -c max_wal_size=128MB -c fsync=off"
        shell(f"{control} -l /dev/null -o \"-k {sockets} -h '' {fast}\" start")
        shell(f"{POSTGRES}/pgbench -h {sockets} -U nobody -i {DATABASES[target.name]} postgres && {control} stop")
    else:
        for number in range(500):
            shell(f"mkdir {part}/{number} && head -c 1000K /dev/urandom | split -b 1K -a 3 -d - {part}/{number}/file-")
    part.rename(target)


@contextlib.contextmanager
def lent(data: Path, volume: Path) -> Iterator[None]:
    """Moves the data set into the volume and back, which needs no space."""
    for entry in list(data.iterdir()):
        entry.rename(volume / entry.name)
    shell(f"chown nobody '{volume}' && chmod 700 '{volume}' && sync -f '{volume}'")
    try:
        yield
    finally:
        for entry in list(volume.iterdir()):
            entry.rename(data / entry.name)


@contextlib.contextmanager
def load(name: str, sockets: Path) -> Iterator[None]:
    script = sockets / "checkpoint.sql"
    script.write_text("checkpoint; select pg_switch_wal();")
    pgbench = f"{POSTGRES}/pgbench -h {sockets} -U nobody -n -T 3600"
    lines = [f"{pgbench} -c 4 postgres", f"{pgbench} -R 5 -f {script} postgres"] if name in DATABASES else []
    clients = [subprocess.Popen(line.split(), stdout=subprocess.DEVNULL) for line in lines]
    time.sleep(WARM_UP_SECONDS)
    yield
    for client in clients:
        assert client.poll() is None, "pgbench has failed"
        client.terminate()
        client.wait()


def copier_peak_kb(agent: int) -> int:
    for child in Path(f"/proc/{agent}/task/{agent}/children").read_text().split():
        with contextlib.suppress(OSError):
            if found := re.match(
                r"(?s)Name:\sconclave-copy.*VmHWM:\s*(\d+)", Path(f"/proc/{child}/status").read_text()
            ):
                return int(found[1])
    return 0


def snapshot(bed: Testbed) -> dict[str, Any]:
    began, peak_kb = time.monotonic(), 0
    client = bed.spawn("volume", "snapshot", VOLUME, "--max-pause", "2m", "--wait", "30m", "--json")
    while client.poll() is None:
        peak_kb = max(peak_kb, copier_peak_kb(bed.agents[0].pid))
        time.sleep(0.1)
    output, errors = client.communicate()
    assert client.returncode == 0, errors
    (taken,) = json.loads(output)["volumes"]
    figures = {"pause_s": int(taken.get("pause_us", 0)) / 1e6, "total_s": time.monotonic() - began}
    figures |= {"size_mb": int(taken["bytes"]) / 1e6, "memory_mb": peak_kb / 1000}
    return {name: round(value, 3) for name, value in figures.items()}


def second_snapshot(bed: Testbed) -> dict[str, Any]:
    """The growth includes directories and the manifest. du counts a file with several names once."""

    def used() -> int:
        points = workloads.volume_directory(bed, ".@points")
        return int(subprocess.check_output(["du", "-sB1", points]).split()[0])

    before = used()
    return snapshot(bed) | {"growth_percent": round(100 * (used() - before) / before, 2)}


def delete_snapshots(bed: Testbed) -> None:
    for point in bed.json("volume", "history").get("points", []):
        bed.must("volume", "rm", "--purge", VOLUME, "--point", point["id"])
    work = bed.agents[0].dir
    until("the space is free", lambda: not [*work.glob("volumes/*/..?*"), *work.glob("volumes/*/.@points/*")], 900)


def prototype_snapshot(path: Path, bed: Testbed, disk: Path) -> dict[str, Any]:
    """Calls the prototype's snapshot() on the same volume and freezer group. Its own setup is not run."""
    module = ast.parse(path.read_text())
    del module.body[1 + max(at for at, node in enumerate(module.body) if isinstance(node, ast.FunctionDef)) :]
    names: dict[str, Any] = {}
    exec(compile(module, path, "exec"), names)
    names["GROUP"], names["copy"] = workloads.freezer_groups(bed)[0], disk / "work/prototype"
    names["data"] = workloads.volume_directory(bed, VOLUME)
    names["reflinks"] = shell(f"cd {disk}/work && echo >probe && cp --reflink=always probe clone", check=False)
    report = names["snapshot"](True)
    return {"pause_s": float(report.split()[1])}


def measure(name: str, bed: Testbed, disk: Path, sockets: Path, options: argparse.Namespace) -> None:
    def show(what: str, figures: dict[str, Any]) -> None:
        print(json.dumps({"data": name, "what": what} | figures), flush=True)

    server = f"rm -f {MOUNT}/postmaster.pid; exec {AS_NOBODY} {POSTGRES}/postgres -D {MOUNT} -k {sockets} -h ''"
    appender = f"while sleep 0.1; do echo >>{MOUNT}/log; done"
    command = f"{server} -c max_wal_size=128MB" if name in DATABASES else appender
    bed.must("run", "--name", "writer", "-d", "-c", "1", "-m", "16G", "-v", f"{VOLUME}:{MOUNT}", command)
    until("the writer runs", lambda: bed.copies("writer"))
    until("it is ready", lambda: name == "files" or shell(f"{POSTGRES}/pg_isready -h {sockets}", check=False), 600)
    for _ in range(options.rounds):
        delete_snapshots(bed)
        if options.prototype:
            with load(name, sockets):
                show("prototype", prototype_snapshot(options.prototype, bed, disk))
            shell(f"rm -r {disk}/work/prototype")
        with load(name, sockets):
            show("conclave", snapshot(bed))
    bed.must("down", "writer")
    until("the writer has stopped", lambda: not workloads.freezer_groups(bed))
    if options.unchanged:
        if name in DATABASES:
            snapshot(bed)
        show("unchanged", second_snapshot(bed))


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench pause", description=__doc__)
    parser.add_argument("directory", type=Path, help="a dedicated directory on the file system to measure")
    parser.add_argument("data", choices=[*DATABASES, "files"])
    parser.add_argument("--prototype", type=Path, help="a frozen_copy.py to measure in turns (needs cgroups v1)")
    parser.add_argument("--rounds", type=int, default=3, help="0 only generates the data (default: 3)")
    parser.add_argument("--unchanged", action="store_true", help="also measure a snapshot of unchanged data")
    options = parser.parse_args()
    programs = workloads.database_programs()
    enclosed.enclose()
    where = isolate(f"pause-{options.data}")
    workloads.mount_programs(programs)
    disk, sockets = where / "disk", where / "sockets"
    sockets.mkdir()
    os.chmod(sockets, 0o777)
    with workloads.mounted(disk, "--bind", options.directory), contextlib.ExitStack() as stack:
        if not (disk / options.data).exists():
            generate(disk / options.data, sockets)
        if not options.rounds:
            return
        bed = Testbed(disk / "work", resources="cpus:8;mem:32768;disk:65536")
        stack.callback(shell, f"rm -rf {disk}/work")
        stack.enter_context(bed)
        bed.must("run", "--name", "creator", "-v", f"{VOLUME}:{MOUNT}", "--wait", "2m", "sleep 3600")
        bed.must("down", "creator")
        with lent(disk / options.data, workloads.volume_directory(bed, VOLUME)):
            measure(options.data, bed, disk, sockets, options)


if __name__ == "__main__":
    main()
