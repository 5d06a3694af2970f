# SPDX-License-Identifier: Apache-2.0
"""A site with PostgreSQL goes from a laptop to HTTPS on three hosts that the README's lines have joined. Then each host
loses its power in turn. The tests' own network namespace is the laptop, and also has what the internet would have: a
mirror of the public registry, an ACME server, and the webhook's receiver.

The site is a script, because an emulated guest needs 20 minutes just to unpack the Wagtail of
tests/containers/wagtail_site.py."""
import concurrent.futures
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import threading

import pytest
import traefik_program
from buildah_store import builder_set_up
from images import Registry, entry, tool
from install import type_readme
from operating_manual import Readme
from pebble import Pebble
from replicated import PATIENCE_S, PAUSE_S, ready_copies
from rig.cache import TOP
from rig.guest import Guest
from rig.system import shop_images

SITE = "visits.example.com"
PROJECT = TOP / "tests/hosts/programs/visits"
MIRROR = '[[registry]]\nlocation = "docker.io"\n[[registry.mirror]]\nlocation = "{}"\ninsecure = true\n'
WRITTEN_BACK_S = 40     # Traefik does not sync its certificates, so they are safe only after the kernel's half minute.
# The laptop has the real clock. On a busy machine, the 10 minutes that `up` waits by default are 2 on a guest's clock.
WAIT = "--wait 1h"


@pytest.fixture
def pebble(network, tmp_path):
    with Pebble(tmp_path, network) as made:
        made.names_point({SITE: "10.0.0.1"})
        yield made


@pytest.fixture
def mirror(network, pebble, tmp_path):
    """The image of Traefik has Pebble's address and certificate, so examples/proxy needs no change."""
    registry = Registry(tmp_path / "registry", f"{network}:5000")
    tool("strip", "-o", tmp_path / "traefik", traefik_program.program())
    files = {path: path for path in re.findall(r"(/\S+) \(0x", tool("ldd", "/bin/sh"))}
    files |= {"/bin/traefik": tmp_path / "traefik", "/acme.pem": pebble.certificate}
    entries = [entry(name[1:], pathlib.Path(source).read_bytes()) for name, source in files.items()]
    server = f"env=TRAEFIK_CERTIFICATESRESOLVERS_LE_ACME_CASERVER={pebble.directory}"
    registry.push("traefik", *entries, config=(server, "env=LEGO_CA_CERTIFICATES=/acme.pem"))
    for source, name in (f"{registry.layout}:traefik", "traefik:v3.8"), (f"{shop_images()}:postgres", "postgres:15"):
        target = f"docker://{registry.address}/library/{name}"
        tool("skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{source}", target)
    yield registry
    registry.stop()


