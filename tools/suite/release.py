# SPDX-License-Identifier: Apache-2.0
"""usage: ./dev release [--only PATTERN] [--list]
       ./dev release --no-tests

Runs every test that has no valid pass in tests/release-passes.tsv. Then builds the packages for amd64 and arm64, and
writes them to build/dist with their bills of materials, the results and the checksums. If the tree is clean and nothing
is missing, it prints the command that tags the release.

  --only PATTERN  run only the programs whose AREA/NAME matches this regular expression, and build no packages
  --list          print the programs that still have to run, and run nothing
  --no-tests      only build the packages, and report what is missing

A full run takes many hours. To continue on another machine, commit tests/release-passes.tsv.

The exit status is 0 if the release can be tagged or, with --only, if the chosen programs have passed. It is 64 for
wrong usage, and 1 otherwise. docs/internals/RELEASING.md has the details."""
import argparse
import fcntl
import os
import re
import signal
import sys
import textwrap
from pathlib import Path
from typing import NoReturn

sys.path += [str(Path(__file__).resolve().parents[1] / directory) for directory in (".", "dev")]
import change
import main as suite
import release_files
import run_standalone
import standalone
from areas import LOGS, TIMES, print_summary
from inputs import Inputs
from prepare import SetUpFailed, needs_of, prepare, run_step
from programs import BUILD, CLUSTER_AREAS, Program, every_program
from release_files import DIST, TAG_MESSAGE, BuildFailed
from release_record import RECORD, Record, RecordError, ReleaseInputs, skips_of, tree_without_record
from selection import TABLE, Table, TableError
from source_rules import TOP

COMPARED_RELEASES = 2
COMPARED_ACTIONS = 400
# These variables could narrow a test or change the packages, and the record would not show it.
IGNORED_VARIABLES = re.compile(r"CONCLAVE_(?!TOP$|RUN_DIR$|DEBIAN_(?:MIRROR|ARCHIVE|PACKAGES)$).*"
                               r"|PYTEST_ADDOPTS|STATE_RANDOM_.*|OBLIGATIONS_SEEDS|DEBFULLNAME|DEBEMAIL|CFLAGS|LDFLAGS")


class Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise suite.UsageError(f"{message}; ./dev release --help shows the options")


def parse(arguments: list[str]) -> argparse.Namespace:
    only = "--only" in arguments
    pattern = suite.take_pattern(arguments)
    parser = Parser(add_help=False, allow_abbrev=False)
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--no-tests", action="store_true")
    options = parser.parse_args(arguments, argparse.Namespace(only=only, pattern=pattern))
    if options.no_tests and (only or options.list):
        parser.error("--no-tests cannot be combined with another option")
    return options


def git(*arguments: str) -> str:
    output = change.git(TOP, *arguments)
    if output is None:
        raise change.ChangeError(f"'git {arguments[0]}' failed: run ./dev release in a clone of the repository")
    return output


def candidate_programs() -> list[Program]:
    """The checks that only a release runs. They use the optimized program, and a .deb with the release's contents."""
    def program(name: str, script: str, command: str, *files: str) -> Program:
        line = f'./dev package deb && CONCLAVE_BIN="$PWD/build/release/conclave" timeout 3h {command}'
        return Program("candidate", name, (script, *files), ("conclave",), line)

    lines = (TOP / "tests/releases/releases.tsv").read_text().splitlines()
    releases = [line.split()[:2] for line in lines if line and not line.startswith("#")]
    return [
        *(program(f"against_{version}", "tests/campaigns/against",
                  f"./dev campaign against {commit} --actions {COMPARED_ACTIONS}")
          for commit, version in releases[-COMPARED_RELEASES:]),
        program("tutorial", "tests/kernels/test_tutorial.py", "./dev kernels tutorial", "docs/TUTORIAL.md"),
    ]


def due_among(chosen: list[Program], everything: list[Program], record: Record) -> list[Program]:
    """The search for leaked secrets follows any cluster test, whether it was chosen or not."""
    missing = {one for one in chosen if not record.holds(one)}
    needs_search = any(one.area in CLUSTER_AREAS for one in missing)
    return [one for one in everything
            if one in missing and not record.awaits_search(one) or one.area == "secrets" and needs_search]


def run_tests(due: list[Program], inputs: Inputs, table: Table, record: Record) -> None:
    """Programs that run one at a time can take an hour each, so each of their passes is saved at once."""
    print(f"{len(due)} programs have to run. build/test-logs has the progress.", file=sys.stderr)
    prepare(needs_of(due, inputs, table.groups["@default"]))
    together = [one for one in due if one.area not in (*standalone.AREAS, "candidate")]
    for batch in filter(None, [together, *([one] for one in due if one.area in standalone.AREAS)]):
        TIMES.write_text("")
        print_summary(suite.run(suite.Request("release"), batch, table, record, record.leak_ledger), [])
    run_standalone.LOGS.mkdir(exist_ok=True)
    for program in (one for one in due if one.area == "candidate"):
        record.record([program] if run_standalone.run(program) == "passed" else [])


