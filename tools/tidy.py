#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""tidy.py BUILD_DIR [--deep] [FILE...]: clang-tidy over our C sources, on all cores, skipping what was clean before.

Its analyzer follows the paths through each function up to a number of steps. The default budget takes a tenth of the time of
clang's own, so that a machine without a cache gets through. --deep takes clang's own: twenty minutes of two cores.

A file is clean for good as long as its text, the headers that it includes, its flags and the configuration stay the same.
That is its key in the user's cache directory, which all checkouts share because the key does not hold their paths. The
build knows the headers, so a file that was not built is always checked. With FILEs only those are checked, and a header
through one source that includes it. Exit 1 if one has a finding.
"""
import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import shlex
import subprocess
import sys
import time

CACHE_DAYS = 30
FILE_LIMIT_S = 600
SHORT_PATHS = ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000"]
# What gcc knows and clang does not, or what clang-tidy has no use for.
DROPPED_FLAGS = {"-fno-common", "-Werror", "-c"}


def flags_of(entry: dict) -> list:
    """The flags of a compile command without compiler, launcher, input, output, dependency files and precompiled header."""
    words = shlex.split(entry["command"])
    if "-Winvalid-pch" in words:
        at = words.index("-Winvalid-pch")
        del words[at:at + 3]
    while words and not words[0].startswith("-"):
        words.pop(0)
    flags, skip = [], False
    for word in words:
        if skip:
            skip = False
        elif word in ("-o", "-MF", "-MT", "-MQ"):
            skip = True
        elif word in DROPPED_FLAGS or word in ("-MD", "-MMD") or word == entry["file"]:
            continue
        else:
            flags.append(word)
    return flags


def cache_open() -> pathlib.Path:
    """The directory of marks, without those that nobody has asked for in a month."""
    base = os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache"
    cache = pathlib.Path(base) / "conclave" / "tidy"
    cache.mkdir(parents=True, exist_ok=True)
    oldest = time.time() - CACHE_DAYS * 86400
    for mark in cache.iterdir():
        if mark.stat().st_mtime < oldest:
            mark.unlink(missing_ok=True)
    return cache


def inputs_of(build: pathlib.Path) -> dict:
    """For each source that was built, the files that the compiler read. The source itself comes first."""
    listed = subprocess.run(["ninja", "-C", build, "-t", "deps"], capture_output=True, text=True, check=True).stdout
    absolute = functools.cache(lambda name: os.path.normpath(build / name))
    found = {}
    for record in listed.split("\n\n"):
        names = [absolute(line.strip()) for line in record.splitlines() if line.startswith(" ")]
        if names:
            found[names[0]] = list(dict.fromkeys(found.get(names[0], []) + names))
    return found


@functools.cache
def digest_of(name: str) -> bytes:
    return hashlib.sha256(pathlib.Path(name).read_bytes() if os.path.exists(name) else b"").digest()


def key_of(entry: dict, flags: list, inputs: list, config: bytes, top: bytes) -> str:
    digest = hashlib.sha256(config)
    digest.update(json.dumps([entry["file"], flags]).encode().replace(top, b""))
    digest.update(b"".join(sorted(map(digest_of, inputs))))
    return digest.hexdigest()


def sources_for(names: list, entries: dict, inputs: dict) -> set:
    """The named sources, and for each named header one source that includes it: its own, if it has one."""
    chosen = set()
    for name in map(os.path.abspath, names):
        readers = [source for source in entries if name in inputs.get(source, [source])]
        own = name.removesuffix(".h") + ".c"
        chosen.update([name] if name in entries else [own] if own in readers else readers[:1])
    return chosen


def check(entry: dict, inputs: list, config: bytes, cache: pathlib.Path, top: bytes, budget: list) -> tuple:
    """(file, whether it is clean, what is wrong). A file that was clean in a deep run is clean in every run."""
    flags = flags_of(entry)
    deep = cache / key_of(entry, flags, inputs, config, top)
    mark = deep.with_name(deep.name + "-short") if budget else deep
    for known in {deep, mark}:
        if known.exists():
            known.touch()
            return entry["file"], True, ""
    try:
        ran = subprocess.run(["clang-tidy", "--quiet", entry["file"], "--", *flags, "-Wno-unknown-warning-option", *budget],
                             cwd=entry["directory"], capture_output=True, text=True, timeout=FILE_LIMIT_S, check=False)
    except subprocess.TimeoutExpired:
        return entry["file"], False, f"clang-tidy took more than {FILE_LIMIT_S} s"
    clean = ran.returncode == 0 and "warning:" not in ran.stdout and "error:" not in ran.stdout
    if clean and inputs:
        mark.touch()
    return entry["file"], clean, ran.stdout + ("" if clean else ran.stderr)


def main() -> int:
    build = pathlib.Path(sys.argv[1]).resolve()
    budget = [] if "--deep" in sys.argv[2:] else SHORT_PATHS
    top = pathlib.Path(__file__).resolve().parent.parent
    ours = [top / "src", top / "java", top / "tests"]
    entries = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        if any(directory in pathlib.Path(entry["file"]).parents for directory in ours):
            entries.setdefault(entry["file"], entry)
    if not entries:
        print("no source of ours is in the compilation database", file=sys.stderr)
        return 1
    inputs = inputs_of(build)
    if names := [word for word in sys.argv[2:] if word != "--deep"]:
        entries = {source: entries[source] for source in sources_for(names, entries, inputs)}
    version = subprocess.run(["clang-tidy", "--version"], capture_output=True, check=True).stdout
    config = version + b"".join((top / name).read_bytes() for name in (".clang-tidy", "tests/.clang-tidy"))
    cache = cache_open()
    failed = 0

    def check_one(source: str) -> tuple:
        return check(entries[source], inputs.get(source, []), config, cache, str(top).encode(), budget)

    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for name, clean, text in pool.map(check_one, entries):
            if not clean:
                failed += 1
                print(f"{name}:\n{text}")
    print(f"clang-tidy: {len(entries)} files, {failed} with findings")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
