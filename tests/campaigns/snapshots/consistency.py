#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Takes snapshots of databases under writes, restores each one, and runs the database's own checks on it.

A part is WORKLOAD-FILESYSTEM, such as postgres-xfs. With the suffix -v2 it uses cgroups v2 on any host. With -unfrozen
it is a control: the processes leave their freezer group, and the part passes only if a snapshot is inconsistent.
Parts that have passed with the same programs are skipped."""

import argparse
import contextlib
import hashlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent), str(HERE.parents[1] / "lib")]
import enclosed
import snapshot_workloads as workloads
from database_servers import Mariadb, Postgres, Redis, SlowPostgres
from results import RUNS, Row, prefer_to_compilers, run_parts, summarize
from run_cli import BINARY
from testbed import Testbed, isolate

KINDS = {one.kind: one for one in (workloads.Mmap, workloads.Sqlite, Redis, Postgres, Mariadb, workloads.Aio)}
PARTS = [f"{kind}-{file_system}" for kind in KINDS for file_system in ("ext4", "xfs")]
KINDS[SlowPostgres.kind] = SlowPostgres
PARTS += ["slowpostgres-ext4", "slowpostgres-ext4-unfrozen"]
PARTS += ["mmap-ext4-unfrozen", "postgres-ext4-v2", "mmap-btrfs", "mmap-tmpfs"]
SETTLE_SECONDS = 6  # After this, the copier trusts the times of a file that only dirty pages have changed.


def move_processes(source: Path, target: Path) -> None:
    target.mkdir(exist_ok=True)
    for pid in (source / "cgroup.procs").read_text().split():
        with contextlib.suppress(ProcessLookupError):
            (target / "cgroup.procs").write_text(pid)


def throttle(bed: Testbed, group: Path) -> None:
    """Slows the task's writes to its loop device, so that some are always in flight."""
    number = bed.agents[0].dir.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    for parent in enclosed.groups():
        if (parent / "blkio.throttle.write_iops_device").exists():
            move_processes(group, parent / "slow")
            (parent / "slow/blkio.throttle.write_iops_device").write_text(f"{device} 100")
            return
    print("without the blkio controller of cgroups v1, writes are rarely in flight", file=sys.stderr)


def take_snapshots(part: str, count: int) -> Row:
    kind, file_system, *variant = part.split("-")
    programs = workloads.database_programs()
    enclosed.enclose()
    prefer_to_compilers()
    where = isolate(f"snapshots-{part}")
    workloads.mount_programs(programs)
    pauses, inconsistent, is_control = [], 0, "unfrozen" in variant
    with workloads.testbed_on(where / "c", file_system, "v2" in variant) as bed:
        workload = KINDS[kind](bed)
        workload.start()
        workload.await_writes()
        (group,) = workloads.freezer_groups(bed)
        if is_control:
            move_processes(group, group.parents[1] / "unfrozen")
        if kind == "aio":
            throttle(bed, group)
        time.sleep(SETTLE_SECONDS)
        try:
            for _ in range(count):
                pauses.append(int(workload.check_snapshot()["pause_us"]) // 1000)
        except workloads.Inconsistent as error:
            print(f"{part}: snapshot {len(pauses) + 1}: {error}", file=sys.stderr)
            inconsistent = 1
        workload.stop()
    figures = {"consistent": len(pauses), "inconsistent": inconsistent, "max_pause_ms": max(pauses, default=0)}
    broken = {} if bool(inconsistent) == is_control else {"control passed" if is_control else "inconsistent": 1}
    return {"broken": broken, "figures": figures | {"transactions": workload.acknowledged()}}


def run_part(part: str, count: int) -> Row:
    began = time.monotonic()
    words = [sys.executable, "-B", __file__, "--child", "--snapshots", str(count), part]
    done = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        print(done.stdout, file=sys.stderr)
    row = {"broken": {"error": 1}, "figures": {}} if done.returncode else json.loads(done.stdout)
    return row | {"part": part, "passed": not row["broken"], "seconds": round(time.monotonic() - began)}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev campaign snapshots", description=__doc__)
    parser.add_argument("parts", nargs="*", default=PARTS, help=f"default: {' '.join(PARTS)}")
    parser.add_argument("--snapshots", type=int, default=20, help="snapshots per part (default: 20)")
    parser.add_argument("--jobs", type=int, default=1, help="parts to run in parallel")
    parser.add_argument("--fresh", action="store_true", help="also repeat the parts that have passed")
    parser.add_argument("--json", action="store_true", help="print one JSON object per part")
    parser.add_argument("--child", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.child:
        print(json.dumps(take_snapshots(options.parts[0], options.snapshots)))
        return 0
    files = [Path(BINARY), *sorted(HERE.glob("*.py")), *sorted(HERE.parents[1].glob("lib/snapshot_*.py"))]
    programs = f"{hashlib.sha256(b''.join(file.read_bytes() for file in files)).hexdigest()[:16]}-{options.snapshots}"
    RUNS.mkdir(parents=True, exist_ok=True)
    record = RUNS / "snapshots.jsonl"
    rows = run_parts(record, programs, options.parts, lambda part: run_part(part, options.snapshots), options, "")
    return summarize(options, rows)


if __name__ == "__main__":
    sys.exit(main())
