# SPDX-License-Identifier: Apache-2.0
"""Debian's Prometheus runs with the configuration of the manual, and scrapes a cluster and the copies of a service."""

import json
import re
import shutil
import textwrap

import pytest
from cluster import TOP, Node, request, wait_until
from promtool import program
from secured import SecuredCluster

PATIENCE = 90
METRICS = "mkdir www; echo 'visits 7' >www/metrics; exec python3 -m http.server -d www $PORT"


def block(page: str, word: str) -> str:
    blocks = re.findall(r"^```\w*\n(.*?)^```", (TOP / page).read_text(), re.M | re.S)
    return next(text for text in blocks if word in text)


@pytest.fixture
def cluster(tmp_path):
    made = SecuredCluster(tmp_path / "cluster", masters=1, agents=1)
    made.hold_ca_key()
    try:
        made.start()
        made.ready()
        yield made
    finally:
        made.stop()


def test_the_manual_s_configuration_finds_and_scrapes_copies(cluster, tmp_path):
    cluster.must("run", "--name", "web", "--mem", "128m", METRICS)
    master = cluster.masters[0].host
    discovery = block("docs/NETWORKS.md", "http_sd_configs")
    # The same job with the `authorization` of earlier manuals, for which Prometheus 2.42 sends no scheme.
    earlier = discovery.replace("job_name: web", "job_name: earlier").replace("type: Bearer, ", "")
    assert "Bearer" in discovery and "Bearer" not in earlier
    text = block("docs/MONITORING.md", "scrape_configs") + textwrap.indent(discovery + earlier, "  ")
    text = re.sub(r'\["10\.0\.0\.1:(\d+)".*?\]', r'["10.0.0.1:\1"]', text).replace("10.0.0.1", master)
    where = tmp_path / "prometheus"  # The cluster's directory must hold no secret.
    where.mkdir()
    (where / "prometheus.yml").write_text(text + "global: {scrape_interval: 1s}\n")
    (where / "secret").write_text(cluster.user("prometheus", "view") + "\n")
    shutil.copy(cluster.ca, where)
    shutil.copy(TOP / "docs" / "alerts.yml", where)
    address = f"{master}:9090"
    words = [f"--config.file={where}/prometheus.yml", f"--storage.tsdb.path={where}/series"]
    server = Node("prometheus", address, where, [program("prometheus"), *words, f"--web.listen-address={address}"])

    def jobs(query: str) -> set:
        assert server.alive() and "401" not in re.findall(r"HTTP status (\d+)", server.log.read_text()), (
            server.log.read_text()
        )
        found = json.loads(request(address, "GET", f"/api/v1/query?query={query}")[2])["data"]["result"]
        return {series["metric"]["job"] for series in found}

    server.start()
    try:
        wait_until("the copies' metrics", PATIENCE, lambda: jobs("visits==7") == {"web", "earlier"}, pause=0.3)
        wait_until(
            "the master's", PATIENCE, lambda: {"conclave-masters", "conclave-services"} <= jobs("up==1"), pause=0.3
        )
    finally:
        server.kill()
        server.reap()
