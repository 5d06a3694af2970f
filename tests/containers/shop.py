#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""examples/shop on three hosts, under faults, while customers place orders at its public ports.

The parts share one cluster, and each can run alone. Each prints its figures."""

import argparse
import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import time

import pytest
from rig import WHERE, enter

from cluster import BINARY, TOP, Node, paths_below, request, wait_until
from images import tool
from operating_manual import Readme
from shop_deployments import DEPLOYMENTS, Pipeline
from shop_hosts import COUNTS, PATIENCE, Customers, PoweredHosts, Shop, ask, images

AGENT = 5051
WAIT = "--wait", f"{PATIENCE}s"


@pytest.fixture(scope="module")
def hosts():
    with PoweredHosts() as made:
        yield made


@pytest.fixture(scope="module")
def started(hosts):
    shop = Shop(hosts)
    print(shop.up())
    return shop


@pytest.fixture
def shop(hosts, started):
    """No part may lose an order."""
    hosts.whole()
    started.steady()
    yield started
    assert started.missing() == []


@contextlib.contextmanager
def no_order_fails(shop: Shop, what: str):
    with Customers(shop, shop.hosts.agents) as customers:
        yield customers
    slowest = max(order.took for order in customers.orders)
    print(
        f"\n{what}: {len(customers.failed)} of {len(customers.orders)} orders failed; the slowest took {slowest:.1f} s"
    )
    assert customers.failed == []


def changed(before: dict, after: dict) -> set:
    """The services that have only new copies. The others must have the same as before."""
    assert all(before[name] == after[name] or not set(before[name]) & set(after[name]) for name in COUNTS)
    return {name for name in COUNTS if before[name] != after[name]}


def volumes(hosts: PoweredHosts) -> list:
    return json.loads(hosts.cli("volume", "ls", "-o", "json").stdout)["volumes"]


def machine_without_a_volume(shop: Shop) -> Node:
    """It gets a proxy and a copy of web first, if it lacks one."""
    hosts = shop.hosts
    homes = {volume["machine"] for volume in volumes(hosts)}
    machine = next(agent for agent in hosts.agents if agent.name not in homes)
    if machine not in shop.machines("proxy"):
        other = shop.machines("proxy").pop()
        hosts.cli("agent", "drain", other.name)
        wait_until("a proxy has moved", PATIENCE, lambda: other not in shop.machines("proxy"), 1)
        hosts.cli("agent", "undrain", other.name)
        shop.steady()
    if machine not in shop.machines("web"):
        hosts.cli("rebalance", *WAIT, "shop-web")
        shop.steady()
    assert machine in shop.machines("proxy") & shop.machines("web")
    return machine


def is_open(host: str, port: int, timeout: float = 5) -> bool:
    with socket.socket() as probe:
        probe.settimeout(timeout)
        return probe.connect_ex((host, port)) == 0


def reaches(shop: Shop, service: str, target: str, port: int) -> bool:
    program = f"nc -w 10 {target} {port} -e true; echo status $?"
    return re.search(r"status (\d+)", shop.inside(service, program))[1] == "0"


def test_readme():
    """The README's commands, on the cluster of `conclave dev`. The program that is tested stands for the built one."""
    lines = Readme().shop
    assert len(lines) <= 5
    top = WHERE / "checkout"
    for name in "examples/shop", "tools/dev":
        shutil.copytree(TOP / name, top / name, ignore=shutil.ignore_patterns(".env", "secrets"))
    shutil.copy(TOP / "dev", top)
    (top / "build").mkdir()
    (top / "build/conclave").symlink_to(BINARY)
    variables = {name: value for name, value in os.environ.items() if not name.startswith("CONCLAVE_")}
    variables |= {"XDG_STATE_HOME": str(WHERE / "state"), "CONCLAVE_RUN_DIR": str(WHERE / "run")}
    variables["CONCLAVE_ELECTION_MS"] = "3000"
    script = "\n".join(lines).replace("./dev up", "build/conclave dev up")
    try:
        typed = subprocess.run(["bash", "-exc", script], cwd=top, env=variables, text=True, stdout=subprocess.PIPE)
        print(typed.stdout.partition("<!doctype")[0])
        assert typed.returncode == 0 and "The Corner Shop" in typed.stdout
        assert ask("127.0.0.22", 443, "POST", "/orders", "item=honey&customer=Ada", tls=True)[0] == 201
        shipped = "<td>Honey<td>Ada<td>shipped"
        wait_until("the page shows the order", PATIENCE, lambda: shipped in ask("127.0.0.23", 80, "GET", "/")[1], 0.5)
    finally:
        for log in (WHERE / "state/conclave/dev").glob("*.log"):
            shutil.copy(log, WHERE)
        subprocess.run([BINARY, "dev", "clean"], env=variables, check=True)


