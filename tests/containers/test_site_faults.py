# SPDX-License-Identifier: Apache-2.0
"""Faults that must raise an alert or must not reach visitors, with the real Traefik.

The tests depend on their order. The proxy polls the masters at first, like that of the release 0.5.0."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import ssl

import pytest
from cluster import request
from images import tool
from marks import needs_root
from site_fixtures import NEW_KEY, certificate_make
from site_rig import PROXY, ask, connect, site_stack, sites, visit

pytestmark = needs_root
NAMES = "shop.test", "post.test", "own.test", "twin.test", "chain.test"
WORKING = {
    "root.rule": "Host(`shop.test`) || Host(`own.test`) || Host(`twin.test`) || Host(`chain.test`)",
    "header.rule": "Host(`shop.test`) && Header(`X-Beta`, `1`) && !ClientIP(`192.0.2.0/24`) // a comment",
    "header.middlewares": "login",
    "method.rule": "Host(`post.test`) && Method(`POST`)",
    "wide.rule": "HostRegexp(`^.+[.]wide[.]test$$`)",
    "old.rule": "Host(`shop.test`,`post.test`) && Headers(`X-Old`,`1`)",
    "old.ruleSyntax": "v2",
    "traefik.http.middlewares.login.basicAuth.users": "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=",
    "traefik.tcp.routers.raw.rule": "HostSNI(`raw.test`)",
    "traefik.tcp.routers.raw.tls.passthrough": "true",
}
# Each of these routers is for another site, or for none.
REJECTED = {
    "long.rule": "Host(`shop.test`) && PathPrefix(`/api`)",
    "long.middlewares": "missing@file",
    "header.rule": "Host(`own.test`) && Header(`X-Beta`, `1`)",
    "header.service": "missing@file",
    "method.rule": "Host(`twin.test`) && Method(`PUT`)",
    "method.middlewares": "breaker",
    "traefik.http.middlewares.breaker.circuitBreaker.expression": "Nonsense() > 1",
    "wide.rule": "HostRegexp(`^.+[.]broken[.]test$$`)",
    "wide.middlewares": "missing@file",
    "traefik.tcp.routers.raw.rule": "HostSNI(`tcp.test`)",
    "traefik.tcp.routers.raw.tls.passthrough": "true",
    "traefik.tcp.routers.raw.middlewares": "missing@file",
}
REJECTED_NAMES = {"shop.test": "long", "own.test": "header", "twin.test": "method", "tcp.test": "raw"}


@pytest.fixture(scope="module")
def bed():
    options = {"with_proxy": False, "own_disks": True, "master_flags": ("--feature-level", "5")}
    with sites("test_site_faults", agents=1, **options) as made:
        made.host = made.hosts_of_proxy()[0]
        made.pebble.names_point(dict.fromkeys(NAMES, made.host))
        made.up("shop", site_stack(WORKING))
        made.up("broken", site_stack(REJECTED), "--detach")
        assert "polls the masters" in made.proxy_up("--detach")
        made.raise_level(6)
        yield made


def rejections(bed) -> set[str]:
    status = bed.get("status")
    alarms = status.get("alarms", []) + status.get("warnings", [])
    return {alarm["text"] for alarm in alarms if alarm["code"] == "SITE_NO_ROUTE"}


def await_rejections(bed) -> None:
    """All routers are checked together, so a false alarm would appear with the others."""
    found = bed.until("the alarms", lambda: len(texts := rejections(bed)) >= 5 and texts, pause=0.3)
    assert len(found) == 5 and "the proxy has rejected router wide of broken-web" in found, found
    for name, router in REJECTED_NAMES.items():
        assert f"rejected router {router} of broken-web" in bed.problem(name, "SITE_NO_ROUTE")["text"]
    assert all(f"router {router} " in bed.text("ps", "broken-web") for router in REJECTED_NAMES.values())
    bed.until("an outage", lambda: bed.site("shop.test")["problem"]["outage"], pause=0.3)
    assert "rejected router long" in bed.text("proxy", "status", status=2)
    assert "problem" not in bed.site("post.test") and "problem" not in bed.site("raw.test")


def served(bed, name: str) -> bytes:
    with contextlib.closing(connect(bed.host, name)) as connection:
        return connection.sock.getpeercert(binary_form=True)


def supply(bed, name: str, chain: pathlib.Path, key: pathlib.Path) -> str:
    output = bed.text("site", "set-cert", name, "--cert", chain, "--key", key)
    leaf = ssl.PEM_cert_to_DER_cert(tool("openssl", "x509", "-in", chain).strip())
    bed.until("the supplied certificate", lambda: served(bed, name) == leaf)
    return output


def test_a_polling_proxy_has_alarms_for_the_routers_that_it_rejects(bed):
    await_rejections(bed)
    assert visit(bed.host, "shop.test")[0] == 200


def test_a_twin_leads_to_no_service_and_only_the_clusters_proxy_gets_it(bed):
    def configuration(user: str, host: str) -> str:
        master = bed.endpoints(user)[0]
        return request(master, "GET", "/conclave/v1/traefik", headers={"Host": f"{host}:5050"})[2].decode()

    bed.user("mine", "view")
    bed.tokens["proxy"] = bed.shell(PROXY, "cat /run/secrets/token").stdout.strip()
    assert "conclave-" not in configuration("mine", "masters.conclave.internal") + configuration("proxy", "master")
    http = json.loads(configuration("proxy", "masters.conclave.internal"))["http"]
    routers = http["routers"]
    assert "conclave-certificate-round" in http["middlewares"]
    twins = [name.removeprefix("conclave-twin-") for name in routers if name.startswith("conclave-twin-")]
    assert len(twins) == 10
    for twin in twins:
        with contextlib.closing(connect(bed.host, "shop.test")) as connection:
            assert ask(connection, "CONCLAVE", f"/{twin}") == (307, "Temporary Redirect")


def test_an_update_with_a_misspelled_label_leaves_the_site_alone(bed):
    version = bed.view("shop-web")["services"][0]["version"]
    done = bed.up("shop", site_stack(WORKING | {"root.middleware": "login"}, value="2"), status=1)
    assert "would take a site of shop-web offline" in done.stderr and "did you mean middlewares?" in done.stderr
    assert bed.view("shop-web")["services"][0]["version"] == version
    assert visit(bed.host, "shop.test")[0] == 200


def test_a_polling_proxy_that_has_no_routes_raises_an_alarm(bed):
    bed.cli("user", "revoke", "proxy", "view")
    bed.cli("restart", PROXY)
    bed.until("the alarm", lambda: any("has not loaded any routes" in text for text in rejections(bed)), pause=0.3)
    assert visit(bed.host, "shop.test")[0] == 404
    bed.cli("user", "grant", "proxy", "view")
    bed.until("its end", lambda: not any("has not loaded" in text for text in rejections(bed)), pause=0.3)


def test_the_proxy_on_every_host_has_them_too_until_the_labels_are_corrected(bed):
    bed.cli("down", "-d", "-p", "broken")
    bed.until("the end of the alarms", lambda: not rejections(bed))
    assert "without that data" not in bed.text("proxy", "up", "--every-host", "--hosts", "all")
    bed.up("broken", site_stack(REJECTED), "--detach")
    await_rejections(bed)
    bed.up("broken", site_stack({key: REJECTED[key] for key in REJECTED if key.endswith(("rule", "passthrough"))}))
    bed.until("the end of the alarms", lambda: not rejections(bed))


@pytest.mark.parametrize("label", [{"root.middlewares": "missing@file"}, {"root.tls.options": "missing"}])
def test_an_update_that_needs_a_file_which_the_proxy_lacks_is_rejected(bed, label):
    done = bed.up("shop", site_stack(WORKING | label), status=1)
    assert "would take a site of shop-web offline" in done.stderr and "refers to missing" in done.stderr
    assert visit(bed.host, "shop.test")[0] == 200
    assert "refers to missing" in bed.up("new", site_stack({"root.rule": "Host(`new.test`)"} | label), "--plan").stderr


def test_a_site_that_returns_500_is_a_problem_but_no_outage(bed):
    labels = {"a.rule": "Host(`scheme.test`)", "traefik.http.services.a.loadbalancer.server.scheme": "https"}
    stack = site_stack(labels)
    stack["services"]["web"]["command"] = "nc -ll -p 8000 -e echo 'This server does not speak TLS.'"
    bed.pebble.names_point(dict.fromkeys((*NAMES, "scheme.test"), bed.host))
    bed.up("scheme", stack)
    problem = bed.problem("scheme.test", "SITE_NOT_RESPONDING")
    assert "returns 500" in problem["text"] and not problem.get("outage"), problem
    bed.cli("down", "-d", "-p", "scheme")


def test_a_removed_certificate_is_served_until_its_names_have_new_ones(bed):
    names = "one.test", "two.test"
    supply_files = certificate_make(bed.where, *names)
    bed.cli("site", "set-cert", "one.test", "--cert", supply_files[0], "--key", supply_files[1])
    bed.up("pair", site_stack({"pair.rule": "Host(`one.test`) || Host(`two.test`)"}), "--detach")
    bed.pebble.names_point(dict.fromkeys((*NAMES, *names), bed.host))
    bed.until("the routes", lambda: bed.site("two.test").get("routes"))
    old = ssl.PEM_cert_to_DER_cert(supply_files[0].read_text())
    bed.until("the supplied certificate", lambda: served(bed, "two.test") == old)

    def is_replaced() -> bool:
        certificates = [served(bed, name) for name in names]
        assert all(name.encode() in certificate for name, certificate in zip(names, certificates, strict=True))
        return old not in certificates

    assert "It is served until" in bed.text("site", "rm-cert", "one.test")
    bed.until("the new certificates", is_replaced, pause=0.02)
    for name in names:
        bed.pebble.visit(bed.host, name, "/")


def test_a_compromised_certificate_is_dropped_although_no_other_can_be_ordered(bed):
    supply(bed, "own.test", *certificate_make(bed.where, "own.test"))
    compromised = served(bed, "own.test")
    with bed.pebble.outage("reject"):
        bed.cli("site", "rm-cert", "--now", "own.test")
        bed.until("the end of the certificate", lambda: served(bed, "own.test") != compromised)


def test_a_removal_fails_while_a_proxy_may_still_serve_the_certificate(bed):
    def store(name: str) -> str:
        chain, key = certificate_make(bed.where, name)
        return bed.text("site", "set-cert", name, "--cert", chain, "--key", key)

    agent, files = bed.agents[0], certificate_make(bed.where, "own.test")
    outdated = f"may still serve an earlier certificate on {agent.name}"
    supply(bed, "own.test", *files)
    store("unused.test")  # It has no route, so it is no site once it is removed.
    compromised = served(bed, "own.test")
    agent.kill(signal.SIGSTOP)  # Its link stays open at first, so the leader can send the change.
    try:
        removals = [bed.spawn("site", "rm-cert", "--now", name) for name in ("own.test", "unused.test")]
        assert outdated in store("twin.test")
        for removal in removals:
            said = "".join(filter(None, removal.communicate()))
            assert removal.returncode == 1 and outdated in said and "systemctl restart conclave-agent" in said, said
        assert served(bed, "own.test") == compromised
        assert outdated in bed.text("site", "show", "own.test")
    finally:
        agent.kill(signal.SIGCONT)
    bed.until("the receipt", lambda: outdated not in bed.text("site", "show", "own.test"), pause=0.3)
    bed.until("the end of the certificate", lambda: served(bed, "own.test") != compromised)


def test_a_certificate_without_its_intermediate_is_a_problem(bed):
    issuer = certificate_make(bed.where, "root.test")
    for name in "intermediate", "chain.test":
        files = bed.where / f"{name}.pem", bed.where / f"{name}.key"
        subject = "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}"
        signer = "-CA", issuer[0], "-CAkey", issuer[1]
        tool("openssl", "req", "-x509", *NEW_KEY, *subject, *signer, "-out", files[0], "-keyout", files[1])
        issuer = files
    assert "lacks the certificate of its issuer" in supply(bed, "chain.test", *files)
    bed.problem("chain.test", "SITE_CERTIFICATE_INCOMPLETE")
    assert "SITE_CERTIFICATE_INCOMPLETE" in str(bed.get("status"))
    files[0].write_text(files[0].read_text() + (bed.where / "intermediate.pem").read_text())
    assert "warning" not in supply(bed, "chain.test", *files)
    bed.until("the end of the problem", lambda: "problem" not in bed.site("chain.test"), pause=0.3)


def test_a_proxy_that_crashes_on_a_full_disk_comes_back(bed):
    disk = bed.agents[0].dir
    bed.until("the reserve", lambda: any(disk.glob("**/containers/*/*/reserve")), pause=0.3)
    tool("mount", "-o", f"remount,size={shutil.disk_usage(disk).used + (1 << 20)}", disk)
    bed.until("the alarm", lambda: "AGENT_DISK_FULL" in str(bed.get("status")), pause=0.3)
    with contextlib.suppress(OSError):
        (disk / "ballast").write_bytes(bytes(64 << 20))
    assert shutil.disk_usage(disk).free == 0
    crashed = bed.proxy_process()
    assert crashed
    os.kill(crashed, signal.SIGKILL)
    bed.until("a new process", lambda: bed.proxy_process() not in (0, crashed))
    bed.pebble.visit(bed.host, "shop.test", "/")
    assert "AGENT_DISK_FULL" in str(bed.get("status"))
    tool("mount", "-o", "remount,size=16G", disk)


def test_a_site_shows_no_earlier_response_while_the_proxy_is_down(bed):
    def row() -> str:
        return next(line for line in bed.text("site", "ls").splitlines() if line.startswith("shop.test "))

    bed.until("a response", lambda: " 200 " in row(), pause=0.3)
    bed.cli("stop", "-d", PROXY)
    bed.problem("shop.test", "SITE_NOT_RESPONDING")
    assert "status" not in bed.site("shop.test") and " 200 " not in row()
