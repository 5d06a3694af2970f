# SPDX-License-Identifier: Apache-2.0
"""Takes an edited proxy from polling to the file provider, and then to every host, with the real Traefik.

The tests depend on their order. proxy_conversion.py measures the conversion of a proxy from the last release."""

import contextlib
import json
import socket
import ssl

import pytest
from marks import needs_root
from run_cli import TOP
from site_rig import PROXY, connect, site_stack, sites, visit
from testbed.namespaces import OUTSIDE

pytestmark = needs_root
NAMES = "one.test", "two.test"
OWN = "http: {middlewares: {own: {headers: {customResponseHeaders: {X-Own: kept}}}}}"
RESOLVER = "TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_"
READ_TIMEOUT = "TRAEFIK_ENTRYPOINTS_WEBSECURE_TRANSPORT_RESPONDINGTIMEOUTS_READTIMEOUT"
EVERY_HOST = "proxy", "up", "--every-host", "--hosts", "all"


@pytest.fixture(scope="module")
def bed():
    with sites("test_proxy_conversion", with_proxy=False, master_flags=("--feature-level", "5")) as made:
        made.host = made.hosts_of_proxy()[0]
        made.pebble.names_point(dict.fromkeys(NAMES, made.host))
        made.up("shop", site_stack({"a.rule": "Host(`one.test`) || Host(`two.test`)", "a.middlewares": "own@file"}))
        yield made


def edited_deploy(bed, own: str = OWN, flags: tuple = (), **edits) -> None:
    """Deploys the polling proxy with a file provider of its own, and with metrics on the port of the ping."""
    variables = {
        f"{RESOLVER}CASERVER": bed.pebble.directory,
        f"{RESOLVER}EMAIL": "admin@one.test",
        "TRAEFIK_PROVIDERS_FILE_FILENAME": "/own.yml",
        "TRAEFIK_ENTRYPOINTS_METRICS_ADDRESS": ":8082",
    }
    traefik = {"image": bed.traefik_image, "configs": [{"source": "own", "target": "/own.yml"}]} | edits
    traefik["environment"] = variables | edits.get("environment", {})
    path = bed.stack_file("proxy")
    document = {"services": {"traefik": traefik}, "volumes": {"plugins": {}}, "configs": {"own": {"content": own}}}
    path.write_text(json.dumps(document).replace('"RESET"', "!reset null"))
    names = "compose", "polling", "no-failover", "acme-ca"
    files = [f"--file={TOP}/examples/proxy/{name}.yaml" for name in names]
    bed.cli("up", *files, f"--file={path}", *flags, ACME_CA_FILE=str(bed.pebble.certificate))


def tasks(bed) -> list[str]:
    return [copy["task"] for copy in bed.copies(PROXY)]


def variables(bed) -> str:
    return bed.shell(PROXY, "env").stdout


def own_header(bed, host: str) -> str:
    with contextlib.closing(connect(host, "one.test")) as connection:
        connection.request("GET", "/")
        return connection.getresponse().headers["X-Own"]


def route_arrives(bed, name: str) -> None:
    bed.up(name, site_stack({f"{name}.rule": f"Host(`one.test`) && PathPrefix(`/{name}`)"}), "--detach")
    bed.until("the new route", lambda: visit(bed.host, "one.test", f"/{name}")[1].startswith(f"{name}-web"))


def test_an_older_cluster_gets_a_polling_proxy(bed):
    assert "feature level 6" in bed.text(*EVERY_HOST, status=1)
    assert "polls the masters" in bed.proxy_up("--detach")
    assert "TRAEFIK_PROVIDERS_HTTP_ENDPOINT" in variables(bed)
    bed.raise_level(6)
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up")


def test_edits_that_cannot_be_kept_are_named_and_nothing_changes(bed):
    environment = {f"{RESOLVER}EAB_KID": "1", f"{RESOLVER}DNSCHALLENGE_PROVIDER": "exec", "CHAIN": "auth@http"}
    configs = [{"source": "own", "target": target} for target in ("/own.yml", "/etc/traefik/traefik.yml")]
    edits = {"environment": environment, "volumes": ["plugins:/plugins"], "configs": configs}
    edited_deploy(bed, "# auth@http\nentryPoints: {web: {address: ':80'}}", **edits)
    before = tasks(bed)
    output = bed.text(*EVERY_HOST, status=1)
    for edit in "EAB_KID", "DNSCHALLENGE", "@http in CHAIN", "@http in /own.yml", "/plugins", "traefik/traefik.yml":
        assert edit in output
    assert "nothing was changed" in bed.text("proxy", "up", "--update", status=1)
    assert tasks(bed) == before and bed.get("acme")["server"] == ""


def test_an_update_keeps_the_users_file_provider(bed):
    edited_deploy(bed, environment={READ_TIMEOUT: "RESET"})
    bed.serial = bed.pebble.visit(bed.host, "one.test", "/")[0]
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up")
    assert "keeps its custom image" in bed.text("proxy", "up", "--update")
    assert f"{READ_TIMEOUT}=2h" in variables(bed) and "PROVIDERS_HTTP" not in variables(bed)
    assert bed.pebble.visit(bed.host, "one.test", "/")[0] == bed.serial
    assert own_header(bed, bed.host) == "kept"
    for name in "first", "second":  # Traefik notices only the first replacement of a linked file by itself.
        route_arrives(bed, name)
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up", "--update")