def test_start(shop, hosts):
    """When `up` has returned, all services do their work."""
    answers = shop.answers(10)
    assert len({answer["copy"] for answer in answers}) > 1 and all(map(shop.is_signed, answers))
    for agent in hosts.agents:
        assert shop.order(agent.host, tls=True).answer
        assert "The Corner Shop" in ask(agent.host, 80, "GET", "/")[1]
    waiting = "select id from orders where shipped is null"
    wait_until("the worker has shipped all", PATIENCE, lambda: not shop.rows(waiting), 1)
    assert f"order {answers[-1]['order']} is shipped\n" in hosts.cli("logs", "shop-worker").stdout
    [migration] = hosts.view("shop-migrate")["copies"]
    assert migration["status"] == "finished"
    starts = [int(copy["started_wall_ms"]) for copy in (*shop.copies("db"), migration, *shop.copies("web"))]
    assert starts[0] < starts[1] < min(starts[2:])


def test_update(shop, hosts):
    before = shop.tasks()
    with no_order_fails(shop, "web is updated and rolled back") as customers:
        shop.up(RELEASE="2")
        shop.steady()
        assert {answer["release"] for answer in shop.answers()} == {"2"}
        assert changed(before, shop.tasks()) == {"web", "worker"}
        assert "release 2" in hosts.cli("logs", "shop-migrate").stdout
        hosts.cli("rollback", *WAIT, "shop-web")
        shop.steady()
        assert {answer["release"] for answer in shop.answers()} == {"1"}
        shop.up()
    assert {order.answer["release"] for order in customers.orders} == {"1", "2"}


def test_atomic(shop):
    """The database, Redis and the proxies keep their copies through all deployments and rollbacks."""
    before, pipeline = shop.tasks(), Pipeline(shop)
    with no_order_fails(shop, f"{len(DEPLOYMENTS)} atomic deployments"):
        for number, deployment in enumerate(DEPLOYMENTS, 1):
            pipeline.deploy(number, deployment)
            assert changed(before, shop.tasks()) == {"web", "worker"}
    shop.up()  # The other parts expect the unmodified file.


def test_secret(shop):
    before = shop.tasks()
    with no_order_fails(shop, "a secret of web is changed"):
        shop.secret_change("receipt_key")
        assert not any(map(shop.is_signed, shop.answers()))
        shop.up()
        shop.steady()
        assert all(map(shop.is_signed, shop.answers()))
    assert changed(before, shop.tasks()) == {"web"}


def test_leader(shop, hosts):
    """Once at rest, and once in the middle of an update."""
    before = shop.tasks()

    def leader_kill() -> None:
        leader = hosts.cluster.leading()
        leader.kill()
        leader.reap()
        wait_until("another leader", PATIENCE, hosts.cluster.leader, 0.2)
        customers.go_on()
        leader.start()
        hosts.whole()

    with no_order_fails(shop, "the leader is killed") as customers:
        leader_kill()
        assert shop.tasks() == before
        hosts.cli("restart", "-d", "shop-web")
        wait_until(
            "a new copy", PATIENCE, lambda: {copy["task"] for copy in shop.copies("web")} - set(before["web"]), 0.3
        )
        leader_kill()
        shop.steady()
    assert changed(before, shop.tasks()) == {"web"}


