# SPDX-License-Identifier: Apache-2.0
"""./dev arm64: the arm64 program, under qemu-user, opens what a cluster of amd64 programs has stored. Needs root."""

import json
import pathlib
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "releases"))
from scene import ask, enclose_with_bridges, finish  # It sets the path for the others.

from claims import check, equal, need_root, run
from cluster import BINARY, TOP, wait_until
from keep_files import NET, files_make, reading
from secured import SecuredCluster, run_directory

ARM64 = ["qemu-aarch64", "-cpu", "cortex-a72", "-L", f"{TOP}/build/sysroot-arm64", f"{TOP}/build/arm64/conclave"]
SAVE = "snapshot save --data-dir m1 saved"


class Stored:
    def __init__(self, cluster: SecuredCluster):
        self._cluster, self._master = cluster, cluster.masters[0]
        self._readings = files_make(cluster)["readings"]

    def _read_by_arm64(self, line: str):
        done = subprocess.run(
            [*ARM64, *line.split(), "-o", "json"], cwd=self._cluster.where, stdout=subprocess.PIPE, check=True
        )
        (self._cluster.where / "saved").unlink(missing_ok=True)
        return json.loads(done.stdout)

    def log_archive_backup_and_export_read_alike(self) -> None:
        for line, told in self._readings.items():
            check(told, f"amd64 has read nothing by {line}")
            equal(self._read_by_arm64(line), told, f"conclave {line}")

    def a_master_starts_on_the_directory_with_the_same_hash(self) -> None:
        saved, arguments = self._readings[SAVE], self._master.arguments
        at = arguments.index(BINARY)
        arguments[at : at + 1] = ARM64
        self._master.start()
        wait_until("the log is applied", 180, lambda: self._cluster.status().get("applied", 0) > saved["index"], 0.3)
        equal(self._cluster.hashes(saved["applied"]), [saved["hash"]], "the hash")
        print(f"both have the hash {saved['hash']} at position {saved['applied']}")

    def amd64_reads_what_that_master_has_written(self) -> None:
        self._cluster.must("run", "--name", "later", "-d", "-e", "WORD=größer", "--cpus", "0.3", "sleep 1000")
        check("later" in [service["name"] for service in ask(self._cluster, "ps")["services"]], "it is missing")
        self._master.kill(15)
        self._master.reap(60)
        saved = reading(self._cluster.where, SAVE)
        check(saved["index"] > self._readings[SAVE]["index"], "nothing was written")
        equal(self._read_by_arm64(SAVE), saved, "the state")


def main() -> int:
    need_root("arm64_files", "a task with a volume")
    enclose_with_bridges()
    cluster, status = SecuredCluster(run_directory(), masters=1, agents=1, net=NET), 1
    try:
        test = Stored(cluster)
        status = run([(name, getattr(test, name)) for name in vars(Stored) if name[0] != "_"])
    finally:
        finish(cluster, status)
    return status


if __name__ == "__main__":
    sys.exit(main())
