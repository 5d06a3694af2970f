# SPDX-License-Identifier: Apache-2.0
"""Sites behind the proxy on every host, with the real Traefik, uacme and Pebble."""

import base64
import collections
import concurrent.futures
import contextlib
import http.server
import json
import os
import pathlib
import signal
import threading
import time

import pytest
from images import tool
from marks import needs_root
from site_rig import PROXY, ask, connect, site_stack, sites, visit
from testbed.namespaces import OUTSIDE

pytestmark = needs_root
NAMES = "shop", "tls", "resolver", "https", "plain", "braces", "private", "late", "rejected", "posted"
LABELS = {
    "shop.rule": "Host(`shop.test`)",
    "shop.entrypoints": "websecure",
    "tls.rule": "Host(`tls.test`)",
    "tls.tls": "true",
    "resolver.rule": "Host(`resolver.test`)",
    "resolver.tls.certresolver": "letsencrypt",
    "https.rule": "Host(`https.test`)",
    "https.entrypoints": "https",
    "plain.rule": "Host(`plain.test`)",
    "plain.entrypoints": "web",
    "private.rule": "Host(`private.test`)",
    "private.entrypoints": "internal",
    "posted.rule": "Host(`posted.test`) && Method(`POST`)",
    "late.rule": "Host(`late.test`)",
    "braces.rule": "Host(`braces.test`) && !Path(`/{{x`)",
    "braces.middlewares": "stamp",
    "traefik.http.middlewares.stamp.headers.customResponseHeaders.X-Text": '{{ env "PATH" }}',
}


class OldServer(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(404)

    def log_message(self, *_):
        pass


def point(bed, late: str) -> None:
    host = bed.hosts_of_proxy()[0]
    bed.pebble.names_point({f"{name}.test": host for name in NAMES} | {"late.test": late})


@pytest.fixture(scope="module")
def bed():
    with sites("test_sites") as made, http.server.ThreadingHTTPServer((OUTSIDE, 80), OldServer) as old:
        threading.Thread(target=old.serve_forever, args=(0.05,), daemon=True).start()
        point(made, late=OUTSIDE)
        made.up("shop", site_stack(LABELS, copies=2))
        yield made
        old.shutdown()


@pytest.mark.parametrize("name", ["shop", "tls", "resolver", "https", "plain", "braces"])
def test_a_site_has_a_certificate_and_sees_its_visitor_on_every_host(bed, name):
    for host in bed.hosts_of_proxy():
        assert bed.pebble.visit(host, f"{name}.test", "/")[1].split()[2] == OUTSIDE


def test_a_label_stays_text(bed):
    with contextlib.closing(connect(bed.hosts_of_proxy()[0], "braces.test")) as connection:
        connection.request("GET", "/")
        assert connection.getresponse().headers["X-Text"] == '{{ env "PATH" }}'


def test_an_unknown_entry_point_is_a_problem_and_stays_private(bed):
    assert "'internal'" in bed.problem("private.test", "SITE_NO_ROUTE")["text"]
    assert visit(bed.hosts_of_proxy()[0], "private.test")[0] == 404


def test_a_router_that_traefik_rejects_is_a_problem(bed):
    bed.up("broken", site_stack({"a.rule": "Host(`rejected.test`)", "a.middlewares": "missing@file"}), "--detach")
    assert "router" in bed.problem("rejected.test", "SITE_NO_ROUTE")["text"]
    assert bed.site("rejected.test")["status"] == visit(bed.hosts_of_proxy()[0], "rejected.test")[0] == 404
    bed.until("a check that the rule does not match", lambda: bed.site("posted.test").get("status") == 404)
    assert "problem" not in bed.site("posted.test")
    bed.cli("down", "broken-web")
    bed.until("the end of the alarm", lambda: "rejected.test" not in bed.text("status", status=None))


def test_a_child_router_serves_and_a_misconfigured_one_is_a_problem(bed):
    tree = {"parent.rule": "Host(`tree.test`)", "child.rule": "PathPrefix(`/child`)", "child.parentRefs": "parent"}
    bed.up("tree", site_stack(tree))
    bed.until("the child", lambda: visit(bed.hosts_of_proxy()[0], "tree.test", "/child")[0] == 200)
    assert "set it on the parent" in bed.up("tree", site_stack(tree | {"child.tls": "true"}), status=1).stderr
    bed.down("tree", "--detach")


def test_a_udp_router_without_an_entry_point_raises_an_alarm(bed):
    bed.up("dns", site_stack({"traefik.udp.routers.dns.entrypoints": "web"}), "--detach")
    bed.until("the alarm", lambda: "rejected router dns of dns-web" in bed.text("status", status=None), pause=0.3)
    bed.down("dns", "--detach")


def test_a_name_gets_its_certificate_when_its_record_changes(bed):
    assert OUTSIDE in bed.problem("late.test", "SITE_NO_CERTIFICATE")["text"]
    assert "late.test" in bed.text("status")
    assert "late.test" not in bed.pebble.log()
    point(bed, late=bed.hosts_of_proxy()[1])
    bed.pebble.visit(bed.hosts_of_proxy()[0], "late.test", "/")
    assert "problem" not in bed.site("late.test")


def test_an_alias_does_not_displace_a_working_router(bed):
    labels = {"a.rule": "Host(`shop.test`) && PathPrefix(`/api`)", "a.entrypoints": "https", "b.rule": "Host(`b.test`)"}
    bed.up("other", site_stack(labels))
    host = bed.hosts_of_proxy()[0]
    bed.until("the new stack's routes", lambda: visit(host, "b.test")[0] == 200)
    assert visit(host, "shop.test", "/api")[1].startswith("shop-web.")


def test_requests_on_open_connections_are_balanced_and_survive_an_update(bed):
    updated = threading.Event()

    def client(host: str) -> list[tuple[int, str]]:
        with contextlib.closing(connect(host, "shop.test")) as connection:
            responses = [ask(connection, "POST") for _ in range(20)]
            while not updated.is_set():
                responses.append(ask(connection, "POST"))
            return [*responses, ask(connection, "POST")]

    with contextlib.closing(connect(bed.hosts_of_proxy()[0], "shop.test")) as connection:
        shares = collections.Counter(ask(connection)[1].split()[0] for _ in range(20))
    assert len(shares) == 2 and min(shares.values()) >= 8
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(client, host) for host in bed.hosts_of_proxy() * 2]
        try:
            bed.up("shop", site_stack(LABELS, copies=2, value="2"))
        finally:
            updated.set()
    for responses in (one.result() for one in clients):
        assert {status for status, _ in responses} == {200}
        assert responses[-1][1].split()[1] == "2"


