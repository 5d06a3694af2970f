# SPDX-License-Identifier: Apache-2.0
"""Says which files a change has touched."""
import subprocess
import sys
from pathlib import Path

BASE = ".ci/base"


class ChangeError(Exception):
    pass


def git(top: Path, *arguments: str) -> str | None:
    """What git printed, or None if it failed."""
    done = subprocess.run(["git", *arguments], cwd=top, capture_output=True, text=True, check=False)
    return None if done.returncode else done.stdout.removesuffix("\n")


def fork_point(top: Path) -> str | None:
    """The newest commit that this branch shares with its upstream branch."""
    return git(top, "merge-base", "HEAD", "@{upstream}")


def differing(top: Path, commit: str) -> list[str]:
    """The files that differ from a commit, whether they are committed or not. One that was moved has both names."""
    listed = (git(top, "diff", "--name-only", "--no-renames", "-z", commit, "--"),
              git(top, "ls-files", "--others", "--exclude-standard", "-z"))
    if None in listed:
        raise ChangeError(f"git cannot compare this tree with {commit}: run this in a clone of the repository")
    return sorted({name for text in listed if text for name in text.split("\0") if name})


def since_base(top: Path, tree: list[str]) -> list[str]:
    """A base that is too old only selects more. One that is too new would hide changes, so it is refused."""
    if not (top / BASE).exists():
        raise ChangeError(f"there is no {BASE}, so nothing says where this change began: run ./dev base")
    base = (top / BASE).read_text().strip()
    if git(top, "merge-base", "--is-ancestor", base, "HEAD") is None:
        print(f"{BASE} names '{base}', which this history does not have, so every file counts as changed.",
              file=sys.stderr)
        return tree
    fork = fork_point(top)
    if fork and git(top, "merge-base", "--is-ancestor", base, fork) is None:
        raise ChangeError(f"{BASE} names a commit of this very change, so earlier ones would go untested: "
                          "run ./dev base")
    if fork not in (None, base, git(top, "rev-parse", "HEAD")):
        print(f"{BASE} is older than the start of this change, so more is selected than needed. ./dev base moves it.",
              file=sys.stderr)
    return differing(top, base)


def named(top: Path, tree: list[str], paths: list[str]) -> list[str]:
    """The files that are, or lie in, the given paths."""
    names = []
    for path in paths:
        found = [name for name in tree if path and (top / name).is_relative_to((top / path).resolve())]
        if not found:
            raise ChangeError(f"the tree has no file or directory '{path}': give paths from its top, such as src/net")
        names += found
    return names
