# SPDX-License-Identifier: Apache-2.0
"""The real programs of earlier releases, for tests of upgrades."""
import os
import subprocess
import typing

from cluster import TOP


class Release(typing.NamedTuple):
    commit: str
    version: str        # without the commit
    level: int          # the newest feature level that it knows


def _listed() -> list:
    rows = [line.split("\t") for line in (TOP / "tests/releases/releases.tsv").read_text().splitlines() if not line.startswith("#")]
    return [Release(commit, version, int(level)) for commit, version, level, *_ in rows]


GUARDED = _listed()                     # the releases from which an upgrade is a rolling one, oldest first
NEWEST_LEVEL = GUARDED[-1].level + 1    # of today's program: a release closes its level, and the work goes on in the next


def guarded(commit: str) -> Release:
    found = [release for release in GUARDED if release.commit == commit]
    if not found:
        raise SystemExit(f"{commit} is not in tests/releases/releases.tsv")
    return found[0]


def chosen() -> Release:
    """The release of a pytest program that is registered once for each of several releases."""
    return guarded(os.environ.get("CONCLAVE_TEST_RELEASE", GUARDED[-1].commit))


def program(commit: str, optimised: bool = False) -> str:
    """The path of that release's program. The first call builds it from git history."""
    words = ["bash", str(TOP / "tools" / "dev" / "release.sh"), commit, *(["--optimised"] if optimised else [])]
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def named(text: str) -> str:
    """The program to measure against: the path of one, or the commit of a release."""
    return os.path.abspath(text) if os.path.isfile(text) else program(text, optimised=True)
