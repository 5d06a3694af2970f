# SPDX-License-Identifier: Apache-2.0
"""A tenant's names and reports do not count for other roles. The tests share one cluster, and depend on their order.

The cluster starts at feature level 5, because the rules must not depend on the newest level."""

import json
import os
import re
import ssl

import pytest
from backup_targets import Directory, fast_restic
from cluster import TOP, Endpoint, request
from images import tool
from lossy_proxy import Proxy
from marks import needs_root
from testbed import ANY, Namespaces, Testbed, isolate, until

pytestmark = needs_root

PROXY, KEEPALIVED, ADDRESS = "proxy-traefik", "floating-ip-keepalived", "203.0.113.10"
USERS = {
    "mallory": "run red as nobody",
    "carol": "run red in images",
    "bob": "run blue as nobody",
    "dave": "run * as nobody",
    "erin": "run * in images",
    "second": "admin",
    "viewer": "view",
}
CERTIFICATES = "proxy_certificates"
AUDIT_ENTRIES = 1000
NOWHERE = {"deploy": {"placement": {"constraints": ["node.hostname == none"]}}}
SLEEPER = {"command": ["sleep", "600"], "user": "nobody", "x-drain": "0s"}
IDLE = SLEEPER | NOWHERE
CONTAINER = {"image": "registry.invalid/app:1"} | NOWHERE
SERVER = {"image": "IMAGE", "command": "httpd -f", "stop_signal": "SIGKILL", "x-drain": "0s"}
ESCAPES = "\x1b[2J\x9b2J\x07\r"
CONTROL = re.compile("[\x00-\x09\x0b-\x1f\x7f-\x9f]")


@pytest.fixture(scope="module")
def bed():
    target = Directory(isolate("test_authority"))
    level = "--feature-level", "5"
    made = Testbed(target.where / "c", agents=2, tls=True, images=True, hosts=Namespaces, master_flags=level)
    path = f"PATH={fast_restic(target.where / 'bin')}:{os.environ['PATH']}"
    for node in *made.masters, *made.agents:
        node.arguments[:0] = ["env", path]
    with made:
        for name, permissions in USERS.items():
            made.user(name, permissions)
        made.cli("backup", "setup", target.url, "--no-run", "--schedule", "0 3 29 2 *")
        yield made


@pytest.fixture(autouse=True)
def no_leftovers(bed):
    yield
    for row in bed.get("services")["services"]:
        bed.api("DELETE", f"services/{row['name']}", {})
    until("no services", lambda: not bed.get("services")["services"])
    for row in bed.get("secrets").get("secrets", []):
        bed.api("DELETE", f"secrets/{row['name']}?role={row['role']}")
    bed.cli("user", "rm", "proxy", status=ANY)
    for name in "a1", "a2":
        bed.cli("agent", "undrain", name)


@pytest.fixture
def drained(bed):
    """Keeps the built-in stacks from starting."""
    for name in "a1", "a2":
        bed.cli("agent", "drain", name)


def deploy(bed, user, stack, services, role="", **more):
    role = role or (USERS[user].split()[1] if user in USERS and " " in USERS[user] else "*")
    bed.up(stack, {"services": services} | more, "-d", "--role", role, user=user)


def contents(bed):
    services = {(row["name"], row["revision"]) for row in bed.get("services")["services"]}
    secrets = {(row["role"], row["name"], row["version"]) for row in bed.get("secrets").get("secrets", [])}
    return services, secrets, {row["name"] for row in bed.get("users")["principals"]}


def refused(bed, owner, *flags, **variables):
    before = contents(bed)
    output = bed.text("proxy", "up", "-d", "--no-failover", *flags, status=1, **variables)
    assert f"'{owner}'" in output and "--adopt" in output
    assert contents(bed) == before


def proxy_up(bed, *flags, **options):
    return bed.text("proxy", "up", "-d", "--no-failover", *flags, **options)


def stored(bed, service):
    return next(version for version in bed.get(f"services/{service}")["versions"] if version["wanted"])["stored"]


