#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A real browser, headless, looks at pages of other origins that try to change a cluster and to read from it; then at one
of a host that the cluster's configuration names, which may. What a page can send is the browser's to say, not ours."""
import http.client
import http.server
import json
import os
import pathlib
import queue
import shutil
import signal
import subprocess
import sys
import threading
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, run  # noqa: E402
from cluster import HTTP, TOP, Cluster, request, wait_until  # noqa: E402

WHERE = TOP / "build" / "browser-run" / os.urandom(3).hex()
AGENT_HTTP = 5051
PAGE = pathlib.Path(__file__).with_name("browser.html").read_bytes()
FLAGS = ("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-breakpad", "--disable-dev-shm-usage", "--no-proxy-server",
         "--host-resolver-rules=MAP *.test 127.0.0.1")


class Site(http.server.ThreadingHTTPServer):
    """Serves the page under any name, and hands on every other request as it came, byte for byte in its head: to the
    master or the agent that is meant, this is what a name that now resolves to their address looks like."""
    daemon_threads = True

    def __init__(self, leader: str, agent: str):
        super().__init__(("127.0.0.1", 0), Visitor)
        self.leader, self.agent = leader, agent
        self.reports, self.orders = queue.Queue(), queue.Queue()

    def url(self, host: str, target: dict) -> str:
        return f"http://{host}:{self.server_port}/#{urllib.parse.quote(json.dumps(target))}"


class Visitor(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_) -> None:
        pass

    def answer(self, status: int, body: bytes, kind: str = "text/html") -> None:
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def hand_on(self, body: bytes) -> None:
        host, port = (self.server.agent, AGENT_HTTP) if self.path.startswith("/files") else (self.server.leader, HTTP)
        connection = http.client.HTTPConnection(host, port, timeout=5)
        connection.putrequest(self.command, self.path, skip_host=True, skip_accept_encoding=True)
        for name, value in self.headers.items():
            connection.putheader(name, value)
        connection.endheaders(body or None)
        answer = connection.getresponse()
        self.answer(answer.status, answer.read(), answer.headers["Content-Type"] or "text/plain")
        connection.close()

    def do_GET(self) -> None:
        if self.path == "/":
            self.answer(200, PAGE)
        elif self.path == "/favicon.ico":
            self.answer(404, b"")
        else:
            self.hand_on(b"")

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        if self.path != "/report":
            self.hand_on(body)
            return
        self.server.reports.put(json.loads(body))
        self.answer(200, self.server.orders.get().encode())     # the page waits with us until its doings were looked at

    do_PUT = do_POST


class Browser:
    """Chromium with an empty profile, in a process group of its own."""

    def __init__(self, url: str):
        program = shutil.which("chromium")
        check(program, "chromium is missing: ./dev deps browser")
        root = ("--no-sandbox",) if os.geteuid() == 0 else ()
        home = WHERE / "browser"
        home.mkdir()
        self.log = home / "log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([program, *FLAGS, *root, f"--user-data-dir={home / 'profile'}", url], stdout=log, stderr=log,
                                            stdin=subprocess.DEVNULL, start_new_session=True, env={**os.environ, "HOME": str(home)})

    def close(self) -> None:
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class World:
    def __init__(self):
        self.cluster = Cluster(WHERE / "cluster", agents=1)
        self.browser = self.site = None

    def begin(self) -> None:
        self.cluster.start()
        self.cluster.ready()
        self.leader = self.cluster.leading()
        self.agent = self.cluster.agents[0].host
        said = self.cluster.conclave("run", "echo 'stolen = \"the output of a task\"'")
        check(said.returncode == 0, said.stderr)
        task = self.get("tasks")["tasks"][0]
        path = f"/frameworks/{task['framework']}/executors/{task['id']}/runs/latest/stdout"
        self.output = f"/files/download?path={urllib.parse.quote(path)}"
        check(b"stolen" in self.at_agent("127.0.0.1")[1], "the output is there to be read")
        self.site = Site(self.leader.host, self.agent)
        threading.Thread(target=self.site.serve_forever, daemon=True).start()
        victims = [master["id"] for master in self.members() if master.get("state") != "leader"]
        masters = [f"{master.host}:{HTTP}" for master in self.cluster.masters]
        self.before = self.picture()
        self.browser = Browser(self.site.url("evil.test", {"kind": "foreign", "masters": masters, "agent": f"{self.agent}:{AGENT_HTTP}",
                                                           "output": self.output, "victims": victims}))

    def get(self, what: str) -> dict:
        return json.loads(request(self.leader.host, "GET", f"/conclave/v1/{what}")[2])

    def at_agent(self, name: str) -> tuple:
        """(status, body) of the task's output, asked of the agent under this name."""
        connection = http.client.HTTPConnection(self.agent, AGENT_HTTP, timeout=5)
        connection.request("GET", self.output, headers={"Host": name})
        answer = connection.getresponse()
        return answer.status, answer.read()

    def members(self) -> list:
        return self.get("members")["members"]

    def picture(self) -> dict:
        """What the pages want to change."""
        config = {key: value for key, value in self.get("config").items() if key != "applied"}
        return {"members": {master["id"]: master["role"] for master in self.members()}, **config}

    def report(self, host: str) -> dict:
        """What the page of this host got; it stands still until it is sent on."""
        while self.site.reports.empty():    # Chromium's speed depends on the load. The test's timeout ends a hang.
            check(self.browser.process.poll() is None, f"chromium exited before {host} reported")
            time.sleep(0.05)
        report = self.site.reports.get()
        check(report["host"] == host, f"{host} was to report, not {report}")
        return report["got"]

    def close(self) -> None:
        if self.browser:
            self.browser.close()
        self.cluster.stop()