def test_masters(shop, hosts):
    before = shop.tasks()
    with no_order_fails(shop, "all masters are down for a minute"):
        for master in hosts.cluster.masters:
            master.kill()
            master.reap()
        time.sleep(60)
        for master in hosts.cluster.masters:
            master.start()
        hosts.whole()
        shop.steady()
    assert shop.tasks() == before


def test_agent(shop, hosts):
    before = shop.tasks()
    with no_order_fails(shop, "each agent restarts, after SIGKILL and after SIGTERM") as customers:
        for agent in hosts.agents:
            for number in signal.SIGKILL, signal.SIGTERM:
                agent.kill(number)
                agent.reap(PATIENCE)
                customers.go_on(20)
                agent.start()
                hosts.whole()
                shop.steady()
                customers.go_on(20)
    assert shop.tasks() == before


def test_drain(shop, hosts):
    with no_order_fails(shop, "a machine without a volume is drained") as customers:
        machine = machine_without_a_volume(shop)
        hosts.cli("agent", "drain", machine.name, "--wait")
        shop.steady()
        assert not any(machine in shop.machines(service) for service in COUNTS)
        customers.go_on()
        hosts.cli("agent", "undrain", machine.name)


def test_power(shop, hosts):
    """The machine also has the leader. Orders go on until its copies are replaced, and until it is back."""
    machine = machine_without_a_volume(shop)
    [master] = hosts.masters_on(machine)
    if hosts.cluster.leading() is not master:
        hosts.cli("members", "transfer", master.name[1:])
    with Customers(shop, [agent for agent in hosts.agents if agent is not machine]) as customers:
        cut = hosts.power_cut(machine)
        wait_until("another leader", PATIENCE, hosts.cluster.leader, 0.5)
        shop.steady()
        assert not any(machine in shop.machines(service) for service in COUNTS)
        hosts.power_on(machine)
        hosts.whole()
        wait_until("its public port", PATIENCE, lambda: shop.order(machine.host).answer, 0.5)
    # An order that has waited for the silent machine, and has then found another copy, counts as disturbed too.
    disturbed = [order.begun - cut for order in customers.orders if order.failure or order.took > 3]
    again = max(disturbed, default=0)
    print(f"\na machine loses power: {len(customers.failed)} of {len(customers.orders)} orders failed;", end=" ")
    print(f"all that began more than {again:.1f} s after the cut succeeded, each within 3 s")
    assert again < 10, [
        order for order in customers.orders if order.begun > cut + 10 and (order.failure or order.took > 3)
    ]


def test_database(shop, hosts):
    """Its machine is away until the masters have given it up."""
    [home] = shop.machines("db")
    with Customers(shop, [agent for agent in hosts.agents if agent is not home]) as customers:
        customers.go_on()
        hosts.power_cut(home)
        wait_until("a leader", PATIENCE, hosts.cluster.leader, 0.5)
        wait_until("it is given up", PATIENCE, lambda: home not in shop.machines("db") | shop.machines("web"), 1)
        assert shop.copies("db") == []
        assert home.name in hosts.cli("why", "shop-db", status=None).stdout
        hosts.power_on(home)
        hosts.whole()
        shop.steady()
        wait_until("an order", PATIENCE, lambda: all(shop.order(agent.host).answer for agent in hosts.agents), 0.5)
    assert shop.machines("db") == {home} and customers.failed
    missing, acknowledged = shop.missing(), sum(bool(order.answer) for order in shop.orders)
    print(f"\nthe database's machine was away: {len(missing)} of {acknowledged} acknowledged orders are missing")
    assert missing == []
    shop.answers()


def test_ports(shop, hosts):
    """Every port of every host is tried, and the inner addresses by a neighbour that has a route to them."""
    for agent in hosts.agents:
        found = {port for port in range(1, 65536) if is_open(agent.host, port)}
        print(f"\n{agent.name} answers at {sorted(found)}", end="")
        assert found == {80, 443, AGENT}  # Its master listens at an address of its own.
    for service, port in ("db", 5432), ("queue", 6379), ("web", 8000):
        view = hosts.view(f"shop-{service}")
        copy = view["copies"][0]
        for address in copy["network_address"], view["services"][0]["virtual_address"]:
            tool("ip", "route", "add", address, "via", hosts.agent_of(copy).host)
            assert not is_open(address, port, 2)
            tool("ip", "route", "delete", address)


