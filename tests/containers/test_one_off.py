# SPDX-License-Identifier: Apache-2.0
"""conclave stack run and conclave forward, on one stack. tests/unit/test_one_off_jobs.c has the slow rules."""

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from apart import enter, needs_root
from cluster import request, wait_until
from inside import Terminal
from rig import PATIENCE, WHERE
from run_cli import BINARY
from secured import SecuredCluster
from test_stacks import ComposeTestbed

pytestmark = needs_root

ECHO = """import os, socketserver
class Echo(socketserver.BaseRequestHandler):
    def handle(self):
        while data := self.request.recv(65536):
            self.request.sendall(data)
        self.request.sendall(b"bye")
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer(("127.0.0.1", 7007), Echo).serve_forever()
"""


@pytest.fixture(scope="module")
def site():
    enter("one-off")
    made = ComposeTestbed("one-off", masters=3, agents=2)
    (WHERE / "shop").mkdir()
    os.chdir(WHERE / "shop")
    pathlib.Path("password").write_text("sesame")
    serves = {"sh": "echo row >/data/row; httpd -p 8000 -h /data", "volumes": ["rows:/data"]}
    web = {"image": made.push("entry", Entrypoint=["/entry"]), "command": ["sleep", "600"], "secrets": ["password"]}
    services = {
        "db": serves,
        "web": {**web, "environment": {"A": "1", "B": "2"}, "ports": ["8080:80"]},
        "mailer": {"sh": "true", "x-exclusive": True, "x-exclusive-lease": "1m"},
    }
    with made:
        os.environ["CONCLAVE_MASTERS"] = made.cluster.http
        made.write(services, volumes={"rows": {}}, secrets={"password": {"file": "./password"}})
        made.up()
        made.text("run", "--name", "plain", "-e", "A=3", "--", "/usr/bin/python3", "-c", ECHO)
        yield made


SH = "sh", "-c"


def run(*words, status: int = 0, data: bytes = b"") -> tuple:
    command = [BINARY, "stack", "run", *words]
    done = subprocess.run(command, input=data, capture_output=True, timeout=3 * PATIENCE, check=False)
    assert done.returncode == status, done.stderr
    return done.stdout, done.stderr.decode()


