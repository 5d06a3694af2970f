#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""reference_pages.py write|check: makes the pages of tools/reference in docs/reference, or finds that they
are stale.

The fixed text is in tools/reference. The lists come from the program in CONCLAVE_BIN: its help, and what a master and
an agent serve on loopback. No value of a sample is used, and the defaults of keys come from their table in the source,
so the pages are the same on every machine."""
import contextlib
import dataclasses
import difflib
import json
import os
import re
import string
import sys
import tarfile
import tempfile
import textwrap
from collections.abc import Container, Iterable, Iterator
from pathlib import Path

from source_rules import TOP, tracked

sys.path.insert(0, str(TOP / "tests/lib"))
from cluster import Cluster, request, wait_until
from enclosed import enclose
from run_cli import BINARY

COLUMNS = 120
VOLUME_ACTIVITIES = "src/scheduler/state/volumes/activities.h"
PATIENCE_S = 120
FLAG = re.compile(r" +(?:-\w, )?(--[a-z0-9-]+(?: \S+)?) +(\S.*)")
KEY = re.compile(r"X\(\d+, (\w+), \w+, (\w+), (\w+), (\w+),")
ENUMERATED = ("state", "status")  # Labels that always have all their values.
METRIC_IN_SOURCE = re.compile(r'"((?:conclave|process)_[a-z0-9_]+)[{"]|\bput\(\w+, "(?!conclave_)([a-z0-9_]+)"')


@dataclasses.dataclass
class Metric:
    meaning: str
    kind: str = ""
    labels: dict[str, list[str]] = dataclasses.field(default_factory=dict)


def entry(head: str, meaning: str) -> str:
    """One item of a list. Words that Markdown would take for markup are set as code."""
    meaning = re.sub(r"(?<!\S)[^\s`]*[_*<\[~][^\s`]*?(?=[,;]?(?:\s|$))", r"`\g<0>`", meaning)
    return textwrap.fill(f"- {head}: {meaning}", COLUMNS, subsequent_indent="  ", break_long_words=False,
                         break_on_hyphens=False)


def flag_list(help_text: str) -> str:
    lines = [line for line in help_text.splitlines() if line.startswith(" ")]
    flags = [found for line in lines if (found := FLAG.fullmatch(line))]
    if not flags or len(flags) != len(lines):
        sys.exit(f"This help has lines that are not understood as flags:\n{help_text}")
    return "\n".join(entry(f"`{flag[1]}`", flag[2]) for flag in flags)


def key_list(table: str, source: str) -> str:
    """`table` is what `conclave config get` prints. `source` defines CONFIG_KEYS and the constants in it."""
    constants = dict(re.findall(r"^#define (\w+) +(\d+)\b", source, re.M))
    macro = re.split(r"(?<!\\)\n", source.partition("#define CONFIG_KEYS(X)")[2])[0]
    numbers = {key: [int(constants.get(word, word)) for word in words] for key, *words in KEY.findall(macro)}
    head, *rows = table.partition("\n\n")[0].splitlines()
    entries = []
    for row in rows:
        key, value = row.split()[0], row[head.index("VALUE"):head.index("WHAT")].strip()
        facts = "{:,}; {:,} to {:,}".format(*numbers.pop(key)) if key in numbers else value or "none"
        entries.append(entry(f"`{key}` (default {facts})", row[head.index("WHAT"):]))
    if numbers or not macro:
        sys.exit(f"`conclave config get` and CONFIG_KEYS name different keys: {sorted(numbers)}. Build the program.")
    return "\n".join(entries)


def parse_metrics(text: str) -> dict[str, Metric]:
    metrics: dict[str, Metric] = {}
    for line in text.splitlines():
        if line.startswith("# HELP "):
            name, meaning = line.split(" ", 3)[2:]
            metrics[name] = Metric(meaning)
        elif line.startswith("# TYPE "):
            metrics[name].kind = line.split()[3]
        elif metrics[name].kind != "histogram":
            for label, value in re.findall(r'(\w+)="((?:\\.|[^"\\])*)"', line):
                metrics[name].labels.setdefault(label, []).append(value)
    return metrics


def metric_list(metrics: dict[str, Metric], without: Container[str] = ()) -> str:
    """In the order of the program, because a meaning may refer to the one before it."""
    entries = []
    for name in (name for name in metrics if name not in without):
        labels = [f"`{label}`" + (f" = {', '.join(values)}" if label in ENUMERATED else "")
                  for label, values in metrics[name].labels.items()]
        facts = metrics[name].kind + (f"; by {', '.join(labels)}" if labels else "")
        entries.append(entry(f"`{name}` ({facts})", metrics[name].meaning))
    return "\n".join(entries)


def unseen_metrics(sources: Iterable[str], seen: set[str]) -> list[str]:
    """Metrics that the source can write, and that were not served. The agent's source leaves out their prefix."""
    named = {whole or "conclave_agent_" + rest
             for text in sources if "prometheus_put" in text for whole, rest in METRIC_IN_SOURCE.findall(text)}
    return sorted(name for name in named if name not in seen and not name.endswith("_"))


