# SPDX-License-Identifier: Apache-2.0
"""`conclave site`, and what ps, why, the metrics, the events and the log show of sites. The proxy has no copies, so the
leader resolves no name and orders no certificate."""

import base64
import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import request, wait_until
from secured import SecuredCluster
from site_fixtures import PATIENCE, PREFIX, certificate_make, proxy_put, site_put

HOOK = "#!/bin/sh\n# the-token-of-the-dns-provider\nexit 0\n"


class Sites:
    """The users red and blue may run in the roles of their names."""

    def __init__(self, cluster: SecuredCluster):
        self.cluster, self.host = cluster, cluster.masters[0].host
        self.tokens = {role: cluster.user(role, f"run {role} as root") for role in ("red", "blue")}
        self.tokens |= {"admin": cluster.admin, "viewer": cluster.user("viewer", "view")}

    def run(self, user: str, *words: object, status: int = 0, stdin: str = "") -> str:
        done = self.cluster.cli(self.tokens[user], *map(str, words), status=status, stdin=stdin)
        return done.stdout + done.stderr

    def json(self, user: str, *words: str):
        return json.loads(self.cluster.must(*words, "--json", secret=self.tokens[user]))

    def supply(self, user: str, name: str, files: tuple[Path, Path], *flags: str, status: int = 0) -> str:
        return self.run(user, "site", "set-cert", name, "--cert", files[0], "--key", files[1], *flags, status=status)

    def certificate(self, name: str) -> dict:
        return self.json("admin", "site", "show", name)["certificate"]

    def metrics(self) -> str:
        return request(self.host, "GET", "/metrics")[2].decode()


@pytest.fixture(scope="module")
def sites(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sites]:
    cluster = SecuredCluster(tmp_path_factory.mktemp("sites") / "cluster", masters=1, agents=0)
    try:
        cluster.start()
        cluster.ready(PATIENCE)
        started = Sites(cluster)
        assert "no proxy" in started.run("admin", "site", "ls")
        proxy_put(started.host)
        for role in ("red", "blue"):
            site_put(started.host, f"{role}-web", role, f"{role}.localhost")
        yield started
    finally:
        print(cluster.tails())
        cluster.stop()


def test_each_user_lists_the_sites_of_their_roles(sites: Sites) -> None:
    def names(user: str, *flags: str) -> set[str]:
        return {row["name"] for row in sites.json(user, "site", "ls", *flags)} & {"red.localhost", "blue.localhost"}

    assert names("viewer") == {"red.localhost", "blue.localhost"}
    assert names("red") == names("admin", "--role", "red") == {"red.localhost"}
    assert re.search(r"^red\.localhost +red ", sites.run("red", "site", "ls"), re.M)
    assert "not found" in sites.run("red", "site", "show", "blue.localhost", status=1)
    assert "https://red.localhost/ -> red-web" in sites.run("red", "site", "show", "HTTPS://Red.Localhost.:443/a?b=c")
    assert "invalid site name" in sites.run("red", "site", "show", "red localhost", status=64)


