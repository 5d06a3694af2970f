# SPDX-License-Identifier: Apache-2.0
"""Reads the examples in docs/DATA-TEAMS.md, so that tests run them as they are printed."""

import dataclasses
import pathlib
import re

from cluster import TOP

BLOCK = re.compile(r"(?:`([\w.-]+)`:\n\n)?^```(\w*)\n(.*?)^```$", re.M | re.S)


@dataclasses.dataclass
class Example:
    files: dict[str, str]
    scripts: list[str]
    output: str

    def save(self, directory: pathlib.Path) -> None:
        for name, text in self.files.items():
            (directory / name).write_text(text)


def example(title: str) -> Example:
    """A block is a file if the sentence before it ends with `NAME`:, output if it is text, and otherwise a script."""
    section = (TOP / "docs/DATA-TEAMS.md").read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]
    blocks = BLOCK.findall(section)
    files = {name: text for name, _, text in blocks if name}
    scripts = [text for name, kind, text in blocks if not name and kind != "text"]
    output = "".join(text for name, kind, text in blocks if not name and kind == "text")
    assert scripts and output, f"the section {title} has no commands or no output"
    return Example(files, scripts, output)
