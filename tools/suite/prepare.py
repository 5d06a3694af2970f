# SPDX-License-Identifier: Apache-2.0
"""Installs, downloads and compiles what the chosen programs need, and nothing else. All of it happens before the first
test starts: a compiler would starve a cluster, and tests have no network in their namespaces."""
import concurrent.futures
import dataclasses
import functools
import re
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path

from inputs import Inputs, Sources
from programs import Program
from source_rules import TOP

# Large things that few programs of the area integration need: the step that makes each, and the text by which the
# Python files of a program show that need.
LARGE = {
    "browser": re.compile(r"chromium"),
    "java": re.compile(r"^import jvm", re.M),
    "spark-libraries": re.compile(r'"spark/build\.sh"'),
    "systemd-root": re.compile(r"\bdebian_root\("),
    "stack-host-root": re.compile(r"\bstack_host_root\("),
    "production": re.compile(r"^from production import .*\bdownloads\b", re.M),
    "postgres": re.compile(r"^import postgres", re.M),
    "kernels": re.compile(r"^from uml\b", re.M),
    "uml-nftables": re.compile(r"(?<!def )\bnftables_modules\("),
    "firewalls": re.compile(r"\broot_make\("),
    "shop-images": re.compile(r'^from shop_hosts import|"tools/dev/shop\.sh"', re.M),
    "docker": re.compile(r"^from docker_engine import", re.M),
    "client-root": re.compile(r"^from client_image import", re.M),
    "old-nft": re.compile(r"\bold_nft\.sh"),
    "current-restic": re.compile(r"(?<!def )\bcurrent_restic\("),
    "seaweedfs": re.compile(r"^from backup_targets import .*\bS3\b", re.M),
    "traefik": re.compile(r"^from traefik_program import", re.M),
    "current-runtimes": re.compile(r"^from current_runtimes import", re.M),
}
AREAS_WITH_DOWNLOADS = {"lint", "integration", "asan-clusters", "hosts"}
# A script that sets CONCLAVE_BIN to a release does so to generate its expected data, which no test run does.
RELEASE_USED = re.compile(r'(?<!"CONCLAVE_BIN": )\breleases\.program\((?:"(\w+)")?')
NEWEST_RELEASE = "releases.program(releases.GUARDED[-1].commit)"
RELEASE_PASSED = re.compile(r'(?:\brelease=| program\(|parametrize\("\w+", \[)"([0-9a-f]{7,8})"')
PACKAGES = {
    "lint": "lint", "asan": "sanitizers", "fuzz": "sanitizers", "tsan": "sanitizers", "asan-clusters": "sanitizers",
    "integration": "integration", "clients": "clients", "jepsen": "jepsen", "hosts": "hosts",
    "system": "integration", "kernels": "integration",
    "browser": "browser", "java": "java", "systemd-root": "roots", "postgres": "roots", "firewalls": "roots",
    "shop-images": "stacks", "stack-host-root": "roots", "client-root": "roots", "spark-libraries": "java",
    "production": "tutorial",
}


class SetUpFailed(Exception):
    pass


@dataclasses.dataclass
class Needs:
    """Steps are arguments of tools/dev/prepare.sh."""

    packages: list[str]
    downloads: list[list[str]]
    builds: list[list[str]]


@functools.cache
def _large_needs(name: str) -> set[str]:
    text = (TOP / name).read_text() if name.endswith(".py") else ""
    return {step for step, sign in LARGE.items() if sign.search(text)}


def _large_steps(files: Iterable[str]) -> list[str]:
    return sorted({step for name in files for step in _large_needs(name)})


def _releases_used(program: Program) -> set[str]:
    """The releases that a program's own script asks for. If it computes the commit, that is in its name, or any."""
    rows = (TOP / "tests/releases/releases.tsv").read_text().splitlines()
    guarded = [row.split()[0] for row in rows if not row.startswith("#")]
    texts = [(TOP / name).read_text().replace(NEWEST_RELEASE, f'releases.program("{guarded[-1]}")')
             for name in program.files if name.endswith(".py")]
    asked = {commit for text in texts for pattern in (RELEASE_USED, RELEASE_PASSED) for commit in pattern.findall(text)}
    if "" not in asked:
        return asked
    return (asked - {""}) | ({commit for commit in guarded if commit in program.name} or set(guarded))