def test_a_certificate_is_supplied_and_removed(sites: Sites, tmp_path: Path) -> None:
    site_put(sites.host, "own-web", "red", "own.localhost")
    files = certificate_make(tmp_path, "own.localhost", days=30)
    assert "certificate stored, valid until" in sites.supply("red", "own.localhost", files)
    stored = sites.certificate("own.localhost")
    assert (stored["source"], stored["state"], stored["names"]) == ("supplied", "valid", ["own.localhost"])
    sample = re.search(r'certificate_expiry_timestamp_seconds\{site="own.localhost"\} (\S+)', sites.metrics())
    assert sample and float(sample[1]) == stored["expires_wall_ms"] / 1000
    assert "orders no certificate" in sites.run("red", "site", "renew", "own.localhost", status=1)

    chain, key = certificate_make(tmp_path, "own.localhost", days=60)
    combined = "\ufeffBag Attributes\r\n" + (key.read_text().strip() + chain.read_text()).replace("\n", "\r\n  ")
    sites.run("red", "site", "set-cert", "own.localhost", stdin=combined)
    assert sites.certificate("own.localhost")["expires_wall_ms"] > stored["expires_wall_ms"]

    for _ in range(2):
        assert "rm-cert --now 'own.localhost'" in sites.run("red", "site", "rm-cert", "own.localhost")
        assert [sites.certificate("own.localhost")[key] for key in ("source", "state")] == ["removed", "valid"]
    assert sites.run("red", "site", "rm-cert", "--now", "own.localhost") == "own.localhost: certificate removed\n"
    assert sites.certificate("own.localhost")["state"] == "missing"
    assert "has no supplied" in sites.run("red", "site", "rm-cert", "own.localhost", status=1)
    events = sites.run("admin", "events", "-n", "100")
    assert "A certificate was supplied for own.localhost" in events and "for own.localhost was removed" in events
    assert "own.localhost" not in sites.run("blue", "events", "-n", "100")


def test_unusable_files_are_explained(sites: Sites, tmp_path: Path) -> None:
    chain, key = certificate_make(tmp_path, "red.localhost")
    other = certificate_make(tmp_path, "other.localhost")
    der, locked, cut = tmp_path / "der", tmp_path / "locked", tmp_path / "cut"
    subprocess.run(["openssl", "x509", "-in", chain, "-outform", "der", "-out", der], check=True)
    subprocess.run(["openssl", "pkey", "-in", key, "-aes256", "-passout", "pass:word", "-out", locked], check=True)
    cut.write_text(chain.read_text()[:300])
    for files, cause in [
        ((key, chain), "contains no certificate"),
        ((der, key), "not a PEM file"),
        ((chain, locked), "has a passphrase"),
        ((cut, key), "is truncated"),
        ((chain, other[1]), "does not belong to the first certificate"),
        (other, "not valid for red.localhost"),
        (certificate_make(tmp_path, "red.localhost", usage="clientAuth"), "allows serverAuth"),
    ]:
        done = sites.cluster.cli(sites.tokens["red"], "site", "set-cert", "red.localhost", "--cert", str(files[0]),
                                 "--key", str(files[1]))
        assert done.returncode != 0 and cause in done.stderr
    assert "--key" in sites.run("red", "site", "set-cert", "red.localhost", "--cert", chain, status=1)
    assert sites.certificate("red.localhost")["state"] == "missing"


def test_a_role_gets_certificates_only_for_its_own_names(sites: Sites, tmp_path: Path) -> None:
    def refusal(name: str, *names: str, flags: tuple[str, ...] = ()) -> str:
        return sites.supply("red", name, certificate_make(tmp_path, *names), *flags, status=1)

    assert "belongs to another role" in refusal("blue.localhost", "blue.localhost")
    assert "also valid for blue.localhost" in refusal("red.localhost", "red.localhost", "blue.localhost")
    assert "only an administrator" in refusal("red.localhost", "red.localhost", "*.localhost")
    assert "admin permission" in refusal("*.red.localhost", "*.red.localhost", flags=("--role", "red"))
    assert "run blue" in refusal("new.localhost", "new.localhost", flags=("--role", "blue"))
    assert "admin permission" in sites.run("red", "site", "set-cert", "*.red.localhost", "--dns-hook", "-", "-d",
                                           stdin=HOOK, status=1)
    sites.supply("viewer", "red.localhost", certificate_make(tmp_path, "red.localhost"), status=1)
    for verb in ("rm-cert", "renew"):
        assert "belongs to another role" in sites.run("red", "site", verb, "blue.localhost", status=1)
    assert {sites.certificate(f"{role}.localhost")["state"] for role in ("red", "blue")} == {"missing"}

    site_put(sites.host, "kept-web", "red", "kept.localhost")
    files = certificate_make(tmp_path, "kept.localhost")
    sites.supply("admin", "kept.localhost", files)
    assert "Only an administrator" in sites.supply("red", "kept.localhost", files, status=1)
    assert "Only an administrator" in sites.run("red", "site", "rm-cert", "kept.localhost", status=1)