@contextlib.contextmanager
def client(*words):
    """Yields a command that runs, and the first line that it has printed."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen([BINARY, *words], text=True, **pipes) as process:
        try:
            yield process, process.stdout.readline() or pytest.fail(process.stderr.read())
        finally:
            process.kill()


def jobs(site: ComposeTestbed) -> list:
    return [one["name"] for one in json.loads(site.text("ps", "-o", "json", status=None))["services"] if one["job"]]


def test_the_command_has_the_entrypoint_variables_secrets_and_network_of_its_service(site):
    line = "echo $A $B $(cat /run/secrets/password) $(wget -qO- db:8000/row); echo oops >&2; exit 7"
    out, err = run("--rm", "-e", "B=5", "web", "sh", "-c", line, status=7)
    assert out.decode().splitlines() == [f"<sh><-c><{line}>", "1 5 sesame row"] and err == "oops\n"
    assert run("--entrypoint", "id", "-u", "app", "web", "--", "-u")[0] == b"1234\n"
    assert jobs(site) == []


def test_every_byte_passes_with_and_without_an_image(site):
    data = os.urandom(1 << 20)
    assert "echo one word" in run("plain", "echo one word", status=127)[1]
    assert run("--entrypoint", "cat", "web", data=data)[0] == data
    assert run("plain", *SH, "cat; echo $A", data=data)[0] == data + b"3\n"


def test_a_command_that_cannot_start_says_why(site):
    for service in "db", "plain":
        assert "no-such-program" in run(service, "no-such-program", status=127)[1]
    assert "working_dir" in run("-w", "relative", "db", "true", status=125)[1]
    assert "nobody" in run("nobody", "true", status=125)[1]
    assert jobs(site) == []


@pytest.mark.parametrize("service", ["db", "plain"])
def test_a_terminal_has_its_size_and_its_keys(site, service):
    terminal = Terminal([BINARY, "stack", "run", service, "sh"])
    terminal.type("", "# ")
    terminal.type("busybox stty size\n", "30 100")
    terminal.type("sh -c 'echo a$((1+1)); exec sleep 600'\n", "a2")
    terminal.type("\x03", "# ")
    terminal.type("exit 3\n")
    assert terminal.end() == 3


def test_a_signal_is_passed_on(site):
    with client("stack", "run", "db", *SH, "trap 'exit 9' TERM; echo up; while :; do sleep 1; done") as (process, _):
        process.terminate()
        assert process.wait(PATIENCE) == 9


def test_it_runs_the_build_of_its_service_and_gets_none_of_its_clients(site):
    site.registry.push("box", "newer")
    with client("stack", "run", "db", *SH, "cat /build; httpd -p 8000 -h /etc; cat") as (process, build):
        assert build == "box\n"
        assert site.inside("web", "for i in 1 2 3 4 5 6; do wget -qO- db:8000/row; done") == ["row"] * 6
        assert "no longer defined in the file" not in site.up("--remove-orphans") and len(jobs(site)) == 1
        process.stdin.close()
        assert process.wait(PATIENCE) == 0


def test_a_volume_has_one_writer_unless_the_flag_says_otherwise(site):
    out, err = run("db", *SH, "cat /data/row; touch /data/more", status=1)
    assert out == b"row\n" and "Read-only" in err
    assert "shop_rows is mounted read-only because shop-db writes to it" in err
    run("--write", "db", "touch", "/data/more")
    site.text("stop", "db")
    with client("stack", "run", "db", *SH, "rm /data/more && echo up; cat") as (process, _):
        site.text("scale", "db", "1", "-d")
        site.when("db", lambda view: re.search("shop-db-run-.* has not exited yet", view["services"][0]["reason"]))
        process.stdin.close()
        assert process.wait(PATIENCE) == 0
    site.when("db", lambda view: view["services"][0]["ready"])
    assert "-run-" not in site.text("state", "show", "claim")


def test_it_runs_beside_an_exclusive_copy_only_on_purpose(site):
    assert "--beside-exclusive" in run("mailer", "true", status=125)[1]
    assert run("--beside-exclusive", "mailer", *SH, "echo -$CONCLAVE_FENCE-")[0] == b"--\n"
    site.text("stop", "mailer")
    assert re.fullmatch(rb"\d+\n", run("mailer", *SH, "echo $CONCLAVE_FENCE")[0])


def sleeps(seconds: str) -> bool:
    return subprocess.run(["pgrep", "-xf", f"sleep {seconds}"], capture_output=True, check=False).returncode == 0


def test_nothing_stays_of_a_client_that_is_killed_or_never_comes(site):
    mark = WHERE / "unwatched"
    body = json.dumps({"id": "0000abcd", "command": ["touch", str(mark)]})
    path, headers = "/conclave/v1/services/plain/one-off", {"Content-Type": "application/json"}
    assert request(site.cluster.masters[0].host, "POST", path, body, headers)[0] == 200
    site.when("plain-run-0000abcd", lambda view: view["services"][0]["running"])
    with client("stack", "run", "db", *SH, "sleep 60123 & echo up; wait"):
        wait_until("the command runs", PATIENCE, lambda: sleeps("60123"))
    wait_until("the command ends", PATIENCE, lambda: not sleeps("60123"))
    wait_until("its job is removed", PATIENCE, lambda: not [one for one in jobs(site) if "db" in one], 0.2)
    site.text("down", "plain-run-0000abcd")
    assert not mark.exists()


def port_of(line: str) -> int:
    return int(re.match(r"127\.0\.0\.1:(\d+) leads to", line)[1])


def exchange(port: int, data: bytes) -> bytes:
    with socket.create_connection(("127.0.0.1", port), 3 * PATIENCE) as peer, ThreadPoolExecutor() as pool:
        answer = pool.submit(lambda: peer.makefile("rb").read())
        peer.sendall(data)
        peer.shutdown(socket.SHUT_WR)
        return answer.result()


def serves_row(port: int) -> bool:
    with contextlib.suppress(OSError):  # The connection is reset while nothing listens.
        return exchange(port, b"GET /row HTTP/1.0\r\n\r\n").endswith(b"row\n")
    return False


def test_forward_reaches_an_inner_port_also_after_a_restart(site):
    with client("forward", "db", "0:8000") as (process, line):
        wait_until("the first copy answers", PATIENCE, lambda: serves_row(port_of(line)))
        site.text("restart", "db")
        wait_until("the second copy answers", PATIENCE, lambda: serves_row(port_of(line)))
        assert "cannot listen" in site.text("forward", "db", f"{port_of(line)}:8000", status=1)
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 0


def test_forward_carries_every_byte_of_more_connections_than_it_has_sessions(site):
    data = [os.urandom(200_000) for _ in range(20)]
    with client("forward", "plain.1", "0:7007") as (_, line), ThreadPoolExecutor(len(data)) as pool:
        assert list(pool.map(lambda one: exchange(port_of(line), one) == one + b"bye", data)) == [True] * len(data)


def test_forward_says_what_is_wrong(site):
    for ports in "0", "http", "70000", "1:2:3", ":80":
        assert "LOCAL:PORT" in site.text("forward", "db", ports, status=64)
    assert "PORT is missing" in site.text("forward", "db", status=64)
    assert "no such copy" in site.text("forward", "db.9", "0:8000", status=1)
    with client("forward", "db", "0:9") as (process, line):
        assert exchange(port_of(line), b"") == b""
        assert "port 9 in the task: Connection refused" in process.stderr.readline()


@pytest.mark.usefixtures("site")  # for its namespaces
def test_both_work_through_a_follower_with_tls_and_need_the_rights_of_exec(monkeypatch):
    secured = SecuredCluster(WHERE / "one-off-secured", masters=3, agents=1)
    try:
        secured.start()
        secured.ready(PATIENCE)
        secured.must("run", "--name", "echo", "--user", "root", "--", "python3", "-c", ECHO.replace("7007", "7008"))
        follower = next(master for master in secured.masters if master is not secured.leading())
        monkeypatch.setenv("CONCLAVE_MASTERS", str(follower.host))
        monkeypatch.setenv("CONCLAVE_CA", secured.ca)
        for name, right in ("viewer", "view"), ("modest", "run * as nobody"):
            secret = secured.user(name, right)
            for words in ("task", "exec", "echo.1", "true"), ("forward", "echo", "0:7008"):
                assert "permission" in secured.cli(secret, *words, status=1).stderr
            rejected = secured.cli(secret, "stack", "run", "-u", "nobody", "echo", "true", status=125)
            assert "permission" in rejected.stderr
        monkeypatch.setenv("CONCLAVE_TOKEN", secured.user("owner", "run * as root"))
        assert run("echo", "cat", data=b"hello")[0] == b"hello"
        with client("forward", "echo", "0:7008") as (_, line):
            wait_until("the server listens", PATIENCE, lambda: exchange(port_of(line), b"") == b"bye")
            assert exchange(port_of(line), b"hello") == b"hellobye"
    finally:
        print(secured.tails())
        secured.stop()