@pytest.mark.parametrize("late", ["proxy", "agent"])
def test_a_draining_copy_stops_only_when_a_late_machine_no_longer_routes_to_it(bed, late):
    def stack(value: str) -> dict:
        made = site_stack({"slow.rule": "Host(`slow.test`)"}, value=value)
        made["services"]["web"]["x-drain"] = "500ms"
        made["services"]["web"]["deploy"]["placement"] = {"constraints": ["node.hostname == a1"]}
        return made

    def tasks() -> set[str]:
        return {copy["task"] for copy in bed.view("slow-web")["copies"] if copy.get("state") == "TASK_RUNNING"}

    def serves(host: str, value: str) -> bool:
        return visit(host, "slow.test")[1].split()[1:2] == [value]

    near, far = bed.hosts_of_proxy()
    bed.up("slow", stack(f"{late}-old"))
    bed.until("the first version", lambda: serves(far, f"{late}-old"))
    (old,) = tasks()
    process = bed.proxy_process(1) if late == "proxy" else bed.agents[1].pid
    os.kill(process, signal.SIGSTOP)
    try:
        bed.up("slow", stack(f"{late}-new"), "--detach")
        bed.until("the switch", lambda: serves(near, f"{late}-new"))
        end = time.monotonic() + 2  # four times the drain period
        while time.monotonic() < end:
            assert old in tasks()
            assert late == "proxy" or serves(far, f"{late}-old")
    finally:
        os.kill(process, signal.SIGCONT)
    bed.until("the end of the old copy", lambda: old not in tasks(), seconds=30)
    assert serves(far, f"{late}-new")


def test_a_tenant_cannot_read_the_volume_of_the_single_proxy(bed):
    bed.user("reader", "view", "run * as nobody")
    service = {"image": "IMAGE", "command": "SERVE", "user": "nobody", "volumes": ["keys:/keys:ro"]}
    stack = {"services": {"cat": service}, "volumes": {"keys": {"name": "proxy_certificates"}}}
    assert "private keys" in bed.up("reader", stack, user="reader", status=1).stderr
    task = "run", "--user", "nobody", "--image", bed.image, "--volume", "proxy_certificates:/keys:ro", "true"
    assert "private keys" in bed.cli(*task, user="reader", status=None).stderr
    export = f"volumes/archive?role=*&name=proxy_certificates&agent={bed.get('agents')['agents'][0]['id']}"
    assert b"private keys" in bed.api("GET", export, user="reader", status=403).body


