#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""manual_lines.py [--keep] COMMIT: the command lines of a release's own manual end as they did in that release.

`manual_lines/COMMIT.story` has the lines, what each must bring about, and the steps that set their scene; story.py
explains its form. `manual_lines/COMMIT.kept` has their exit statuses. `--keep` writes that file, by playing the same
story with the real release in the place of today's program. Needs root, and the git history."""

import io
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile

HERE = pathlib.Path(__file__).resolve().parent
STORIES = HERE / "manual_lines"
sys.path[:0] = [str(HERE.parent / "lib"), str(STORIES)]

import releases
from claims import check, equal, need_root, run
from enclosed import enclose
from run_cli import BINARY, TOP
from secured import run_directory
from story import Stage, Step, Story

OTHER_LINES_MIN = 30
FAILURES = {1, 2, 3, 4, 64}
DIRECTORY = "CONCLAVE_TEST_DIRECTORY"
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)


def blocks_of(text: str) -> list[list[str]]:
    """The lines of each block of commands, without prompts and comments."""
    blocks = [body.replace("\\\n", "").splitlines() for language, body in FENCE.findall(text) if language in ("", "sh")]
    blocks = [[re.sub(r"^\$ |(^| +)# .*", "", line.strip()) for line in block] for block in blocks]
    return [[line for line in block if line] for block in blocks]


def spans_of(text: str) -> list[str]:
    """The commands of the program that sentences and tables have between back-ticks."""
    spans = (" ".join(span.split()) for span in re.findall(r"`([^`]+)`", FENCE.sub("", text)))
    return [span for span in spans if re.match(r"(build/)?conclave ", span)]


def lines_of(text: str) -> set[str]:
    return {*spans_of(text), *(line for block in blocks_of(text) for line in block)}


def section_of(page: str, heading: str) -> str:
    """From the heading, which is given with its # signs, to the next one of its rank or a higher one."""
    rank = heading.index(" ")
    hidden = FENCE.sub(lambda block: "x" * len(block[0]), page)  # a comment in a block looks like a heading
    found = re.search(rf"^{re.escape(heading)}\n.*?(?=^#{{1,{rank}}} |\Z)", hidden, re.M | re.S)
    if not found:
        raise AssertionError(f"the page has no heading {heading}")
    return page[found.start() : found.end()]


def manual_of(commit: str) -> dict[str, str]:
    """The text of each page."""
    words = ["git", "-C", str(TOP), "archive", commit, "README.md", "docs/*.md"]
    with tarfile.open(fileobj=io.BytesIO(subprocess.run(words, stdout=subprocess.PIPE, check=True).stdout)) as pages:
        return {page.name: pages.extractfile(page).read().decode() for page in pages if page.isfile()}


class Lines:
    def __init__(self, commit: str, keeping: bool):
        self.commit, self.keeping, self.manual = commit, keeping, manual_of(commit)
        self.story, self.file = Story(STORIES / f"{commit}.story"), STORIES / f"{commit}.kept"
        self.typed = [step.text for step in self.story.typed()]
        self.upgrading = "\n".join(section_of(self.manual[page], heading) for page, heading in self.story.upgrading)
        self.statuses: list[int] = []  # of the release, for each typed line

    def every_line_stands_in_the_manual_of_the_release(self) -> None:
        equal(set(self.typed).difference(*map(lines_of, self.manual.values())), set(), "lines that no page has")

    def no_line_for_upgrading_is_left_out(self) -> None:
        check(lines_of(self.upgrading), "the story names no section with lines for upgrading")
        for block in blocks_of(self.upgrading):
            typed = any(self.typed[at : at + len(block)] == block for at in range(len(self.typed)))
            check(typed, f"this block is not typed whole and in its order: {block}")
        for span in spans_of(self.upgrading):  # a sentence may leave the operands out
            check(any(f"{line} ".startswith(f"{span} ") for line in self.typed), f"this is not typed: {span}")

    def thirty_other_lines_are_typed(self) -> None:
        upgrading = lines_of(self.upgrading)
        others = {line for line in set(self.typed) - upgrading if "conclave " in line}
        print(f"    {len(upgrading)} lines for upgrading, {len(others)} others, typed {len(self.typed)} times in all")
        check(len(others) >= OTHER_LINES_MIN, f"only {len(others)} other lines")

    def the_kept_statuses_are_of_these_lines(self) -> None:
        rows = [row.split("\t") for row in self.file.read_text().splitlines() if not row.startswith("#")]
        equal([line for _, line in rows], self.typed, f"the lines of {self.file.name}")
        self.statuses = [int(status) for status, _ in rows]

    def some_lines_fail_in_each_way(self) -> None:
        equal(FAILURES - set(self.statuses), set(), "statuses with which no line ends")

    def judge(self, step: Step, status: int) -> None:
        if self.keeping:
            self.statuses.append(status)
            return
        old = self.statuses[step.number]
        check(step.today != old, f"the release ends with {old} too, so this line needs no exception")
        equal(status, old if step.today is None else step.today, "the exit status")

    def keep(self) -> None:
        rows = "".join(f"{status}\t{line}\n" for status, line in zip(self.statuses, self.typed, strict=True))
        made = f"manual_lines.py --keep {self.commit}"
        self.file.write_text(f"# The exit statuses of the real {self.commit}. Written by {made}.\n{rows}")


def enclosed_directory() -> pathlib.Path:
    """Returns inside the namespaces. After a success the directory is removed, when nothing runs in it any more."""
    where = pathlib.Path(os.environ.setdefault(DIRECTORY, str(run_directory())))
    try:
        enclose()
    except SystemExit as end:
        if end.code == 0:
            shutil.rmtree(where)
        raise
    return where


def main() -> int:
    *flags, commit = sys.argv[1:] or [""]
    if flags not in ([], ["--keep"]) or not (STORIES / f"{commit}.story").exists():
        print(__doc__, file=sys.stderr)
        return 64
    need_root(f"releases_manual_{commit}", "addresses of its own and tasks with volumes")
    lines = Lines(commit, keeping=bool(flags))
    old = releases.program(commit) if lines.keeping or lines.story.begins_with_release else BINARY
    where = enclosed_directory()
    stage = Stage(where, old, old if lines.keeping else BINARY, lines.manual, lines.judge, lines.keeping)
    before = [
        lines.every_line_stands_in_the_manual_of_the_release,
        lines.no_line_for_upgrading_is_left_out,
        lines.thirty_other_lines_are_typed,
        *([] if lines.keeping else [lines.the_kept_statuses_are_of_these_lines]),
    ]
    claims = [(claim.__name__, claim) for claim in before]
    claims += [(name, lambda steps=steps: stage.play(steps)) for name, steps in lines.story.claims.items()]
    claims.append((lines.some_lines_fail_in_each_way.__name__, lines.some_lines_fail_in_each_way))
    status = run(claims, story=True)
    if status:
        print(f"{stage.screen} has all that was typed and printed, and the hosts' logs are beside it.")
    elif lines.keeping:
        lines.keep()
    return status


if __name__ == "__main__":
    sys.exit(main())