def report(reasons: list[str]) -> None:
    for reason in reasons:
        print(textwrap.fill(reason, 120, initial_indent="- ", subsequent_indent="  ", break_on_hyphens=False))


def build_release(everything: list[Program], record: Record) -> int:
    commit, uncommitted = git("rev-parse", "HEAD"), change.differing(TOP, "HEAD")
    version = re.findall(r"^project\(\w+ VERSION (\S+)", (TOP / "CMakeLists.txt").read_text(), re.M)[0]
    tag = f"v{version}"
    release_files.build()
    differing = [] if uncommitted else release_files.differing_in_second_build(commit)
    record.check_tree()
    if git("rev-parse", "HEAD") != commit:
        raise RecordError("HEAD moved while the packages were built; run ./dev release again")

    reasons = []
    if missing := [one for one in everything if not record.holds(one)]:
        reasons.append(f"{len(missing)} of {len(everything)} programs have no valid pass: "
                       f"{suite.counted(missing, everything)}.")
    if uncommitted:
        reasons.append(f"Commit {', '.join(uncommitted[:5])}{' and more' * (len(uncommitted) > 5)}. The next run then "
                       "builds that commit twice, and compares the packages.")
    if differing:
        reasons.append(f"A second build, in build/dist-second, differs in {', '.join(differing)}.")
    tagged = change.git(TOP, "rev-parse", "--quiet", "--verify", f"refs/tags/{tag}^{{commit}}")
    if tagged not in (None, commit):
        reasons.append(f"The tag {tag} exists on another commit. Increase the version in CMakeLists.txt.")

    sums = release_files.write_results({
        "version": version,
        "commit": commit,
        "date": git("log", "-1", "--no-show-signature", "--format=%cI"),
        "complete": not reasons,
        "clean_tree": not uncommitted,
        "reproduced": not uncommitted and not differing,
        "allowed_skips": [skip for one in everything for skip in skips_of(one)],
        "programs": {str(one): "passed" if record.holds(one) else "missing" for one in everything},
    })
    print(f"\n{DIST.relative_to(TOP)}/SHA256SUMS:\n{sums}")
    if reasons:
        print(f"Conclave {version} cannot be tagged yet:")
        report(reasons)
        return 1
    print(f"All {len(everything)} programs have passed, and two builds are identical.")
    if tagged:
        print(f"This commit already has the tag {tag}.")
        return 0
    TAG_MESSAGE.write_text(f"Conclave {version}\n\n{sums}")
    print(f"To tag the release, run:\n\n  git tag --annotate --file {TAG_MESSAGE.relative_to(TOP)} {tag} {commit}")
    return 0


def release(options: argparse.Namespace) -> int:
    # Some tests clone the repository, so with uncommitted changes they would not test the files that they cover.
    edited = [name for name in change.differing(TOP, "HEAD") if name != RECORD]
    if edited and not (options.list or options.no_tests):
        raise change.ChangeError(f"{edited[0]} has uncommitted changes: commit them, because a release tests a commit")
    run_step("configure")
    tiers = every_program()
    everything = [*tiers, *candidate_programs()]
    table = Table((TOP / TABLE).read_text(), tiers)
    inputs = ReleaseInputs(TOP, BUILD, tree_without_record(), tiers)
    record = Record(TAG_MESSAGE.parent, inputs, table, everything)
    chosen = [one for one in everything if options.pattern.search(str(one))]
    if not chosen:
        raise suite.UsageError(f"no program matches '{options.pattern.pattern}'; ./dev release --list shows the names")
    due = due_among(chosen, everything, record)
    if options.list:
        print("".join(f"{one}\n" for one in due), end="")
        return 0
    if due and not options.no_tests:
        run_tests(due, inputs, table, record)
    if not options.only:
        return build_release(everything, record)
    print(f"\n{sum(map(record.holds, everything))} of {len(everything)} programs have a valid pass in {RECORD}.")
    if failed := [one for one in chosen if not record.holds(one)]:
        report([f"Not passed: {suite.counted(failed, everything)}."])
    return int(bool(failed))


def main() -> int:
    if {"-h", "--help"} & set(sys.argv[1:]):
        print(__doc__)
        return 0
    for sign in signal.SIGTERM, signal.SIGHUP:
        signal.signal(sign, signal.default_int_handler)
    for name in list(filter(IGNORED_VARIABLES.fullmatch, os.environ)):
        del os.environ[name]
    try:
        options = parse(sys.argv[1:])
        LOGS.mkdir(parents=True, exist_ok=True)
        with (LOGS / "test.lock").open("w") as lock:
            if not options.list:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return release(options)
    except (suite.UsageError, change.ChangeError) as error:
        print(f"./dev: {error}", file=sys.stderr)
        return 64
    except KeyboardInterrupt:
        print("./dev: interrupted; the next ./dev release keeps what has passed", file=sys.stderr)
        return 130
    except BlockingIOError:
        print("./dev: ./dev test or ./dev release already runs in this checkout", file=sys.stderr)
    except (SetUpFailed, TableError, RecordError, BuildFailed) as error:
        print(f"./dev: {error}", file=sys.stderr)
    return 1


if __name__ == "__main__":
    sys.exit(main())
