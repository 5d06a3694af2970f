# SPDX-License-Identifier: Apache-2.0
"""Runs scenarios on guests with Debian's own kernel, systemd and control groups v2."""
import argparse
import collections
import os
import pathlib
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

from rig import saved
from rig.cache import TOP
from rig.guest import Guest
from rig.system import SUITES, System

HERE = TOP / "tests/hosts"
SCENARIOS = sorted(file.stem for file in HERE.glob("*.py") if file.stem != "conftest")
# Whatever a scenario starts ends with this shell, and the only network there is the one that it makes.
ENCLOSED = ["unshare", "--net", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child",
            "sh", "-c", 'ip link set lo up && "$@"; exit $?', "sh"]


def existing_file(text: str) -> pathlib.Path:
    if not os.path.isfile(text):
        raise argparse.ArgumentTypeError(f"there is no file {text}")
    return pathlib.Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev hosts", description=__doc__)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", help=f"of {', '.join(SCENARIOS)} (all)")
    parser.add_argument("--debian", type=int, choices=SUITES, help="only this version (both, or 12 with --short)")
    parser.add_argument("--short", action="store_true", help="only the tests that .ci/run runs")
    parser.add_argument("-k", metavar="WORDS", help="only the tests with such a name, as in pytest")
    parser.add_argument("--package", type=existing_file, metavar="FILE", help="install this .deb, and build none")
    parser.add_argument("--program", type=existing_file, metavar="FILE", help="replace the installed program by this")
    parser.add_argument("--shell", action="store_true", help="no tests: run each line of the input in a guest")
    options = parser.parse_intermixed_args()
    for name in set(options.scenarios) - set(SCENARIOS):
        parser.error(f"there is no scenario '{name}', only {', '.join(SCENARIOS)}")
    if os.geteuid() != 0:
        parser.error("making the guests' disks and their network needs root")
    return options


def shell(system: System, options: argparse.Namespace, work: pathlib.Path) -> None:
    guest = Guest(system, work)
    guest.resume(saved.installed(system, options.package, options.program))
    try:
        print(f"{guest.name} is up. Each line is a command, and the end of the input ends the guest.", file=sys.stderr)
        for line in sys.stdin:
            result = guest.run(line, status=None)
            print(result.out, result.err, f"[status {result.status}]\n" if result.status else "", sep="", end="",
                  flush=True)
    finally:
        guest.cut_power()


def run_scenarios(debian: int, options: argparse.Namespace, work: pathlib.Path) -> collections.Counter:
    """Counts the tests that passed, failed and were skipped."""
    results = work / f"results-{debian}.xml"
    command = [sys.executable, "-m", "pytest", "-q" if options.short else "-v", "--tb=short", "--no-header",
               "--strict-markers", "-p", "no:cacheprovider", f"--rootdir={HERE}", f"--basetemp={work}/tests",
               f"--junit-xml={results}", f"--debian={debian}", f"--package={options.package}"]
    command += [f"--program={options.program}"] if options.program else []
    command += ["-m", "short"] if options.short else ["--durations=5"]
    command += ["-k", options.k] if options.k else []
    command += [f"{name}.py" for name in options.scenarios or SCENARIOS]
    program = options.program or work / "package/usr/bin/conclave"
    print(f"Debian {debian}:", flush=True)
    status = subprocess.run([*ENCLOSED, *command], cwd=HERE, env={**os.environ, "CONCLAVE_BIN": str(program)},
                            stdin=subprocess.DEVNULL, check=False).returncode

    counts = collections.Counter()
    for case in ElementTree.parse(results).iter("testcase") if results.exists() else []:
        tags = {child.tag for child in case}
        counts["failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"] += 1
    if status != 0 and not counts["failed"]:
        counts["failed"] = 1
    return counts


def main() -> int:
    options = parse_arguments()
    if not options.package:
        subprocess.run([TOP / "dev", "package"], stdout=sys.stderr, check=True)
        options.package = TOP / "build/conclave.deb"
    versions = [options.debian] if options.debian else [12] if options.short or options.shell else list(SUITES)
    counts = collections.Counter()
    with tempfile.TemporaryDirectory(prefix="conclave-hosts-") as name:
        work = pathlib.Path(name)
        subprocess.run(["dpkg-deb", "--extract", options.package, work / "package"], check=True)
        for debian in versions:
            system = System(debian)     # here, because the scenarios cannot reach a mirror
            if options.shell:
                shell(system, options, work)
                return 0
            counts += run_scenarios(debian, options, work)
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return 1 if counts["failed"] else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:
        sys.exit(f"./dev hosts: {error}")