def test_an_order_that_has_not_finished_is_no_success(sites: Sites) -> None:
    hook = "site", "set-cert", "*.wild.invalid", "--dns-hook", "-"
    said = sites.run("admin", *hook, "--wait", "300ms", stdin=HOOK, status=1)
    assert "DNS hook stored" in said and "waiting for a healthy copy of the proxy" in said
    sites.run("admin", *hook, "--detach", stdin=HOOK)
    assert "timed out" in sites.run("admin", "site", "renew", "*.wild.invalid", "--wait", "300ms", status=1)
    assert "order requested" in sites.run("admin", "site", "renew", "*.wild.invalid", "--detach")
    assert "wildcard name" in sites.run("admin", "site", "set-cert", "wild.invalid", "--dns-hook", "-", status=64)
    assert "begins with #!" in sites.run("admin", *hook, stdin="exit 0\n", status=64)


def test_no_output_has_a_key_a_hook_or_a_chain(sites: Sites, tmp_path: Path) -> None:
    chain, key = certificate_make(tmp_path, "quiet.localhost")
    said = sites.supply("red", "quiet.localhost", (chain, key), "--role", "red", "--json")
    said += sites.run("admin", "site", "set-cert", "*.quiet.invalid", "--dns-hook", "-", "-d", stdin=HOOK)
    rows = sites.json("admin", "log", "ls", "--type", "certificate_set")
    assert len(rows) >= 2
    lines = ["site ls", "site show quiet.localhost", "events -n 100", "audit", "state show", "log ls"]
    lines += ["state show certificate", "state diff 1 now", *(f"log show {row['position']}" for row in rows[-2:])]
    for line in lines:
        said += sites.run("admin", *line.split()) + sites.run("admin", *line.split(), "--json")
    said += sites.run("admin", "log", "grep", "quiet", "--json")
    said += request(sites.host, "GET", f"{PREFIX}/acme")[2].decode() + sites.metrics() + sites.cluster.tails()
    for private in (key.read_text().splitlines()[2], chain.read_text().splitlines()[2], HOOK.splitlines()[1]):
        assert private not in said
    assert '"name":"quiet.localhost"' in said and '"dns_hook"' in said
    assert base64.b64encode(HOOK.encode()).decode() not in said
    for sealed in re.findall(r'"sealed(?:_hook)?": *"([^"]+)"', said):
        assert re.fullmatch(r"\(hidden\)|\d+ bytes, crc32c \w+", sealed)


def test_ps_and_why_show_the_problem_of_a_site(sites: Sites, tmp_path: Path) -> None:
    site_put(sites.host, "typo-web", "blue", "typo.localhost", entry_point="websecur")
    sites.supply("blue", "typo.localhost", certificate_make(tmp_path, "typo.localhost"))
    problem = sites.json("blue", "site", "show", "typo.localhost")["problem"]
    assert problem["code"] == "SITE_NO_ROUTE"
    for line in ("site ls", "site show typo.localhost", "ps", "ps typo-web", "ps -p typo", "why typo-web"):
        said = sites.run("blue", *line.split())
        assert problem["text"] in said and problem["next"] in said, line
    [row] = sites.json("blue", "ps", "typo-web")["services"]
    assert [one["site"] for one in row["site_problems"]] == ["typo.localhost"] and not row["trouble"]
    assert "typo" not in sites.run("blue", "ps", "blue-web") + sites.run("red", "ps")
    assert 'conclave_site_problem{site="typo.localhost",code="SITE_NO_ROUTE"} 1' in sites.metrics()

    site_put(sites.host, "typo-web", "blue", "typo.localhost")
    wait_until("the problem to end", PATIENCE, lambda: "typo.localhost" not in sites.run("blue", "ps", "typo-web"))
    assert 'conclave_site_problem{site="typo.localhost"' not in sites.metrics()
