#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Ordinary changes to hosts that `init` and `join` have set up, with TLS, users and encryption. Needs root.

Without arguments, this runs the short story. `--long` runs the other cases, and names select single steps."""

import functools
import glob
import pathlib
import re
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from changing_host import PATIENCE, ChangingHost, stack_host_root
from claims import need_root, run
from cluster import TOP, request, wait_until
from enclosed import enclose
from images import tool
from testbed import Testbed
from testbed.packaged import Packaged

CONF = "/etc/conclave/conclave.conf"
STACK = """
services:
  web:
    image: oci:/srv/image:base
    x-host: true
    command: [/busybox, sh, -c, "[ -s /data/id ] || /busybox cp /proc/sys/kernel/random/uuid /data/id;
                                 exec /busybox httpd -f -p 80 -h /data"]
    ports: ["{port}:80"]
    volumes: ["data:/data"]
    stop_grace_period: 1s
    deploy:
      placement: {{constraints: ["node.hostname == {host}"]}}
volumes:
  data:
"""
NAME_SERVER = """
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((f"127.0.0.{sys.argv[1]}", 53))
record = bytes.fromhex("c00c 0001 0001 00000000 0004") + socket.inet_aton(f"10.7.7.{sys.argv[1]}")
while True:
    query, client = server.recvfrom(512)
    question = query[12 : query.index(0, 12) + 5]
    server.sendto(query[:2] + bytes.fromhex("8180 0001 0001 0000 0000") + question + record, client)
"""


class HostTestbed(Testbed):
    """Remembers the data of each stack, to check it after a change to the hosts."""

    def __init__(self, where: pathlib.Path, root: str):
        super().__init__(where, masters=0, hosts=functools.partial(Packaged, root=root, names=["first"]))
        self.pages = {}

    @property
    def first(self) -> ChangingHost:
        return self.machine("first")

    def page(self, host: ChangingHost, port: int) -> bytes:
        def body() -> bytes | None:
            answer = request(f"{host.address}:{port}", "GET", "/id", timeout=2)
            return answer[-1] if answer[0] == 200 else None

        return self.until(f"{host.address}:{port} answers", body, pause=0.3)

    def deploy(self, host: ChangingHost, port: int) -> None:
        self.first.path("/root/compose.yaml").write_text(STACK.format(host=host.name, port=port))
        self.first.sh(f"conclave up -p on{port}")
        self.pages[port] = self.page(host, port)

    def serves(self, *hosts: ChangingHost) -> None:
        """Every stack answers at these hosts, with the data that its volume had at first."""
        for host in hosts:
            for port, page in self.pages.items():
                assert self.page(host, port) == page

    def works(self) -> None:
        running = self.hosts.running()

        def healthy() -> bool:
            status, agents = self.first.query("status"), str(self.first.query("agent ls"))
            registered = all(f"{host.address}:5051" in agents for host in running)
            return registered and status.get("health") == "healthy" and "ADDRESS_CHANGED" not in str(status)

        self.until("the cluster is healthy", healthy, pause=0.5)
        self.serves(*running)

    def expire(self, host: ChangingHost, role: str) -> None:
        """Backdates a certificate on the disk of a host that is off."""
        ca = self.first.disk / "upper/var/lib/conclave-tls/master/ca"
        file = host.disk / f"upper/var/lib/conclave-tls/{role}/{role}.pem"
        past = "env", "FAKETIME=-100d", f"LD_PRELOAD={glob.glob('/usr/lib/*/faketime/libfaketime.so.1')[0]}"
        csr, x509 = self.where / "request.pem", ("openssl", "x509", "-copy_extensions", "copy")
        tool(*x509, "-x509toreq", "-in", file, "-key", file, "-out", csr)
        old = tool(*past, *x509, "-req", "-in", csr, "-CA", f"{ca}.pem", "-CAkey", f"{ca}.key", "-days", "90")
        file.write_text(old + tool("openssl", "pkey", "-in", file))


def init_creates_an_encrypted_cluster(site: HostTestbed) -> None:
    secret = re.search(r"shown only now:\s+(\S+)", site.first.sh("conclave init"))[1]
    site.first.sh("conclave config set encryption on && useradd -m ada")
    site.first.sh(f"echo {secret} | runuser -u ada -- conclave login 10.0.0.1 --ca /etc/conclave/ca.pem")
    site.deploy(site.first, 8001)


def needrestart_restarts_nothing(site: HostTestbed) -> None:
    host, units = site.first, "systemctl show --property=InvocationID 'conclave-*' | sort"
    before = host.sh(units)
    host.sh('for f in /usr/lib/*/libssl.so.3; do cp "$f" "$f.new"; mv "$f.new" "$f"; done')
    printed = host.sh("needrestart -l -r a")
    assert host.sh(units) == before, printed
    for unit in "conclave-master", "conclave-agent":
        assert unit in printed.partition("being deferred")[2], printed


def the_only_host_boots_with_a_new_address(site: HostTestbed) -> None:
    site.first.sh("conclave config set agent_timeout_ms 3600000")
    site.first.boot("10.0.0.11")
    site.works()
    assert "not reachable from other hosts" in site.first.sh("conclave init --advertise 127.0.1.1", 64)
    site.first.sh("runuser -u ada conclave ps && conclave config check")
    for port in 5050, 5051:
        site.first.sh(f"curl -sS --cacert /etc/conclave/ca.pem https://10.0.0.11:{port}/health")
    wait_until("the log has the address", PATIENCE, lambda: "10.0.0.11:5060" in str(site.first.query("status")), 0.5)


def a_login_follows_every_change_of_the_address(site: HostTestbed) -> None:
    host, original = site.first, site.first.address
    host.renumber("10.0.0.12")
    site.works()
    login = "runuser -u bob -- conclave login 10.0.0.12 --ca /etc/conclave/ca.pem"
    host.sh(f"useradd -m bob && conclave user add bob view | {login}")
    for address in "10.0.0.13", original:
        host.renumber(address)
        site.works()
        assert f"{address}:5050" in host.sh("runuser -u bob conclave context ls")
        host.sh("runuser -u bob conclave ps")


def a_floating_address_never_becomes_the_hosts_own(site: HostTestbed) -> None:
    """The host gets a new address while it holds a floating one, which is then the first on its interface."""
    host, original = site.first, site.first.address
    renew = "ip address replace 10.0.0.200/32 dev eth0 valid_lft 5 preferred_lft 5"
    host.sh(f"{renew}; systemd-run --unit floating sh -c 'while {renew}; do sleep 0.5; done'")
    host.sh(f"ip address delete {original}/24 dev eth0; ip address add 10.0.0.14/24 dev eth0")
    host.address = "10.0.0.14"
    chosen = site.until("a new address", lambda: re.findall(r"new=(10\.0\.0\.(?:14|200))\b", host.journal()))
    assert set(chosen) == {host.address}, chosen
    site.works()
    host.sh("systemctl stop floating")
    host.renumber(original)
    site.works()


def a_worker_joins(site: HostTestbed) -> None:
    site.hosts.join(site.hosts.install("worker", "10.0.0.2"))
    site.deploy(site.machine("worker"), 8002)
    site.works()


def the_cluster_is_off_until_its_certificates_expire(site: HostTestbed) -> None:
    first, worker = site.first, site.machine("worker")
    for host, role in (first, "master"), (first, "agent"), (worker, "agent"):
        host.off()
        site.expire(host, role)
    for host in first, worker:
        host.boot(host.address)
    first.logs(" welcome ")
    advice = first.alarm("AGENT_CERTIFICATE_EXPIRED", "agent worker")
    command = re.search(r"conclave join \S+ TOKEN --agent", advice)[0]
    printed = worker.sh(command.replace("TOKEN", site.hosts.token("--agent")))
    assert "earlier agent" not in printed
    site.works()


def a_worker_is_reinstalled_under_its_old_address(site: HostTestbed) -> None:
    old = site.machine("worker")
    old_id = old.sh("cat /var/lib/conclave-agent/meta/agent.id").strip()
    old.off()
    del site.pages[8002]
    worker = site.hosts.install("worker", old.address)
    printed = site.hosts.join(worker)
    site.serves(worker)
    assert f"earlier agent {old_id} (worker)" in printed and "on8002_data" in printed, printed
    site.first.logs(f"peer_silent host={old.address}")
    wait_until("no firewall advice", PATIENCE, lambda: "PEER_SILENT" not in str(site.first.query("status")), 0.5)
    site.first.sh("conclave config set agent_timeout_ms 5000")
    site.first.alarm("AGENTS_UNREACHABLE", "")
    site.first.sh(re.search(r"conclave agent forget \S+", printed)[0])
    site.first.sh("conclave config set agent_timeout_ms 75000")
    site.works()


def the_address_appears_after_the_services_have_started(site: HostTestbed) -> None:
    host = site.first
    host.sh("ip link add eth1 up type veth; ip link set veth0 up; ip addr add 10.9.0.1/24 dev eth1")
    for address in "10.0.0.21", "10.0.0.1":
        host.sh("ip -4 addr flush eth0; systemctl restart conclave-master conclave-agent")
        host.renumber(address)
        site.works()
    assert "10.9.0.1" not in host.journal()
    host.sh("ip link delete eth1")


def a_clone_of_the_only_host_runs_nothing(site: HostTestbed) -> None:
    site.first.off()
    clone = site.hosts.add("clone", site.first)
    site.first.boot(site.first.address)
    site.works()
    clone.boot("10.0.0.31")
    site.first.alarm("TWO_AGENTS", "10.0.0.31")
    assert " welcome " not in clone.journal() and "10.0.0.31:5060" not in str(site.first.query("status"))
    site.serves(site.first)
    clone.off()
    site.first.sh("systemctl restart conclave-master")
    site.works()


def the_only_master_moves_away_from_its_worker(site: HostTestbed) -> None:
    """Until the worker is redirected, the host cannot be told from a clone whose original is off."""
    site.first.boot("10.0.0.41")
    advice = site.first.alarm("MASTER_ADDRESS_CHANGED", "to 10.0.0.41")
    site.first.logs("may be a clone")
    assert "cnv-tunnel" not in site.first.sh("ip link")
    site.first.sh(re.search("conclave init", advice)[0])
    setting = re.search(r"masters = \S+", advice)[0]
    site.machine("worker").sh(f"sed -i 's/^masters.*/{setting}/' {CONF}; systemctl restart conclave-agent")
    site.works()


def two_workers_swap_their_addresses(site: HostTestbed) -> None:
    worker, other = site.machine("worker"), site.hosts.install("other", "10.0.0.3")
    site.hosts.join(other)
    site.deploy(other, 8003)
    other.off()
    worker.boot("10.0.0.3")
    other.boot("10.0.0.2")
    site.works()
    other.renumber("10.0.0.4")
    worker.renumber("10.0.0.2")
    site.works()


def a_worker_loses_an_address_that_was_specified(site: HostTestbed) -> None:
    host = site.machine("other")
    site.hosts.join(host, flags=f"--advertise {host.address}")
    host.boot("10.0.0.5")
    assert "set advertise" in site.first.alarm("AGENT_ADDRESS_CHANGED", "agent other")
    host.sh(f"sed -i 's/^advertise.*/advertise = 10.0.0.5/' {CONF}; systemctl restart conclave-agent")
    site.works()


def the_only_host_loses_an_address_that_was_specified(site: HostTestbed) -> None:
    site.first.sh(f"conclave init --advertise {site.first.address}")
    site.first.boot("10.0.0.51")
    advice = site.first.alarm("MASTER_ADDRESS_CHANGED", "no network interface has")
    site.first.sh("conclave config set agent_timeout_ms 5000")
    site.first.sh(re.search("conclave init --advertise ", advice)[0] + "10.0.0.51")
    site.first.boot("10.0.0.51")
    site.works()


def init_detects_the_address_again(site: HostTestbed) -> None:
    site.first.sh(f"sed -i /^advertise/d {CONF} && conclave init")
    site.first.renumber("10.0.0.52")
    site.works()


def the_host_name_and_the_size_change(site: HostTestbed) -> None:
    host = site.machine("worker")
    host.sh(f"hostname renamed; sed -i '/^.agent/a resources = cpus:7;mem:777' {CONF}")
    host.sh("systemctl restart conclave-agent")
    wait_until("the new name", PATIENCE, lambda: re.search("renamed.*777", str(site.first.query("agent ls"))), 0.5)
    site.works()
    host.sh("hostname worker; systemctl restart conclave-agent")
    site.works()


def a_running_stack_uses_a_new_name_server(site: HostTestbed) -> None:
    host = site.first
    host.path("/root/dns.py").write_text(NAME_SERVER)
    lookup = "conclave task exec on8001-web -- /busybox nslookup -type=a outside.example"
    for n in 8, 9:
        host.sh(f"echo nameserver 127.0.0.{n} >/etc/resolv.conf")
        host.sh(f"systemd-run python3 /root/dns.py {n}")
        wait_until("the new answer", PATIENCE, lambda n=n: f"10.7.7.{n}" in host.sh(lookup, None), 0.5)


def one_of_three_masters_gets_a_new_address(site: HostTestbed) -> None:
    for name, address in ("second", "10.0.0.62"), ("third", "10.0.0.63"):
        site.hosts.join(site.hosts.install(name, address), "")
    site.works()
    third = site.machine("third")
    third.boot("10.0.0.64")
    advice = site.first.alarm("MASTER_ADDRESS_CHANGED", "connects from 10.0.0.64")
    assert "10.0.0.64:5060" not in str(site.first.query("status"))
    assert "conclave init --advertise 10.0.0.64" in third.sh("conclave init", 1)
    third.sh(re.search(r"conclave init --advertise \S+", advice)[0])
    third.boot(third.address)
    site.works()


def a_clone_of_one_of_three_masters_does_not_replace_it(site: HostTestbed) -> None:
    third = site.machine("third")
    third.off()
    clone = site.hosts.add("twin", third)
    third.boot(third.address)
    site.works()
    clone.boot("10.0.0.65")
    site.first.alarm("TWO_AGENTS", "10.0.0.65")
    assert "10.0.0.65:5060" not in str(site.first.query("status"))
    site.serves(third)
    clone.off()
    for name in "first", "second", "third":
        site.machine(name).sh("systemctl restart conclave-master")
    site.works()


def a_master_host_is_reinstalled(site: HostTestbed) -> None:
    site.machine("third").off()
    third = site.hosts.install("third", site.machine("third").address)
    site.first.sh(re.search(r"conclave members remove \d", site.hosts.join(third, "", status=1))[0])
    printed = site.hosts.join(third, "")
    site.serves(third)
    site.first.alarm("AGENTS_UNREACHABLE", "")
    site.first.sh(re.search(r"conclave agent forget \S+", printed)[0])
    site.works()


SHORT = (
    needrestart_restarts_nothing,
    the_only_host_boots_with_a_new_address,
    a_worker_joins,
    the_cluster_is_off_until_its_certificates_expire,
    a_worker_is_reinstalled_under_its_old_address,
)
LONG = (
    a_login_follows_every_change_of_the_address,
    a_floating_address_never_becomes_the_hosts_own,
    a_running_stack_uses_a_new_name_server,
    the_address_appears_after_the_services_have_started,
    a_clone_of_the_only_host_runs_nothing,
    the_only_host_loses_an_address_that_was_specified,
    init_detects_the_address_again,
    a_worker_joins,
    the_only_master_moves_away_from_its_worker,
    two_workers_swap_their_addresses,
    a_worker_loses_an_address_that_was_specified,
    the_host_name_and_the_size_change,
    one_of_three_masters_gets_a_new_address,
    a_clone_of_one_of_three_masters_does_not_replace_it,
    a_master_host_is_reinstalled,
)


def main() -> int:
    need_root("host_changes", "hosts of its own")
    root = stack_host_root()
    enclose()
    words = sys.argv[1:]
    steps = LONG if words == ["--long"] else [globals()[word] for word in words] or SHORT
    where = TOP / "build" / ("host-changes-long-run" if words else "host-changes-run")
    shutil.rmtree(where, ignore_errors=True)
    steps = init_creates_an_encrypted_cluster, *steps
    with HostTestbed(where, root) as site:
        story = [(step.__name__, lambda step=step: step(site)) for step in steps]
        status = run(story, story=True)
        if status:
            for host in site.hosts.running():
                (where / f"{host.name}.journal").write_text(host.journal() + host.sh("conclave status", None))
    return status


if __name__ == "__main__":
    sys.exit(main())
