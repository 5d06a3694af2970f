# SPDX-License-Identifier: Apache-2.0
"""Runs srun lines on two machines under Debian's Slurm and under Conclave, and compares their output and exit statuses.
Then it times a step under both, and fails if Conclave's is slower. Needs root.

The order of lines and the messages of the two schedulers may differ."""

import pathlib
import re
import shlex
import statistics
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / "lib"), str(HERE.parent / "bench")]
from enclosed import enclose  # noqa: E402
from multi_node_site import Site, multi_node_site  # noqa: E402
from two_node_slurm import two_node_slurm  # noqa: E402

MESSAGE = re.compile(r"(\d+: )?(srun|slurmstepd[-\w]*): ")
ROUNDS, STEPS = 3, 20
PROGRAMS = {
    "where": "echo $(hostname) $SLURMD_NODENAME task=$SLURM_PROCID/$SLURM_NTASKS local=$SLURM_LOCALID"
    " node=$SLURM_NODEID/$SLURM_NNODES/$SLURM_JOB_NUM_NODES ids=$SLURM_GTIDS $SLURM_TASKS_PER_NODE"
    " step=$SLURM_STEP_NUM_NODES/$SLURM_STEP_NUM_TASKS/$SLURM_STEP_TASKS_PER_NODE"
    " $(scontrol show hostnames $SLURM_STEP_NODELIST)",
    "await": 'for file; do until [ -e "$file" ]; do sleep 0.05; done; done',
}
PROLOGUE = """#!/bin/bash
export PATH=$PWD:$PATH
{ read -r FIRST; read -r SECOND; } < <(scontrol show hostnames)
export FIRST SECOND
echo $FIRST $SECOND >names
"""
TIMED = f"""#!/bin/bash
for i in $(seq {STEPS}); do begin=$EPOCHREALTIME; srun true || exit; echo $begin $EPOCHREALTIME; done >times
"""


def jobs() -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for line in (HERE / "two_node_lines.txt").read_text().splitlines():
        if line.startswith("["):
            current = found.setdefault(line.strip("[]"), [])
        elif not line.startswith("#"):
            current.append(line)
    return found


def results(site: Site, options: str, lines: list[str]) -> list[list[str]]:
    site.home_renew()
    for name, text in PROGRAMS.items():
        site.write(name, f"#!/bin/sh\n{text}\n")
        (site.home / name).chmod(0o755)
    calls = (f"bash -c {shlex.quote(line)} >{i}.log 2>&1; echo status $? >>{i}.log\n" for i, line in enumerate(lines))
    site.write("job.sh", PROLOGUE + "".join(calls))
    site.run(f"sbatch --wait --mem=1G {options} job.sh")
    first, second = site.lines("names")[0].split()

    def general(text: str) -> str:
        return re.sub(rf"\b{second}\b", "SECOND", re.sub(rf"\b{first}\b", "FIRST", text))

    logs = (site.lines(f"{i}.log") for i in range(len(lines)))
    return [sorted(general(line) for line in log if not MESSAGE.match(line)) for log in logs]


def step_times(site: Site) -> list[float]:
    site.write("job.sh", TIMED)
    site.run("sbatch --wait --mem=1G --nodes=2 job.sh")
    return [1000 * (float(end) - float(begin)) for begin, end in map(str.split, site.lines("times"))]


def main() -> int:
    enclose()
    wrong = total = 0
    times: dict[str, list[float]] = {"Slurm": [], "Conclave": []}
    with multi_node_site("two_nodes") as (bed, ours), two_node_slurm(bed, ours.where) as theirs:
        for options, lines in jobs().items():
            sides = results(theirs, options, lines), results(ours, options, lines)
            for line, expected, got in zip(lines, *sides, strict=True):
                total, wrong = total + 1, wrong + (expected != got)
                print(f"{'the same' if expected == got else 'DIFFERS '} [{options}] {line}", flush=True)
                if expected != got:
                    print(f"    Slurm:    {expected}\n    Conclave: {got}")
        for _ in range(ROUNDS):
            times["Slurm"] += step_times(theirs)
            times["Conclave"] += step_times(ours)
    print(f"{total - wrong} of {total} lines agree")
    for name, all_ms in times.items():
        spread = f"{min(all_ms):.0f} to {max(all_ms):.0f}"
        print(f"{name}: a two-node step takes {statistics.median(all_ms):.0f} ms ({spread}, {len(all_ms)} steps)")
    return int(wrong > 0 or statistics.median(times["Conclave"]) > statistics.median(times["Slurm"]))


if __name__ == "__main__":
    sys.exit(main())
