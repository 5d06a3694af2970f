# SPDX-License-Identifier: Apache-2.0
"""What is costly to make is kept below ~/.cache/conclave/hosts, under a hash of what it was made from."""
import contextlib
import fcntl
import hashlib
import os
import pathlib
import shutil
import time
from collections.abc import Callable

TOP = pathlib.Path(__file__).resolve().parents[3]
LOGS = TOP / "build/test-logs/hosts"
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "conclave" / "hosts"


def kept(kind: str, sources: list, make: Callable[[pathlib.Path], None]) -> pathlib.Path:
    """The directory that `make` has filled, in this run or in another."""
    digest = hashlib.sha256()
    for source in sources:
        digest.update(source if isinstance(source, bytes) else str(source).encode())
    directory = CACHE / f"{kind}-{digest.hexdigest()[:16]}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "whole").exists():
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            make(directory)
        (directory / "whole").touch()
    return directory


def forget_unused(kind: str, seconds: int) -> None:
    for mark in CACHE.glob(f"{kind}-*/whole"):
        with contextlib.suppress(FileNotFoundError):        # another run was quicker
            if mark.stat().st_mtime < time.time() - seconds:
                mark.unlink()
                shutil.rmtree(mark.parent)
