# SPDX-License-Identifier: Apache-2.0
"""./dev test chooses the right programs, and a second run repeats only what failed or has changed.

The real driver and runners work on a small project of the same shape, whose programs write down that they ran."""
import os
import pathlib
import re
import shutil
import subprocess

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
SLOW = "@slow\n    bare/* hosts/* secrets/*\n"
PROJECT = {
    ".gitignore": "build\n__pycache__\n",
    "CMakePresets.json": """{"version": 6, "buildPresets": [{"name": "dev", "configurePreset": "dev"}],
        "configurePresets": [{"name": "dev", "generator": "Ninja", "binaryDir": "${sourceDir}/build/dev"}]}""",
    "CMakeLists.txt": "cmake_minimum_required(VERSION 3.25)\nproject(p C)\nenable_testing()\nadd_subdirectory(tests)\n",
    "tests/CMakeLists.txt": """
        add_executable(compiled compiled.c ../src/log/log.c)
        target_include_directories(compiled PRIVATE ../src)
        add_test(NAME compiled COMMAND compiled "${PROJECT_BINARY_DIR}/ran")
        foreach(name first second)
          add_test(NAME ${name} COMMAND python3 "${CMAKE_CURRENT_SOURCE_DIR}/../tests/${name}/run.py")
        endforeach()
        set_tests_properties(compiled first second PROPERTIES LABELS sim SKIP_RETURN_CODE 77
          ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/lib;RAN=${PROJECT_BINARY_DIR}/ran")""",
    "tests/compiled.c": """#include <stdio.h>
        #include "log/log.h"
        int main(int n, char **words) { fputs("compiled\\n", fopen(words[1], "a")); return log_end(); }""",
    "tests/first/run.py": "from witness import ran\nran('first')\n",
    "tests/first/data/input.txt": "",
    "tests/second/run.py": "import rig\n",
    "tests/lib/rig.py": "import witness\nwitness.ran('second')\n",
    "tests/lib/witness.py": "import os\ndef ran(name): print(name, file=open(os.environ['RAN'], 'a'))\n",
    "src/log/log.h": "int log_end(void);\n",
    "src/log/log.c": "int log_end(void) { return 0; }\n",
    "src/pool/pool.c": "",
    "docs/PAGE.md": "",
    "tests/selection.txt": """
@default
    sim/* !second
src/log
    compiled bare/* hosts/*
src/pool
    first
    second
""",
    ".ci/submission": "1\n",
    "tests/allowed-skips": "",
    "tests/costs.tsv": "",
    "tests/standalone.txt": "",
    "tests/releases/releases.tsv": "",
    **dict.fromkeys(["tools/dev/deps.sh", "tools/lint", "jepsen/run", "tests/clients/harness.py",
                     "tests/lib/left_groups.py"], ""),
}


class Project:
    def __init__(self, top):
        self.top = top
        for directory in "tools/dev", "tools/suite":
            shutil.copytree(TOP / directory, top / directory)
        for name in "dev", ".ci/run", "tools/source_rules.py":
            (top / name).parent.mkdir(exist_ok=True)
            shutil.copy(TOP / name, top / name)
        for name, text in PROJECT.items():
            self.write(name, text)
        self.git("init", "-q")
        self.write(".ci/base", self.commit())
        self.write(".ci/base", self.commit())

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def touch(self, name):
        self.write(name, (self.top / name).read_text() + "\n")

    def git(self, *words):
        return subprocess.check_output(["git", "-c", "user.name=t", "-c", "user.email=t@example.org", *words],
                                       cwd=self.top, text=True)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-q", "-m", "a change")
        return self.git("rev-parse", "HEAD")

    def run(self, *command, status=0):
        outside = {name: value for name, value in os.environ.items() if not name.startswith("CONCLAVE_")}
        outside["CCACHE_DISABLE"] = "1"
        done = subprocess.run(command, cwd=self.top, env=outside, capture_output=True, text=True, timeout=600)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def selected(self, *paths):
        return self.run("./dev", "test", "changed", "--list", *paths).stdout.split()

    def ran(self, *words, status=0):
        witness = self.top / "build/dev/ran"
        witness.unlink(missing_ok=True)
        self.said = self.run("./dev", "test", *words, status=status).stdout
        return sorted(witness.read_text().split()) if witness.exists() else []

    def faults(self):
        self.selected()
        return self.run("python3", "-B", "tools/suite/check_table.py", status=1).stdout


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path / "a checkout")