def test_a_colleague_cannot_take_the_unused_name_of_a_served_certificate(bed):
    def deploy(role: str, name: str, status: int) -> str:
        stack = site_stack({"a.rule": f"Host(`{name}`)"})
        return bed.up(role, stack, "--role", role, "--detach", user=role, status=status).stderr

    for role in "ann", "bob":
        bed.user(role, f"run {role} as root")
    pair = bed.where / "ann.pem"
    names = "-subj", "/CN=ann.test", "-addext", "subjectAltName=DNS:ann.test,DNS:spare.test"
    tool("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *names, "-keyout", f"{pair}.key", "-out", pair)
    deploy("ann", "ann.test", 0)
    bed.site("ann.test")
    bed.cli("site", "set-cert", "ann.test", "--cert", pair, "--key", f"{pair}.key", user="ann")
    assert "in a certificate that another role uses" in deploy("bob", "SPARE.test", 1)
    deploy("ann", "spare.test", 0)


def test_a_wildcard_reports_the_error_of_its_hook(bed):
    hook = "#!/bin/sh\necho \"no zone for $2\" >&2\nexit 1\n"
    body = {"dns_hook": base64.b64encode(hook.encode()).decode()}
    bed.api("PUT", "sites/*.wild.test/certificate", body, status=200)
    assert "no zone for _acme-challenge.wild.test." in bed.problem("*.wild.test", "SITE_NO_CERTIFICATE")["next"]


def test_commands_succeed_only_if_their_order_does(bed):
    hook = bed.where / "hook"
    hook.write_text("#!/bin/sh\necho no such zone >&2\nexit 1\n")
    assert "no such zone" in bed.cli("site", "set-cert", "*.typed.test", "--dns-hook", str(hook), status=1).stderr
    bed.cli("site", "rm-cert", "*.typed.test")

    bed.up("retried", site_stack({"retried.rule": "Host(`retried.test`)"}))
    bed.until("the first order to fail", lambda: "failed_wall_ms" in bed.site("retried.test")["certificate"], pause=0.3)
    assert "conclave site renew 'retried.test'" in bed.text("ps", "retried-web")
    bed.pebble.names_point({f"{name}.test": bed.hosts_of_proxy()[0] for name in (*NAMES, "retried")})
    assert "certificate issued" in bed.text("site", "renew", "retried.test")
    assert bed.site("retried.test")["certificate"]["state"] == "valid"
    assert "rate limit defers" in bed.cli("site", "renew", "retried.test", status=1).stderr
    assert "A certificate was issued for retried.test" in bed.text("events", "-n", "50")


def test_private_keys_are_only_in_memory_and_only_for_the_proxy(bed):
    bed.pebble.visit(bed.hosts_of_proxy()[0], "shop.test", "/")
    bed.pebble.visit(bed.hosts_of_proxy()[1], "shop.test", "/")
    assert "PRIVATE KEY" in bed.shell(PROXY, "cat /run/conclave-proxy/certificates.yml").stdout
    bed.user("tenant", "view", "run * in images")
    assert "PRIVATE KEY" not in bed.shell(PROXY, "cat /run/conclave-proxy/*", user="tenant", status=None).stdout
    line = json.loads(bed.shell(PROXY, "cat /run/conclave-proxy/certificates.yml").stdout)["tls"]["certificates"][0]
    secret = line["keyFile"].splitlines()[2].encode()
    for path in bed.where.rglob("*"):
        assert not path.is_file() or path.stat().st_size > 1 << 26 or secret not in path.read_bytes(), path


def test_a_proxy_restarts_with_its_routes_and_certificates_without_a_master(bed):
    serial = bed.pebble.visit(bed.hosts_of_proxy()[0], "shop.test", "/")[0]
    bed.masters[0].kill()
    bed.masters[0].reap()
    proxies = [pid for pid in tool("pgrep", "-x", "traefik").split() if own_proxy(pid)]
    assert len(proxies) == 2
    tool("kill", "-KILL", *proxies)
    bed.until("the end of the proxies", lambda: not any(pathlib.Path("/proc", pid).exists() for pid in proxies))
    for host in bed.hosts_of_proxy():
        assert bed.pebble.visit(host, "shop.test", "/")[0] == serial


def test_an_update_of_the_proxy_starts_beside_the_old_copy(bed):
    if not bed.masters[0].alive():
        bed.masters[0].start()
    bed.until("both proxies", lambda: len(bed.copies(PROXY)) == 2)
    before = {copy["task"] for copy in bed.copies(PROXY)}
    bed.cli("restart", "--detach", PROXY)

    def is_replaced() -> bool:
        assert [visit(host, "shop.test")[0] for host in bed.hosts_of_proxy()] == [200, 200]
        copies = bed.view(PROXY)["copies"]
        return any(copy["ready"] and copy["task"] not in before for copy in copies) and len(copies) == 3

    bed.until("a new copy beside an old one", is_replaced)


def own_proxy(pid: str) -> bool:
    """The proxies of other tests have other directories on other file systems."""
    own = {(path.stat().st_dev, path.stat().st_ino) for path in pathlib.Path("/run/conclave-proxies").glob("*/mounted")}
    with contextlib.suppress(OSError):
        mounted = pathlib.Path(f"/proc/{pid}/root/run/conclave-proxy").stat()
        return (mounted.st_dev, mounted.st_ino) in own
    return False
