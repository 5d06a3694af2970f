# SPDX-License-Identifier: Apache-2.0
"""Sticky sessions through the real Traefik, which polls the master at its default interval."""

import concurrent.futures
import subprocess
import threading

import pytest
from apart import enter, needs_root
from cluster import request
from rig import PATIENCE
from stack_hosts import StackHosts
from traefik_program import program

pytestmark = needs_root
PORT = 8081
STACK = """
services:
  lobby:
    image: IMAGE
    command: SERVE
    stop_signal: SIGKILL
    x-drain: 1s
    environment: {V: "%s"}
    healthcheck: {test: "wget -qO- http://127.0.0.1:8000/cgi-bin/who", start_interval: 1s, start_period: 1h}
    deploy: {replicas: 2, update_config: {monitor: 0s, parallelism: 2, order: start-first}}
    labels:
      traefik.http.routers.lobby.rule: Host(`lobby.test`)
      traefik.http.routers.lobby.service: lobby
      traefik.http.services.lobby.loadbalancer.server.port: "8000"
      traefik.http.services.lobby.loadbalancer.server.weight: "2"
      traefik.http.services.lobby.loadbalancer.sticky.cookie.name: seat
      traefik.http.services.plain.loadbalancer.server.port: "8000"
"""


@pytest.fixture(scope="module")
def bed():
    traefik = program()
    enter("sticky_sessions")
    with StackHosts(agents=2) as made:
        made.up("game", STACK % 1)
        flags = f"""--global.checkNewVersion=false --global.sendAnonymousUsage=false --entryPoints.web.address=:{PORT}
            --providers.http.endpoint=http://{made.leader()}/conclave/v1/traefik"""
        with subprocess.Popen(["nsenter", f"--net={made.namespace(made.agents[0])}", traefik, *flags.split()]) as proxy:
            try:
                made.until("the route", lambda: Browser(made).visit()[0] == 200)
                yield made
            finally:
                proxy.kill()


class Browser:
    def __init__(self, bed):
        self.proxy, self.cookie = f"{bed.agents[0].host}:{PORT}", ""

    def visit(self) -> tuple:
        """Returns the status, the task and its version."""
        sent = {"Host": "lobby.test", "Cookie": self.cookie}
        status, headers, body = request(self.proxy, "GET", "/cgi-bin/who", headers=sent, timeout=PATIENCE)
        self.cookie = headers.get("Set-Cookie", self.cookie).partition(";")[0]
        return status, *body.decode().split()[:2]


def servers(bed, name: str) -> list[dict]:
    return bed.get("traefik")["http"]["services"][f"game-lobby:{name}"]["loadbalancer"]["servers"]


def virtual_url(bed) -> str:
    return f"http://{bed.view('game-lobby')['services'][0]['virtual_address']}:8000"


def test_each_client_stays_on_one_copy(bed):
    seen = [{browser.visit() for _ in range(15)} for browser in (Browser(bed) for _ in range(4))]
    assert [len(one) for one in seen] == [1] * 4
    assert set.union(*seen) == {(200, copy["task"], "1") for copy in bed.copies("game-lobby")}
    assert [server["weight"] for server in servers(bed, "lobby")] == ["2", "2"]
    assert servers(bed, "plain") == [{"url": virtual_url(bed)}]


def test_an_update_fails_no_request(bed):
    done, browser = threading.Event(), Browser(bed)
    seen = [browser.visit()]

    def browse() -> None:
        while not done.wait(0.1):
            seen.append(browser.visit())

    with concurrent.futures.ThreadPoolExecutor() as pool:
        browsing = pool.submit(browse)
        try:
            bed.up("game", STACK % 2)
            bed.until("the new version", lambda: browsing.done() or seen[-1][-1] == "2")
        finally:
            done.set()
        browsing.result()
    assert {visit[0] for visit in seen} == {200}
    assert len({browser.visit() for _ in range(15)}) == 1


def test_lbswarm_keeps_the_virtual_address(bed):
    bed.up("game", STACK % 2 + '      traefik.swarm.lbswarm: "true"\n', "--detach")
    assert [server["url"] for server in servers(bed, "lobby")] == [virtual_url(bed)]
