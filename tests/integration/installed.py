#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""installed.py BUILD: installs that build, presses Tab in bash and zsh on a terminal, and reads the pages with man.
The commands and flags to expect come from --help, so a new command is tested without a change here."""
import os
import pathlib
import pty
import random
import re
import select
import shutil
import signal
import socket
import subprocess
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import unpacked  # noqa: E402
from claims import check, equal, run_on  # noqa: E402
from cluster import TOP, Cluster, wait_until  # noqa: E402
from framework import Framework  # noqa: E402

WHERE = TOP / "build" / "installed-run" / os.urandom(3).hex()
PREFIX, HOME = WHERE / "prefix", WHERE / "home"
ENVIRONMENT = {"PATH": f"{PREFIX}/bin:/usr/bin:/bin", "HOME": str(HOME), "TERM": "xterm", "LANG": "C.UTF-8", "MANWIDTH": "80",
               "XDG_DATA_DIRS": f"{PREFIX}/share", "CONCLAVE_RUN_DIR": str(HOME), "PS1": "ready> "}
# Ctrl-T prints the line that is being edited, and empties it.
BASH = ["bash", "--norc"], r"""show() { printf '\n@%s@%s@@\n' line "$READLINE_LINE"; READLINE_LINE=; }; bind -x '"\C-t": show'"""
ZSH = ["zsh", "-f"], r"""show() { printf '\n@%s@%s@@\n' line "$BUFFER"; BUFFER=; }; zle -N show; bindkey -e; bindkey '^T' show"""
COMPINIT = "autoload compinit; compinit -u -D"
# What stands before the bar is typed, and Tab adds the rest.
LINES = ["memb|ers", "members prom|ote", "help snapshot rest|ore", "agent undr|ain", "agent --work|-dir", "run --timeo|ut",
         "status -o w|ide", "status --output=w|ide", "master --log-level d|ebug", "dev kill l|eader", "completion z|sh",
         "config set agent_timeout_|ms", "config get --master http://10.0.0.1:5050 -o json lev|el", "snapshot verify ba|ck.up",
         "log ls --export=ba|ck.up", "log verify --data-dir da|ta", "run echo --timeo|", "run -- --timeo|", "status ba|", "shi|"]


def output(*command: str, status: int = 0, **more: str) -> str:
    """What a command prints. It may use stderr only if it fails."""
    got = subprocess.run(command, env={**ENVIRONMENT, **more}, cwd=HOME, capture_output=True, text=True, timeout=120, check=False)
    check(got.returncode == status and bool(got.stderr) == bool(status), f"{got}")
    return got.stdout + got.stderr


def man(*words: str) -> str:
    root = unpacked.root("man-db")
    return output(f"{root}/usr/bin/man", "-C", f"{root}/etc/manpath.config", *words, LD_LIBRARY_PATH=f"{root}/usr/lib/man-db")


def candidates(*words: str, **more: str) -> list:
    return [line.split("\t")[0] for line in output("conclave", "complete", *words, **more).splitlines()]


class Shell:
    """An interactive shell on a terminal."""

    def __init__(self, kind: tuple, setup: str):
        self._pid, self._terminal = pty.fork()
        if self._pid == 0:
            os.chdir(HOME)
            os.execvpe(kind[0][0], kind[0], ENVIRONMENT)
        self._type("", "ready> ")
        self._type(f"{kind[1]}; {setup}; PS1=again'> '\n", "again> ")

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        os.kill(self._pid, signal.SIGKILL)
        os.waitpid(self._pid, 0)
        os.close(self._terminal)

    def _type(self, keys: str, until: str) -> re.Match:
        os.write(self._terminal, keys.encode())
        screen = ""
        while not (found := re.search(until, screen)):
            check(select.select([self._terminal], [], [], 60)[0], f"after {keys!r} the screen shows {screen!r}")
            screen += os.read(self._terminal, 65536).decode(errors="replace")
        return found

    def tab(self, line: str) -> str:
        """The line after Tab, without the blank or slash that ends a word."""
        return self._type(f"{line}\t\x14", "@line@(.*)@@")[1].rstrip(" /")


class Installed:
    def __init__(self, cluster: Cluster):
        self._leader = cluster.leading().host
        (HOME / "data").mkdir(parents=True)
        for name in "back.up", "day":
            (HOME / name).touch()
        subprocess.run(["cmake", "--install", sys.argv[1], "--prefix", str(PREFIX)], stdout=subprocess.DEVNULL, check=True)
        names = re.findall(r"^  ([a-z]\S*(?: \S+)?)  ", output("conclave", "--help"), re.MULTILINE)
        check({"run", "framework teardown", "agent"} <= set(names), f"--help lists {names}")
        self._helps = {name: output("conclave", *name.split(), "--help") for name in names}

    def every_command_and_flag_is_completed(self) -> None:
        equal(sorted(candidates("")), sorted({"help", *(name.split()[0] for name in self._helps)}), "first words")
        for name, text in self._helps.items():
            *before, last = name.split()
            check(last in candidates(*before, last[0]), f"{name} is not offered")
            flags = re.findall(r"^  (?:-\w,|   ) (--\S+)", text, re.MULTILINE)
            equal(candidates(*before, last, "-"), [*flags, "--help"], name)

    def offered_values_are_accepted(self) -> None:
        for words in ("task", "ls", "-o"), ("state", "show"):
            values = candidates(*words, "")
            check(values, f"nothing is offered behind {words}")
            for value in values:
                output("conclave", *words, value, "--master", self._leader)

    def tab_works_in_bash_and_zsh_whether_installed_or_sourced(self) -> None:
        for kind, setup in ((BASH, "source /usr/share/bash-completion/bash_completion"), (BASH, "source <(conclave completion bash)"),
                            (ZSH, f"fpath=($XDG_DATA_DIRS/zsh/site-functions $fpath); {COMPINIT}"),
                            (ZSH, f"{COMPINIT}; source <(conclave completion zsh)")):
            with Shell(kind, setup) as shell:
                for line in [*(f"conclave {line}" for line in LINES), "~/../prefix/bin/conclave memb|ers"]:
                    equal(shell.tab(line.partition("|")[0]), line.replace("|", ""), setup)

    def ids_come_from_the_cluster_unless_a_shell_would_run_them(self) -> None:
        with Framework(self._leader) as framework:
            for name in "web:one", "web$(reboot)":
                framework.run(name)
            for kind, setup in (BASH, "source <(conclave completion bash)"), (ZSH, f"{COMPINIT}; source <(conclave completion zsh)"):
                with Shell(kind, setup) as shell:
                    for line in "task kill {} |web:one", "task logs {} web:|one", f"task ls {{}} --framework |{framework.id}":
                        typed, _, added = f"conclave {line}".format(f"--master {self._leader}:5050").partition("|")
                        # Completion gives a slow cluster up, so Tab is pressed again.
                        wait_until(f"{kind[0][0]} completes {typed}", 30, lambda: shell.tab(typed) == typed + added)

    def a_silent_master_does_not_block_the_shell(self) -> None:
        """A list is otherwise awaited for more than a minute."""
        with socket.create_server(("127.0.0.1", 0)) as silent:
            master = f"--master=127.0.0.1:{silent.getsockname()[1]}"
            equal(output("timeout", "30", "conclave", "complete", "task", "kill", master, ""), "", "candidates")

    def odd_words_start_nothing(self) -> None:
        odd, chance = ["", "-", "--", "=", "--=", "-=", "-o", "-o=", "--dir", "--master=:", "%n%s", "\n", "x" * 5000], random.Random(1)
        before = sorted(HOME.rglob("*"))
        for name in ["", "shim", "complete", "help", *self._helps]:
            candidates(*name.split(), *chance.choices(odd, k=chance.randrange(5)))
        equal(sorted(HOME.rglob("*")), before, "files")
        equal(candidates("run", "--timeo", CONCLAVE_TIMEOUT="soon"), ["--timeout"], "with a wrong value in the environment")
        check("bash and zsh" in output("conclave", "completion", "fish", status=64), "another shell")
        check("back.up/conclave.1" in output("conclave", "manual", "back.up", status=1), "a file as the directory")

    def man_says_all_that_help_says(self) -> None:
        """man finds the pages by PATH alone, and groff warns of nothing."""
        overview = man("--warnings=w", "conclave")
        check("conclave task kill TASK" in man("conclave", "task"), "the page of a noun")
        for name, text in self._helps.items():
            check(f"conclave {name}" in overview, f"man conclave lacks {name}")
            page = "".join(man("--warnings=w", f"conclave-{name.replace(' ', '-')}").split())
            text = text.partition("\nCommands:\n")[0]  # each of them has its own page
            for line in text.removeprefix("usage:").replace("\nExamples:\n", "\nEXAMPLES\n").splitlines():
                check("".join(line.split()) in page, f"the page of {name} lacks {line!r}")


if __name__ == "__main__":
    shutil.rmtree(WHERE, ignore_errors=True)
    sys.exit(run_on(Cluster(WHERE, masters=1, agents=1), Installed))
