# SPDX-License-Identifier: Apache-2.0
"""Runs scripts under Debian's Slurm and under Conclave, and compares their files and exit statuses. Needs root.

Each script gets an empty directory. What follows `job-`, `slurm-` or `host-` is an id or a host's name, and may differ.
So may the order of lines, and the messages of the two schedulers. A line `# FILE differs: WORDS` in a script excuses
that file, or with the name `status` the exit statuses, if a note at submission has those words."""

import argparse
import concurrent.futures
import dataclasses
import difflib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / "lib"), str(HERE.parent / "bench")]
from batch_peers import output, slurm_cluster  # noqa: E402
from cluster import BINARY, TOP, Cluster, wait_until  # noqa: E402
from enclosed import enclose  # noqa: E402

PATIENCE = 600
AT_ONCE = 4  # Some scripts must have set their traps when a signal comes.
ARGUMENTS = ("first", "two words")
MESSAGE = re.compile(r"(srun|scontrol|slurmstepd[-\w]*): |Terminated$")
SETTINGS: dict[str, object] = {
    "SchedulerParameters": "batch_sched_delay=0,sched_interval=2",
    "PartitionName": "short Nodes=ALL",
}
STATES = {"time limit": "TIMEOUT"}


@dataclasses.dataclass
class Run:
    where: pathlib.Path
    number: str
    notes: str


def submit(where: pathlib.Path, script: pathlib.Path, words: list[str], env: dict[str, str]) -> Run:
    where.mkdir(parents=True)
    shutil.copy(script, where)
    done = subprocess.run([*words, script.name, *ARGUMENTS], cwd=where, env=env, capture_output=True, text=True)
    if done.returncode:
        sys.exit(f"{words[0]} refuses {script}: {done.stderr}")
    return Run(where, done.stdout.strip(), done.stderr)


def slurm_statuses(run: Run, env: dict[str, str]) -> list[str]:
    wait_until(run.where.name, PATIENCE, lambda: not output("squeue", "-hj", run.number, env=env), 0.5)
    shown = output("scontrol", "-o", "show", "job", run.number, env=env)
    return [
        state if state in STATES.values() else str(128 + int(signal)) if int(signal) else code
        for state, code, signal in re.findall(r"JobState=(\w+).* ExitCode=(\d+):(\d+)", shown)
    ]


def conclave_statuses(run: Run, cluster: Cluster) -> list[str]:
    cluster.conclave("batch", "wait", run.number, timeout=PATIENCE)
    tasks = json.loads(cluster.conclave("batch", "tasks", run.number, "-o", "json", status=0).stdout)
    causes = ["0" if task["state"] == "succeeded" else task["cause"] for task in tasks]
    return [STATES.get(cause, cause.removeprefix("exit status ")) for cause in causes]


def results(run: Run, statuses: list[str]) -> dict[str, list[str]]:
    def general(text: str) -> str:
        text = re.sub(r"/\S*/slurm_script", "SCRIPT", text.replace(str(run.where), "DIRECTORY"))
        return re.sub(r"\bhost-[\w-]+", "host-NAME", re.sub(r"\b(job|slurm)-\d+", r"\1-ID", text))

    found = {"status": statuses}
    for file in run.where.rglob("*"):
        if file.is_file():
            lines = general(file.read_text(errors="replace")).splitlines()
            found.setdefault(general(str(file.relative_to(run.where))), []).extend(lines)
    return {name: sorted(line for line in lines if not MESSAGE.match(line)) for name, lines in found.items()}


def differences(script: str, notes: str, theirs: dict[str, list[str]], ours: dict[str, list[str]]) -> list[str]:
    named = {name for name, words in re.findall(r"^# (\S+) differs: (.+)", script, re.M) if words in notes}
    found: list[str] = []
    for name in sorted((theirs.keys() | ours.keys()) - named):
        sides = [side.get(name, ["(no such file)"]) for side in (theirs, ours)]
        found += difflib.unified_diff(sides[0], sides[1], f"Slurm: {name}", f"Conclave: {name}", lineterm="", n=0)
    return found


def compare(scripts: list[pathlib.Path], where: pathlib.Path, cluster: Cluster, env: dict[str, str]) -> int:
    env = env | {"HOME": str(where), "LANG": "C", "CONCLAVE_MASTERS": cluster.http}
    commands = {"slurm": ["sbatch", "--parsable"], "conclave": [BINARY, "batch", "run", "-d"]}

    def judge(script: pathlib.Path) -> bool:
        theirs, ours = (submit(where / side / script.stem, script, words, env) for side, words in commands.items())
        sides = results(theirs, slurm_statuses(theirs, env)), results(ours, conclave_statuses(ours, cluster))
        found = differences(script.read_text(), ours.notes, *sides)
        verdict = "DIFFERS" if found else "the same" if sides[0] == sides[1] else "the same, but for what a note names"
        print("\n    ".join([f"{script.name}: {verdict}", *found]), flush=True)
        return bool(found)

    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        return sum(pool.map(judge, scripts))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev slurm", description=__doc__)
    parser.add_argument("scripts", nargs="*", type=pathlib.Path, help="those in tests/slurm/scripts by default")
    scripts = parser.parse_args().scripts or sorted((HERE / "scripts").iterdir())
    enclose()
    where = pathlib.Path(tempfile.mkdtemp(prefix="slurm-", dir=TOP / "build"))
    cluster = Cluster(where / "cluster", masters=1, agents=1, resources="cpus:256;mem:262144;ports:[31000-31999]")
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        with slurm_cluster(where, SETTINGS) as env:
            wrong = compare(scripts, where, cluster, env)
    finally:
        cluster.stop()
    print(f"{len(scripts) - wrong} of {len(scripts)} scripts agree" + f"; their files are in {where}" * bool(wrong))
    if not wrong:
        shutil.rmtree(where)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
