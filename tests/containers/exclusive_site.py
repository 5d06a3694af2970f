# SPDX-License-Identifier: Apache-2.0
"""Fixtures and helpers for the tests of x-exclusive. PYTEST_DONT_REWRITE, because tests also import this plugin."""

import contextlib
import json
import signal

import pytest
from apart import enter
from cluster import request
from rig import WHERE
from test_stacks import ComposeTestbed

JSON = {"Content-Type": "application/json"}
EXCLUSIVE = {"x-exclusive": True, "x-exclusive-lease": "8s"}


@pytest.fixture(scope="module")
def running(request):
    enter(request.module.__name__)
    with ComposeTestbed() as made:
        yield made


@pytest.fixture
def site(running, request, monkeypatch):
    """Each test has a directory, whose name is that of its stack."""
    running.name = f"t{[one.name for one in request.session.items].index(request.node.name)}"
    (WHERE / running.name).mkdir()
    monkeypatch.chdir(WHERE / running.name)
    yield running
    running.text("down", "-d", "-p", running.name, status=None)


def up(site: ComposeTestbed, *words) -> str:
    return site.up("-p", site.name, *words)


def ask(site: ComposeTestbed, method: str, path: str, body=None) -> tuple:
    status, _, text = request(site.cluster.masters[0].host, method, path, body and json.dumps(body), JSON, timeout=30)
    return status, text.decode() if isinstance(text, bytes) else text


def lease_ms(site: ComposeTestbed, name: str) -> int | None:
    lease = site.view(name)["services"][0].get("lease_ms")
    return lease and int(lease)


def metric(site: ComposeTestbed, name: str) -> float:
    return next(
        float(line.split()[1]) for line in ask(site, "GET", "/metrics")[1].splitlines() if line.startswith(f"{name} ")
    )


def serving(site: ComposeTestbed, name: str, but: str = "") -> dict:
    def serves(view):
        return view["copies"] and view["copies"][0]["ready"] and view["copies"][0]["task"] != but

    return site.when(name, serves)["copies"][0]


@contextlib.contextmanager
def frozen(site: ComposeTestbed, copy: dict):
    agent = next(one for one in site.cluster.agents if one.host == copy["address"])
    agent.kill(signal.SIGSTOP)
    try:
        yield agent
    finally:
        agent.kill(signal.SIGCONT)
