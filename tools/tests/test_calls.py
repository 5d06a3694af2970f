# SPDX-License-Identifier: Apache-2.0
"""tools/check_calls.py finds API paths and undeclared arguments, and accepts what resembles them."""
import pathlib
import sys

import pytest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent)]
from check_calls import declared_arguments, problems

DECLARED = declared_arguments()


@pytest.mark.parametrize(("source", "problem"), [
    ('path = "/conclave/v1/status";', "API path"),
    ('path = API_PREFIX "/status";', "API path"),
    ("API(kill_task, NULL, .dry_run = true)", "no parameter dry_run"),
    ('API(list_tasks, &t, .find = f(")", 1),\n .has_role = true)', "no parameter role"),
    ("API_BODY(move_volume, &body, NULL, .name = name)", "no parameter name"),
])
def test_a_mistake_is_found(source, problem):
    [(_, text)] = problems(source, DECLARED)
    assert problem in text


@pytest.mark.parametrize("source", [
    'API(get_service, &view, .name = q.name, .has_limit = true, .kind.word = "job")',
    "api_ask(o, API(get_status, NULL), &(struct request){.follow = true, .timeout_ms = 1})",
    "API_BODY(add_user, COMMAND(principal_add, .name = name), NULL)",
    'path = "/api/v1/scheduler";',
])
def test_correct_code_passes(source):
    assert not list(problems(source, DECLARED))