def deploy_hook(bed, user, role=""):
    (bed.stack_file("floating-ip").parent / "hook").write_text("#!/bin/sh\n")
    service = IDLE | {"secrets": ["hook"], "environment": {"FLOATING_IP": ADDRESS}}
    deploy(bed, user, "floating-ip", {"keepalived": service}, role, secrets={"hook": {"file": "hook"}})


def push(bed, user, name, **options):
    archive = bed.where / "image.tar"
    if not archive.exists():
        tool("skopeo", "copy", "-q", bed.image, f"docker-archive:{archive}:entry:1")
    return bed.text("image", "push", archive, name, user=user, **options)


def certificates(bed):
    return next((row for row in bed.get("volumes").get("volumes", []) if row["name"] == CERTIFICATES), None)


def purge_certificates(bed):
    bed.cli("volume", "rm", "--purge", CERTIFICATES)
    until("no volume", lambda: not certificates(bed))


def remove_proxy(bed):
    bed.cli("down", "-p", "proxy", "--role", "*")
    until("no proxy", lambda: PROXY not in {row["name"] for row in bed.get("services")["services"]})


def mount_certificates(bed, user, mode="rw", **options):
    service = CONTAINER | {"volumes": [f"{CERTIFICATES}:/acme:{mode}"]}
    return bed.api("PUT", "services/dumper", service, user=user, **options)


def warnings(bed, code):
    return [warning for warning in bed.get("status").get("warnings", []) if warning["code"] == code]


# ---- proxy up and proxy status ----


def test_a_tenants_hook_does_not_become_root(bed, drained):
    deploy_hook(bed, "mallory")
    refused(bed, "mallory")
    refused(bed, "mallory", "--cloud", "hetzner", HCLOUD_TOKEN="token")
    bed.cli("restart", "-d", KEEPALIVED)  # The administrator is now the author of the latest version.
    refused(bed, "mallory")
    proxy_up(bed, "--adopt")
    assert stored(bed, KEEPALIVED)["user"] == "root"
    assert f"{KEEPALIVED}: unchanged" in proxy_up(bed)


def test_a_confined_users_stack_is_not_the_proxy(bed, drained):
    deploy(bed, "carol", "proxy", {"traefik": CONTAINER})
    refused(bed, "carol")
    for user in "admin", "viewer":
        assert "'carol'" in bed.text("proxy", "status", user=user, status=1)
    assert "not serving" in bed.text("proxy", "status", "--adopt", status=2)


def test_a_tenant_cannot_replace_the_image_of_a_service_that_serves_all_roles(bed):
    for name in "entry:1", "app:1":
        push(bed, "admin", name)
    entry = {"image": "images.conclave/entry:1", "x-all-networks": True} | NOWHERE
    deploy(bed, "admin", "edge", {"entry": entry, "app": {"image": "images.conclave/app:1"} | NOWHERE})
    assert "edge-entry runs it for all roles" in push(bed, "dave", "entry:1", status=1)
    for user, name in ("dave", "entry:2"), ("dave", "app:1"), ("second", "entry:1"):
        push(bed, user, name)


def test_the_proxy_does_not_run_a_tenants_image(bed, drained):
    image = "images.conclave/traefik:3"
    push(bed, "dave", "traefik:3")
    refused(bed, "dave", "--image", image)
    proxy_up(bed)
    refused(bed, "dave", "--image", image)
    push(bed, "second", "traefik:3")
    proxy_up(bed, "--image", image)
    assert stored(bed, PROXY)["image"] == image


def test_a_removed_tenant_is_not_trusted(bed, drained):
    bed.user("gone", "run red as nobody")
    deploy_hook(bed, "gone", "red")
    bed.cli("user", "rm", "gone")
    refused(bed, "gone")


def test_the_proxy_does_not_join_a_tenants_stack_in_its_own_role(bed, drained):
    deploy(bed, "dave", "proxy", {"sidecar": IDLE})
    refused(bed, "dave")


def test_a_stack_with_the_same_name_in_another_role_is_no_obstacle(bed, drained):
    deploy(bed, "mallory", "proxy", {"squid": IDLE})
    assert "user 'dave' can run services in role *" in proxy_up(bed)


