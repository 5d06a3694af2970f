# SPDX-License-Identifier: Apache-2.0
"""tools/check_private.py finds each way to name a private member, and rules that have gone stale."""
import pathlib
import sys

import pytest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent)]
from check_private import faults_of

TREE = {
    "a/table.h": "struct row {\n    struct meter measuring;\n};\n",
    "a/table.c": '#include "a/table.h"\nvoid init(struct row *r) { r->measuring.n = 0; }\n',
    "a/meter.h": '#include "table.h"\n',
    "a/meter.c": '#include "a/meter.h"\nint count(struct row *r) { return r->measuring.n; }\n',
}


def faults_with(text, member="measuring", owner="a/meter.*"):
    return faults_of("a/table.h", member, [owner], {**TREE, "b/other.c": text})


@pytest.mark.parametrize(
    "use",
    [
        "r->measuring.n++;",
        "rows[0].measuring.n++;",
        "*r = (struct row){.measuring = {0}};",
        "QUEUE_ENTRY(at, struct row, measuring.in_queue);",
    ],
)
def test_another_file_may_not_name_the_member(use):
    (fault,) = faults_with(f'#include "a/meter.h"\n/* two\n * lines */\n{use}\n')
    assert fault.startswith("src/b/other.c:4: 'measuring' is private to a/meter.*")


@pytest.mark.parametrize(
    "text",
    [
        "x->measuring = 1;\n",
        '#include "a/table.h"\n/* r->measuring */ puts("r.measuring");\n',
        '#include "a/table.h"\nx->measuring_ms = measuring;\n',
    ],
)
def test_other_uses_of_the_word_are_free(text):
    assert faults_with(text) == []


def test_a_rule_for_a_member_that_is_gone_is_a_fault():
    (fault,) = faults_with("", member="weighing")
    assert "declares no such member" in fault


def test_an_owner_that_does_not_name_the_member_is_a_fault():
    assert "b/other.c does not name it" in faults_with('#include "a/table.h"\n', owner="b/other.c")[0]
