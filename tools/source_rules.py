# SPDX-License-Identifier: Apache-2.0
"""Reads tools/include-rules.txt and answers which file is what."""
import fnmatch
import json
import pathlib
import re
import subprocess

TOP = pathlib.Path(__file__).resolve().parent.parent


def tracked(*suffixes: str) -> list:
    """The files of the tree with one of the suffixes, as paths from the top; a tree without git is walked."""
    if (TOP / ".git").exists():
        listed = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=TOP,
                                capture_output=True, check=True).stdout.decode().split("\0")
        names = [name for name in listed if name and (TOP / name).is_file()]
    else:
        names = [str(path.relative_to(TOP)) for path in TOP.rglob("*") if path.is_file()]
        names = [name for name in names if not name.startswith("build/")]
    return sorted(name for name in names if not suffixes or name.endswith(suffixes))


def product_objects(build: pathlib.Path) -> list:
    """(source as a path from the top, object file) for all of src/. What is compiled again for tests is left out."""
    found = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source, made = pathlib.Path(entry["file"]), re.search(r" -o (\S+)", entry["command"]).group(1)
        if TOP / "src" in source.parents and not made.startswith("tests/") and "_test.dir/" not in made:
            found.append((str(source.relative_to(TOP)), pathlib.Path(entry["directory"]) / made))
    return found


class Rules:
    def __init__(self) -> None:
        self.directories, self.only, self.made = {}, {}, {}
        self.shell_patterns, self.pure_patterns, self.core_patterns = [], [], []
        self.layers, self.annexes = {}, set()
        self.private = []  # (header, member, owners)
        for line in (TOP / "tools/include-rules.txt").read_text().splitlines():
            word, _, rest = line.partition(" ")
            name, _, values = rest.partition(":")
            if not line or line.startswith("#"):
                continue
            if word in ("directory", "only", "made"):
                {"directory": self.directories, "only": self.only, "made": self.made}[word][name] = values.split()
            elif word == "layer":
                self.layers[name] = values.split()
            elif word == "annex":
                self.annexes.add(rest)
            elif word == "private":
                header, *members = name.split()
                self.private += [(header, member, values.split()) for member in members]
            elif word in ("shell", "pure", "core"):
                {"shell": self.shell_patterns, "pure": self.pure_patterns, "core": self.core_patterns}[word].append(rest)
            else:
                raise SystemExit(f"tools/include-rules.txt: unknown rule '{word}'")

    def is_shell(self, name: str) -> bool:
        return not self.is_pure(name) and any(fnmatch.fnmatch(name, pattern) for pattern in self.shell_patterns)

    def room_of(self, path: str) -> str:
        """The directory or room that holds a file, named from src/ on; "" for one that the rules do not know."""
        directory = path.rpartition("/")[0]
        if directory in self.annexes:
            return self.room_of(directory)
        return directory if directory in self.directories else ""

    def is_pure(self, name: str) -> bool:
        return any(fnmatch.fnmatch(name, pattern) for pattern in self.pure_patterns)

    def is_core(self, name: str) -> bool:
        return not self.is_shell(name) and any(fnmatch.fnmatch(name, pattern) for pattern in self.core_patterns)