def test_references_are_checked_against_the_users_file(bed):
    def plan(middlewares: str, status: int) -> str:
        stack = site_stack({"first.rule": "Host(`one.test`) && PathPrefix(`/first`)", "first.middlewares": middlewares})
        return bed.up("first", stack, "--plan", status=status).stderr

    assert "refers to" not in plan("own@file", 0)
    assert "refers to ow," in plan("ow@file", 1)


def test_the_conversion_keeps_the_certificates_and_the_authority(bed):
    issued = bed.pebble.issued()
    assert "imported the certificates of 2 names" in bed.text(*EVERY_HOST, "--trust", f"{OUTSIDE}/32")
    for host in bed.hosts_of_proxy():
        assert [bed.pebble.get(host, name, "/")[0] for name in NAMES] == [bed.serial] * 2
        assert own_header(bed, host) == "kept"
    acme = bed.get("acme")
    assert (acme["server"], acme["email"]) == (bed.pebble.directory, "admin@one.test")
    assert bed.pebble.issued() == issued
    assert "PRIVATE KEY" not in bed.text("logs", PROXY)
    assert "proxy_certificates" in bed.text("volume", "ls")
    assert f"{PROXY}: unchanged" in bed.text(*EVERY_HOST)

    status = bed.json("proxy", "status")
    assert status["kind"] == "every-host" and [host["serving"] for host in status["hosts"]] == [True, True]
    assert {(site["status"], site["certificate"]) for site in status["sites"]} == {(200, "untrusted")}
    assert "site URLs were not checked" not in bed.text("doctor", status=None)

    bed.api("POST", "sites/two.test/renew", status=200)
    bed.until("an order at the same authority", lambda: bed.pebble.issued() > issued)


def visitor(host: str, proxy_header: bytes = b"", forwarded: str = "") -> str:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection((host, 443)) as plain:
        plain.sendall(proxy_header)
        with context.wrap_socket(plain, server_hostname="one.test") as secure, secure.makefile("rb") as response:
            secure.sendall(f"GET / HTTP/1.0\r\nHost: one.test\r\n{forwarded}\r\n".encode())
            return response.read().decode().rpartition("\r\n\r\n")[2].split(maxsplit=2)[2].strip()


def test_the_names_in_tls_domains_get_certificates(bed):
    names = "main.test", "alternative.test"
    bed.pebble.names_point(dict.fromkeys((*NAMES, *names), bed.host))
    labels = {"a.rule": "HostRegexp(`^(main|alternative)[.]test$$`)", "a.tls.certresolver": "le"}
    bed.up("wide", site_stack(labels | {"a.tls.domains[0].main": names[0], "a.tls.domains[0].sans": names[1]}))
    for name in names:
        assert bed.pebble.visit(bed.host, name, "/")[1].startswith("wide-web")
        assert bed.site(name)["certificate"]["state"] == "valid"


def test_only_a_trusted_address_can_name_the_visitor(bed):
    forwarded = "X-Forwarded-For: 198.51.100.7\r\n"
    assert visitor(bed.host, forwarded=forwarded) == f"198.51.100.7, {OUTSIDE}"
    assert visitor(bed.host, b"PROXY TCP4 198.51.100.8 192.0.2.1 4000 443\r\n", forwarded) == "198.51.100.8"
    bed.cli("proxy", "up", "--trust", "none", "--detach")
    bed.until("the update", lambda: visitor(bed.host, forwarded=forwarded) == OUTSIDE)


def test_the_running_proxy_judges_references_to_files_that_the_masters_cannot_read(bed):
    """The file is a template. A middleware of the entry point blocks the masters, but not this test."""
    own = f"""# {{{{ 1 }}}}
http:
  middlewares: {{own: {{compress: {{}}}}, gate: {{ipAllowList: {{sourceRange: [{OUTSIDE}]}}}}}}
  serversTransports: {{slow: {{maxIdleConnsPerHost: 9}}}}
tls: {{options: {{modern: {{minVersion: VersionTLS13}}}}}}
"""
    bed.pebble.names_point(dict.fromkeys((*NAMES, "three.test"), bed.host))
    bed.cli("down", "-p", "proxy")
    gate = {"TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_MIDDLEWARES": "gate@file"}
    edited_deploy(bed, own, environment=gate, volumes=["plugins:/plugins"])
    bed.cli("proxy", "up", "--update")
    site, transport = {"a.rule": "Host(`three.test`)"}, "traefik.http.services.a.loadbalancer.serversTransport"
    bed.up("three", site_stack(site))
    for key in "a.middlewares", "a.tls.options", transport:
        done = bed.up("three", site_stack(site | {key: "missing@file"}), status=1)
        assert "nothing was changed" in done.stderr and "no valid missing" in done.stderr
    assert visit(bed.host, "three.test")[0] == 200
    site |= {"a.middlewares": "own@file", "a.tls.options": "modern@file", transport: "slow@file"}
    assert "not confirmed" not in bed.up("three", site_stack(site)).stderr

    added = site_stack(site | {"b.rule": "Host(`four.test`)", "b.tls.options": "missing@file"})
    done = bed.up("three", added, "--atomic", status=1)
    assert "has rejected router b of three-web" in done.stderr and "rolling stack three back" in done.stderr
    assert "four.test" not in bed.text("inspect", "three-web") and visit(bed.host, "three.test")[0] == 200
    bed.up("three", site_stack(site | {"b.rule": "HostRegexp(`^b[.]`)", "b.middlewares": "missing@file"}), status=1)
    bed.until("the alert", lambda: "has rejected router b of three-web" in str(bed.get("status")), pause=0.3)
