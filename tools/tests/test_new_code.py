# SPDX-License-Identifier: Apache-2.0
"""tools/lint refuses a fault in a new file of each language, and no fault in an old one.

Each test runs the real script and the real linters in a small repository of its own."""
import pathlib
import shutil
import subprocess

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
LIST = "tools/linters/old-files.txt"
COPIED = ["tools/lint", "tools/check_new_code.py", "tools/source_rules.py", "web/package.json", "web/package-lock.json"]

# Every linter has something to say about these.
OLD = {
    "tools/old.py": "import os\n\n\ndef untyped(x):\n    return x\n\n\ndef count() -> int:\n    return 'many'\n",
    "web/old.js": "var unused = missing;\n/** @param {number} n */\nexport const twice = (n) => n.length * 2;\n",
    "one/old.go": "package one\n\nfunc Old(x int) int {\n\tx = x\n\treturn x\n}\n",
}
OTHERS = {
    ".gitignore": "/build/\n__pycache__/\n",
    "one/go.mod": "module one\n\ngo 1.19\n",
    "two/go.mod": "module two\n\ngo 1.19\n",
    LIST: "".join(f"{name}\n" for name in ["tools/source_rules.py", *OLD]),
}

PYTHON = "import old\n\n\ndef more() -> int:\n    old.untyped(1)\n    return old.count() + 1\n"
SCRIPT = "#!/usr/bin/env python3\n" + PYTHON
WEB = "import { h } from 'preact';\nimport { twice } from './old.js';\n\nexport const four = h('b', null, twice(2));\n"
GO = "package {}\n\nfunc New(x int) int {{\n\tx = x + 1\n\treturn x\n}}\n"


class Tree:
    def __init__(self, top):
        self.top = top

    def write(self, files):
        for name, text in files.items():
            (self.top / name).parent.mkdir(parents=True, exist_ok=True)
            (self.top / name).write_text(text)

    def commit(self):
        for words in (["init", "-q"], ["add", "-A"], ["commit", "-q", "--no-gpg-sign", "--no-verify", "-m", "test"]):
            subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *words],
                           cwd=self.top, check=True)

    def lint(self, check, status):
        done = subprocess.run(["bash", "tools/lint", check], cwd=self.top, capture_output=True, text=True)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout


@pytest.fixture
def tree(tmp_path):
    shutil.copytree(TOP / "tools/linters", tmp_path / "tools/linters")
    (tmp_path / "web").mkdir()
    for name in COPIED:
        shutil.copy(TOP / name, tmp_path / name)
    made = Tree(tmp_path)
    made.write(OLD | OTHERS)
    made.commit()
    return made


WEB_FILES = {"web/new.js": WEB, "web/new.mjs": WEB, "web/script": "#!/usr/bin/env node\n" + WEB}
CASES = {
    "ruff": ({"tools/new.py": PYTHON, "tests/test_new.py": PYTHON, "tools/script": SCRIPT},
             "old.count()", "olt.count()", "F821"),
    "mypy": ({"tools/new.py": PYTHON, "examples/new.py": PYTHON, "tools/script": SCRIPT},
             " -> int", "", "no-untyped-def"),
    "eslint": (WEB_FILES, "export const", "const", "no-unused-vars"),
    "tsc": (WEB_FILES, "twice(2)", "twice('2')", "TS2345"),
    "vet": ({"one/new.go": GO.format("one"), "two/deep/new_test.go": GO.format("deep"),
             "two/tagged.go": "//go:build rare\n\n" + GO.format("two"), "loose/new.go": GO.format("loose")},
            "x + 1", "x", "[assign]"),
}


@pytest.mark.parametrize("check", CASES)
def test_a_planted_fault_in_a_new_file_turns_lint_red(tree, check):
    files, right, wrong, finding = CASES[check]
    tree.write(files)
    tree.lint(check, 0)
    tree.write({name: text.replace(right, wrong) for name, text in files.items()})
    said = tree.lint(check, 1)
    assert said.count(finding) == len(files), said
    assert [name for name in files if name not in said] == []
    assert [name for name in OLD if name in said] == []


def test_a_go_package_that_does_not_compile_is_not_passed(tree):
    tree.write({"one/new.go": GO.format("one"), "one/old.go": "package one\n\nvar Old int = missing\n"})
    assert "missing" in tree.lint("vet", 1)


def test_ignored_files_are_not_read(tree):
    tree.write({"build/made.py": "import os\n"})
    tree.lint("ruff", 0)


def test_a_file_that_leaves_the_list_is_checked(tree):
    tree.write({LIST: OTHERS[LIST].replace("tools/old.py\n", "")})
    tree.lint("frozen", 0)
    assert "tools/old.py" in tree.lint("ruff", 1)


def test_the_list_names_no_file_that_is_gone(tree):
    (tree.top / "web/old.js").unlink()
    assert "web/old.js is gone" in tree.lint("frozen", 1)


def test_the_list_cannot_grow_even_by_a_commit(tree):
    tree.write({"tools/new.py": PYTHON, LIST: OTHERS[LIST] + "tools/new.py\n"})
    assert "tools/new.py was added" in tree.lint("frozen", 1)
    tree.commit()
    assert "tools/new.py was added" in tree.lint("frozen", 1)
    tree.write({LIST: OTHERS[LIST]})
    tree.lint("frozen", 0)


@pytest.mark.parametrize("name, comment", [("a.py", "# mypy: ignore-errors"), ("a.py", "# ruff" ": noqa: F821"),
                                           ("web/a.js", "// @ts-" "nocheck")])
def test_a_new_file_cannot_switch_its_linter_off(tree, name, comment):
    tree.write({name: comment + "\n"})
    assert f"{name}:1: switches a linter off" in tree.lint("frozen", 1)
