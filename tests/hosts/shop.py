# SPDX-License-Identifier: Apache-2.0
"""examples/shop on two hosts that the README's lines have joined: stacks with Debian's kernel, TLS and users."""
import concurrent.futures
import hmac
import json
import subprocess

import pytest
from example_files import shop_without_failover
from install import type_readme
from operating_manual import Readme
from rig.cache import TOP
from rig.guest import Guest
from rig.system import shop_images

IMAGES = "/srv/shop"
SECRETS = {"db_password": "planted-password", "receipt_key": "planted-key"}


@pytest.fixture
def guests(new_guest, package, pytestconfig, tmp_path) -> list:
    """Each has the images on a drive of their own, which tasks may use."""
    drive = tmp_path / "images"
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", shop_images(), drive, "256M"], check=True)
    made = {number: new_guest(f"host{number}", f"10.0.0.{number}", tap=True, drive=drive) for number in "12"}

    def boot(guest: Guest) -> None:
        guest.boot()
        guest.put("conclave.deb", package)
        guest.run(f"mkdir {IMAGES} && mount -o ro /dev/vdb {IMAGES}")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(boot, made.values()))
    type_readme([line for line in Readme().on_hosts if line[0] in made], made)
    for guest in made.values():
        if program := pytestconfig.getoption("program"):
            guest.program_replace(program)
        guest.run(f"sed -i '/^.agent.$/a host-paths = {IMAGES}' /etc/conclave/conclave.conf")
        guest.run("systemctl restart conclave-agent", timeout=600)
    for name in "host1", "host2":
        made["1"].until(f"conclave run --host {name} true", timeout=600)
    return list(made.values())


def order(guest: Guest, url: str) -> int:
    answer = json.loads(guest.out(f"curl -sSfk --max-time 300 -d item=tea {url}/orders", timeout=400))
    key, number = SECRETS["receipt_key"].encode(), answer["order"]
    assert answer["receipt"] == hmac.new(key, str(number).encode(), "sha256").hexdigest()[:12]
    return number


def test_the_shop_takes_orders_at_each_host(guests):
    first, second = guests

    def copies(service: str) -> list:
        return [copy for copy in first.json(f"conclave ps shop-{service} -o json")["copies"] if copy["ready"]]

    def inside(service: str, line: str, status: int = 0) -> str:
        return first.out(f'conclave task exec {copies(service)[0]["task"]} -- sh -c "{line}"', status=status)

    first.run("mkdir -p shop/secrets")
    first.put("shop/compose.yaml", shop_without_failover())
    first.put("shop/nginx.conf", TOP / "examples/shop/nginx.conf")
    for name, value in SECRETS.items():
        first.put(f"shop/secrets/{name}", value)
    first.put("shop/.env", f"IMAGES=oci:{IMAGES}\n")
    first.run("cd shop && conclave up", timeout=3600)

    assert {copy["host"] for copy in copies("web")} == {"host1", "host2"}
    numbers = [
        order(guest, f"{scheme}://{other.address}")
        for guest in guests
        for other in guests
        for scheme in ("http", "https")
    ]
    first.until(f"curl -sf {second.address} | grep '<td>{numbers[-1]}<td>.*shipped'", timeout=600)
    database = copies("db")[0]["network_address"]
    inside("web", f"nc -w 60 {database} 5432 -e true")
    inside("proxy", f"nc -w 60 {database} 5432 -e true", status=1)
    first.run(f"curl -s --max-time 60 {second.address}:5432", status=7)
    assert inside("web", "stat -fc %T /run/secrets/receipt_key") == "tmpfs"

    rows = inside("db", "PGPASSWORD=\\$(cat /run/secrets/db_password) psql -U shop -Atc 'select id from orders'")
    assert sorted(map(int, rows.split())) == numbers

    first.run("conclave down -p shop --wait 10m", timeout=900)
    for guest in guests:
        guest.until("! { nft list tables; ip -o link; } | grep -E 'cnv|table ip conclave'", timeout=600)