def test_a_tenants_token_does_not_configure_the_proxy(bed, drained):
    bed.cli("secret", "set", "proxy-token", stdin=bed.tokens["dave"], user="dave")
    refused(bed, "dave")
    bed.cli("secret", "set", "proxy-token", stdin=bed.tokens["viewer"], user="second")
    proxy_up(bed)


def test_the_proxy_reuses_only_its_own_volume(bed):
    def leave_volume(user, stack):
        volumes = {"certificates": {"name": "proxy_certificates"}}
        writer = {"image": CONTAINER["image"], "volumes": ["certificates:/acme"]}
        deploy(bed, user, stack, {"writer": writer}, "*", volumes=volumes)
        until("the volume", lambda: bed.get("volumes").get("volumes"))
        bed.down(stack, "--role", "*", user=user)

    leave_volume("erin", "proxy")
    refused(bed, "erin")
    purge_certificates(bed)
    leave_volume("second", "proxy")
    proxy_up(bed, "--image", CONTAINER["image"])
    bed.cli("down", "-p", "proxy", "--role", "*")
    purge_certificates(bed)
    leave_volume("erin", "other")
    refused(bed, "dave")  # The volume has no author, and he is the first user who may have created it.
    purge_certificates(bed)


def assert_tenant_cannot_change_certificates(bed):
    volume = certificates(bed)
    number, query = volume["number"], f"name={CERTIFICATES}&role=*&agent={volume['agent_id']}"
    assert b"serves all roles" in mount_certificates(bed, "erin", status=403).body
    for method, path, body in (
        ("DELETE", f"volumes/{number}", {}),
        ("POST", f"volumes/archive?{query}", {}),
        ("POST", "volume-snapshots", {"volumes": [number]}),
        ("POST", "volume-protections?role=*", {"protections": [{"volume": CERTIFICATES, "enabled": False}]}),
    ):
        assert b"serves all roles" in bed.api(method, path, body, user="erin", status=403).body, path


def test_a_tenant_can_read_the_volume_of_the_proxy_but_not_change_it(bed):
    proxy_up(bed, "--image", CONTAINER["image"])
    until("the volume", lambda: certificates(bed))
    assert_tenant_cannot_change_certificates(bed)
    mount_certificates(bed, "erin", "ro", status=200)
    remove_proxy(bed)
    bed.api("DELETE", "services/dumper", {})
    until("no services", lambda: not bed.get("services")["services"])
    purge_certificates(bed)


def test_the_proxy_does_not_share_its_volume_with_a_tenants_waiting_service(bed, drained):
    mount_certificates(bed, "erin", status=200)
    refused(bed, "erin")
    mount_certificates(bed, "erin", "ro", status=200)
    proxy_up(bed)


def test_a_rollback_does_not_give_the_proxy_a_tenants_token(bed, drained):
    proxy_up(bed)
    remove_proxy(bed)
    bed.cli("secret", "set", "proxy-token", stdin="mine", user="dave")
    bed.cli("secret", "set", "proxy_ca", "--config", stdin="mine", user="dave")
    assert "'dave'" in bed.text("stack", "rollback", "proxy", "--role", "*", "--yes", "-d", status=1)
    proxy_up(bed, "--adopt")
    assert f"{PROXY}: unchanged" in proxy_up(bed)


def test_a_rollback_does_not_run_a_tenants_hook_as_root(bed, drained):
    (hook := bed.where / "hook").write_text("#!/bin/sh\n")
    proxy_up(bed, "--address", ADDRESS, "--hook", hook)
    bed.cli("down", "-p", "floating-ip", "--role", "*")
    until("no address", lambda: KEEPALIVED not in {row["name"] for row in bed.get("services")["services"]})
    bed.cli("secret", "set", "floating-ip_hook", stdin="mine", user="dave")
    bed.cli("secret", "set", "floating-ip_script", "--config", stdin="mine", user="dave")
    assert "'dave'" in bed.text("stack", "rollback", "floating-ip", "--role", "*", "--yes", "-d", status=1)
    proxy_up(bed, "--address", ADDRESS, "--hook", hook)