def test_a_path_selects_its_row_and_a_test_selects_itself(project):
    assert project.selected("src/pool") == ["sim/first", "sim/second"]
    assert project.selected("src/log/log.h") == ["sim/compiled", "bare/up", "hosts/short", "secrets/leak_search"]
    assert project.selected("tests/compiled.c") == ["sim/compiled"]
    assert project.selected("tests/lib/rig.py") == ["sim/second"]
    assert project.selected("tests/lib/witness.py") == ["sim/first", "sim/second"]
    assert project.selected("tests/first/data") == ["sim/first"]
    assert project.selected("docs") == []
    assert "no file or directory 'src/pol'" in project.run("./dev", "test", "changed", "src/pol", status=64).stderr


def test_only_the_whole_suite_runs_a_slow_program(project):
    project.write("tests/selection.txt", "@slow\n    second\n" + PROJECT["tests/selection.txt"])
    assert project.ran("changed", "src/pool", "tests/second") == ["first"]
    assert "./dev test all or release runs: sim/second" in project.said
    assert "sim/second" in project.run("./dev", "test", "all", "--list").stdout.split()


def test_only_a_selection_over_the_budget_leaves_programs_out_and_says_so(project):
    costs = "0\tprepare/dev\n0\tsim/compiled\n0\tsim/first\n{}\tsim/second\n"
    project.write("tests/ci-costs.tsv", costs.format(3121))
    assert project.ran("changed", "src/pool") == ["first"]
    assert "Run ./dev test all before you merge it. Not run: sim/second." in " ".join(project.said.split())
    project.write("tests/ci-costs.tsv", costs.format(3120))
    assert "sim/second" in project.selected("src/pool")


def test_the_estimate_adds_up_the_recorded_costs_of_the_selection(project):
    project.write("tests/selection.txt", "@checks\n" + PROJECT["tests/selection.txt"])
    project.write("tests/ci-costs.tsv", "60\tprepare/dev\n0\tprepare/downloads\n120\tsim/first\n600\tsim/second\n")

    def minutes(*words):
        lines = project.run("./dev", "costs", *words).stdout.splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith("total"))

    assert minutes("docs") == 1 + 2 + 6      # sim/compiled has no record, and counts as the mean of its area.
    assert minutes("src/pool") == 1 + 2 + 6 + 10


def recorded_costs(project):
    project.run("./dev", "costs", "--record", "docs")
    rows = (line.split("\t") for line in (project.top / "tests/ci-costs.tsv").read_text().splitlines()[1:])
    return {name: float(seconds) for seconds, name in rows}


def test_only_the_first_full_run_of_a_clone_replaces_costs(project):
    project.write("tests/selection.txt", "@checks\n" + SLOW + PROJECT["tests/selection.txt"])
    project.write("tests/ci-costs.tsv", "300\tprepare/dev\n300\tsim/first\n7\tsim/removed\n7\tbare/up\n")
    project.selected()
    project.run(".ci/run", ".")
    first = recorded_costs(project)
    assert first["prepare/dev"] < 300 and first["sim/first"] < 300 and first["bare/up"] == 7
    assert "sim/removed" not in first
    project.touch("src/pool/pool.c")
    project.run(".ci/run", ".")
    assert recorded_costs(project) == first


