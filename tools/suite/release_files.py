# SPDX-License-Identifier: Apache-2.0
"""Builds the files of a release, checks that a second build is identical, and writes the results and checksums."""
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from passes import file_digests
from source_rules import TOP

DIST = TOP / "build/dist"
TAG_MESSAGE = TOP / "build/release-state/tag-message"


class BuildFailed(Exception):
    pass


def _digests(directory: Path) -> dict[str, str]:
    return file_digests(directory, sorted(file.name for file in directory.iterdir()))


def _build(top: Path, out: Path, umask: int, **variables: str) -> None:
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    environment = os.environ | variables | {"CONCLAVE_TOP": str(top)}
    if subprocess.call(["bash", "tools/dev/dist.sh", out], cwd=top, env=environment, umask=umask, stdout=sys.stderr):
        shutil.rmtree(out)
        raise BuildFailed(f"the packages could not be built in {top}, for the reason above")


def build() -> None:
    TAG_MESSAGE.unlink(missing_ok=True)
    _build(TOP, DIST, 0o022)


def differing_in_second_build(commit: str) -> list[str]:
    """Builds the commit in a fresh clone, with another umask and time zone. This also detects files in DIST that came
    from a stale build directory or from ignored files. The second build's files are kept if they differ."""
    second = DIST.with_name("dist-second")
    with tempfile.TemporaryDirectory(prefix="conclave-release-") as scratch:
        clone = Path(scratch).resolve() / "clone"
        for command in ["clone", "--no-checkout", str(TOP), str(clone)], ["-C", str(clone), "checkout", commit]:
            subprocess.run(["git", "-c", "advice.detachedHead=false", *command, "--quiet"], umask=0o077, check=True)
        _build(clone, second, 0o077, TZ="UTC-14", CCACHE_DISABLE="1")
    differing = sorted({name for name, _ in _digests(DIST).items() ^ _digests(second).items()})
    if not differing:
        shutil.rmtree(second)
    return differing


def write_results(results: dict[str, object]) -> str:
    """Returns the text of SHA256SUMS, which also covers the results."""
    (DIST / "results.json").write_text(json.dumps(results, indent=1) + "\n")
    sums = "".join(f"{digest}  {name}\n" for name, digest in _digests(DIST).items())
    (DIST / "SHA256SUMS").write_text(sums)
    return sums
