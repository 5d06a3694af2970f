# SPDX-License-Identifier: Apache-2.0
"""A story of an operator who types the lines of a manual, and the hosts on which it is played.

Each line of a story is a comment, or one of these steps. COMMAND and LINE are for bash.

    upgrading PAGE HEADING   that section of the manual is about upgrading, so all of its lines must be typed
    begins with the release  the hosts have the release installed at first, and not today's program
    include FILE             the steps of another story
    claim NAME               the following steps are one test
    on HOST                  where they are typed: `machine`, which is the operator's, or an address
    each ... done            the steps in between, for each master's HOST and ID
    type LINE                a line of the manual, whose exit status is compared
    follow LINE              such a line that runs until its effects are seen, and then gets Ctrl-C
      prints PATTERN         an effect: the line's output has this regular expression
      then COMMAND           an effect: this command comes to succeed
      today STATUS REASON    the line is meant to end otherwise than in the release
    do COMMAND               sets the scene, and must succeed
    wait COMMAND             sets the scene, and is repeated until it succeeds
    word WORD = COMMAND      from now on WORD stands for what the command prints; it is repeated until that is something
    file PATH                writes the following lines, which begin with `|`, into a file
    example PATH PAGE        writes the first YAML block of that page into a file
    new STEP                 a step that is left out when the release plays today's part

A line is typed as it stands, but for one rule: each WORD is replaced by what the story has said it stands for, and
`/var/lib` by the home directory of the host. The manuals' addresses are real, in the test's own network namespace."""

import dataclasses
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable

from claims import check, equal
from cluster import wait_until

HERE = pathlib.Path(__file__).resolve().parent
MASTERS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
HOSTS = ("machine", *MASTERS, "10.0.0.4")
STAND_INS = ("apt-get", "scp", "ssh", "systemctl")
PATIENCE = 90


@dataclasses.dataclass
class Step:
    kind: str
    text: str
    place: str = ""
    only_new: bool = False
    below: list["Step"] = dataclasses.field(default_factory=list)  # the effects of a line, or the text of a file
    today: int | None = None
    number: int = 0  # among the typed lines


def steps_read(path: pathlib.Path) -> list[Step]:
    steps: list[Step] = []
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        kind, _, text = line.strip().removeprefix("new ").partition(" ")
        step = Step(kind, text, f"{path.name}:{number}", only_new=line.strip().startswith("new "))
        check(not step.only_new or kind not in ("type", "follow"), f"{step.place}: the release must type every line")
        if kind == "include":
            steps += steps_read(path.with_name(text))
        elif kind == "today":
            status, _, reason = text.partition(" ")
            check(reason, f"{step.place}: an exception needs its reason")
            steps[-1].today = int(status)
        elif kind in ("prints", "then", "|"):
            owners = ("file",) if kind == "|" else ("type", "follow")
            check(steps[-1].kind in owners, f"{step.place}: this belongs below {' or '.join(owners)}")
            steps[-1].below.append(step)
        else:
            steps.append(step)
    return steps


def loops_unrolled(steps: list[Step]) -> list[Step]:
    kinds = [step.kind for step in steps]
    if "each" not in kinds:
        return steps
    first, last = kinds.index("each"), kinds.index("done")
    unrolled = steps[:first]
    for number, host in enumerate(MASTERS, 1):
        unrolled += [Step("word", f"HOST = echo {host}"), Step("word", f"ID = echo {number}")]
        unrolled += [dataclasses.replace(step) for step in steps[first + 1 : last]]
    return unrolled + loops_unrolled(steps[last + 1 :])


class Story:
    def __init__(self, path: pathlib.Path):
        self.upgrading: list[list[str]] = []
        self.claims: dict[str, list[Step]] = {}
        self.begins_with_release = False
        for step in loops_unrolled(steps_read(path)):
            if step.kind == "upgrading":
                self.upgrading.append(step.text.split(" ", 1))
            elif (step.kind, step.text) == ("begins", "with the release"):
                self.begins_with_release = True
            elif step.kind == "claim":
                check(step.text not in self.claims, f"{step.place}: another claim has this name")
                steps = self.claims[step.text] = []
            else:
                steps.append(step)
        for number, step in enumerate(self.typed()):
            step.number = number

    def typed(self) -> list[Step]:
        return [step for steps in self.claims.values() for step in steps if step.kind in ("type", "follow")]


