# SPDX-License-Identifier: Apache-2.0
"""Rollbacks after an external secret was rotated."""

import os
import subprocess

import pytest
from apart import needs_root
from testbed import PATIENCE, Testbed, isolate

pytestmark = needs_root
QUICK = {"update_config": {"monitor": "0s"}, "rollback_config": {"monitor": "0s"}}
both_kinds = pytest.mark.parametrize("kind", ["stack", "service"])


@pytest.fixture(scope="module")
def bed():
    with Testbed(isolate("rollback_secrets") / "c", images=True) as made:
        yield made


def rotated(bed: Testbed, kind: str, stack: str, replicas: int = 0) -> list[str]:
    """Deploys two releases, rotates the secret that is named like the stack, and returns the rollback command."""
    bed.cli("secret", "set", stack, stdin="old")
    web = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none", "stop_grace_period": "0s"}
    for release in "12":
        web |= {"environment": {"V": release}, "secrets": [stack], "deploy": {"replicas": replicas, **QUICK}}
        bed.up(stack, {"services": {"web": web}, "secrets": {stack: {"external": True}}})
    bed.cli("secret", "set", stack, stdin="new")
    return ["stack", "rollback", stack, "--to", "1"] if kind == "stack" else ["rollback", f"{stack}-web"]


def outdated(bed: Testbed, secret: str) -> list[dict]:
    return bed.api("GET", f"secrets/{secret}", status=200).json()["secrets"][0].get("outdated", [])


@both_kinds
def test_a_rollback_warns_and_secret_ls_shows_the_old_version(bed, kind):
    name = f"warn{kind}"
    errors = bed.cli(*rotated(bed, kind, name)).stderr
    assert f"{name}-web (version 1)" in bed.text("secret", "ls")
    assert outdated(bed, name) == [{"service": f"{name}-web", "version": 1}]
    assert errors.count(f"secret {name} was rotated") == 1 and "warning" in errors and "--keep-secrets" in errors
    bed.cli("secret", "set", name, stdin="new")
    assert not outdated(bed, name)


@both_kinds
def test_a_rollback_asks_on_a_terminal(bed, kind):
    name = f"ask{kind}"
    words, variables = [bed.program, *rotated(bed, kind, name)], os.environ | bed.environment()
    for answer, status in (b"\n", 1), (b"y\n", 0):
        keyboard, terminal = os.openpty()
        os.write(keyboard, answer)
        done = subprocess.run(words, env=variables, stdin=terminal, stderr=terminal, timeout=PATIENCE, check=False)
        os.close(terminal)
        os.close(keyboard)
        assert done.returncode == status
        assert bool(outdated(bed, name)) == (status == 0)


@both_kinds
def test_keep_secrets_restores_the_release_with_the_current_value(bed, kind):
    name = f"keep{kind}"
    words = rotated(bed, kind, name, replicas=1)
    assert "warning" not in bed.text(*words, "--keep-secrets")
    assert bed.shell(f"{name}-web", f"echo $V; cat /run/secrets/{name}").stdout.split() == ["1", "new"]
    assert not outdated(bed, name)


def test_below_level_5_a_rollback_warns_but_cannot_keep_secrets(bed):
    with Testbed(bed.where / "level4", agents=0, images=True, master_flags=("--feature-level", "4")) as old:
        for kind in "stack", "service":
            words = rotated(old, kind, kind)
            assert "feature level 5" in old.text(*words, "--keep-secrets", status=1)
            assert "was rotated" in old.text(*words)
