# SPDX-License-Identifier: Apache-2.0
"""docs/HTTPS.md and docs/DEPLOY-FROM-CI.md are typed as they stand, with the real Traefik.

The first tests use the single proxy, and the later ones use the proxy on every host."""

import json
import pathlib
import re
import signal
import time

import pytest
from apart import needs_root
from buildah_store import builder_set_up
from cluster import TOP, request, wait_until
from example_files import without_failover
from https_rig import PEBBLE, proxy_file, proxy_flags, secured_hosts
from pushed_images import base_layer
from rig import PATIENCE, WHERE
from stack_hosts import OUTSIDE
from testbed.busybox import SERVE
from typist import replaced, typist

pytestmark = needs_root
NAME = "masters.conclave.internal"
SHOP, LATE, BLOG = "shop.example.com", "late.example.com", "blog.example.com"
SHELL_SYNTAX = "Fix/$(touch${IFS}injected)`id`';\"%s"
BRANCHES = "Fix/Login", "fix-login", "--help", "_", "ü" * 40, "a" * 200, "a" * 201, "x" * 29 + "/y", SHELL_SYNTAX
DOCKERFILE = """
FROM scratch
ADD root.tar /
COPY index.html /www/
CMD ["httpd", "-f", "-p", "0.0.0.0:8000", "-h", "/www"]
"""


@pytest.fixture(scope="module")
def hosts():
    with secured_hosts("test_https", agents=2) as made, PEBBLE:
        PEBBLE.names_point({SHOP: made.agents[0].host, BLOG: made.agents[0].host, LATE: OUTSIDE})
        yield made


@pytest.fixture(scope="module")
def user(hosts):
    made = typist("HTTPS.md", "home", hosts.cluster)
    made.write("examples/proxy/compose.yaml", proxy_file(hosts.image))
    made.write("examples/proxy/no-failover.yaml", (TOP / "examples/proxy/no-failover.yaml").read_text())
    site = replaced(made.block(SHOP + "`"), ("acme/shop:7", f"{hosts.image}\n    command: {SERVE}"))
    made.write("compose.yaml", site)
    made.write("late/compose.yaml", site.replace(SHOP, LATE))
    cluster = hosts.cluster
    for variable in "CONCLAVE_MASTERS", "CONCLAVE_CA", "CONCLAVE_TOKEN":
        del made.variables[variable]
    made.run(f"conclave login {cluster.masters[0].host} --ca {cluster.ca}", stdin=cluster.admin)
    flags = proxy_flags()
    made.stands_for = {"every-host": f"every-host --hosts all {flags}"}  # No agent is on a master's host.
    made.run("conclave compose -p shop up -d", f"at https://{SHOP}/$")
    made.run(f"conclave proxy up {flags}", "will not survive.*DRBD", "created user proxy", "1 of 1")
    made.run("conclave up examples/proxy/compose.yaml", "DRBD", status=1)
    return made


def test_a_site_gets_its_certificate_and_answers_on_every_machine(hosts, user):
    for agent in hosts.agents:
        assert "shop-web.1" in PEBBLE.visit(agent.host, SHOP, "/cgi-bin/who")[1]
    status, headers, _ = request(f"{hosts.agents[1].host}:80", "GET", "/cart", headers={"Host": SHOP}, timeout=PATIENCE)
    assert (status, headers["Location"]) == (301, f"https://{SHOP}/cart")
    user.run("conclave stack show shop", f"^web is at https://{SHOP}/$")
    assert hosts.view("shop-web")["services"][0]["urls"] == [f"https://{SHOP}/"]
    assert json.loads(user.run("conclave up -p shop --plan -o json 2>/dev/null"))["urls"] == [f"https://{SHOP}/"]


def test_the_status_has_the_response_and_the_certificate_of_each_site(hosts, user):
    PEBBLE.visit(hosts.agents[0].host, SHOP, "/large")
    user.run("conclave proxy status", "without failover", f"^https://{SHOP}/ +404 +untrusted, expires 2.* shop-web$")
    (site,) = json.loads(user.run("conclave proxy status --json"))["sites"]
    assert site.pop("expires_wall_ms") > time.time() * 1000
    assert site == {"url": f"https://{SHOP}/", "service": "shop-web", "status": 404, "certificate": "untrusted"}