class Stage:
    """A host is a home directory with the installed program in `bin`. The package on the operator's machine is a file
    that names the `new` program. `judge` gets each typed line and its exit status."""

    def __init__(
        self, where: pathlib.Path, old: str, new: str, manual: dict, judge: Callable[[Step, int], None], keeping: bool
    ):
        self.where, self.manual, self.judge, self.keeping = where, manual, judge, keeping
        self.host, self.words, self.screen, self.output = "machine", {}, where / "screen", where / "output"
        (where / "bin").mkdir(parents=True)
        for name in STAND_INS:
            (where / "bin" / name).write_text(f'#!/bin/sh\nexec bash "{HERE}/stand_in.sh" {name} "$@"\n')
            (where / "bin" / name).chmod(0o755)
        for host in HOSTS:
            (where / host / "bin").mkdir(parents=True)
            (where / host / "bin/conclave").symlink_to(os.path.abspath(old))
            if host != "machine":
                subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)
        (where / "machine/build").mkdir()
        (where / "machine/build/conclave").symlink_to("../bin/conclave")
        (where / "machine/build/conclave.deb").write_text(os.path.abspath(new))

    def play(self, steps: list[Step]) -> None:
        for step in self._played(steps):
            try:
                getattr(self, f"_step_{step.kind}")(step)
            except Exception as failure:
                raise AssertionError(f"{step.place}: {step.text}\n{failure}\n{self._printed()[-3000:]}") from None

    def _played(self, steps: list[Step]) -> list[Step]:
        return [step for step in steps if not (step.only_new and self.keeping)]

    def _say(self, text: str) -> str:
        """The text after the one rule of substitution."""
        words = {"/var/lib": str(self.where / self.host), **self.words}
        known = "|".join(map(re.escape, sorted(words, key=len, reverse=True)))
        return re.sub(rf"(?<![\w-])(?:{known})(?![\w-])", lambda found: words[found[0]], text)

    def _printed(self, output: pathlib.Path | None = None) -> str:
        output = output or self.output
        return output.read_text(errors="replace") if output.exists() else ""

    def _start(self, command: str, output: pathlib.Path) -> subprocess.Popen:
        variables = {
            "HOSTS": str(self.where),
            "RELEASES": str(HERE.parent),
            "CONCLAVE_INSTANCE_DATA": os.environ["CONCLAVE_INSTANCE_DATA"],
            "SYSTEM_PATH": os.environ["PATH"],
            **{name: value for name, value in os.environ.items() if name.endswith(("SAN_OPTIONS", "GCOV_PREFIX"))},
        }
        words = ["/bin/bash", str(HERE / "stand_in.sh"), "ssh", self.host, self._say(command)]
        with open(self.screen, "a") as screen:
            screen.write(f"{time.strftime('%T')} {self.host}# {words[-1]}\n")
        with open(output, "w") as file:
            return subprocess.Popen(
                words, env=variables, stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True
            )

    def _end(self, process: subprocess.Popen, output: pathlib.Path) -> int:
        try:
            return process.wait(PATIENCE)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            raise AssertionError(f"it has not ended within {PATIENCE} s") from None
        finally:
            with open(self.screen, "a") as screen:
                screen.write(f"{self._printed(output)}[status {process.returncode}]\n")

    def _run(self, command: str, output: pathlib.Path) -> int:
        return self._end(self._start(command, output), output)

    def _effects(self, step: Step, seconds: float) -> None:
        """`seconds` is how long the line may still take to print something."""
        for effect in self._played(step.below):
            if effect.kind == "prints":
                pattern = re.compile(self._say(effect.text), re.M)
                wait_until(f"it prints {pattern.pattern}", seconds, lambda one=pattern: one.search(self._printed()))
            else:
                self._step_wait(effect, self.where / "effect")

    def _step_type(self, step: Step) -> None:
        self.judge(step, self._run(step.text, self.output))
        self._effects(step, 0)

    def _step_follow(self, step: Step) -> None:
        process = self._start(step.text, self.output)
        self._effects(step, PATIENCE)
        check(process.poll() is None, "it has ended by itself")
        os.killpg(process.pid, signal.SIGINT)
        self.judge(step, self._end(process, self.output))

    def _step_do(self, step: Step) -> None:
        equal(self._run(step.text, self.output), 0, "the exit status")

    def _step_wait(self, step: Step, output: pathlib.Path | None = None) -> None:
        wait_until(step.text, PATIENCE, lambda: self._run(step.text, output or self.output) == 0, pause=0.25)

    def _step_word(self, step: Step) -> None:
        word, command = step.text.split(" = ", 1)
        self.words.pop(word, None)

        def printed() -> str:
            return self._printed().strip() if self._run(command, self.output) == 0 else ""

        self.words[word] = wait_until(f"a value for {word}", PATIENCE, printed, pause=0.25)

    def _step_on(self, step: Step) -> None:
        self.host = self._say(step.text)
        check(self.host in HOSTS, "there is no such host")

    def _write(self, name: str, text: str) -> None:
        path = self.where / self.host / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def _step_file(self, step: Step) -> None:
        self._write(step.text, "".join(f"{self._say(line.text)}\n" for line in step.below))

    def _step_example(self, step: Step) -> None:
        name, page = step.text.split()
        self._write(name, re.findall(r"^```yaml\n(.*?)^```$", self.manual[page], re.M | re.S)[0])
