# SPDX-License-Identifier: Apache-2.0
"""The proxy's throughput beside a Traefik with a static file, and the delay of changes with 1,000 sites."""

import concurrent.futures
import contextlib
import functools
import json
import re
import ssl
import statistics
import subprocess
import time
from collections.abc import Callable

from cluster_rig import HOSTS, Rig
from images import tool
from site_rig import PROXY, connect, visit

NAME, STATIC_PORT = "bench.test", 8443
PAIRS, SITES, SERVICES, CHANGES = 9, 1000, 20, 5


def self_signed(bed: Rig, name: str) -> dict[str, str]:
    key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", bed.where / "site.key"
    subject = "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name}"
    done = subprocess.run(["openssl", "req", "-x509", *key, *subject], capture_output=True, text=True, check=True)
    return {"chain": done.stdout, "key": (bed.where / "site.key").read_text()}


def supply(bed: Rig, name: str) -> dict[str, str]:
    pair = self_signed(bed, name)
    bed.api("PUT", f"sites/{name}/certificate", pair, status=200)
    return pair


def static_traefik_up(bed: Rig, pair: dict[str, str]) -> None:
    """It is a container on the first host, with a host port, the same certificate, and the same copies by address."""
    web = bed.service([NAME])
    bed.deploy("bench", web=web)
    bed.await_copies(NAME, 2)
    urls = sorted(set(re.findall(r"http://[\d.]+:8000", bed.shell(PROXY, "cat /run/conclave-proxy/*").stdout)))
    assert len(urls) == 2, urls
    routes = {
        "routers": {"web": {"rule": f"Host(`{NAME}`)", "service": "web", "tls": {}}},
        "services": {"web": {"loadBalancer": {"servers": [{"url": url} for url in urls]}}},
    }
    file = {"http": routes, "tls": {"certificates": [{"certFile": pair["chain"], "keyFile": pair["key"]}]}}
    (bed.where / "static.yml").write_text(json.dumps(file))
    flags = "--providers.file.filename=/static.yml", "--entrypoints.websecure.address=:443"
    static = {
        "image": bed.image,
        "command": ["/bin/traefik", *flags, "--global.checknewversion=false"],
        "volumes": [f"{bed.where}/static.yml:/static.yml:ro"],
        "ports": [{"published": STATIC_PORT, "target": 443, "mode": "host"}],
        "healthcheck": {"x-tcp": True, "interval": "5s", "start_interval": "500ms", "start_period": "1m"},
        "deploy": {"placement": {"constraints": ["node.hostname == h1"]}},
    }
    bed.deploy("bench", web=web, static=static)


def throughput(bed: Rig) -> None:
    pair = supply(bed, NAME)
    (bed.where / "bench.pem").write_text(pair["chain"])
    static_traefik_up(bed, pair)
    rates: dict[int, list[float]] = {443: [], STATIC_PORT: []}
    for number in range(PAIRS):
        for port in sorted(rates, reverse=number % 2 == 1):
            words = "throughput", bed.where / "bench.pem", "2s", HOSTS[0], port, NAME
            rates[port].append(float(tool(bed.where / "traffic", *words)))
    ratios = [own / static for own, static in zip(*rates.values(), strict=True)]
    own, static, ratio = map(statistics.median, (*rates.values(), ratios))
    bed.check(
        ratio >= 0.9,
        f"{own:.0f} requests per second, and {static:.0f} with a static file; the median ratio of {PAIRS} pairs is "
        f"{ratio:.2f} ({min(ratios):.2f} to {max(ratios):.2f})",
    )


def serves(name: str, chain: str, host: str) -> bool:
    with contextlib.closing(connect(host, name)) as connection:
        return bool(connection.sock.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert(chain))


def routes(name: str, host: str) -> bool:
    return bool(visit(host, name)[0] == 200)


def delay(bed: Rig, has_changed: Callable[[str], bool]) -> float:
    """The seconds from now until the slowest proxy shows a change."""
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: bed.until("the change", lambda: has_changed(host), pause=0.05), HOSTS))
    return time.monotonic() - began


def changes(bed: Rig) -> None:
    names = [f"site{number}.test" for number in range(SITES + CHANGES)]
    chains = {name: supply(bed, name)["chain"] for name in names}
    bed.deploy("many", **{f"web{n}": bed.service(names[n:SITES:SERVICES], copies=1) for n in range(SERVICES)})
    for number, name in enumerate(names[:SITES]):
        host = HOSTS[number % 3]
        bed.until(name, lambda n=name, h=host: routes(n, h) and serves(n, chains[n], h))  # type: ignore[misc]
    bed.deploy("changing", web=bed.service(["changing.test"], copies=1))
    delays: dict[str, list[float]] = {"a new certificate": [], "a new route": []}
    for name, added in zip(names, names[SITES:], strict=False):
        time.sleep(10)  # The previous change has ended.
        delays["a new certificate"].append(delay(bed, functools.partial(serves, name, supply(bed, name)["chain"])))
        time.sleep(3)
        assert not any(routes(added, host) for host in HOSTS)
        bed.up("changing", {"services": {"web": bed.service([added], copies=1)}}, "--detach")
        delays["a new route"].append(delay(bed, functools.partial(routes, added)))
    for what, seconds in delays.items():
        figures = ", ".join(f"{one:.2f}" for one in seconds)
        bed.check(max(seconds) <= 2, f"with {SITES} sites, {what} reached every proxy after {figures} s")


def run(bed: Rig) -> None:
    bed.proxy_up()
    throughput(bed)
    changes(bed)
