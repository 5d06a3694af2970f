# SPDX-License-Identifier: Apache-2.0
"""The judge of the campaign `batches` rejects each history that breaks one of its rules."""

import pytest
from batch_judge import judge

NAMED = {"lost": [{"index": 1, "attempt": 1, "machine": "a1"}]}


@pytest.mark.parametrize(
    ("ledger", "shown", "rules"),
    [
        ("start 1 1 A;end 1 1 A", {}, []),
        ("start 1 1 A;lost 0 A;start 1 2 B;end 1 2 B", NAMED, []),
        ("start 1 1 A;lost 0 A;start 1 2 B;end 1 2 B", {}, ["unnamed"]),
        ("start 1 1 B;lost 0 B;start 1 2 A;end 1 2 A", NAMED, ["unnamed"]),
        ("start 1 1 A;lost 0 B;start 1 2 B;end 1 2 B", NAMED, ["twice"]),
        ("lost 0 A;start 1 1 A;start 1 2 B;end 1 2 B;lost 0 A", NAMED, ["twice"]),
        ("start 1 1 A;lost 0 A;start 1 1 A;end 1 1 A", NAMED, ["twice"]),
        ("start 1 1 A;lost 0 A", NAMED, ["missing"]),
        ("start 2 1 A;end 2 1 A", {}, ["stray", "missing"]),
        ("start 1 1 A;end 1 1 A", {"state": "failed"}, ["result"]),
    ],
)
def test_a_history_breaks_just_these_rules(ledger, shown, rules):
    broken, _ = judge(ledger.replace(";", "\n"), 1, {"state": "succeeded", "succeeded": 1, **shown}, {"a1": "A"})
    assert [text.split(":")[0] for text in broken] == rules