def test_an_administrators_rollback_does_not_vouch_for_a_tenants_service(bed, drained):
    for stack in "proxy", "floating-ip", "ordinary":
        deploy(bed, "dave", stack, {"mine": IDLE})
        bed.cli("down", "-p", stack, "--role", "*", user="dave")
    until("no services", lambda: not any("-mine" in row["name"] for row in bed.get("services").get("services", [])))
    rollback = "--role", "*", "--yes", "-d"
    for stack in "proxy", "floating-ip":
        assert "'dave'" in bed.text("stack", "rollback", stack, *rollback, status=1)
        bed.cli("stack", "rollback", stack, *rollback, user="dave")
    bed.cli("stack", "rollback", "ordinary", *rollback)


def test_a_new_proxy_does_not_inherit_a_tenants_backup_settings(bed, drained):
    for stack, name in ("proxy", ""), ("mine", CERTIFICATES), ("proxy", "other"):
        settings = {"protections": [{"volume": name, "enabled": False}]}
        bed.api("POST", f"volume-protections?role=*&source={stack}", settings, user="erin", status=200)
    proxy_up(bed)
    assert [row["volume"] for row in bed.get("volume-protections?role=*")["protections"]] == ["other"]


def test_a_tenant_cannot_stage_a_secret_for_a_service_that_it_cannot_change(bed, drained):
    proxy_up(bed)
    bed.api("PUT", "secrets/proxy-token", {"text": "mine", "update": False}, user="dave", status=403)
    bed.cli("secret", "set", "login", stdin="{}")
    bed.api("PUT", "services/private", {"image": CONTAINER["image"], "x-pull-secret": "login"}, status=200)
    bed.api("PUT", "secrets/login", {"text": "mine"}, user="dave", status=403)
    bed.api("PUT", "secrets/login", {"text": "{}"}, user="dave", status=200)


def test_stacks_of_privileged_users_are_adopted(bed, drained):
    bed.user("former", "admin")
    bed.cli("secret", "set", "proxy-token", stdin=bed.tokens["viewer"], user="former")
    example = TOP / "examples/proxy"
    files = "-f", example / "compose.yaml", "-f", example / "no-failover.yaml", "-f", example / "polling.yaml"
    bed.cli("compose", *files, "up", "--no-start", user="former")
    bed.cli("user", "rm", "former")
    deploy_hook(bed, "second")
    assert f"{KEEPALIVED}: update" in proxy_up(bed)
    assert "not serving" in bed.text("proxy", "status", user="viewer", status=2)


def test_a_tenants_later_change_ends_the_adoption(bed, drained):
    deploy(bed, "admin", "proxy", {"traefik": CONTAINER}, "red")
    assert f"{PROXY}: unchanged" in proxy_up(bed)
    deploy(bed, "carol", "proxy", {"traefik": CONTAINER | {"command": ["mine"]}})
    refused(bed, "carol")


def test_a_proxy_from_before_users_and_authors_is_adopted(tmp_path):
    with Testbed(tmp_path / "c", agents=0, tls=True, users=False, master_flags=("--feature-level", "2")) as old:
        old.up("proxy", {"services": {"traefik": IDLE}}, "-d")
        old.tokens["root"] = old.must("user", "add", "root", "admin").strip()
        login = {"user": "root", "CONCLAVE_CA": str(old.where / "tls" / "ca.pem")}
        old.cli("user", "add", "tenant", "run * as nobody", **login)
        assert f"{PROXY}: unchanged" in proxy_up(old, **login)


def test_a_tenants_service_does_not_report_a_floating_ip(bed):
    def reporter(user, address):
        variables = {"FLOATING_IP": address, "FLOATING_ROUTER_ID": ""}
        return SLEEPER | {"user": user, "environment": variables, "network_mode": "host"}

    deploy(bed, "mallory", "floating-ip", {"keepalived": reporter("nobody", "203.0.113.66")})
    [copy] = until("the tenant's copy", lambda: bed.copies(KEEPALIVED))
    beside = {"deploy": {"placement": {"constraints": [f"node.hostname == {copy['host']}"]}}}
    deploy(bed, "admin", "real", {"keepalived": reporter("root", ADDRESS) | beside})
    reported = lambda: [ip["address"] for ip in bed.get("status").get("floating_ips", [])]  # noqa: E731
    assert until("the real address", lambda: ADDRESS in reported() and reported()) == [ADDRESS]


