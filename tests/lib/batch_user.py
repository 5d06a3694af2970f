# SPDX-License-Identifier: Apache-2.0
"""A real cluster, and a user of its batches with the command line and with HTTP."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from cluster import Cluster, request, wait_until
from run_cli import BINARY, run_cli

WAIT_S = 120
RESOURCES = "cpus:2;mem:1024;disk:1024;ports:[31000-31099]"


def wait(what: str, check):
    return wait_until(what, WAIT_S, check, 0.05)


class BatchUser:
    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        self.variables = {"CONCLAVE_MASTERS": cluster.http}

    def cli(self, *words, status: int | None = 0, stdin: str | None = None) -> subprocess.CompletedProcess:
        return run_cli(*words, status=status, variables=self.variables, stdin=stdin, timeout=WAIT_S)

    def batch(self, *words, **how) -> subprocess.CompletedProcess:
        return self.cli("batch", *words, **how)

    def submit(self, *words, **how) -> int:
        return int(self.batch("run", "-d", *words, **how).stdout)

    def run(self, *words, **how) -> dict:
        """The batch after its end."""
        return json.loads(self.batch("run", "--json", *words, **how).stdout)

    @contextlib.contextmanager
    def begun(self, *words, stderr=subprocess.PIPE):
        """A command that runs beside the test."""
        variables = {**os.environ, **self.variables, "TERM": "xterm"}
        arguments = [BINARY, "batch", *map(str, words)]
        with subprocess.Popen(arguments, env=variables, stdout=subprocess.PIPE, stderr=stderr, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def http(self, method: str, path: str = "", body=None, status: int = 200, node=None):
        """The answer as JSON, or the text of a refusal."""
        host = (node or self.cluster.leading()).host
        sent = None if body is None else json.dumps(body)
        got, _, text = request(host, method, f"/conclave/v1/batches{path}", sent, timeout=WAIT_S)
        assert got == status, text
        return json.loads(text) if got == 200 else text.decode()

    def get(self, number: int, part: str = "") -> dict:
        return self.http("GET", f"/{number}{part}")

    def named(self, name: str) -> int:
        return wait(f"a batch {name}", lambda: self.http("GET", f"?name={name}")["batches"])[0]["number"]

    def until(self, number: int, **wanted) -> None:
        wait(f"batch {number} has {wanted}", lambda: wanted.items() <= self.get(number, "?brief=1").items())

    def why(self, number: int, kind: str) -> str:
        """The reason, once it is of this kind."""
        return wait(f"the reason {kind}", lambda: (why := self.get(number, "/why"))["kind"] == kind and why["reason"])

    def directory(self) -> pathlib.Path:
        """A new one, which tasks can write."""
        return pathlib.Path(tempfile.mkdtemp(dir=self.cluster.where.parent))

    def clear(self) -> None:
        for batch in self.http("GET", "?limit=1000")["batches"]:
            self.http("POST", f"/{batch['number']}/cancel")
            self.until(batch["number"], ended=True)
            self.http("DELETE", f"/{batch['number']}")


@contextlib.contextmanager
def batch_cluster(masters: int, agents: int, kind=Cluster, **settings):
    where = pathlib.Path(tempfile.mkdtemp(prefix="batches-run-", dir=pathlib.Path(BINARY).parent))
    cluster = kind(where / "c", masters, agents, resources=RESOURCES, **settings)
    cluster.start()
    try:
        cluster.ready(WAIT_S)
        yield BatchUser(cluster)
    finally:
        print(cluster.tails(15))
        cluster.stop()
        shutil.rmtree(where)