def builds_of(programs: list[Program], self_sufficient: set[Program]) -> list[list[str]]:
    """The build steps that the programs need in addition to the preset dev."""
    def targets(*of_areas: str) -> list[str]:
        return sorted({Path(target).name for one in programs if one.area in of_areas for target in one.targets})

    demanding = [one for one in programs if one.area == "integration" and one not in self_sufficient]
    releases = sorted({commit for program in demanding for commit in _releases_used(program)})
    sanitized = {"asan": targets("asan", "fuzz", "asan-clusters"), "tsan": targets("tsan")}
    builds = [[preset, *names] for preset, names in sanitized.items() if names]
    builds += [["release", commit] for commit in releases]
    if any(one.area == "jepsen" for one in programs):
        builds.append(["jepsen"])
    return builds


def needs_of(programs: list[Program], inputs: Inputs, self_sufficient: set[Program]) -> Needs:
    """self_sufficient: programs that are known to need nothing large, whatever their files mention."""
    areas = {program.area for program in programs}
    demanding = [one for one in programs if one.area in ("integration", "system") and one not in self_sufficient]
    large = _large_steps(name for program in demanding for name in inputs.named(program))
    clients = [program.name for program in programs if program.area == "clients"]
    return Needs(
        packages=sorted({PACKAGES[name] for name in (*areas, *large) if name in PACKAGES}),
        downloads=[[step] for step in (*sorted(areas & AREAS_WITH_DOWNLOADS), *large)]
        + ([["clients", *clients]] if clients else []),
        builds=builds_of(programs, self_sufficient))


def needs_of_scripts(scripts: list[str], sources: Sources) -> Needs:
    """What test scripts need when a ./dev command runs them directly. That command builds Conclave itself."""
    large = _large_steps(sources.closure(scripts))
    return Needs(sorted({PACKAGES[step] for step in large if step in PACKAGES}), [[step] for step in large], [])


def step_title(*step: str) -> str:
    return " ".join(step[:2] if step[0] == "release" else step[:1])


def run_step(*step: str) -> float:
    """Returns the seconds that the step took."""
    begun = time.monotonic()
    title = step_title(*step)
    command = ["bash", "tools/dev/prepare.sh", *step]
    if subprocess.run(command, cwd=TOP, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=False).returncode:
        raise SetUpFailed(f"the step '{title}' of tools/dev/prepare.sh failed, for the reason above")
    if time.monotonic() - begun >= 10:
        print(f"prepared in {time.monotonic() - begun:.0f} s: {title}", file=sys.stderr, flush=True)
    return time.monotonic() - begun


def _build(*step: str) -> dict[str, float]:
    """Returns the title and the seconds of a cold build, and nothing if earlier output existed."""
    outputs = {"release": f"releases/{step[-1]}/conclave", "jepsen": "jepsen/jepsen"}
    is_warm = (TOP / "build" / outputs.get(step[0], f"{step[0]}/.ninja_deps")).exists()
    seconds = run_step(*step)
    return {} if is_warm else {step_title(*step): seconds}


def prepare(needs: Needs) -> dict[str, float]:
    """Returns the seconds of each cold build. Packages and downloads mostly wait, so they run beside the compiler."""
    if "java" in needs.packages:
        run_step("packages", "java")        # The build looks for a JDK.
    with concurrent.futures.ThreadPoolExecutor(1) as network:
        try:
            packages = network.submit(run_step, "packages", "build", *needs.packages)
            downloads = [network.submit(run_step, *step) for step in needs.downloads]
            seconds = _build("dev")
            packages.result()
            for step in needs.builds:
                seconds |= _build(*step)
            for download in downloads:
                download.result()
        finally:
            network.shutdown(cancel_futures=True)
    return seconds
