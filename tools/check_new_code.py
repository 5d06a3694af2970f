#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""check_new_code.py frozen|ruff|mypy|eslint|tsc|vet: runs one linter over the files that are new.

A file is new unless tools/linters/old-files.txt names it, and it counts before it is committed. Findings in old files
are never reported, even where a new file imports them. `frozen` checks the list itself."""
import collections
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from source_rules import TOP, tracked

CONFIGS = TOP / "tools/linters"
OLD_FILES = "tools/linters/old-files.txt"
TESTS = ("tests/", "tools/tests/")
IMPORTED_FROM = ("tools", "tools/dev", "tests/lib", "examples")  # The directories that programs add to sys.path.
WEB_SUFFIXES = (".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx")
SWITCHED_OFF = re.compile(r"^\s*#\s*(mypy:|(ruff|flake8):\s*(noqa|disable|file-ignore))|(//|/\*).*@ts-(nocheck|ignore)")
TSC_OPTIONS = ("--checkJs", "--strict", "--noEmit", "--skipLibCheck", "--pretty", "false", "--target", "es2022",
               "--module", "es2022", "--moduleResolution", "bundler")


def language_of(name: str) -> str:
    """Returns "python", "web" or "go", or "" for a file that no linter here reads. A script needs no suffix."""
    with (TOP / name).open("rb") as file:
        first = file.readline(200)
    interpreter = first if first.startswith(b"#!") and "corpus/" not in name else b""
    if name.endswith((".py", ".pyi")) or b"python" in interpreter:
        return "python"
    if name.startswith("web/") and (name.endswith(WEB_SUFFIXES) or b"node" in interpreter):
        return "web"
    return "go" if name.endswith(".go") else ""


def entries(text: str) -> set[str]:
    return {line for line in text.splitlines() if line and not line.startswith("#")}


def old_files() -> set[str]:
    return entries((TOP / OLD_FILES).read_text())


def new_files(*languages: str) -> list[str]:
    old = old_files()
    return [name for name in tracked() if name not in old and language_of(name) in languages]


def by_directory(names: list[str]) -> dict[Path, list[str]]:
    groups = collections.defaultdict(list)
    for name in names:
        groups[Path(name).parent].append(name)
    return groups


def run(command: Sequence[str | Path], cwd: Path = TOP, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd=cwd, env=os.environ | variables, text=True, check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def complaints(done: subprocess.CompletedProcess[str]) -> list[str]:
    """What a linter printed if it failed. One that fails in silence has failed too."""
    return [done.stdout.strip() or f"{done.args[0]} exited with {done.returncode}"] if done.returncode else []


def linters() -> Path:
    """The directory of the pinned linters, which are installed at the first call."""
    done = subprocess.run(["bash", CONFIGS / "install.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit("The linters could not be installed. `./dev deps lint` installs what that needs.")
    return Path(done.stdout.strip())


def committed_lists() -> Iterator[set[str]]:
    """Every committed version of the list of old files."""
    if not (TOP / ".git").exists():
        return
    log = ["git", "log", "--format=%H", "--diff-filter=AM", "--", OLD_FILES]
    for commit in subprocess.check_output(log, cwd=TOP, text=True).split():
        yield entries(subprocess.check_output(["git", "show", f"{commit}:{OLD_FILES}"], cwd=TOP, text=True))


def check_frozen(names: list[str]) -> list[str]:
    old = old_files()
    added = {name for earlier in committed_lists() for name in old - earlier}
    faults = [f"{OLD_FILES}: {name} is gone: take it out of the list" for name in sorted(old - set(tracked()))]
    faults += [f"{OLD_FILES}: {name} was added, but the list only shrinks: fix the file" for name in sorted(added)]
    for name in names:
        lines = enumerate((TOP / name).read_text(errors="replace").splitlines(), 1)
        faults += [f"{name}:{number}: switches a linter off: {line.strip()}"
                   for number, line in lines if SWITCHED_OFF.search(line)]
    return faults


def check_ruff(names: list[str]) -> list[str]:
    return complaints(run([linters() / "venv/bin/ruff", "check", "--no-cache", "--output-format", "concise",
                           "--config", CONFIGS / "ruff.toml", *names]))


def check_mypy(names: list[str]) -> list[str]:
    """Runs once for each directory, because programs in different directories may have the same name."""
    mypy = [str(linters() / "venv/bin/mypy"), "--strict", "--config-file=", "--python-version=3.11",
            "--follow-imports=silent", "--scripts-are-modules", "--no-error-summary"]
    # Old modules need no annotations, so a new file may call functions of theirs that have none.
    mypy += sorted({f"--untyped-calls-exclude={Path(name).stem}" for name in old_files() if name.endswith(".py")})
    mypy += sorted({f"--untyped-calls-exclude={Path(name).parent.name}.{Path(name).stem}" for name in old_files()
                    if name.startswith("examples/") and name.endswith(".py")})  # those import each other as packages
    faults = []
    for directory, group in by_directory(names).items():
        path = os.pathsep.join([str(directory), *IMPORTED_FROM])
        faults += complaints(run([*mypy, f"--cache-dir=build/mypy/{directory}", *group], MYPYPATH=path))
    return faults


@contextlib.contextmanager
def staged_web(home: Path, names: list[str]) -> Iterator[tuple[Path, list[str]]]:
    """Copies web/ to where its packages and the linters' can be imported. Yields that place and the new files in it.

    The copy of an old file tells tsc to infer its types and to report nothing. That of a script gets a suffix."""
    with tempfile.TemporaryDirectory(dir=home / "page") as scratch:
        stage, old, staged = Path(scratch), old_files(), []
        shutil.copy(CONFIGS / "eslint.config.js", stage)
        for name in (name for name in tracked() if name.startswith("web/")):
            copy = name + ".js" if name in names and not name.endswith(WEB_SUFFIXES) else name
            (stage / copy).parent.mkdir(parents=True, exist_ok=True)
            (stage / copy).write_bytes((b"// @ts-" b"nocheck\n" if name in old else b"") + (TOP / name).read_bytes())
            staged += [copy] if name in names else []
        yield stage, staged


def check_eslint(names: list[str]) -> list[str]:
    home = linters()
    with staged_web(home, names) as (stage, staged):
        done = run([home / "node_modules/.bin/eslint", "--config", "eslint.config.js", "--max-warnings", "0",
                    "--no-color", *staged], cwd=stage)
        return [text.replace(f"{stage.resolve()}/", "") for text in complaints(done)]


def check_tsc(names: list[str]) -> list[str]:
    home = linters()
    with staged_web(home, names) as (stage, staged):
        return complaints(run([home / "node_modules/.bin/tsc", *TSC_OPTIONS, *staged], cwd=stage))


def go(directory: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return run(["go", *arguments], cwd=TOP / directory, GOTOOLCHAIN="local", GOFLAGS="-mod=readonly -buildvcs=false")


def json_objects(output: str) -> Iterator[dict[str, dict[str, list[dict[str, str]]]]]:
    """The reports of `go vet -json`: package, analyzer, findings. Remarks of the go command stand between them."""
    for found in re.finditer(r"^\{$.*?^\}$", output, re.M | re.S):
        yield json.loads(found[0])


def vet(directory: Path, target: str, names: list[str]) -> list[str]:
    """The findings in `names`. A package that does not compile cannot be judged, which is a fault too."""
    done = go(directory, "vet", "-json", target)
    wanted, faults = {Path(name).name for name in names}, set()
    for analyzers in (package for report in json_objects(done.stdout) for package in report.values()):
        for analyzer, findings in analyzers.items():
            for finding in findings:
                file, _, position = Path(finding["posn"]).name.partition(":")
                if file in wanted:
                    faults.add(f"{directory / file}:{position}: {finding['message']} [{analyzer}]")
    return [f"{directory}: {text}" for text in complaints(done)] + sorted(faults)


def check_vet(names: list[str]) -> list[str]:
    """vet reads whole packages. A file in none, by a build constraint or for want of a module, is read alone."""
    faults = []
    for directory, group in by_directory(names).items():
        listed = go(directory, "list", "-e", "-f", "{{.GoFiles}} {{.CgoFiles}} {{.TestGoFiles}} {{.XTestGoFiles}}")
        in_package = set() if listed.returncode else set(re.findall(r"[^\s\[\]]+", listed.stdout))
        together = [name for name in group if Path(name).name in in_package]
        faults += vet(directory, ".", together) if together else []
        for name in (name for name in group if name not in together):
            faults += vet(directory, Path(name).name, [name])
    return faults


CHECKS: dict[str, tuple[Callable[[list[str]], list[str]], Callable[[], list[str]]]] = {
    "frozen": (check_frozen, lambda: new_files("python", "web")),
    "ruff": (check_ruff, lambda: new_files("python")),
    "mypy": (check_mypy, lambda: [name for name in new_files("python") if not name.startswith(TESTS)]),
    "eslint": (check_eslint, lambda: new_files("web")),
    "tsc": (check_tsc, lambda: new_files("web")),
    "vet": (check_vet, lambda: new_files("go")),
}


def main() -> int:
    if len(sys.argv) != 2 or sys.argv[1] not in CHECKS:
        print(__doc__, file=sys.stderr)
        return 64
    check, select = CHECKS[sys.argv[1]]
    names = select()
    faults = check(names) if names or check is check_frozen else []
    print("\n".join([*faults, f"{sys.argv[1]}: {len(names)} new files, {'faults' if faults else 'no fault'}"]))
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
