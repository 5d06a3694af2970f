# SPDX-License-Identifier: Apache-2.0
"""The rules of rules.txt, the cases that name them, and the two checks that every case must make."""
import collections
import pathlib
import re

from claims import check, equal
from scheduler_api import JSON, PROTOBUF

Case = collections.namedtuple("Case", "name function rules encodings")
CASES = []
ABSENT = object()                   # in a pattern: the key must not be there
NUMBER = (int, float)
checks = collections.Counter()      # made by the running case


def case(*rule_ids: str, only: str = ""):
    """Registers a function of a World. It runs once in each encoding, unless its rules exist `only` in one."""
    def register(function):
        name = f"{function.__module__.removeprefix('cases_')}.{function.__name__}"
        CASES.append(Case(name, function, rule_ids, (only,) if only else (JSON, PROTOBUF)))
        return function
    return register


def rules() -> dict:
    lines = pathlib.Path(__file__).with_name("rules.txt").read_text().splitlines()
    rows = [line.split(None, 1) for line in lines if line and not line.startswith("#")]
    equal(len(dict(rows)), len(rows), "different ids in rules.txt")
    return dict(rows)


def every_rule_has_a_case() -> None:
    known, named = rules(), {rule for one in CASES for rule in one.rules}
    equal(sorted(named - set(known)), [], "rules that cases name and rules.txt lacks")
    equal([rule for rule in known if rule not in named], [], "rules without a case")


def expect_status(found: int, wanted: int, what: str) -> None:
    checks["status"] += 1
    equal(found, wanted, what)


def expect(found, pattern, path: str = "answer"):
    """Checks fields, and returns `found`. A dictionary names some of the keys, and a list all elements. A leaf is a value, a type,
    NUMBER, ABSENT, a predicate, or a compiled regular expression that is searched for."""
    checks["fields"] += 1
    if isinstance(pattern, dict):
        check(isinstance(found, dict), f"{path}: {found!r} is no object")
        for key, wanted in pattern.items():
            check((key in found) != (wanted is ABSENT), f"{path}.{key} is {'set' if key in found else 'missing'} in {found!r:.1000}")
            if key in found:
                expect(found[key], wanted, f"{path}.{key}")
    elif isinstance(pattern, list):
        check(isinstance(found, list) and len(found) == len(pattern), f"{path}: {found!r:.1000}, wanted {pattern!r}")
        for i, (one, wanted) in enumerate(zip(found, pattern)):
            expect(one, wanted, f"{path}[{i}]")
    elif isinstance(pattern, type) or pattern is NUMBER:
        check(isinstance(found, pattern), f"{path}: {found!r}, wanted a {pattern}")
    elif isinstance(pattern, re.Pattern):
        check(pattern.search(found), f"{path}: {found!r} does not match {pattern.pattern}")
    elif callable(pattern):
        check(pattern(found), f"{path}: {found!r:.1000} fails its predicate")
    else:
        equal(found, pattern, path)
    return found


def says(text: str) -> re.Pattern:
    """A pattern for a text that contains this regular expression, in upper or lower case."""
    return re.compile(text, re.I)
