# SPDX-License-Identifier: Apache-2.0
"""./dev release keeps its passes in a portable record, and prints the tag command only for a complete release.

The real driver works on the small project of test_selection.py, in which a script stands in for the packages."""
import json
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from test_selection import PROJECT, TOP, Project

sys.path.insert(0, str(TOP / "packaging"))
import sbom

RECORD = "tests/release-passes.tsv"
RAN = 'echo "{}" >>build/dev/ran\n'
FILES = {
    "CMakeLists.txt": PROJECT["CMakeLists.txt"].replace("(p C)", "(p VERSION 1.2.3 LANGUAGES C)"),
    "tests/standalone.txt": "kernels/* | tests/kernels/test_*.py | python3 tests/kernels/test_*.py\n",
    "tests/kernels/test_disks.py": "def test_it(): pass\nprint('disks', file=open('build/dev/ran', 'a'))\n",
    "tests/releases/releases.tsv": "# commit\tversion\naaa\t1.0.0\nbbb\t1.1.0\nccc\t1.2.0\n",
    "tests/access/leak_search.py": "print('1 passed, 0 failed, 0 skipped')",
    "tools/dev/bare.sh": RAN.format("bare"),
    "tools/dev/hosts.sh": "echo 1 passed, 0 failed, 0 skipped; [ $# = 2 ] || " + RAN.format("hosts"),
    "tools/dev/campaign.sh": RAN.format("$2"),
    "tools/dev/kernels.sh": RAN.format("$1"),
    "tests/lib/rig.py": "from witness import (ran)\nran('second')\n",
    "tests/lib/rig.c": "",
    "tools/dev/package.sh": "",
    "tools/dev/dist.sh": 'git rev-parse HEAD >"$1/conclave.deb"',
}


class Candidate(Project):
    def release(self, *words, status):
        """Returns the programs that ran."""
        witness = self.top / "build/dev/ran"
        witness.unlink(missing_ok=True)
        done = self.run("./dev", "release", *words, status=status)
        self.said = " ".join((done.stdout + done.stderr).split())
        return sorted(witness.read_text().split()) if witness.exists() else []

    def due(self):
        return self.run("./dev", "release", "--list").stdout.split()

    def change(self, name, text):
        self.write(name, text)
        self.commit()

    def clone(self, top):
        self.git("clone", "-q", ".", top)
        other = object.__new__(Candidate)
        other.top = top
        return other


@pytest.fixture
def project(tmp_path):
    project = Candidate(tmp_path / "a checkout")
    for name, text in FILES.items():
        project.write(name, text)
    project.commit()
    return project


def test_a_record_is_continued_in_another_clone_until_the_release_can_be_tagged(project, tmp_path):
    assert project.release("--only", "^sim/|^hosts/", status=0) == ["compiled", "first", "hosts", "second"]
    project.commit()
    other = project.clone(tmp_path / "elsewhere")
    shutil.rmtree(project.top)
    assert other.release(status=1) == ["bare", "bbb", "ccc", "disks", "tutorial"]
    assert f"Commit {RECORD}." in other.said and "git tag" not in other.said

    commit = other.commit().strip()
    assert other.release(status=0) == []
    assert other.git("status", "--porcelain") == other.git("tag") == ""
    dist = other.top / "build/dist"
    subprocess.run(["sha256sum", "--check", "SHA256SUMS"], cwd=dist, check=True)
    results = json.loads((dist / "results.json").read_text())
    assert results["complete"] and results["commit"] == commit and set(results["programs"].values()) == {"passed"}
    other.git(*shlex.split(other.said.partition("run: git ")[2]))
    assert other.git("rev-parse", "v1.2.3^{commit}").strip() == commit
    assert (dist / "SHA256SUMS").read_text() in other.git("cat-file", "tag", "v1.2.3")

    other.change("docs/PAGE.md", "Later.\n")
    assert other.release(status=1) == [] and "The tag v1.2.3 exists on another commit" in other.said
    everything = list(results["programs"])
    for name, due in {"tests/lib/witness.py": ["sim/first", "sim/second"], "tests/lib/rig.c": ["sim/second"],
                      "tests/first/data/new.txt": ["sim/first"],
                      "tools/dev/kernels.sh": ["candidate/tutorial"], "src/pool/new.c": everything}.items():
        other.write(name, "import witness\n")
        assert other.due() == due
        other.git("stash", "--include-untracked")


def test_a_skip_a_failure_and_a_differing_build_prevent_the_tag(project):
    project.write("tests/first/run.py", "print('[  SKIPPED ] needs_root')\n")
    project.write("tools/dev/kernels.sh", "echo '== 1 skipped in 1s =='")
    project.write("tools/dev/campaign.sh", "[ $2 = bbb ]")
    project.change("tools/dev/dist.sh", 'umask >"$1/conclave.deb"')
    project.release(status=1)
    project.commit()
    project.release("--no-tests", status=1)
    assert "3 of 10 programs have no valid pass: sim/first, candidate/against_1.2.0 and candidate/tut" in project.said
    assert "differs in conclave.deb" in project.said and "git tag" not in project.said


def test_a_cluster_test_is_recorded_only_after_the_search_for_secrets(project):
    project.change("tests/access/leak_search.py", "import os\nos.system(open('build/then').read())\n"
                   + FILES["tests/access/leak_search.py"])
    project.write("build/then", "kill $(cat build/driver); sleep 60")
    project.run("sh", "-c", "echo $$ >build/driver; exec ./dev release --only ^hosts/", status=130)
    assert not (project.top / RECORD).exists()
    project.write("build/then", "")
    assert project.release("--only", "^hosts/", status=0) == []
    assert "hosts/short" in (project.top / RECORD).read_text()


def test_only_committed_and_unchanged_files_are_tested(project):
    project.write("tools/dev/bare.sh", "echo edited >>src/log/log.h")
    assert project.release(status=64) == [] and "tools/dev/bare.sh has uncommitted changes" in project.said
    project.commit()
    project.release("--only", "^bare/", status=1)
    assert "src/log/log.h changed during the run" in project.said and not (project.top / RECORD).exists()
    project.write(RECORD, "<" * 7 + "\n")
    project.release("--list", status=1)
    assert f"{RECORD}:1: invalid row" in project.said
    for wrong in ["--fresh"], ["--only"], ["--no-tests", "--list"]:
        project.release(*wrong, status=64)


def test_the_bill_of_materials_lists_only_libraries_that_supplied_code():
    linker_map = """/opt/lib/libraft.a(raft.o)
                              src/libconclave.a(node.c.o) (raft_init)
src/libconclave.a(node.c.o)   main.c.o (node_open)
LOAD /opt/x86_64-linux-musl/crt1.o
LOAD /opt/lib/libyaml.a
LOAD /tmp/cc1.ltrans0.ltrans.o
"""
    dependencies = "hash.c.o: #deps 3\n    /top/src/hash.c\n    /opt/include/xxhash.h\n    /opt/include/stdio.h\n"
    files = sbom.foreign_files([linker_map], dependencies, Path("/top"))
    assert sorted(sbom.library_of(file).name for file in files) == ["libraft", "musl", "xxhash"]
    with pytest.raises(SystemExit, match="add it to packaging/sbom.py"):
        sbom.library_of(Path("/opt/lib/libz.a"))