def test_isolation(shop, hosts):
    view = hosts.view("shop-db")
    for target in "db", "shop-db", view["services"][0]["virtual_address"], view["copies"][0]["network_address"]:
        assert reaches(shop, "web", target, 5432)
        assert not reaches(shop, "proxy", target, 5432)
    assert reaches(shop, "proxy", "web", 8000)


def test_twins(shop, hosts):
    """Two stacks of one file."""
    twin = Shop(hosts, "twin", (8080, 8443))
    before = shop.tasks()
    with no_order_fails(shop, "a second stack comes and goes"):
        assert "80" in twin.up(status=1, HTTP_PORT="80")
        twin.up()
        assert all(map(twin.is_signed, twin.answers())) and twin.order(hosts.agents[0].host, tls=True).answer
        assert twin.missing() == []
        for one, other in (shop, twin), (twin, shop):
            assert {name.split("-")[0] for name in one.rows("select customer from orders")} == {one.name}
            assert not reaches(one, "web", other.copies("db")[0]["network_address"], 5432)
        hosts.cli("down", *WAIT, "-p", "twin")
        wait_until("its port is closed", PATIENCE, lambda: not is_open(hosts.agents[0].host, 8080), 0.3)
    for volume in volumes(hosts):
        if volume["name"].startswith("twin_"):
            hosts.cli("volume", "rm", volume["name"])
    assert shop.tasks() == before


def secrets_are_delivered(shop: Shop) -> None:
    """New copies get both secrets, which only the masters have."""
    before = shop.tasks()
    shop.hosts.cli("restart", *WAIT, "shop-web")
    shop.steady()
    assert changed(before, shop.tasks()) == {"web"}
    assert all(map(shop.is_signed, shop.answers()))
    assert shop.inside("web", "cat /run/secrets/*").split() == [shop.secrets[name] for name in sorted(shop.secrets)]


def test_replacement(shop, hosts):
    first = list(hosts.cluster.masters)
    with no_order_fails(shop, "all masters are replaced"):
        for master in first:
            hosts.master_replace(master)
        hosts.whole()
        assert not any(master.dir.exists() for master in first)
        secrets_are_delivered(shop)


def test_restore(shop, hosts):
    masters, backup, key = hosts.cluster.masters, WHERE / "restored.snapshot", WHERE / "saved.key"
    before = shop.tasks()
    with no_order_fails(shop, "all masters are lost and restored"):
        hosts.cli("snapshot", "save", backup)
        shutil.copy(masters[0].dir / "secrets.key", key)
        peers = ",".join(f"{master.name[1:]}={master.host}" for master in masters)
        for master in masters:
            master.kill()
            master.reap()
            shutil.rmtree(master.dir)
            master.arguments = [word for word in master.arguments if word != "--join"]
            master.arguments[master.arguments.index("--peers") + 1] = peers
        directories = [f"{master.name[1:]}={master.dir}" for master in masters]
        hosts.cli("snapshot", "restore", backup, "--peers", peers, "--secret-key", key, *directories)
        for master in masters:
            master.start()
        hosts.whole()
        shop.steady()
        assert shop.tasks() == before
        secrets_are_delivered(shop)


def test_backup(shop, hosts):
    """It comes late, because its volume may take the last machine that had none."""
    [job] = hosts.view("shop-backup")["services"]
    assert job["cron"] == "0 3 * * *" and job["next_due_wall_ms"]
    answers = shop.answers()
    hosts.cli("job", "run", "shop-backup")
    ends = ("finished", "failed")
    wait_until("its end", PATIENCE, lambda: hosts.view("shop-backup")["copies"][-1]["status"] in ends, 1)
    hosts.cli("volume", "save", "shop_backups", WHERE / "backups.tar")
    with tarfile.open(WHERE / "backups.tar") as saved:
        [dump] = [saved.extractfile(member).read().decode() for member in saved if member.name.endswith("day.sql")]
    assert all(f"\n{answer['order']}\ttea\t" in dump for answer in answers)