def test_a_tenants_traefik_is_not_the_entry_point_of_other_roles(bed):
    def site(host):
        labels = {"traefik.http.routers.web.rule": f"Host(`{host}`)"}
        return SERVER | {"labels": labels | {"traefik.http.services.web.loadbalancer.server.port": "80"}}

    deploy(bed, "admin", "proxy", {"traefik": CONTAINER})
    deploy(bed, "mallory", "fake", {"traefik": SLEEPER | {"network_mode": "host"}})
    deploy(bed, "admin", "shop", {"web": site("shop.example")}, "blue")
    deploy(bed, "admin", "blog", {"web": site("blog.example")}, "red")
    until("the copies", lambda: all(map(bed.copies, ("fake-traefik", "shop-web", "blog-web"))))
    checks = bed.json("drill", "machine", "a2", "--plan", status=ANY)["checks"]
    proxies = {check["service"]: check.get("proxy") for check in checks if check["kind"] == "site"}
    assert proxies == {"shop-web": None, "blog-web": "fake-traefik"}
    assert {site["service"] for site in bed.json("proxy", "status", status=2)["sites"]} == {"blog-web"}


def test_a_tenants_job_that_fails_on_one_machine_does_not_degrade_the_cluster(bed):
    def named():
        bed.cli("job", "run", "picky", user="mallory", status=ANY)
        status = bed.get("status")
        return [key for key in ("alarms", "warnings") if any(a["code"] == "WORK_FAILS" for a in status.get(key, []))]

    preferred = bed.get("agents")["agents"][0]["hostname"]  # Of two empty machines, a job takes the older one.
    script = f"case $PWD in {bed.where / preferred}/*) exit 1;; esac"
    job = {"command": script, "user": "nobody", "x-role": "red", "x-schedule": {"cron": "0 3 29 2 *"}}
    bed.api("PUT", "services/picky", job, user="mallory", status=200)
    assert until("the machine is named", named) == ["warnings"]


READS = """status;doctor;doctor --survives;ps;ps odd-web;why odd-web;why odd-idle;inspect odd-web;history odd-web
stack ls;stack show odd;stack history odd;task ls --all;task show odd-web.1.1;framework ls;role ls
role show ROLE;volume ls;volume show odd_data;volume history;secret ls;batch ls;batch show 1;why 1;job ls
events;incidents;audit;backup status;log ls;state show;role show ROLE/none;drill machine a1 --plan
agent ls;agent drain a1;agent drain a2"""


def test_a_tenants_text_stays_text_in_an_administrators_terminal(bed):
    role, text = "red/\x9b2J", ESCAPES.strip()
    web = SERVER | {"command": ["sh", "-c", f"echo '{text}'; exec httpd -f"], "volumes": ["data:/data"]}
    web |= {"labels": {"note": text, "traefik.http.routers.odd.rule": text}, "secrets": ["key"]}
    idle = CONTAINER | {"deploy": {"placement": {"constraints": ["node.hostname == \x9b2J"]}}}
    (bed.stack_file("odd").parent / "key").write_text("key")
    stack = {"services": {"web": web, "idle": idle}, "volumes": {"data": {}}, "secrets": {"key": {"file": "key"}}}
    bed.up("odd", stack, "-d", "--role", role, "--message", "\x9b2J")
    failing = "--role", role, "--user", "nobody", "--name", "\x9b2J", f"echo '{text}'; exit 1"
    bed.cli("batch", "run", *failing, user="mallory", status=ANY)
    until("the tenant's copy", lambda: bed.copies("odd-web"))
    outputs = {line: bed.text(*line.replace("ROLE", role).split(), status=ANY) for line in re.split("[;\n]", READS)}
    assert not [line for line, output in outputs.items() if "no such" in output]
    assert not {line: output for line, output in outputs.items() if CONTROL.search(output)}


