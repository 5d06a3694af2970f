# SPDX-License-Identifier: Apache-2.0
"""A drill measures sites behind the real Traefik, TCP ports and private services."""

import socket
import ssl

from drill_site import Watcher, check_of, seconds
from marks import needs_root
from testbed import ANY, Namespaces, Testbed, isolate, until
from traefik_program import program

pytestmark = needs_root
URL = "https://shop.example/"
STACK = """
x-server: &server
  image: IMAGE
  command: [httpd, -f, -p, '0.0.0.0:7000', -h, /www]
  stop_signal: SIGKILL
  expose: [7000]
  deploy: {placement: {constraints: [node.hostname==a1]}}
services:
  traefik:
    image: IMAGE
    volumes: ['PROGRAM:/traefik:ro', '/lib:/lib:ro', '/lib64:/lib64:ro']
    user: root
    mem_limit: 1G
    ports: ['80:80', '443:443']
    deploy: {placement: {constraints: [node.hostname==a2]}}
    command: >
      /traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --entryPoints.web.address=:80
      --entryPoints.websecure.address=:443 --providers.http.endpoint=http://MASTER:5050/conclave/v1/traefik
      --providers.http.pollInterval=1s --providers.providersThrottleDuration=10ms
  web:
    <<: *server
    command: [sh, -c, 'touch /www/index.html; exec httpd -f -p 0.0.0.0:7000 -h /www']
    user: root
    labels: {traefik.http.routers.shop.rule: Host(`shop.example`), traefik.http.routers.shop.tls: 'true'}
  db: {<<: *server, ports: ['7000:7000']}
"""


def serves(address):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(socket.create_connection((address, 443), 0.7), server_hostname="shop.example") as tls:
        tls.sendall(b"GET / HTTP/1.0\r\nHost: shop.example\r\n\r\n")
        return b" 200 " in tls.recv(16)


def test_the_outage_of_a_site_agrees_with_a_visitor():
    traefik = program()
    bed = Testbed(isolate("test_drill_sites") / "c", agents=2, hosts=Namespaces, images=True)
    bed.agents[0].arguments[:0] = "env", "NOTIFY_SOCKET=/run/test/notify"
    drill = "drill", "machine", "a1", "--duration", "6s", "--force", "--tolerance", "5m"
    with bed:
        bed.up("shop", STACK.replace("PROGRAM", str(traefik)).replace("MASTER", str(bed.masters[0].host)))
        until("the cluster is healthy", lambda: bed.cli(*drill, "--plan", status=ANY).returncode == 0, pause=0.5)
        with Watcher(serves, bed.agents[1].host) as visitor:
            print(bed.text(*drill, "--yes"))
        report = bed.json("drill", "show")
        methods = {check["name"]: check["method"] for check in report["checks"]}
        assert methods == {URL: "http", "shop-traefik": "http", "shop-db": "tcp", "shop-web": "readiness"}
        assert check_of(report, URL)["whole_drill"]
        print(f"the visitor measured {visitor.outage():.1f} s")
        assert abs(seconds(check_of(report, URL), "measured_ms") - visitor.outage()) <= 2
        assert all(seconds(check_of(report, name), "measured_ms") > 4 for name in (URL, "shop-db", "shop-web"))