def test_programs_without_a_cost_run_until_they_pass(project):
    project.write("tests/selection.txt", SLOW + PROJECT["tests/selection.txt"])
    project.write("tests/ci-costs.tsv", "900\tsim/compiled\n")
    project.write("tests/second/run.py", "import rig\nexit(1)\n")
    project.run("./dev", "build", "dev")
    assert project.ran("unmeasured", status=1) == ["first", "second"]
    project.write("tests/second/run.py", "import rig\n")
    assert project.ran("unmeasured") == ["second"]
    costs = recorded_costs(project)
    assert {"sim/first", "sim/second"} < set(costs) and costs["sim/compiled"] == 900
    assert "prepare/dev" not in costs       # The build was warm.


def test_the_release_tier_adds_emulated_hosts_and_resumes(project):
    project.write("tests/standalone.txt", "kernels/* | tests/kernels/test_*.py | python3 tests/kernels/test_*.py\n")
    script = "def test_it(): pass\nprint('{}', file=open('build/dev/ran', 'a'))\n{}\n"
    for name, ending in {"good": "", "bad": "exit(1)", "skips": "print('== 1 passed, 1 skipped in 1s ==')"}.items():
        project.write(f"tests/kernels/test_{name}.py", script.format(name, ending))
    project.write("tools/dev/bare.sh", "echo bare >>build/dev/ran")
    project.write("tools/dev/hosts.sh", "echo 1 passed, 0 failed, 0 skipped; [ $# = 2 ] || echo hosts >>build/dev/ran")
    project.write("tests/access/leak_search.py", "print('1 passed, 0 failed, 0 skipped')")
    assert project.ran("all") == ["bare", "compiled", "first", "second"]
    assert project.ran("release", status=1) == ["bad", "good", "hosts", "skips"]
    assert project.ran("release", status=1) == ["bad", "skips"]


def test_lint_reports_tests_that_are_in_no_tier(project):
    main = 'if __name__ == "__main__": pass\n'
    unlisted = {"tests/lib/rig.py": "def test_imported(): pass\n", "tests/bench/test_new.py": "",
                "tests/script.py": main, "tests/forgotten.c": "int main(void) {}\n"}
    for name, text in (unlisted | {"tests/bench/speed.py": main}).items():
        project.write(name, text)
    project.write("tests/standalone.txt", "benchmark | tests/bench/* tests/gone.py\n")
    project.write("tests/CMakeLists.txt", PROJECT["tests/CMakeLists.txt"] + "\nadd_test(NAME unlabeled COMMAND true)\n")
    faults = project.faults()
    assert set(re.findall(r"(\S+) is in no tier", faults)) == {*unlisted, "unlabeled"}
    assert "no file matches tests/gone.py" in faults


def test_the_change_is_all_that_differs_from_the_base(project):
    assert project.selected() == []
    project.git("mv", "src/pool/pool.c", "docs/pool.c")
    project.commit()
    assert project.selected() == ["sim/first", "sim/second"]
    project.write("src/log/new.c", "")
    assert "sim/compiled" in project.selected()
    (project.top / "src/log/new.c").unlink()
    project.write(".ci/base", "1" * 40)
    assert "sim/compiled" in project.selected()
    (project.top / ".ci/base").unlink()
    assert "run ./dev base" in project.run("./dev", "test", "changed", status=64).stderr


def test_a_base_inside_the_change_is_refused(project):
    project.git("branch", "upstream")
    project.git("branch", "--set-upstream-to=upstream")
    project.touch("src/pool/pool.c")
    project.write(".ci/base", project.commit())
    assert "run ./dev base" in project.run("./dev", "test", "changed", status=64).stderr
    project.run("./dev", "base")
    assert project.selected() == ["sim/first", "sim/second"]


