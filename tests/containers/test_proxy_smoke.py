# SPDX-License-Identifier: Apache-2.0
"""A short test of conclave proxy up. A BusyBox web server stands in for Traefik, which test_https.py runs."""

from images import entry
from marks import needs_root
from stack_hosts import who
from testbed import Namespaces, Testbed, isolate, until
from testbed.busybox import busybox_image

pytestmark = needs_root
PROXY = "proxy-traefik"
SITE = """
services:
  web:
    image: IMAGE
    command: SERVE
    expose: [8000]
    labels: ["traefik.http.routers.shop.rule=Host(`shop.example.com`)"]
    deploy: {update_config: {monitor: 0s}}
"""


def test_the_proxy_serves_through_every_host_and_its_token_reads_the_routes():
    where = isolate("test_proxy_smoke")
    (where / "traefik").mkdir()
    image = busybox_image(where / "traefik", entry("bin/traefik", b"#!/bin/sh\nexec httpd -f -p 0.0.0.0:80 -h /www\n"))
    flags = "--host-paths", str(where)
    with Testbed(where / "c", agents=2, agent_flags=flags, tls=True, images=True, hosts=Namespaces) as bed:
        assert "not deployed" in bed.text("proxy", "status", status=1)
        bed.up("shop", SITE, "--detach")
        assert "exited right after its start" in bed.text("proxy", "up", "--image", bed.image, status=1)
        bed.cli("proxy", "up", "--image", image)
        [copy] = bed.copies(PROXY)
        for agent in bed.agents:
            assert copy["task"] in until(f"port 80 of {agent.name}", lambda host=agent.host: who(host, timeout=1))

        bed.tokens["proxy"] = bed.shell(PROXY, "cat /run/secrets/token").stdout.strip()
        assert b"shop.example.com" in bed.api("GET", "traefik", user="proxy", status=200).body
        bed.api("DELETE", "services/shop-web", user="proxy", status=403)

        bed.cli("proxy", "status")
        assert f"{PROXY}: unchanged" in bed.text("proxy", "up")

        bed.shell(PROXY, "echo kept >/acme/mark")
        undo = bed.text("compose", "-p", "proxy", "down", "-v", "--yes")
        assert "conclave volume restore proxy_certificates, and then conclave proxy up" in undo
        bed.cli("volume", "restore", "proxy_certificates")
        bed.cli("proxy", "up", "--image", image)
        assert bed.shell(PROXY, "cat /acme/mark").stdout == "kept\n"
