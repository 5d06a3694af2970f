#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""conclave doctor, bundle and upgrade check, and /ready, on a cluster that gets worse from claim to claim."""
import json
import os
import pathlib
import platform
import sys
import tarfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, run_on  # noqa: E402
from cluster import TOP, Cluster, Node, request, wait_until  # noqa: E402
from faketime import clock_fake  # noqa: E402
from secured import SecuredCluster  # noqa: E402

PLANTED = "hunter2"


def stop(node: Node) -> None:
    node.kill()
    node.reap()


class Doctor:
    def __init__(self, cluster: Cluster):
        self._cluster = cluster

    def _problems(self, *command) -> dict:
        """The speed of this machine's disk is not for a test to judge."""
        rows = json.loads(self._cluster.conclave(*command, "--json").stdout)
        return {row["check"]: row["text"] for row in rows if row["verdict"] == "problem" and row["check"] != "fsync"}

    def _bundle(self, name: str) -> dict:
        file = self._cluster.where / name
        ran = self._cluster.conclave("bundle", str(file))
        equal((ran.returncode, file.stat().st_mode & 0o777), (0, 0o600), f"status and mode: {ran}")
        equal(list(file.parent.glob(f"{name}.*")), [], "what it left behind")
        with tarfile.open(file) as archive:
            return {one.name.split("/")[1]: archive.extractfile(one).read().decode() for one in archive if one.isfile()}

    def _probes(self) -> list:
        hosts = self._cluster.masters[0].host, f"{self._cluster.agents[0].host}:5051"
        return [request(host, "GET", path)[0] for path in ("/health", "/ready") for host in hosts]

    def a_sound_cluster_passes_every_check(self) -> None:
        wait_until("the agent", 60, lambda: "1 agents responded" in self._cluster.conclave("doctor").stdout)
        wait_until("no problem", 30, lambda: not self._problems("doctor"))
        said = self._cluster.conclave("doctor").stdout
        check("clocks on 4 hosts are synchronized" in said and "3 masters and 1 agents responded" in said and "GiB free" in said, said)
        check("nothing is left to upgrade: all masters and agents run" in self._cluster.conclave("upgrade", "check").stdout, "there is a step to take")
        wait_until("all are ready", 30, lambda: self._probes() == [200] * 4)

    def the_table_of_features_is_the_one_in_the_manual(self) -> None:
        table = self._cluster.conclave("doctor", "--features").stdout
        check(f"```text\n{table}```" in (TOP / "docs/INSTALL.md").read_text(), f"docs/INSTALL.md lacks:\n{table}")
        cells = json.loads(self._cluster.conclave("doctor", "--features", "--json").stdout)
        equal(sum(cell["support"] == "tested" for cell in cells), table.split("\n\n")[0].count("tested"), "tested cells")
        equal(self._cluster.conclave("doctor", "--features", "--scrub").returncode, 64, "status with --scrub")
        label = f'os_info{{id="{platform.freedesktop_os_release()["ID"]}",'
        check(any(label in text for text in self._bundle("system.tar.gz").values()), f"no agent reports {label}")

    def a_bundle_has_the_cluster_but_no_command_or_environment(self) -> None:
        self._cluster.conclave("run", "--name", "shop", "--env", f"KEY={PLANTED}", "--label", f"key={PLANTED}", f"echo {PLANTED}; sleep 600")
        self._cluster.conclave("run", "--", f'/no"such\\/{PLANTED}', PLANTED)
        leader = self._cluster.leading().host
        for path in "tasks", "events?follow=0":
            check(PLANTED.encode() in request(leader, "GET", f"/conclave/v1/{path}")[2], f"{path} has nothing to leave out")
        files = self._bundle("full.tar.gz")
        equal([name for name, text in files.items() if PLANTED in text or self._cluster.admin in text], [], "files with the planted word")
        equal(len(json.loads(files["tasks.json"])["tasks"]), 2, "tasks")
        check("task_failed" in [json.loads(line)["type"] for line in files["events.jsonl"].splitlines()], "the failure is missing")
        equal(sum(name.endswith(".metrics") for name in files), 5, "metrics of masters, agent and services")
        again = self._cluster.conclave("bundle", str(self._cluster.where / "full.tar.gz"))
        check(again.returncode == 1 and "exists" in again.stderr, f"{again}")

    def a_wrong_clock_and_a_low_limit_are_named(self) -> None:
        master = self._cluster.masters[2]
        stop(master)
        clock_fake(master, 15)
        master.arguments[:0] = ["prlimit", "--nofile=1024"]
        master.start()
        found = wait_until("both problems", 30, lambda: (found := self._problems("doctor")).keys() == {"clocks", "limits"} and found)
        check("master 3" in found["clocks"] and "ahead" in found["clocks"] and "master 3 has an open file limit of only 1024" in found["limits"], f"{found}")

    def no_upgrade_is_advised_while_a_master_is_down(self) -> None:
        stop(self._cluster.masters[2])
        wait_until("the refusal", 30, lambda: "quorum" in self._problems("upgrade", "check")
                   and self._cluster.conclave("upgrade", "check").returncode == 2)

    def without_a_majority_nobody_is_ready_and_everybody_is_healthy(self) -> None:
        stop(self._cluster.masters[1])
        wait_until("503 at /ready", 30, lambda: self._probes() == [200, 200, 503, 503])
        equal(self._cluster.conclave("doctor").returncode, 3, "exit status")
        check("NO_QUORUM" in self._bundle("minority.tar.gz")["doctor.log"], "the bundle does not tell")

    def a_bundle_of_a_dead_cluster_says_what_is_missing(self) -> None:
        stop(self._cluster.masters[0])
        check("all cluster information" in self._bundle("dead.tar.gz")["missing.log"], "it does not")


if __name__ == "__main__":
    sys.exit(run_on(SecuredCluster(TOP / "build" / "doctor-run" / os.urandom(3).hex(), agents=1), Doctor))
