#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Real Traefik serves two stacks by their host names, over HTTPS, with certificates of their own. It runs in a stack
of its own, and asks masters that have TLS and users. The arguments are pytest's."""

import functools
import json
import shutil
import socket
import ssl
import sys

import pytest
from rig import PATIENCE, WHERE

from apart import enter
from cluster import wait_until
from enclosed import enclose
from images import tool
from traefik_program import program
from secured import basic
from stack_hosts import StackHosts

EDGE = """
services:
  traefik:
    command: exec {program} --configfile=secrets/traefik.yaml
    ports: ["80:8080", "443:8443"]
    networks: [edge]
    secrets: [traefik.yaml, sites.pem, sites.key]
    configs: [ca.pem, tls.yaml]
    healthcheck: {{x-tcp: true, interval: 1s, timeout: 60s}}
    stop_signal: SIGKILL
    deploy: {{placement: {{constraints: [node.hostname == a1]}}, resources: {{limits: {{memory: 1G}}}}}}
networks: {{edge: {{name: edge}}}}
secrets: {{traefik.yaml: {{file: traefik.yaml}}, sites.pem: {{file: sites.pem}}, sites.key: {{file: sites.key}}}}
configs:
  ca.pem: {{file: {ca}}}
  tls.yaml: {{content: "tls: {{certificates: [{{certFile: secrets/sites.pem, keyFile: secrets/sites.key}}]}}"}}
"""
SETTINGS = """
global: {{checkNewVersion: false, sendAnonymousUsage: false}}
entryPoints: {{web: {{address: ":8080"}}, websecure: {{address: ":8443"}}}}
providers:
  file: {{filename: tls.yaml}}
  http:
    endpoint: https://{master}:5050/conclave/v1/traefik
    pollInterval: 1s
    tls: {{ca: ca.pem}}
    headers: {{Authorization: "{authorization}"}}
"""
SITE = """
services:
  web:
    image: IMAGE
    command: SERVE
    stop_signal: SIGKILL
    environment: {V: VALUE}
    networks: [edge]
    healthcheck: {x-tcp: true, interval: 1s, timeout: 60s}
    expose: [8000]
    deploy:
      placement: {constraints: [node.hostname == a2]}
      update_config: {monitor: 0s}
      labels: [traefik.enable=true, traefik.http.services.web.loadbalancer.server.port=8000]
    labels:
      traefik.docker.network: edge
      traefik.http.routers.site.rule: Host(`NAME.example`)
      traefik.http.routers.site.entrypoints: websecure
      traefik.http.routers.site.tls: true
      traefik.http.routers.site.middlewares: strict@docker
      traefik.http.middlewares.strict.headers.stsSeconds: 600
      traefik.http.middlewares.strict.headers.customResponseHeaders.X-Site: NAME
      traefik.http.routers.plain.rule: Host(`NAME.example`)
      traefik.http.routers.plain.entrypoints: web
      traefik.http.routers.plain.middlewares: secure
      traefik.http.middlewares.secure.redirectscheme.scheme: https
      traefik.http.middlewares.secure.redirectscheme.permanent: true
networks: {edge: {external: true}}
"""


def site_up(hosts: StackHosts, name: str, value: str) -> None:
    hosts.up(name, SITE.replace("NAME", name).replace("VALUE", value))


@pytest.fixture(scope="module")
def hosts():
    with program().open("rb") as binary:
        enter("traefik")
        with (WHERE / "traefik").open("wb") as copy:
            shutil.copyfileobj(binary, copy)
    (WHERE / "traefik").chmod(0o755)
    names = "subjectAltName=DNS:red.example,DNS:blue.example,DNS:other.example"
    files = "-out", WHERE / "sites.pem", "-keyout", WHERE / "sites.key"
    tool("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=sites", "-addext", names, *files)
    made = StackHosts(agents=2, agent_flags=("--host-paths", str(WHERE / "layout")), tls=True)
    cluster, master = made.cluster, made.cluster.masters[0].host
    cluster.certificates.make(
        "master", "--cluster-id", cluster.cluster_id, "--node", "1", "--host", master, "--replace"
    )
    with made:
        authorization = basic("traefik", cluster.user("traefik", "view"))
        (WHERE / "traefik.yaml").write_text(SETTINGS.format(master=master, authorization=authorization))
        made.up("edge", EDGE.format(program=WHERE / "traefik", ca=cluster.ca))
        (WHERE / "traefik.yaml").unlink()  # It has the credentials.
        for name in "red", "blue":
            site_up(made, name, name)
        yield made
        print(made.cli("logs", "edge-traefik", status=None).stdout)


def answer(host: str, name: str, secure: bool = True) -> str:
    """Head and body of one request. The certificate must be that of the secret, and have the name."""
    sock = socket.create_connection((host, 443 if secure else 80), PATIENCE)
    if secure:
        sock = ssl.create_default_context(cafile=WHERE / "sites.pem").wrap_socket(sock, server_hostname=name)
    with sock:
        sock.sendall(f"GET /cgi-bin/who HTTP/1.1\r\nHost: {name}\r\nConnection: close\r\n\r\n".encode())
        return b"".join(iter(functools.partial(sock.recv, 65536), b"")).decode()


def answer_with(words: str, *question) -> str:
    return wait_until(f"'{words}' in an answer", PATIENCE, lambda: words in (said := answer(*question)) and said, 0.3)


def test_each_host_name_leads_to_its_stack_over_https_on_every_machine(hosts):
    for agent in hosts.agents:
        for name in "red", "blue":
            said = answer_with(f"{name}-web.", agent.host, f"{name}.example")
            assert f"X-Site: {name}\r\n" in said
            assert "Strict-Transport-Security: max-age=600\r\n" in said
        assert " 404 " in answer(agent.host, "other.example")


def test_plain_http_is_sent_to_https(hosts):
    said = answer_with(" 301 ", hosts.agents[1].host, "red.example", False)
    assert "Location: https://red.example/cgi-bin/who\r\n" in said


def test_a_stack_with_a_mistyped_label_runs_and_is_in_trouble(hosts):
    hosts.up("other", SITE.replace("NAME", "other").replace("stsSeconds", "stsSecnods"))
    (row,) = json.loads(hosts.cli("ps", "other-web", "-o", "json").stdout)["services"]
    assert row["ready"] == 1 and row["trouble"] and "did you mean stsSeconds?" in row["reason"]
    assert " 404 " in answer(hosts.agents[0].host, "other.example")
    assert "blue-web." in answer(hosts.agents[0].host, "blue.example")


def test_an_update_arrives_and_a_removed_stack_loses_its_name(hosts):
    host = hosts.agents[0].host
    site_up(hosts, "red", "crimson")
    answer_with(" crimson ", host, "red.example")
    hosts.down("red")
    answer_with(" 404 ", host, "red.example")
    assert "blue-web." in answer(host, "blue.example")


if __name__ == "__main__":
    program()  # while there is a way out
    enclose()
    sys.exit(pytest.main(["-v", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
