# SPDX-License-Identifier: Apache-2.0
"""A test program of claims: functions named by what they claim, run in order, counted in the closing lines that ctest's
reader knows. A claim fails by any exception; the ones behind it run all the same."""
import os
import shutil
import sys
import time
import traceback


def run(claims: list, story: bool = False, evidence=None) -> int:
    """Runs each (name, function) and prints the verdicts. A story ends with its first failure, because each claim begins where the one
    before has ended. After a failure it prints what `evidence` returns, and then the reasons again, because a CI may keep only the
    end. Returns the exit status."""
    failed, passed = {}, 0
    for name, function in claims:
        begun = time.monotonic()
        try:
            function()
            verdict = "      OK"
        except Exception:       # whatever it is, the claim does not hold
            failed[name] = traceback.format_exc()
            print(failed[name], end="")
            verdict = "  FAILED"
        print(f"[{verdict:^10}] {name} ({time.monotonic() - begun:.1f} s)", flush=True)
        passed += verdict != "  FAILED"
        if failed and story:
            break
    if failed and evidence:
        print(evidence(), *failed.values(), sep="\n")
    print(f"[  PASSED  ] {passed} test(s).")
    if failed:
        print(f"[  FAILED  ] tests: {len(failed)} test(s), listed below:")
        for name in failed:
            print(f"[  FAILED  ] tests: {name}")
    return 1 if failed else 0


def run_on(cluster, make) -> int:
    """Runs the public methods of `make(cluster)`, in their order, while the cluster is up. Its directory stays if one of them fails."""
    try:
        cluster.start()
        cluster.ready()
        test = make(cluster)
        status = run([(name, getattr(test, name)) for name in vars(make) if name[0] != "_"], evidence=cluster.tails)
    finally:
        cluster.stop()
    if status == 0:
        shutil.rmtree(cluster.where)
    return status


def need_root(program: str, why: str) -> None:
    """Ends an integration test as left out where it is not root."""
    if os.geteuid() != 0:
        print(f"SKIP integration/{program}: needs root for {why}")
        print("0 passed, 0 failed, 1 skipped")
        sys.exit(77)


def check(condition, text: str) -> None:
    if not condition:
        raise AssertionError(text)


def equal(found, wanted, what: str = "") -> None:
    check(found == wanted, f"{what}: {found!r}, wanted {wanted!r}")
