# SPDX-License-Identifier: Apache-2.0
"""Planned changes under traffic fail no request, and the copies share the requests."""

import collections
import concurrent.futures
import contextlib
import itertools
import time
from collections.abc import Iterator, Sequence

from cluster_rig import FLOATING, HOSTS, Record, Rig, failed, summary
from images import tool
from site_rig import PROXY, visit
from site_upload import NAME as UPLOADS
from site_upload import check_upload, upload
from testbed.machine import Machine

NAME = "shop.test"
UPLOAD_S, MOVE_UPLOAD_S = 75, 15
KINDS = "h1", "h2", "fresh"


@contextlib.contextmanager
def step(bed: Rig, title: str, hosts: Sequence[str] = (*HOSTS, FLOATING)) -> Iterator[list[Record]]:
    with bed.traffic(title, "200ms", itertools.product(KINDS, hosts, [NAME])) as records:
        yield records
        time.sleep(2)
    failures = failed(records)
    bed.check(not failures, f"{title}: {len(failures)} of {len(records)} requests failed{summary(failures)}")


def shares(bed: Rig, copies: int) -> None:
    """Each proxy is judged alone, on a single open connection."""
    bed.await_copies(NAME, copies)
    with bed.traffic(f"shares of {copies}", "50ms", itertools.product(["h2"], HOSTS, [NAME])) as records:
        time.sleep(5)
    worst = 0.0
    for host in HOSTS:
        counts = collections.Counter(one.body for one in records if one.host == host)
        worst = max(worst, len(counts) != copies, *(abs(n * copies / counts.total() - 1) for n in counts.values()))
    bed.check(worst <= 0.25, f"each of {copies} copies got its share of {len(records)} requests within {worst:.0%}")


def await_tasks(bed: Rig, service: str, count: int) -> None:
    """Waits until the old copies have ended, because their end is what can fail a request."""

    def is_settled() -> bool:
        copies = bed.view(service)["copies"]
        return len(copies) == count and all(copy.get("ready") for copy in copies)

    bed.until(f"exactly {count} copies of {service}", is_settled, pause=1)


def deployments(bed: Rig) -> None:
    for version, order in (2, "start-first"), (3, "stop-first"):
        web = bed.service([NAME], version=version, update_config={"order": order, "monitor": "0s"})
        with step(bed, f"a {order} deployment") as records:
            bed.deploy("shop", web=web)
            await_tasks(bed, "shop-web", 2)
        versions = [one.body.split()[1] for one in records if not one.error]
        assert (versions[0], versions[-1]) == (str(version - 1), str(version)), "the traffic missed the deployment"
    for copies in 5, 1, 3:
        with step(bed, f"scaling to {copies}"):
            bed.cli("scale", "shop-web", copies, "--wait", "5m")
            await_tasks(bed, "shop-web", copies)
        if copies > 1:
            shares(bed, copies)


def proxy_update(bed: Rig) -> None:
    old = {copy["task"] for copy in bed.copies(PROXY)}
    with step(bed, "an update of the proxy", [FLOATING]):
        image = bed.image.replace(":base", ":next")
        tool("umoci", "config", "--image", bed.image.removeprefix("oci:"), "--tag", "next", "--config.env=NEXT=1")
        bed.cli("proxy", "up", "--update", "--image", image, "--wait", "5m")
        await_tasks(bed, PROXY, 3)
    assert not old & {copy["task"] for copy in bed.copies(PROXY)}, "the update did not replace every proxy"


def other_hosts(host: Machine) -> list[str]:
    """The host's own address is left out, because its proxy stops."""
    return [one for one in (*HOSTS, FLOATING) if one != host.address]


def drain(bed: Rig) -> None:
    holder = bed.holder()
    host = next(one for one in bed.hosts.machines if one is not holder)
    with step(bed, "a drain of another host", other_hosts(host)):
        bed.cli("agent", "drain", host.name, "--wait")
    bed.cli("agent", "undrain", host.name)
    bed.await_copies(NAME, 3)


@contextlib.contextmanager
def move(bed: Rig, title: str) -> Iterator[Machine]:
    """Yields the holder. An upload to a copy on another host lasts until the holder's proxy has begun to stop."""
    holder = bed.holder()
    elsewhere = {"constraints": [f"node.hostname != {holder.name}"]}
    bed.deploy("uploads", web=bed.service([UPLOADS], copies=1, placement=elsewhere))
    await_tasks(bed, "uploads-web", 1)
    with concurrent.futures.ThreadPoolExecutor() as pool, step(bed, title, other_hosts(holder)):
        received = pool.submit(upload, FLOATING, MOVE_UPLOAD_S)
        time.sleep(1)
        yield holder
    check_upload(bed, received.result(), MOVE_UPLOAD_S)
    assert not holder.is_on or bed.holder() is not holder, "the address did not move"


def moves(bed: Rig) -> None:
    with move(bed, "a drain of the holder") as host:
        bed.cli("agent", "drain", host.name, "--wait")
    bed.cli("agent", "undrain", host.name)
    bed.await_copies(NAME, 3)

    with move(bed, "maintenance of the holder") as host:
        bed.cli("maintenance", "add", host.name, "--for", "1h")
        bed.cli("maintenance", "down", host.name, "--wait")
    bed.cli("maintenance", "up", host.name)
    bed.await_copies(NAME, 3)

    with move(bed, "a shutdown of the holder") as host:
        host.attempt("systemctl poweroff")
        time.sleep(2)
        assert visit(host.address, NAME)[0] == 200, "the proxy must serve during its drain period"
        bed.until("the host is off", lambda: not host.is_on, pause=0.5)
    host.power_cut()
    host.power_on()
    bed.await_copies(NAME, 3)

    with move(bed, "a removal of the holder from --hosts") as host:
        bed.cli("proxy", "up", "--hosts", ",".join(one.name for one in bed.hosts.machines if one is not host))
        await_tasks(bed, PROXY, 2)


def run(bed: Rig) -> None:
    bed.proxy_up("--address", FLOATING)
    bed.deploy("shop", web=bed.service([NAME]))
    bed.deploy("uploads", web=bed.service([UPLOADS], copies=1))
    bed.await_sites([NAME, UPLOADS], [*HOSTS, FLOATING])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        received = pool.submit(upload, FLOATING, UPLOAD_S)
        deployments(bed)
    check_upload(bed, received.result(), UPLOAD_S)
    proxy_update(bed)
    drain(bed)
    moves(bed)
    bed.check_posts()
