# SPDX-License-Identifier: Apache-2.0
"""Runs scenarios on guests with Debian's own kernel, systemd and control groups v2."""
import argparse
import collections
import concurrent.futures
import os
import pathlib
import platform
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

import traefik_program
from rig import saved
from rig.cache import LOGS, TOP, forget_unused
from rig.guest import Guest
from rig.system import SUITES, UNRELEASED, System, shop_images

HERE = TOP / "tests/hosts"
SCENARIOS = sorted(file.stem for file in HERE.glob("*.py") if file.stem != "conftest")
NO_TESTS_CHOSEN = 5     # an exit status of pytest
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
    parser.add_argument("--debian", type=int, choices=SUITES, help="only this version (12 and 13; one with --short)")
    parser.add_argument("--short", action="store_true", help="only the tests of the area hosts of ./dev test")
    parser.add_argument("-k", metavar="WORDS", help="only the tests with such a name, as in pytest")
    parser.add_argument("--package", type=existing_file, metavar="FILE", help="install this .deb, and build none")
    parser.add_argument("--preset", choices=["dev"], help="pack the program of this preset, and build no release")
    parser.add_argument("--prepare", action="store_true", help="no tests: only make the guests' disks")
    parser.add_argument("--program", type=existing_file, metavar="FILE", help="replace the installed program by this")
    parser.add_argument("--shell", action="store_true", help="no tests: run each line of the input in a guest")
    parser.add_argument("--jobs", type=int, choices=range(1, 65), default=min(len(os.sched_getaffinity(0)), 4),
                        metavar="N", help="scenarios at a time (one for each processor, at most 4)")
    options = parser.parse_intermixed_args()
    for name in set(options.scenarios) - set(SCENARIOS):
        parser.error(f"there is no scenario '{name}', only {', '.join(SCENARIOS)}")
    if os.geteuid() != 0:
        parser.error("making the guests' disks and their network needs root")
    # A package that is built on a newer system than Debian 12 needs that system's C library.
    oldest = 12 if options.package or platform.freedesktop_os_release().get("VERSION_ID") == "12" else 13
    wanted = [options.debian] if options.debian else [debian for debian in SUITES if debian != UNRELEASED]
    options.versions = [debian for debian in wanted if debian >= oldest]
    if not options.versions or oldest == 13 and not (options.debian or options.short or options.shell):
        parser.error("a package that is built here does not run on Debian 12: say --debian 13, or give a --package "
                     "that was built on Debian 12")
    if options.short or options.shell:
        del options.versions[1:]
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
    except AssertionError as stopped:
        sys.exit(f"./dev hosts: {stopped}")
    finally:
        guest.cut_power()


def run_scenario(debian: int, scenario: str, options: argparse.Namespace, work: pathlib.Path) -> collections.Counter:
    """Prints pytest's report when it has ended. Counts the tests that passed, failed and were skipped."""
    results = work / f"{debian}-{scenario}.xml"
    command = [sys.executable, "-m", "pytest", "--tb=short", "--no-header", "--strict-markers",
               "-p", "no:cacheprovider", f"--rootdir={HERE}", f"--basetemp={results.with_suffix('')}",
               f"--junit-xml={results}", f"--debian={debian}", f"--package={options.package}"]
    command += [f"--program={options.program}"] if options.program else []
    command += ["-q", "-m", "short"] if options.short else ["-v", "--durations=3", "-rP"]
    command += ["-k", options.k] if options.k else []
    environment = {**os.environ, "CONCLAVE_BIN": str(options.program or work / "package/usr/bin/conclave")}
    log = LOGS / f"{debian}-{scenario}.log"
    with log.open("w") as output:
        status = subprocess.run([*ENCLOSED, *command, f"{scenario}.py"], cwd=HERE, env=environment, check=False,
                                stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
    if status == NO_TESTS_CHOSEN:
        return collections.Counter()

    counts = collections.Counter()
    for case in ElementTree.parse(results).iter("testcase") if results.exists() else []:
        tags = {child.tag for child in case}
        counts["failed" if tags & {"failure", "error"} else "skipped" if "skipped" in tags else "passed"] += 1
    if status != 0 and not counts["failed"]:
        counts["failed"] = 1
    report = "" if options.short and status == 0 else log.read_text(errors="replace")
    print(f"{report}Debian {debian}, {scenario}: {summary(counts)}", flush=True)
    return counts


def summary(counts: collections.Counter) -> str:
    return f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped"


def package_of(preset: str | None) -> pathlib.Path:
    if not preset:
        subprocess.run([TOP / "dev", "package", "deb"], stdout=sys.stderr, check=True)
        return TOP / "build/conclave.deb"
    build = TOP / "build" / preset
    subprocess.run([TOP / "dev", "build", preset], stdout=sys.stderr, check=True)
    subprocess.run(["bash", TOP / "packaging/build.sh", build, build / "conclave.deb"], stdout=sys.stderr, check=True)
    return build / "conclave.deb"


def download(scenarios: set[str]) -> None:
    if scenarios & {"encryption", "failover", "https_site", "replicated", "shop"}:
        shop_images()
    if scenarios & {"failover", "https_site"}:
        subprocess.run([TOP / "dev", "deps", "containers", "failover", "https_site"], stdout=sys.stderr, check=True)
        traefik_program.program()


def main() -> int:
    options = parse_arguments()
    forget_unused("installed", 3600)
    forget_unused("booted", 7 * 86400)
    systems = [System(debian) for debian in options.versions]       # here, because the scenarios cannot reach a mirror
    if options.prepare:
        return 0
    options.package = options.package or package_of(options.preset)
    if not (options.short or options.shell):
        download(set(options.scenarios or SCENARIOS))
    LOGS.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="conclave-hosts-") as name:
        work = pathlib.Path(name)
        if options.shell:
            shell(systems[0], options, work)
            return 0
        subprocess.run(["dpkg-deb", "--extract", options.package, work / "package"], check=True)
        with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
            runs = [pool.submit(run_scenario, debian, scenario, options, work)
                    for debian in options.versions for scenario in dict.fromkeys(options.scenarios or SCENARIOS)]
            try:
                counts = sum((run.result() for run in runs), collections.Counter())
            finally:
                pool.shutdown(cancel_futures=True)
    if not counts:
        sys.exit("./dev hosts: no test was chosen; look at the words behind -k")
    print(summary(counts))
    return 1 if counts["failed"] or counts["skipped"] else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except subprocess.CalledProcessError as error:
        sys.exit(f"./dev hosts: {error}")
