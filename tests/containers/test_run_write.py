# SPDX-License-Identifier: Apache-2.0
"""The ways around the read-only mounts of a one-off command."""

import shlex

import pytest
from apart import needs_root
from testbed import Testbed, isolate

pytestmark = needs_root

FILE = """
services:
  web:
    image: IMAGE
    entrypoint: [sh, -c, 'touch /static/collected && exec "$$@"', sh]
    command: [sleep, "1000"]
    network_mode: none
    volumes: [static:/static]
    %s
  tool: {image: IMAGE, network_mode: none, volumes: [/anonymous, own:/own], profiles: [tools]}
volumes: {static: {}, own: {}}
"""


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("run_write") / "c", images=True) as made:
        made.up("shop", FILE % "")
        yield made


def run(bed, *words, status=0):
    return bed.cli("compose", "-f", bed.stack_file("shop"), "run", *words, status=status)


@pytest.mark.parametrize("start", ["compose -p shop run", "stack run -p shop"])
def test_a_failed_command_ends_with_a_line_that_works(bed, start):
    where = bed.stack_file("shop").parent
    failed = bed.cli(*start.split(), "-T", "web", "echo", "it's $done", status=1, cwd=where)
    _, *words = shlex.split(failed.stderr.splitlines()[-1])
    assert words == [*start.replace("run", "run --write").split(), "-T", "web", "echo", "it's $done"]
    assert bed.cli(*words, cwd=where).stdout == "it's $done\n"


def test_the_line_needs_both_a_failure_and_a_guarded_mount(bed):
    assert "run --write" not in run(bed, "--entrypoint", "true", "web").stderr
    assert "run --write" not in run(bed, "tool", "false", status=1).stderr


def test_the_key_makes_write_the_default_and_replaces_no_copy(bed):
    before = bed.copies("shop-web")[0]["task"]
    bed.up("shop", FILE % "x-run-write: true")
    assert "--write" not in run(bed, "web", "sh", "-c", "exit 7", status=7).stderr
    assert run(bed, "--write=false", "web", "true", status=1).stderr.endswith(" run --write web true\n")
    assert "use true or false" in bed.up("shop", FILE % "x-run-write: always").stderr
    assert "Read-only" in run(bed, "web", "true", status=1).stderr
    assert bed.copies("shop-web")[0]["task"] == before
