# SPDX-License-Identifier: Apache-2.0
"""Checks that the advice in errors, reasons and alarms can work."""

import functools
import re

from command_table import commands
from run_cli import run_cli

from product.model import Outcome, Violation
from product.trial import Trial
from product.turn import Turn

ADVISED = re.compile(r"(?:\b(?:[Rr]un|[Ss]ee|[Uu]se|with|try|then|or)|:) +`?conclave ((?:[\w/*=-]+ ?)+)")
END_OF_COMMAND = re.compile(r" (?:and|or|to|then|with|if|for|on) ")


@functools.cache
def help_of(command: str) -> str:
    return run_cli(*command.split(), "--help").stdout


def check_text(text: str) -> None:
    """Every command that the text recommends exists, and has the recommended flags."""
    for advised in ADVISED.findall(text):
        words = END_OF_COMMAND.split(advised)[0].split()
        command = next((name for name in (" ".join(words[:2]), words[0]) if name in commands()), None)
        if not command:
            raise Violation("remedies", "the advised command does not exist", f"{advised}: {text}")
        flags = [word.partition("=")[0] for word in words if word.startswith("--")]
        if command != "compose" and any(flag not in help_of(command) + help_of("compose") for flag in flags):
            raise Violation("remedies", "the advised flag does not exist", f"{advised}: {text}")


def check_advice(trial: Trial) -> None:
    while trial.advice:
        check_text(trial.advice.pop())


def follow_flags(turn: Turn, outcome: Outcome, *flags: str) -> Outcome:
    """Repeats a failed command with those of `flags` that its error names. They must remove that obstacle."""
    named = [flag for flag in flags if flag in outcome.output]
    if outcome.status <= 0 or not named:
        return outcome
    again = turn.changed = turn.attempt(" ".join([outcome.line, *named]))
    if turn.strict and not again.ok and again.stderr == outcome.stderr and again.stdout == outcome.stdout:
        raise Violation("remedies", "the advised flag changes nothing", again)
    return again