def a_foreign_page_changes_and_reads_nothing(w: World) -> None:
    got = w.report("evil.test")
    now = w.picture()
    w.site.orders.put(w.site.url("rebound.test", {"kind": "own", "output": w.output, "value": 1010}))
    check(now == w.before, f"the page changed {w.before} to {now}")
    for name in ("json", "log by fetch", "log as a picture", "output by fetch", "output as a script"):
        check(got[name] == "refused", f"{name}: {got[name]}")
    check(got["stolen"] is None, f"the page has read {got['stolen']!r}")


def a_name_that_was_bound_to_our_address_is_nobody(w: World) -> None:
    got = w.report("rebound.test")
    now = w.picture()
    named = w.cluster.conclave("config", "set", "http_names", "conclave.test")
    wait_until("the agent knows the name", 10, lambda: w.at_agent("conclave.test")[0] == 200)
    w.site.orders.put(w.site.url("conclave.test", {"kind": "own", "output": w.output, "value": 1020}))
    check(now == w.before, f"the page changed {w.before} to {now}")
    for name in ("log", "output", "write"):
        check(got[name]["status"] == 421 and "http_names" in got[name]["text"], f"{name}: {got[name]}")
    check(named.returncode == 0, named.stderr)


def a_name_of_the_configuration_is_ours(w: World) -> None:
    got = w.report("conclave.test")
    w.site.orders.put("")
    check({name: got[name]["status"] for name in got} == {"log": 200, "output": 200, "write": 200}, f"{got}")
    check("stolen" in got["output"]["text"], f"{got['output']}")
    check(w.get("config")["history_tasks"] == 1020, "its write has no effect")
    check(w.cluster.conclave("config", "get", "http_names").stdout == "conclave.test\n", "config get http_names")
    check(w.cluster.conclave("config", "set", "http_names", "").returncode == 0, "the list cannot be emptied")
    wait_until("the agent forgets the name", 10, lambda: w.at_agent("conclave.test")[0] == 421)
    check(request(w.leader.host, "GET", "/health", headers={"Host": "conclave.test"})[0] == 421, "the master knows it still")


def main() -> int:
    shutil.rmtree(WHERE, ignore_errors=True)
    world = World()
    try:
        world.begin()
        status = run([(claim.__name__.replace("_", " "), lambda claim=claim: claim(world))
                      for claim in (a_foreign_page_changes_and_reads_nothing, a_name_that_was_bound_to_our_address_is_nobody,
                                    a_name_of_the_configuration_is_ours)])
        if status:
            print(world.cluster.tails())
            print(world.browser.log.read_text(errors="replace")[-3000:])
    finally:
        world.close()
    if status == 0:
        shutil.rmtree(WHERE, ignore_errors=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