def test_the_status_follows_the_redirect_of_a_router_without_entry_points(hosts, user):
    labelled = user.run("cat compose.yaml")
    user.write("plain.yaml", re.sub(r".*entrypoints.*\n", "", labelled))
    user.run("conclave up -p shop -f plain.yaml", f"at http://{SHOP}/$")
    user.until("conclave proxy status", f"^https://{SHOP}/ +404 +untrusted")
    user.run("conclave up -p shop")


def test_the_proxy_gets_the_ca_of_the_login_without_its_token(hosts, user):
    assert hosts.inside("proxy-traefik", "cat /ca.pem") == pathlib.Path(hosts.cluster.ca).read_text()


def test_the_proxy_hears_of_a_new_site_after_its_master_was_lost(hosts, user):
    """A frozen master says no goodbye, as after a power cut. The site's name leads nowhere yet."""
    cluster = hosts.cluster
    PEBBLE.visit(hosts.agents[0].host, SHOP, "/large")
    (address,) = re.findall(r"Address: ([\d.]+)$", hosts.inside("proxy-traefik", f"nslookup -type=a {NAME}"), re.M)
    (lost,) = (master for master in cluster.masters if str(master.host) == address)
    lost.kill(signal.SIGSTOP)
    try:
        others = ",".join(str(master.host) for master in cluster.masters if master is not lost)
        user.until(f"(CONCLAVE_MASTERS={others} conclave up -p late late/compose.yaml)", "1 of 1")
        wait_until("an order for the new site", 2 * PATIENCE, lambda: f"{LATE}:80/.well-known" in PEBBLE.log(), 0.3)
    finally:
        lost.kill(signal.SIGCONT)


def test_a_corrected_record_orders_what_is_missing_and_nothing_else(hosts, user):
    host = hosts.agents[0].host
    serial, _ = PEBBLE.visit(host, SHOP, "/large")
    user.until("conclave up -p late late/compose.yaml", "1 of 1")
    user.until("conclave logs proxy-traefik", f"Unable to obtain ACME certificate.*{LATE}")
    user.run("conclave proxy status", f"{LATE}.*wrong-name", status=2)
    user.until(f"conclave site show {LATE}", re.escape(OUTSIDE))
    PEBBLE.names_point(dict.fromkeys((SHOP, LATE, BLOG), host))
    wait_until("the second certificate", PATIENCE, lambda: PEBBLE.issued() == 2, 0.3)
    assert "late-web.1" in PEBBLE.visit(host, LATE, "/cgi-bin/who")[1]
    assert PEBBLE.visit(host, SHOP, "/large")[0] == serial
    assert PEBBLE.issued() == 2


def test_the_plan_says_when_an_update_takes_a_service_down(user):
    proxy = without_failover((user.home / "examples/proxy/compose.yaml").read_text())
    files = "-f examples/proxy/compose.yaml -f examples/proxy/no-failover.yaml"
    assert "will be down" not in user.run("conclave proxy up", "proxy-traefik: unchanged")
    user.run(f"conclave up --plan {files}", "proxy-traefik: update")
    user.write("examples/proxy/changed.yaml", proxy.replace("INFO", "DEBUG"))
    user.run("conclave up --plan --take-over examples/proxy/changed.yaml", "traefik will be down.*order: start-first")
    site = (user.home / "compose.yaml").read_text()
    user.write("compose.yaml", site + "    environment: {V: 2}\n")
    assert "will be down" not in user.run("conclave up -p shop --plan", "shop-web: update")


def test_the_guide_serves_a_site_on_every_host(hosts, user):
    user.run("conclave compose -p proxy down && conclave compose -p late down")
    user.type("proxy up --every-host", "2 of 2")
    user.type("-p shop up", f"at https://{SHOP}/$")
    for agent in hosts.agents:
        assert "shop-web" in PEBBLE.visit(agent.host, SHOP, "/cgi-bin/who")[1]
    user.type("proxy status", "running on a1$", "running on a2$", f"^https://{SHOP}/ +404 +untrusted")
    user.type("site show", SHOP)
    user.stands_for["trust"] = "detach --trust"
    user.type("--trust", "proxy-traefik: update")
    user.stands_for["update"] = "detach --update"
    user.type("--update", "proxy-traefik: unchanged")
    assert not user.left


