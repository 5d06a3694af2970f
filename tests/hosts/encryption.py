# SPDX-License-Identifier: Apache-2.0
"""The tunnel with the WireGuard of Debian's kernel, on three hosts that the README's lines have joined. The tests' own
network namespace is the fourth host. tests/containers/test_encryption.py has more cases, with wireguard-go."""
import concurrent.futures
import contextlib
import subprocess
import threading

import pytest
from example_files import shop_without_failover
from forgery import Stranger, capture, longest_pause, udp_packet
from install import type_readme
from operating_manual import Readme
from rig.cache import TOP
from rig.guest import Guest
from rig.system import NEIGHBOUR, shop_images
from shop import IMAGES, SECRETS

PAUSE_MAX_S = 10
SERVER_PORT, CLIENT_PORT = 7000, 7001
ECHO = """
networks: {default: {}}
x-end: &end {networks: [default], healthcheck: {disable: true}}
services:
  server:
    <<: *end
    command: python3 /srv/echo.py serve
    deploy: {placement: {constraints: [node.hostname == host2]}}
  client:
    <<: *end
    command: sh -c "exec python3 /srv/echo.py ask $$(getent hosts server | cut -d' ' -f1)"
    deploy: {placement: {constraints: [node.hostname == host3]}}
"""


@pytest.fixture
def joined(new_guest, package, tmp_path) -> tuple:
    """The guests, and what init and join have printed."""
    drive = tmp_path / "images"
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", shop_images(), drive, "256M"], check=True)
    made = {number: new_guest(f"host{number}", f"10.0.0.{number}", tap=True, drive=drive) for number in "123"}

    def boot(guest: Guest) -> None:
        guest.boot()
        guest.put("conclave.deb", package)
        guest.put("/srv/echo.py", TOP / "tests/hosts/programs/echo.py")
        guest.run(f"mkdir {IMAGES} && mount -o ro /dev/vdb {IMAGES}")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(boot, made.values()))
    printed = type_readme([line for line in Readme().on_hosts if "apt-get" in line[1] or "init" in line[1]], made)
    for guest in made.values():
        guest.run(f"sed -i '/^.agent.$/a host-paths = {IMAGES}' /etc/conclave/conclave.conf")
        guest.run("systemctl restart conclave-agent", timeout=600)
    for guest in made.values():
        made["1"].until(f"conclave run --host {guest.name} true", timeout=600)
    return list(made.values()), printed


def shop_up(guest: Guest) -> None:
    guest.run("mkdir -p shop/secrets")
    guest.put("shop/compose.yaml", shop_without_failover())
    guest.put("shop/nginx.conf", TOP / "examples/shop/nginx.conf")
    for name, value in SECRETS.items():
        guest.put(f"shop/secrets/{name}", value)
    guest.put("shop/.env", f"IMAGES=oci:{IMAGES}\n")
    guest.run("cd shop && conclave up", timeout=3600)


def order(guest: Guest) -> bool:
    words = f"curl -sf --noproxy * --max-time 120 -d item=tea&customer=known-customer {guest.address}/orders"
    return subprocess.run(words.split(), stdout=subprocess.DEVNULL, check=False).returncode == 0


@contextlib.contextmanager
def customers(guests: list):
    over = threading.Event()

    def run() -> None:
        while not over.is_set():
            for guest in guests:
                order(guest)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    yield
    over.set()
    thread.join()


def test_the_kernel_encrypts_the_shop(joined, tmp_path):
    guests, printed = joined
    first, second, third = guests
    assert printed.count("require UDP port 4789 ") == printed.count("Stack traffic is encrypted with WireGuard.") == 3

    def copy(service: str) -> dict:
        return first.json(f"conclave ps {service} -o json")["copies"][0]

    def output(service: str) -> list:
        return first.out(f"conclave task logs {copy(service)['task']}", timeout=600).split()

    def flow_goes_on() -> None:
        before = len(output("echo-client"))
        first.wait_for(lambda: len(output("echo-client")) > before + 20, "more answers", 600)

    def all_have(kind: str) -> None:
        for guest in guests:
            guest.until(f"ip -d link show cnv-tunnel up | grep -w {kind}", timeout=600)
        flow_goes_on()

    def orders_are_seen() -> bool:
        with capture(tmp_path / "capture", but=NEIGHBOUR) as frames:
            assert all(order(guest) for guest in guests * 2)
        assert len(frames) > 10_000
        return b"known-customer" in frames or b"item=tea" in frames

    def received_after_forging(text: str) -> list:
        client, server = (copy(f"echo-{end}")["network_address"] for end in ("client", "server"))
        ends = (client, CLIENT_PORT), (server, SERVER_PORT)
        stranger = Stranger()
        for _ in range(5):
            stranger.send_tunnelled(udp_packet(*ends, f"{text}-tunnelled".encode()), third.address, second.address)
            stranger.send_bare(udp_packet(*ends, f"{text}-bare".encode()), second.address)
        flow_goes_on()
        return [line for line in output("echo-server") if line.startswith(text)]

    @contextlib.contextmanager
    def traffic_goes_on(what: str):
        before = len(output("echo-client"))
        with customers(guests):
            yield
            flow_goes_on()
        pause = longest_pause([float(line) for line in output("echo-client")[before - 1 :]])
        print(f"{what}: the longest pause took {pause:.1f} s")
        assert pause <= PAUSE_MAX_S

    shop_up(first)
    first.put("echo.yaml", ECHO)
    first.run("conclave up -p echo -f echo.yaml", timeout=1200)
    all_have("wireguard")
    assert not orders_are_seen()

    first.run("conclave config set encryption off")
    all_have("vxlan")
    assert orders_are_seen()
    assert "clear-tunnelled" in received_after_forging("clear")

    with traffic_goes_on("encryption is turned on"):
        first.run("conclave config set encryption on")
        all_have("wireguard")
    with traffic_goes_on("the keys change"):
        first.run("conclave config set key_generation 1")
        for guest in guests:
            guest.until("journalctl -u conclave-agent | grep 'network_key_made.*generation=1'", timeout=600)
    with traffic_goes_on("an agent restarts"):
        second.run("systemctl restart conclave-agent", timeout=600)
    assert not orders_are_seen()
    assert received_after_forging("encrypted") == []