def command(cluster: Cluster, *arguments: str) -> str:
    done = cluster.conclave(*arguments, timeout=PATIENCE_S)
    if done.returncode:
        sys.exit(f"conclave {' '.join(arguments)} failed: {done.stderr}\n{cluster.tails()}")
    return str(done.stdout)


@contextlib.contextmanager
def cluster_with_every_metric() -> Iterator[Cluster]:
    """One master and one agent with TLS, a job, a volume, a quota, and the alarm of a certificate that ends soon."""
    with tempfile.TemporaryDirectory() as scratch:
        cluster = Cluster(Path(scratch, "cluster"), masters=1, agents=1, tls=True)
        assert cluster.certificates
        cluster.certificates.make("master", "--cluster-id", cluster.cluster_id, "--node=1", "--days=2", "--replace")
        cluster.agents[0].arguments += ["--dns-listen", ""]
        Path(scratch, "file").write_text("An empty volume has no metrics.\n")
        with tarfile.open(Path(scratch, "volume.tar"), "w") as archive:
            archive.add(Path(scratch, "file"), "file")
        try:
            cluster.start()
            cluster.ready(PATIENCE_S)
            command(cluster, "job", "run", "--name", "yearly", "--cron", "0 0 1 1 *", "true")
            command(cluster, "run", "--name", "measured", "sleep 1000")
            promised = {"command": "sleep 1000", "x-stack": "shop", "x-stack-service": "web", "x-failover": {}}
            request(cluster.masters[0].host, "PUT", "/conclave/v1/services/shop-web", json.dumps(promised))
            command(cluster, "role", "set", "web", "--guarantee", "cpus:1", "--limit", "cpus:2")
            command(cluster, "volume", "load", "data", f"{scratch}/volume.tar", "--machine", cluster.agents[0].name)
            yield cluster
        finally:
            cluster.stop()


def scrape(host: str, path: str, *awaited: str) -> dict[str, Metric]:
    """The metrics at a path, once those are among them that take a moment to appear."""
    def complete() -> dict[str, Metric]:
        status, _, body = request(host, "GET", path)
        metrics = parse_metrics(body.decode()) if status == 200 else {}
        return metrics if metrics.keys() >= set(awaited) else {}
    return dict(wait_until(f"{path} with {awaited}", PATIENCE_S, complete))


def volume_operations() -> str:
    """The table of activities.h, in Markdown."""
    entries = re.findall(r'^ +X\(\w+, +"([^"]+)"([^)]*)\)', (TOP / VOLUME_ACTIVITIES).read_text(), re.MULTILINE)
    activities = [heading for heading, verdicts in entries if not verdicts]
    rows = [["Operation", *activities], ["---"] * (len(activities) + 1)]
    for heading, verdicts in entries[len(activities) :]:
        rows.append([heading, *("" if word == "ALLOW" else word.lower() for word in re.findall(r"\w+", verdicts))])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def lists() -> dict[str, str]:
    """What takes the place of each variable in the fixed text."""
    sources = [(TOP / name).read_text() for name in tracked(".c", ".h") if name.startswith("src/")]
    with cluster_with_every_metric() as cluster:
        host = cluster.masters[0].host
        master = scrape(host, "/metrics", "conclave_alarms", "conclave_resources_capacity")
        services = scrape(host, "/metrics/services", "conclave_volume_bytes")
        agent = scrape(f"{cluster.agents[0].host}:5051", "/metrics", "conclave_service_memory_bytes")
        settings = {f"{role}_flags": flag_list(command(cluster, role, "--help")) for role in ("master", "agent")}
        settings["keys"] = key_list(command(cluster, "config", "get"), "\n".join(sources))
    if unseen := unseen_metrics(sources, {*master, *services, *agent}):
        sys.exit(f"The source has metrics that were not served: {', '.join(unseen)}. Build the program, or have "
                 "cluster_with_every_metric in tools/reference_pages.py bring them about.")
    return settings | {"common": metric_list(master, without=master.keys() - agent.keys()),
                       "master": metric_list(master, without=agent), "agent": metric_list(agent, without=master),
                       "services": metric_list(services), "volume_operations": volume_operations()}


def staleness(name: str, have: str, want: str) -> list[str]:
    difference = list(difflib.unified_diff(have.splitlines(), want.splitlines(), name, "the program", n=0, lineterm=""))
    return [*difference, f"{name} is stale: run `./dev docs`, and commit the page"] if have != want else []


def main() -> int:
    if sys.argv[1:] not in (["write"], ["check"]):
        print(__doc__, file=sys.stderr)
        return 64
    if not os.access(BINARY, os.X_OK):
        sys.exit(f"{BINARY} is missing: `./dev docs` builds the program and writes the pages.")
    if os.geteuid() == 0:
        enclose()  # An agent of root would otherwise make control groups beside the machine's own.
    values, faults = lists(), []
    for template in sorted((TOP / "tools/reference").glob("*.in")):
        name, text = f"docs/reference/{template.stem}.md", string.Template(template.read_text()).substitute(values)
        if sys.argv[1] == "write":
            (TOP / name).write_text(text)
        faults += staleness(name, (TOP / name).read_text() if (TOP / name).exists() else "", text)
    print("\n".join(faults) or "reference pages: up to date")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