@pytest.fixture(scope="module")
def ci(hosts, user):
    builder_set_up(WHERE)
    made = typist("DEPLOY-FROM-CI.md", "ci", hosts.cluster)
    (made.home / "root.tar").write_bytes(base_layer())
    for name, text in ("Dockerfile", DOCKERFILE), ("index.html", "one"), ("compose.yaml", made.block("build: .")):
        made.write(name, text)
    return made


def test_a_pipeline_releases_with_a_confined_token(hosts, ci):
    host = hosts.agents[0].host
    ci.write("password", "not in the repository")
    ci.type("user add")
    ci.type("secret set")
    ci.run("export CONCLAVE_TOKEN=$(cat token)")
    ci.type("--dry-run", "blog-web: create")
    ci.type("--build", f"at https://{BLOG}/")
    ci.run("conclave ps blog-web", "^blog-web +2/2 ")
    assert PEBBLE.visit(host, BLOG, "/")[1] == "one"
    ci.write("Dockerfile", DOCKERFILE + 'CMD ["false"]\n')
    ci.run("conclave compose -p blog --role blog up --build --wait", "roll", status=1)
    assert PEBBLE.visit(host, BLOG, "/")[1] == "one"
    ci.write("compose.yaml", ci.block("build: .").replace(BLOG, SHOP))
    ci.run("conclave up -p blog --role blog --plan", SHOP, status=1)


def preview_name(ci, branch: str) -> str:
    """Runs the guide's commands that derive the name. The branch is in the environment, as in a pipeline."""
    ci.variables["BRANCH"] = branch
    derive = ci.block("slug=").partition("conclave ")[0]
    return ci.run(f'{derive}printf %s "$PREVIEW"; unset BRANCH')


def test_each_branch_name_gives_its_own_valid_preview_name(ci):
    names = [preview_name(ci, branch) for branch in BRANCHES]
    assert len(set(names)) == len(BRANCHES)
    for name in names:
        assert re.fullmatch(r"preview(-[a-z0-9]+)+", name) and len(f"{name}-web") <= 63, name
    assert names[0].startswith("preview-fix-login-")
    assert not (ci.home / "injected").exists()


def test_a_branch_gets_a_preview_that_is_removed_without_a_checkout(hosts, ci):
    host, name = hosts.agents[0].host, preview_name(ci, SHELL_SYNTAX)
    PEBBLE.names_point(dict.fromkeys((SHOP, BLOG, f"{name}.example.com"), host))
    ci.write("Dockerfile", DOCKERFILE)
    ci.write("index.html", "branch")
    ci.write("compose.yaml", ci.block("build: ."))
    ci.write("preview.yaml", ci.block("${PREVIEW:?}.example.com") + "    volumes: [data:/data]\nvolumes: {data: }\n")
    ci.write("preview-password", "for previews")
    ci.run(f"export CONCLAVE_TOKEN={hosts.cluster.admin}")
    ci.type("secret set")
    ci.run("export CONCLAVE_TOKEN=$(cat preview-token)")
    ci.type("--build", f"at https://{name}.example.com/")
    assert PEBBLE.visit(host, f"{name}.example.com", "/")[1] == "branch"
    assert hosts.inside(f"{name}-web", "cat /run/secrets/password") == "for previews"
    ci.run("rm compose.yaml preview.yaml")
    ci.type("down", f"^{name}_data .*deleted")
    ci.run(ci.block("down --volumes"))  # A branch without a preview does not fail the cleanup job.
    ci.run(f"export CONCLAVE_TOKEN={hosts.cluster.admin}")
    assert name not in ci.run("conclave stack ls", "^blog ")
    assert PEBBLE.visit(host, BLOG, "/")[1] == "one"
    ci.finish()