def test_secrecy(shop, hosts):
    """No value that a secret has ever had is on a disk, in a back-up, or in what a command or a route shows."""
    shop.answers()
    assert shop.secrets["db_password"] in shop.inside("db", "cat /run/secrets/db_password")
    hosts.cli("snapshot", "save", WHERE / "searched.snapshot")
    hosts.cli("volume", "save", "shop_orders", WHERE / "orders.tar", "--live")
    hosts.cli("bundle", WHERE / "bundle.tar.gz")
    hosts.cli("up", "--plan", "--show-values", "-f", shop.directory / "compose.yaml")
    lines = ["secret ls -o json", "events --json", "log grep position -o jsonl", "stack show shop -o json"]
    lines += [f"state show {what} --json" for what in ("secrets", "tasks", "services")]
    for name in *COUNTS, "migrate":
        lines += [f"inspect shop-{name}", f"history shop-{name} -o json", f"logs shop-{name}"]
    for line in lines:
        hosts.cli(*line.split())
    hosts.cli("secret", "show", "shop_db_password", status=1)

    def texts():
        yield "the output of commands", hosts.said.encode()
        for host in hosts.cluster.leading().host, *(f"{agent.host}:{AGENT}" for agent in hosts.agents):
            yield f"{host}/state", request(host, "GET", "/state", timeout=PATIENCE)[2]
        with tarfile.open(WHERE / "bundle.tar.gz") as bundle:
            yield from ((member.name, bundle.extractfile(member).read()) for member in bundle if member.isfile())
        for path in paths_below(pathlib.Path("/run"), "*"):
            is_own = path.is_relative_to(WHERE / "projects") or path.is_relative_to("/run/netns")
            with contextlib.suppress(FileNotFoundError):
                if not is_own and path.is_file() and not path.is_symlink():
                    yield str(path), path.read_bytes()

    def forms(value: bytes) -> list:
        """As it is, in hexadecimal, and in Base64 at each of three offsets."""
        return [value, value.hex().encode(), *(base64.b64encode(value[skip:])[:-4] for skip in range(3))]

    needles = [form for value in shop.all_secrets for form in forms(value.encode())]
    # LZ4 leaves a random text as it is. The search shows that by finding one which is no secret: the images' hash.
    harmless = images().rsplit("-", 1)[1].encode()
    found, control, count = [], [], 0
    for name, text in texts():
        count += 1
        found += [name] * any(needle in text for needle in needles)
        control += [name] * (harmless in text)
    print(f"\n{len(shop.all_secrets)} values of secrets are in {len(found)} of {count} files and outputs")
    for place in "the output", WHERE / "searched.snapshot", hosts.cluster.masters[0].dir, hosts.agents[0].dir:
        assert any(name.startswith(str(place)) for name in control), place
    assert found == []


if __name__ == "__main__":
    PARTS = [name.removeprefix("test_") for name in list(globals()) if name.startswith("test_")]
    parser = argparse.ArgumentParser(prog="./dev containers shop", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"of {', '.join(PARTS)} (all)")
    parser.add_argument("--rate", type=int, choices=range(1, 201), default=10, metavar="N", help="orders a second (10)")
    options = parser.parse_args()
    chosen, Customers.rate = options.parts or PARTS, options.rate
    for unknown in set(chosen) - set(PARTS):
        parser.error(f"there is no part '{unknown}', only {', '.join(PARTS)}")
    images()
    enter("shop")
    os.environ["no_proxy"] = "*"
    tests = [f"{__file__}::test_{part}" for part in PARTS if part in chosen]
    sys.exit(pytest.main(["-v", "-s", "--tb=short", "-p", "no:cacheprovider", *tests]))
