# SPDX-License-Identifier: Apache-2.0
"""A stack whose only Conclave key is x-failover runs behind examples/proxy and examples/floating-ip, and its registry
is stopped. Each of three hosts loses power in turn. A client that knows one address must get the site again without
any command, and no acknowledged order may be missing."""

import contextlib
import http.client
import itertools
import json
import shutil
import socket
import threading
import time

import floating_ip
import pytest
from https_site import WAIT, WRITTEN_BACK_S, guests, laptop, mirror, pebble  # noqa: F401
from images import Registry, tool
from pebble import Pebble
from replicated import PATIENCE_S, PAUSE_S, ready_copies
from rig.cache import TOP
from rig.guest import Guest
from rig.system import shop_images

SITE, ADDRESS = "store.example.com", "10.0.0.100"
SERVICES = "proxy-traefik", "store-web", "store-worker", "store-db", "store-queue"
VOLUMES = 3  # the certificates, the database, and the VOLUME of Redis


@pytest.fixture
def registry(mirror, pebble, tmp_path) -> Registry:  # noqa: F811
    """Adds the remaining images to the mirror of the public registry."""
    pebble.names_point({SITE: ADDRESS})
    layout = tmp_path / "shop-images"
    shutil.copytree(shop_images(), layout)
    tool("umoci", "config", "--image", f"{layout}:redis", "--config.volume=/data")
    for tag, name in ("redis", "library/redis:7"), ("app-1", "acme/shop"):
        target = f"docker://{mirror.address}/{name}"
        tool("skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{layout}:{tag}", target)
    mirror.push("floating-ip", *floating_ip.image_entries(), config=floating_ip.SETTINGS)
    target = f"docker://{mirror.address}/acme/floating-ip"
    tool("skopeo", "copy", "-q", "--dest-tls-verify=false", f"oci:{mirror.layout}:floating-ip", target)
    return mirror


class Customers(threading.Thread):
    """Places orders at the floating address. An order that hangs does not delay the next one."""

    def __init__(self, acme: Pebble):
        super().__init__(daemon=True)
        self.acknowledged: dict[str, float] = {}  # maps "NUMBER|CUSTOMER" to the time at which the order was sent
        self.serials: set[str] = set()
        self.paused = False
        self._acme, self._over = acme, threading.Event()

    def _order(self, customer: str) -> None:
        sent = time.monotonic()
        with contextlib.suppress(OSError, http.client.HTTPException):
            socket.create_connection((ADDRESS, 443), PAUSE_S).close()
            serial, body = self._acme.post(ADDRESS, SITE, "/orders", f"item=tea&customer={customer}")
            self.acknowledged[f"{json.loads(body)['order']}|{customer}"] = sent
            self.serials.add(serial)

    def run(self) -> None:
        for number in itertools.count():
            if self._over.wait(PAUSE_S):
                return
            if not self.paused:
                threading.Thread(target=self._order, args=(f"c{number}",), daemon=True).start()

    def await_order(self, watcher: Guest) -> None:
        """Waits for the acknowledgment of an order that was sent after this call."""
        now = time.monotonic()
        watcher.wait_for(lambda: max(self.acknowledged.copy().values(), default=0) > now, "an order", PATIENCE_S)

    def stop(self) -> None:
        self._over.set()


def report(text: str) -> None:
    print(time.strftime("%H:%M:%S"), text, flush=True)


def await_protected(guest: Guest) -> None:
    """Waits until every secondary is current, and the cluster predicts that each service survives any host."""

    def is_protected() -> bool:
        guest.sleep(PAUSE_S)
        volumes = json.loads(guest.out("conclave volume ls -o json", status=None) or "{}").get("volumes", [])
        if [one.get("replication", {}).get("state") for one in volumes] != ["current"] * VOLUMES:
            return False
        machines = json.loads(guest.out("conclave doctor --survives -o json", status=None) or "{}").get("machines", [])
        outages = [one for machine in machines for one in machine.get("outages", [])]
        return len(machines) == 3 and all("ms" in one for one in outages if one.get("service") in SERVICES)

    guest.wait_for(lambda: len(ready_copies(guest, "floating-ip-keepalived")) == 3, "keepalived runs", PATIENCE_S)
    guest.wait_for(lambda: all(ready_copies(guest, name) for name in SERVICES), "every service is ready", PATIENCE_S)
    guest.wait_for(is_protected, "the stacks survive any host", PATIENCE_S)


def inside(guest: Guest, service: str, line: str) -> str:
    task = guest.wait_for(lambda: ready_copies(guest, service), f"a copy of {service}", PATIENCE_S)[0]["task"]
    return guest.out(f'conclave task exec {task} -- sh -c "{line}"', timeout=600)


def lose_power(victim: Guest, watcher: Guest, customers: Customers) -> set:
    """Returns what the host had: services, and perhaps the address."""
    had = {name for name in SERVICES if victim.name in (one["host"] for one in ready_copies(watcher, name))}
    had |= {"address"} if victim.out(f"ip address show to {ADDRESS}") else set()
    customers.await_order(watcher)
    victim.cut_power()
    began, really_began = watcher.uptime(), time.monotonic()
    customers.await_order(watcher)
    report(
        f"{victim.name} had {sorted(had)}; an order succeeds after {watcher.uptime() - began:.0f} s on a guest's clock"
        f" and {time.monotonic() - really_began:.0f} s in real time"
    )

    def runs_elsewhere(name: str) -> bool:
        return any(one["host"] != victim.name for one in ready_copies(watcher, name))

    watcher.wait_for(lambda: all(map(runs_elsewhere, SERVICES)), "every service runs on another host", PATIENCE_S)
    return had


def test_the_site_returns_at_one_address_after_each_power_cut(registry, guests, laptop, pebble, tmp_path):  # noqa: F811
    first, home = guests[0], tmp_path / "home"
    (home / "floating-ip.yaml").write_text(floating_ip.compose_file("acme/floating-ip"))
    shutil.copy(TOP / "tests/hosts/programs/failover.yaml", home / "compose.yaml")
    report("the hosts have joined")
    laptop(f"FLOATING_IP={ADDRESS} conclave up {WAIT} floating-ip.yaml")
    laptop("conclave user add proxy view | conclave secret set proxy-token")
    laptop(f"conclave up {WAIT} examples/proxy/compose.yaml")
    assert f"at https://{SITE}/" in laptop(f"conclave up {WAIT}")
    customers = Customers(pebble)
    customers.start()
    customers.await_order(first)
    report("the site takes orders")
    assert inside(first, "store-queue", "redis-cli set marker kept") == "OK"
    first.sleep(WRITTEN_BACK_S)
    await_protected(first)
    registry.stop()

    lost = set()
    for victim in guests:
        watcher = next(guest for guest in guests if guest is not victim)
        lost |= lose_power(victim, watcher, customers)
        acknowledged = set(customers.acknowledged.copy())
        query = "PGPASSWORD=\\$(cat /run/secrets/db_password) psql -U shop -Atc 'select id, customer from orders'"
        assert acknowledged - set(inside(watcher, "store-db", query).split()) == set()
        assert inside(watcher, "store-queue", "redis-cli get marker") == "kept"
        report(f"the database has all {len(acknowledged)} acknowledged orders")
        if victim is not guests[-1]:
            customers.paused = True  # A resync slows the emulated hosts so much that orders would pile up for good.
            victim.boot()
            await_protected(watcher)
            customers.paused = False
    customers.stop()
    assert lost == {*SERVICES, "address"}
    assert (len(customers.serials), pebble.issued()) == (1, 1)
