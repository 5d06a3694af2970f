# SPDX-License-Identifier: Apache-2.0
"""The blocks of a guide, and a user who types its commands from the top to the bottom, as they stand.

A block has commands unless its fence says yaml, json, python or text, or it is a script that begins with #!. In a block
that begins with a prompt, the lines without one are what is printed. A command goes on after a backslash, or inside
single quotes."""

import collections
import pathlib
import re
import signal
import subprocess
import textwrap

from cluster import TOP, wait_until

FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.M | re.S)
PATIENCE = 180
PAUSE = 0.2
INTERRUPTED = (0, 130)
# The variables that a line sets stay for the next one.
PROMPT = 'set -ao pipefail; . ~/.variables; eval "$1"; status=$?; export -p >~/.variables; exit $status'


def text_of(page: str) -> str:
    return (TOP / "docs" / page).read_text(encoding="utf-8")


def command_blocks(text: str) -> list[str]:
    blocks = [block for kind, block in FENCE.findall(text) if kind not in ("yaml", "json", "python", "text")]
    return [block for block in blocks if not block.lstrip().startswith("#!")]


def commands_of(text: str) -> list[str]:
    commands: list[str] = []
    for block in command_blocks(text):
        lines = textwrap.dedent(block).splitlines()
        if lines[0].startswith("$ "):
            lines = [line[2:] for line in lines if line.startswith("$ ")]
        goes_on = False
        for line in filter(str.strip, lines):
            commands.append((commands.pop() + "\n" if goes_on else "") + re.sub(r" +# .*", "", line))
            goes_on = commands[-1].endswith("\\") or commands[-1].count("'") % 2 == 1
        assert not goes_on, f"a command does not end: {commands[-1]}"
    return commands


class User:
    """Types one guide in the directory `home`. Each command must exit with 0 unless the test says otherwise."""

    def __init__(self, text: str, home: pathlib.Path, variables: dict[str, str]):
        self.text, self.home = text, home
        self.patience = PATIENCE  # for one command
        self.variables = {**variables, "HOME": str(home)}
        self.left = collections.deque(commands_of(text))
        self.stands_for: dict[str, str] = {}  # words such as TASK, which differ from cluster to cluster
        home.mkdir()
        (home / ".variables").touch()

    def block(self, part: str) -> str:
        """The one block of the guide that has this text."""
        (found,) = (block for _, block in FENCE.findall(self.text) if part in block)
        return textwrap.dedent(found)

    def write(self, name: str, text: str) -> None:
        """Makes an executable file, by a path that is absolute or begins at home."""
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def run(self, line: str, *wanted: str, status: int = 0, stdin: str = "") -> str:
        """Runs any line. Returns stdout and stderr, in which each pattern of `wanted` must be found."""
        done = subprocess.run(
            ["bash", "-c", PROMPT, "bash", line],
            cwd=self.home,
            env=self.variables,
            **({"input": stdin} if stdin else {"stdin": subprocess.DEVNULL}),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=self.patience,
            check=False,
        )
        print(f"$ {line}\n{done.stdout}", end="")
        assert done.returncode == status, f"{line} exited with {done.returncode}:\n{done.stdout}"
        for pattern in wanted:
            assert re.search(pattern, done.stdout, re.M), f"{line} did not print {pattern!r}:\n{done.stdout}"
        return done.stdout

    def until(self, line: str, pattern: str) -> None:
        """Repeats a line that is not of the guide until it prints this."""
        what = f"{line} prints {pattern!r}"
        wait_until(what, PATIENCE, lambda: re.search(pattern, self.run(f"{line}; :"), re.M), PAUSE)

    def _next(self) -> str:
        line = self.left.popleft()
        for word, value in self.stands_for.items():
            line = re.sub(rf"\b{word}\b", value, line)
        return line

    def _reach(self, part: str) -> str:
        assert any(part in line for line in self.left), f"the rest of the guide has no command with {part!r}"
        while part not in self.left[0]:
            self.run(self._next())
        return self._next()

    def type(self, part: str, *wanted: str, status: int = 0, stdin: str = "") -> str:
        """Types the guide's commands up to the next one that has this text, to which the other arguments apply."""
        return self.run(self._reach(part), *wanted, status=status, stdin=stdin)

    def follow(self, part: str, pattern: str, meanwhile: str = ":") -> None:
        """The same for a command that does not end by itself. It gets Ctrl-C when it has printed the pattern."""
        line, output = self._reach(part), self.home / "followed"
        with output.open("w") as file:
            process = subprocess.Popen(
                ["bash", "-c", f"exec env --default-signal=INT {line}"],
                cwd=self.home,
                env=self.variables,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
            )

        def printed_or_ended() -> bool:
            self.run(meanwhile)
            return bool(re.search(pattern, output.read_text(), re.M)) or process.poll() is not None

        try:
            wait_until(f"{line} prints {pattern!r}", PATIENCE, printed_or_ended, PAUSE)
            assert process.poll() is None, f"{line} has ended:\n{output.read_text()}"
            process.send_signal(signal.SIGINT)
            assert process.wait(PATIENCE) in INTERRUPTED
        finally:
            process.kill()
            process.wait()
            print(f"$ {line}\n{output.read_text()}", end="")

    def finish(self) -> None:
        while self.left:
            self.run(self._next())