# ---- restore tests ----


def report(bed, user, role, stack, error="", status=200):
    result = {"role": role, "stack": stack, "duration_ms": 1} | ({"error": error} if error else {})
    return bed.api("POST", "backups/tests", result, user=user, status=status)


def last_test(bed, user):
    test = bed.get("backups/status", user).get("last_test", {})
    return test.get("stack"), test.get("error")


def test_a_result_requires_a_stack_that_the_caller_may_run(bed):
    deploy(bed, "admin", "vault", {"db": CONTAINER | {"volumes": ["data:/data"]}}, "red", volumes={"data": {}})
    report(bed, "mallory", "red", "none", status=404)
    report(bed, "mallory", "red", "vault" + ESCAPES, status=400)
    report(bed, "mallory", "red/" + ESCAPES, "vault", status=400)
    report(bed, "mallory", "red", "vault", status=403)
    report(bed, "carol", "red", "vault", "broken")


def test_a_tenant_cannot_report_a_pass_without_a_test(bed):
    deploy(bed, "mallory", "mine", {"db": IDLE})
    report(bed, "mallory", "red", "mine", "broken")
    report(bed, "mallory", "red", "mine", status=409)
    lease = {"protections": [{"volume": "", "enabled": False, "lease_ms": 3000}]}
    bed.api("POST", "volume-protections?role=red&source=backup-test-0123abcd", lease, user="mallory", status=200)
    report(bed, "mallory", "red", "mine", status=409)
    assert last_test(bed, "mallory") == ("mine", "broken")


def test_an_error_text_stays_text(bed):
    deploy(bed, "mallory", "mine", {"db": IDLE})
    report(bed, "mallory", "red", "mine", f"broken{ESCAPES}\nhealth")
    output = bed.text("status", status=ANY)
    assert "broken?[2J?2J???health" in output and not CONTROL.search(output)


@pytest.mark.parametrize("level", [5, 6])
def test_a_tenant_cannot_clear_another_roles_failure(bed, level):
    bed.raise_level(level)
    deploy(bed, "bob", "shop", {"db": IDLE})
    deploy(bed, "mallory", "mine", {"db": IDLE})
    report(bed, "admin", "red", "mine")
    report(bed, "bob", "blue", "shop", "db is unhealthy")
    report(bed, "mallory", "red", "mine", "mine too")
    assert len(warnings(bed, "BACKUP_TEST_FAILED")) == (2 if level == 6 else 1)
    if level == 6:
        report(bed, "admin", "red", "mine")
    assert last_test(bed, "bob") == last_test(bed, "admin") == ("shop", "db is unhealthy")
    [warning] = warnings(bed, "BACKUP_TEST_FAILED")
    assert warning["next"].endswith("its user reported: db is unhealthy")
    assert b"\nconclave_backup_test_failed 1" in bed.api("GET", "/metrics/services").body
    report(bed, "admin", "blue", "shop")
    assert not warnings(bed, "BACKUP_TEST_FAILED")


def test_a_tenants_own_test_is_recorded(bed):
    db = SERVER | {"volumes": ["rows:/data"], "network_mode": "none"}
    migrate = db | {"command": "touch /data/schema", "restart": "no"}
    services = {"db": db | {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}}
    bed.up("real", {"services": services | {"migrate": migrate}, "volumes": {"rows": {}}}, "--role", "blue/real")
    bed.user("tester", "run blue/real as root")
    bed.cli("backup", "run")
    bed.cli("backup", "test", "real", user="tester")
    assert last_test(bed, "tester") == ("real", None)
    report(bed, "tester", "blue/real", "real", status=409)
    bed.down("real", "--role", "blue/real")
    bed.cli("volume", "rm", "--purge", "real_rows", "--role", "blue/real")


