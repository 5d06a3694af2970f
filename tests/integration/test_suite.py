# SPDX-License-Identifier: Apache-2.0
"""The suite itself: it runs wherever the checkout is, and a set-up that fails ends its area at once."""

import os
import pathlib
import shutil
import subprocess
import sys

import pytest
from cluster import Cluster, SetUpFailed
from run_cli import ANY, TOP, run_cli

sys.path += [str(TOP / "tools" / directory) for directory in (".", "dev", "suite")]
from ctest_counts import count  # noqa: E402
from inputs import Sources  # noqa: E402
from judge import judge  # noqa: E402
from marks import needs_root



def run(*command, cwd: pathlib.Path | None = None, **variables: str) -> subprocess.CompletedProcess:
    return subprocess.run(
        command,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
        check=False,
        cwd=cwd,
        env={**os.environ, **variables},
    )


@pytest.fixture
def checkout(tmp_path: pathlib.Path) -> pathlib.Path:
    """The runner's files, where no other user may enter, at a path that is too long for a socket and has spaces."""
    top = tmp_path / "private" / ("a long name " * 10).strip()
    top.parent.mkdir(mode=0o700)
    shutil.copytree(TOP / "tools" / "dev", top / "tools" / "dev")
    (top / "tests").mkdir()
    (top / "tests" / "costs.tsv").touch()
    return top


@pytest.mark.parametrize("line", ["from kit import part", "from kit import (\n    other as o,\n    part,\n)",
                                  "import os, kit.part", "from kit.part import (\n    name,\n)",
                                  "from .kit.part import name"])
def test_a_program_is_made_of_the_modules_that_it_imports(line, tmp_path):
    tree = ["tests/program.py", "tests/kit/part.py", "tests/kit/unused.py"]
    (tmp_path / "tests/kit").mkdir(parents=True)
    for name in tree:
        (tmp_path / name).touch()
    (tmp_path / tree[0]).write_text(f"{line}\n")
    assert Sources(tmp_path, tree).closure(tree[:1]) == set(tree[:2])


def test_the_cli_must_exit_with_the_status_that_is_named():
    assert "conclave" in run_cli("--help").stdout
    assert run_cli("nonsense", status=ANY).returncode != 0
    with pytest.raises(AssertionError, match=r"conclave nonsense exited with \d+, and not with 0:\n.*nonsense"):
        run_cli("nonsense")


@needs_root
def test_a_program_finds_the_checkout_wherever_it_is(checkout, tmp_path):
    (tmp_path / "link").symlink_to(checkout)
    script = f"""
        mount -t tmpfs cover {tmp_path}
        setpriv --reuid=nobody cat $1 $CONCLAVE_FILE
        {sys.executable} -c "import socket; socket.socket(socket.AF_UNIX).bind('$PWD/socket')"
    """
    costs = str(checkout / "tests" / "costs.tsv")
    done = run(
        "bash",
        tmp_path / "link" / "tools/dev/fixed_path.sh",
        "sh",
        "-ec",
        script,
        "sh",
        costs,
        cwd=tmp_path / "link",
        CONCLAVE_FILE=costs,
    )
    assert (done.returncode, done.stdout) == (0, "")
    assert (checkout / "socket").is_socket()


def test_a_cluster_whose_process_gives_up_fails_with_its_words(tmp_path):
    cluster = Cluster(tmp_path / "c", masters=1, agents=0, master_flags=("--no-such-flag",))
    try:
        cluster.start()
        with pytest.raises(SetUpFailed, match=r"set-up failed: m1 exited with \d+: .*no-such-flag"):
            cluster.ready(seconds=1000)
    finally:
        cluster.stop()


@needs_root
def test_a_set_up_that_fails_ends_its_area_and_is_its_verdict(checkout):
    (checkout / "CTestTestfile.cmake").write_text("""
        add_test(endless sleep 1000)
        add_test(broken sh -c "echo cluster.SetUpFailed: set-up failed: no $PWD/file; exit 1")
        set_tests_properties(endless broken PROPERTIES LABELS area)""")
    (checkout / "tests" / "costs.tsv").write_text("area/endless\t1000\t0\narea/broken\t1\t0\n")
    done = run(
        sys.executable,
        "-B",
        "tools/dev/lanes.py",
        "area",
        ".",
        "2",
        cwd=checkout,
        CONCLAVE_TIMES=str(checkout / "times"),
    )
    assert judge(done.returncode, 100, done.stdout, set()) == (0, 1, 0, f"set-up failed: broken: no {checkout}/file")
    assert (checkout / "times").read_text().split("\t")[1] == "area/broken\n"


@needs_root
def test_a_set_up_that_fails_ends_a_campaign(tmp_path):
    broken = tmp_path / "conclave"
    broken.write_text('#!/bin/sh\necho "no $1 today"\nexit 3\n')
    broken.chmod(0o755)
    for directory in "campaigns", "lib":  # a copy, so that its results do not mix with real ones
        shutil.copytree(TOP / "tests" / directory, tmp_path / "tests" / directory)
    for directory in "releases", "kernels":
        (tmp_path / "tests" / directory).symlink_to(TOP / "tests" / directory)
    done = run(sys.executable, "-B", tmp_path / "tests/campaigns/campaign.py", "updates", CONCLAVE_BIN=str(broken))
    assert done.returncode == 1
    assert done.stdout.count("exited with 3: no ") == 1
    assert done.stdout.endswith("0 passed, 1 failed, 0 skipped\n")


def test_each_test_of_a_pytest_file_is_counted(tmp_path):
    (tmp_path / "test_sample.py").write_text("""
import pytest
@pytest.mark.parametrize("number", [1, 2, 3])
def test_small(number):
    print("[  PASSED  ] 7 test(s).")
    assert number < 3
def test_left_out():
    pytest.skip("not here")
def test_without_its_fixture(nothing):
    pass
""")
    done = run(sys.executable, "-B", "-m", "pytest", "-v", "-rA", "test_sample.py", cwd=tmp_path)
    assert count("fail", done.stdout) == (2, 2, ["test_left_out"])
