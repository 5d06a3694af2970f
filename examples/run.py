# SPDX-License-Identifier: Apache-2.0
"""Installs a framework, runs its job on a new dev cluster, kills the leader twice meanwhile, and checks the result."""
import argparse
import importlib
import json
import os
import pathlib
import signal
import sys
import time
import traceback

sys.path[1:1] = [str(pathlib.Path(__file__).resolve().parents[1] / "tests" / name) for name in ("lib", "campaigns")]

import enclosed
from dev_cluster import DevCluster, OnHosts, StartedAsMesos


def run_once(example, name: str, variant: str, keep: bool) -> dict:
    began = time.monotonic()
    row = {"framework": name, "version": example.VERSION, "variant": variant, "access": variant == "access",
           "tasks": None, "lost": None, "right": False}
    cluster = {"mesos": StartedAsMesos, "hosts": OnHosts}.get(variant, DevCluster)(name, variant)
    try:
        cluster.start(example.AGENT_RESOURCES)
        row["result"] = example.run(cluster)
        row["tasks"], row["lost"] = cluster.count_tasks()
        row["right"] = True
    except Exception as error:      # the other variants run all the same
        traceback.print_exc()
        row["result"] = f"{error}; the logs are in {cluster.where}"
    finally:
        row.update(leaders_killed=cluster.leaders_killed, seconds=round(time.monotonic() - began, 1))
        try:
            if keep:
                print("The cluster is still up, at http://127.0.0.11:5050/. Press Enter to end it.", file=sys.stderr)
                sys.stdin.readline()
        finally:
            cluster.stop()
    return row


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev frameworks", description=__doc__)
    parser.add_argument("name", choices=["spark", "singularity", "cassandra", "hadoop", "flink", "toil", "pool", "snakemake", "mpi"])
    parser.add_argument("--only", choices=["open", "access", "zk", "mesos"], help="run one variant; zk and mesos are for spark")
    parser.add_argument("--install", action="store_true", help="install the packages and run nothing")
    parser.add_argument("--keep", action="store_true", help="use the host's loopback, and wait for Enter after the job")
    parser.add_argument("--json", action="store_true", help="print one JSON line for each run")
    parser.add_argument("--check-usage", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    example = importlib.import_module(f"{options.name}.example")
    if options.only and options.only not in example.VARIANTS:
        parser.error(f"{options.name} has the variants {' and '.join(example.VARIANTS)}")
    if options.check_usage:
        return 0
    example.install()
    if options.install:
        return 0
    if os.geteuid() == 0 and not options.keep:
        enclosed.enclose()      # another dev cluster may have the addresses of the host
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    status = 0
    for variant in [options.only] if options.only else example.VARIANTS:
        row = run_once(example, options.name, variant, options.keep)
        good = row["right"] and row["lost"] == 0 and row["leaders_killed"] == 2
        status |= not good
        print(json.dumps(row) if options.json else
              "{framework} {version}, {variant}: {verdict}; leaders killed {leaders_killed}, tasks {tasks}, lost {lost}, "
              "{seconds} s\n  {result}".format(verdict="right result" if good else "FAILED", **row), flush=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