class Webhook(http.server.ThreadingHTTPServer):
    """It speaks HTTPS with Pebble's own certificate."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.server.messages[int(message["id"])] = message
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    def __init__(self, pebble: Pebble):
        super().__init__((pebble.address, 8443), self.Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pebble.certificate, pebble.key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url, self.messages = f"https://{pebble.address}:8443/", {}

    def last_event(self, kind: str, name: str = "") -> str | None:
        told = [one for _, one in sorted(self.messages.copy().items()) if one["kind"] == kind]
        return next((one["event"] for one in reversed(told) if name in ("", one.get("name"))), None)


@pytest.fixture
def webhook(pebble):
    with Webhook(pebble) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()
        print(*(one["message"] for _, one in sorted(server.messages.items())), sep="\n")


@pytest.fixture
def guests(new_guest, package, mirror, pebble) -> list:
    made = {number: new_guest(f"host{number}", f"10.0.0.{number}", tap=True) for number in "123"}

    def boot(guest: Guest) -> None:
        guest.boot()
        guest.put("conclave.deb", package)
        guest.put("/etc/containers/registries.conf.d/mirror.conf", MIRROR.format(mirror.address))
        guest.put("/etc/ssl/certs/ca-certificates.crt", pebble.certificate)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(boot, made.values()))
    type_readme([line for line in Readme().on_hosts if "apt-get" in line[1] or "init" in line[1]], made)
    for guest in made.values():
        made["1"].until(f"conclave run --host {guest.name} true", timeout=PATIENCE_S)
    return list(made.values())


@pytest.fixture
def laptop(guests, tmp_path):
    """Gives a function that types a line. Its user has logged in as docs/INSTALL.md says, and has the project."""
    builder_set_up(tmp_path, "overlay")
    (tmp_path / "bin/conclave").symlink_to(os.environ["CONCLAVE_BIN"])
    home = tmp_path / "home"
    home.mkdir()
    tool("skopeo", "copy", "-q", f"oci:{shop_images()}:postgres", "containers-storage:localhost/postgres")
    shutil.copytree(PROJECT, home / "visits")
    (home / "examples").symlink_to(TOP / "examples")
    (home / "password").write_text("of the database")
    (home / "ca.pem").write_text(guests[0].read("/etc/conclave/ca.pem"))
    variables = os.environ | {"HOME": str(home)}

    def type_line(line: str, given: str = "") -> str:
        done = subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=home, env=variables, input=given, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        print(f"$ {line}\n{done.stdout}")
        assert done.returncode == 0
        return done.stdout

    type_line("conclave login 10.0.0.1 --ca ca.pem", guests[0].out("conclave user add ada admin"))
    return type_line


class Site:
    def __init__(self, guests: list, pebble: Pebble, webhook: Webhook):
        self.guests, self.pebble, self.webhook = guests, pebble, webhook
        self.serials: set[str] = set()
        self.visits = 0

    def answers_at(self, guest: Guest) -> bool:
        """Each answer is the count of all rows, after the visit has added one. So a row that was lost shows."""
        try:
            serial, page = self.pebble.get(guest.address, SITE, "/cgi-bin/visit")
        except (OSError, http.client.HTTPException):
            return False
        assert int(page) > self.visits
        self.visits = int(page)
        self.serials.add(serial)
        return True

    def until(self, watcher: Guest, what: str, condition) -> None:
        deadline = watcher.uptime() + PATIENCE_S
        while not condition():
            assert watcher.uptime() < deadline, f"not within {PATIENCE_S} s: {what}"
            watcher.sleep(PAUSE_S)

    def await_whole(self) -> None:
        first = self.guests[0]

        def states() -> list:
            volumes = json.loads(first.out("conclave volume ls -o json", status=None) or "{}").get("volumes", [])
            return [one.get("replication", {}).get("state") for one in volumes]

        self.until(first, "both secondaries are current", lambda: states() == ["current"] * 2)
        self.until(first, "both copies are ready", lambda: len(ready_copies(first, "visits-web")) == 2)
        self.until(first, "the site answers at every host", lambda: all(map(self.answers_at, self.guests)))

    def lose_power(self, victim: Guest) -> set:
        """Returns the services of which the host had a copy."""
        others = [guest for guest in self.guests if guest is not victim]
        watcher = others[0]
        before = {name: ready_copies(watcher, name) for name in ("proxy-traefik", "visits-db", "visits-web")}
        hit = {name for name, copies in before.items() if victim.name in (one["host"] for one in copies)}

        def replaced(name: str) -> bool:
            return sum(one["host"] != victim.name for one in ready_copies(watcher, name)) == len(before[name])

        victim.cut_power()
        began = watcher.uptime()
        self.until(watcher, "the site answers at the other hosts", lambda: all(map(self.answers_at, others)))
        print(f"{victim.name} had {sorted(hit)}; the site answers after {watcher.uptime() - began:.0f} s")
        self.until(watcher, "its copies are replaced", lambda: all(map(replaced, hit)))
        print(f"{victim.name}: all copies are ready after {watcher.uptime() - began:.0f} s")
        self.until(watcher, "the loss is told", lambda: self.webhook.last_event("machine", victim.name) == "began")
        victim.boot()
        self.until(watcher, "its end is told", lambda: self.webhook.last_event("machine", victim.name) == "ended")
        return hit


def test_the_site_is_up_in_four_commands_and_outlives_each_host(guests, laptop, pebble, webhook):
    site, first = Site(guests, pebble, webhook), guests[0]
    laptop(f"conclave config set webhook_url {webhook.url}")
    site.until(first, "the webhook's first message", lambda: webhook.last_event("webhook") == "test")

    laptop("conclave user add proxy view | conclave secret set proxy-token")
    laptop(f"conclave up {WAIT} examples/proxy/compose.yaml")
    assert f"at https://{SITE}/" in laptop(f"conclave up {WAIT} visits/compose.yaml")
    site.await_whole()

    for guest in guests:
        guest.sleep(WRITTEN_BACK_S)
    hit = set()
    for victim in guests:
        hit |= site.lose_power(victim)
        site.await_whole()
    assert hit == {"proxy-traefik", "visits-db", "visits-web"}    # No registry has the image of the last.
    print(f"{site.visits} visits")
    assert (len(site.serials), pebble.issued()) == (1, 1)
