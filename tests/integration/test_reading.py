# SPDX-License-Identifier: Apache-2.0
"""Commands that read much: `logs` of large outputs, and `log grep` with patterns that the C library cannot bear."""

import hashlib
import json
import os
import subprocess

import pytest
from cluster import Cluster, paths_below, request, wait_until
from run_cli import BINARY

USAGE = 64
BOUNDED = ("prlimit", "--data=1000000000", "--cpu=20")  # so that a failing test spares the machine
LINE = b"0123456789 abcdefghijklmnopqrstuvwxyz 0123456789 abcdefghijklmnopqrstuvwxyz 012\n"


class Reading(Cluster):
    def measured(self, *words) -> tuple:
        """Returns the exit status, the output's file, the errors, and the peak of memory in MB."""
        out, peak = self.where / "out", self.where / "peak"
        with open(out, "wb") as file:
            done = subprocess.run(
                ["/usr/bin/time", "-qf", "%M", "-o", peak, *BOUNDED, BINARY, *map(str, words), "--master", self.http],
                stdout=file,
                stderr=subprocess.PIPE,
                text=True,
                timeout=120,
                check=False,
            )
        return done.returncode, out, done.stderr, int(peak.read_text()) / 1024

    def serve(self, name: str, output: bytes) -> str:
        """Starts a service whose one copy has written this. Returns the id of its task."""
        (self.where / name).write_bytes(output)
        self.conclave("run", "--name", name, "--mem", "256m", f"cat {self.where / name}; sleep 1000", status=0)
        wait_until("its output", 60, lambda: len(output) in self._sizes(), pause=0.1)
        tasks = json.loads(self.conclave("task", "ls", "--json", status=0).stdout)
        return next(task["id"] for task in tasks if task["id"].startswith(f"{name}."))

    def _sizes(self) -> list:
        return [path.stat().st_size for path in paths_below(self.agents[0].dir, "stdout")]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = Reading(tmp_path_factory.mktemp("reading") / "cluster", masters=1, agents=1)
    try:
        made.start()
        made.ready()
        yield made
    finally:
        made.stop()


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def with_name(task: str, lines: list) -> bytes:
    return b"".join(b"%s | %s\n" % (task.encode(), line) for line in lines)


@pytest.fixture(scope="module")
def large(cluster):
    """20 MB, with empty lines, a line of 6 MB whose characters lie across pieces, and an unfinished one."""
    output = b"\nfirst\n\n" + b"".join(b"%d " % n + LINE for n in range(160_000)) + "aä€𝄞".encode() * 600_000
    output += b"\n\nlast but one\nunfinished"
    return cluster.serve("large", output), output


@pytest.mark.parametrize("tail", [None, 1_000_000, 150_000, 5, 2, 0])
def test_logs_holds_no_file_in_memory(cluster, large, tail):
    task, output = large
    least = cluster.measured("ps")[3]
    status, out, errors, peak = cluster.measured("logs", "large", *([] if tail is None else ["--tail", tail]))
    lines = output.split(b"\n")
    wanted = lines if tail is None else lines[max(len(lines) - tail, 0) :]
    assert (status, errors, digest(out.read_bytes())) == (0, "", digest(with_name(task, wanted)))
    assert peak < least + 8


def test_logs_streams_json_and_task_logs_streams_bytes(cluster, large):
    task, output = large
    least = cluster.measured("ps")[3]
    status, out, _, peak = cluster.measured("logs", "large", "--json")
    texts = [json.loads(line)["text"] for line in out.read_bytes().splitlines()]
    assert (status, digest("\n".join(texts).encode())) == (0, digest(output))
    assert peak < least + 8
    status, out, _, peak = cluster.measured("task", "logs", task)
    assert (status, digest(out.read_bytes())) == (0, digest(output))
    assert peak < least + 8


def test_logs_goes_on_where_a_download_broke_off(cluster, large):
    """The reader pauses, as a pager does, and meanwhile the agent restarts."""
    task, output = large
    agent = cluster.agents[0]
    with subprocess.Popen([BINARY, "logs", "large", "--master", cluster.http], stdout=subprocess.PIPE) as logs:
        first = logs.stdout.read(100)
        agent.kill()
        agent.reap()
        agent.start()
        path = f"/conclave/v1/files/read?task={task}&path=stdout&offset=-1"
        wait_until("the agent", 60, lambda: request(cluster.masters[0].host, "GET", path)[0] == 200)
        assert digest(first + logs.stdout.read()) == digest(with_name(task, output.split(b"\n")))
    assert logs.returncode == 0


@pytest.fixture(scope="module")
def logged(cluster):
    cluster.conclave("run", "--name", "needle", "--env", f"A={'a' * 200}", "--env", "B=xyz-xyz", "sleep 1000", status=0)
    return cluster


@pytest.mark.parametrize(
    "pattern",
    [
        r"(|)(\1\1)*",
        r"((a{1,100}){1,100}){1,100}",
        r"((((a{32767}){32767}){32767}){32767})",
        "(" * 30000 + "a" + ")" * 30000,
        r"(a*)(a*)(a*)(a*)(a*)\1\2\3\4\5b",
        "a" + "{0,2}" * 30,
    ],
    ids=["recursion", "counts", "more counts", "depth", "backtracking", "repeated counts"],
)
def test_a_regex_gets_an_answer_or_a_refusal(logged, pattern):
    begun = sum(os.times()[2:4])
    status, _, errors, peak = logged.measured("log", "grep", "--regex", pattern)
    assert status in (0, 1) or (status == USAGE and "regular expression" in errors), errors
    assert peak < 200
    assert sum(os.times()[2:4]) - begun < 10, "seconds of CPU"


@pytest.mark.parametrize(
    ("pattern", "status"),
    [(r"(xyz)-\1", 0), (r"\<needle\>", 0), (r"a{200}", 0), (r"a{201}", 1), (r"ne+d[[:alpha:]]{,2}\b", 0), ("(", USAGE)],
)
def test_ordinary_regexes_keep_their_meaning(logged, pattern, status):
    logged.conclave("log", "grep", "--regex", pattern, status=status)


@pytest.mark.parametrize(("pattern", "noted"), [(r"nee\dle", True), (r"needle|\\d", False)])
def test_a_digit_class_of_other_dialects_gets_a_note(logged, pattern, noted):
    assert ("[0-9]" in logged.conclave("log", "grep", "--regex", pattern, status=0).stderr) == noted