def test_each_stack_keeps_its_own_result_until_backups_are_disabled(bed):
    deploy(bed, "bob", "shop", {"db": IDLE})
    deploy(bed, "mallory", "mine", {"db": IDLE})
    report(bed, "mallory", "red", "mine", "broken")
    report(bed, "admin", "blue", "shop")
    assert (last_test(bed, "bob"), last_test(bed, "mallory")) == (("shop", None), ("mine", "broken"))
    bed.down("mine", "--role", "red", user="mallory")
    until("the warning ends with its stack", lambda: not warnings(bed, "BACKUP_TEST_FAILED"))
    bed.cli("backup", "disable", "--yes")
    assert b"\nconclave_backup_test_failed " not in bed.api("GET", "/metrics/services").body


# ---- recorded authors, from feature level 6 ----


def test_a_volume_that_a_former_tenant_may_have_left_is_not_adopted(bed):
    writer = {"image": CONTAINER["image"], "volumes": ["certificates:/acme"]}
    deploy(bed, "erin", "other", {"writer": writer}, volumes={"certificates": {"name": CERTIFICATES}})
    until("the volume", lambda: certificates(bed))
    bed.down("other", "--role", "*", user="erin")
    for name in "dave", "erin":
        bed.cli("user", "revoke", name, "run *")
    assert "may come from a former user" in proxy_up(bed, status=1)
    purge_certificates(bed)
    for name in "dave", "erin":
        bed.cli("user", "grant", name, USERS[name])


class BeforeFirstChange(Proxy):
    """Calls `meanwhile` before it passes on a client's first change."""

    def __init__(self, bed, meanwhile):
        self.upstream, self.pending = bed.leader(), [meanwhile]
        flags, context = bed.cluster.certificates.master(1), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(flags[flags.index("--tls-cert") + 1], flags[flags.index("--tls-key") + 1])
        super().__init__(context)

    def leader(self):
        return Endpoint(self.upstream, self.upstream.context)

    def change(self, method, target, body, headers):
        if self.pending:
            self.pending.pop()()
        return request(self.leader(), method, target, body, headers)


def test_a_secret_that_changes_during_proxy_up_is_not_adopted(bed, drained):
    bed.cli("secret", "set", "proxy-token", stdin=bed.tokens["viewer"])
    with BeforeFirstChange(bed, lambda: bed.cli("secret", "set", "proxy-token", stdin="mine", user="dave")) as proxy:
        assert "'dave'" in proxy_up(bed, status=1, CONCLAVE_MASTERS=proxy.address)
        proxy.shutdown()
    assert not bed.get("services")["services"]


def test_authors_outlast_the_audit_log_and_their_users(bed):
    bed.user("leaver", "admin")
    bed.user("squatter", "run * in images")
    push(bed, "squatter", "traefik:4")
    proxy_up(bed, "--image", CONTAINER["image"], user="leaver")
    until("the volume", lambda: certificates(bed))
    remove_proxy(bed)
    assert_tenant_cannot_change_certificates(bed)
    for name in "leaver", "squatter":
        bed.cli("user", "rm", name)
    leader = bed.leader()
    for number in range(AUDIT_ENTRIES):
        body = json.dumps({"text": str(number)}).encode()
        assert request(leader, "PUT", "/conclave/v1/secrets/noise", body)[0] == 200
    assert {entry["action"] for entry in bed.get("audit")["entries"]} == {"secret_set"}
    refused(bed, "squatter", "--image", "images.conclave/traefik:4")
    proxy_up(bed, "--image", CONTAINER["image"])
    remove_proxy(bed)
    purge_certificates(bed)


def test_the_proxys_volume_stays_protected_in_the_trash(bed):
    proxy_up(bed, "--image", CONTAINER["image"])
    until("the volume", lambda: (certificates(bed) or {}).get("state") == "kept")
    remove_proxy(bed)
    bed.cli("volume", "rm", CERTIFICATES)
    until("the trash", lambda: not certificates(bed))
    assert "serves all roles" in bed.text("volume", "rm", "--purge", CERTIFICATES, user="erin", status=1)
    mount_certificates(bed, "erin", status=403)
    bed.cli("volume", "restore", CERTIFICATES)
    proxy_up(bed, "--image", CONTAINER["image"])