def test_each_submission_runs_the_next_turn_whatever_it_changes(project):
    numbers, turns_with_second = [], 0
    for _ in range(6):
        for _ in range(2):  # Repeating the command must not skip a turn.
            project.run("./dev", "base", "HEAD")
        project.touch("docs/PAGE.md")
        project.commit()
        numbers.append(int((project.top / ".ci/submission").read_text()))
        turns_with_second += "sim/second" in project.selected("--turn")
    assert numbers == [2, 3, 4, 5, 6, 7] and turns_with_second == 1
    assert project.selected() == []


def test_a_command_downloads_what_its_test_imports_before_it_starts_the_test(project):
    project.write("tools/dev/prepare.sh", 'echo "prepared $*" >>order')
    project.write("tests/kernels/test_failover.py", "import stage\n")
    project.write("tests/kernels/stage.py", "from uml.site import Site\n")
    for name in "id", "unshare":
        project.write(f"bin/{name}", f'#!/bin/sh\necho 0\n[ {name} = id ] || echo started >>order\n')
        (project.top / "bin" / name).chmod(0o755)
    project.run("env", "CONCLAVE_BIN=given", f"PATH={project.top}/bin:{os.environ['PATH']}", "./dev", "kernels",
                "failover")
    assert (project.top / "order").read_text().splitlines()[-2:] == ["prepared kernels", "started"]


def test_a_second_run_repeats_only_what_failed_or_has_changed(project):
    everything = "changed", "tests/CMakeLists.txt"
    project.write("tests/second/run.py", "import rig\nexit(1)\n")
    assert project.ran() == ["compiled", "first"]
    assert "Left out: sim/second" in project.said
    assert project.ran(*everything, status=1) == ["second"]
    assert project.ran(*everything, status=1) == ["second"]
    project.write("tests/second/run.py", "import rig\n")
    assert project.ran(*everything) == ["second"]
    project.touch("docs/PAGE.md")
    project.commit()
    assert project.ran(*everything) == []
    assert "not run again: sim" in project.said
    project.touch("src/log/log.h")
    assert project.ran(*everything) == ["compiled"]
    project.touch("src/pool/pool.c")
    assert project.ran(*everything) == ["first", "second"]
    assert project.ran(*everything, "--fresh") == project.ran("sim") == ["compiled", "first", "second"]


def test_a_run_in_parts_keeps_the_passes_of_each_part(project):
    everything = "changed", "tests/CMakeLists.txt"
    assert project.ran(*everything, "--only", "^sim/sec") == ["second"]
    assert "--only matches 1 of 3 programs" in project.said
    assert project.ran(*everything) == ["compiled", "first"]
    for wrong in ["third"], ["("], []:
        assert "--only" in project.run("./dev", "test", "release", "--only", *wrong, status=64).stderr


def test_a_skip_is_not_remembered_as_a_pass(project):
    project.write("tests/first/run.py", PROJECT["tests/first/run.py"] + "print('[  SKIPPED ] needs_root')\n")
    assert project.ran("changed", "src/pool", status=1) == ["first", "second"]
    assert project.ran("changed", "src/pool", status=1) == ["first"]


def test_lint_refuses_a_directory_without_a_row_and_a_program_without_one(project):
    project.write("tests/selection.txt", SLOW + PROJECT["tests/selection.txt"])
    project.write("tests/ci-costs.tsv", "1\tsim/compiled\n1\tsim/first\n1\tsim/second\n")
    project.selected()
    project.run("python3", "-B", "tools/suite/check_table.py")
    project.write("src/pool/walls/walls.c", "")
    table = PROJECT["tests/selection.txt"]
    project.write("tests/selection.txt", table.replace("    second\n", "docs src/gone\n    second\n"))
    faults = project.faults()
    assert "the directory src/pool/walls has no row" in faults
    assert "no row of a directory of src selects sim/second" in faults
    assert "there is no file in or like src/gone" in faults
    project.write("tests/selection.txt", table + "    third\n")
    assert "'third' is no test program" in project.run("python3", "-B", "tools/suite/check_table.py", status=1).stdout
