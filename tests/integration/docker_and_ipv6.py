#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The client image, Docker on a worker, and IPv6, on hosts that `init` and `join` have set up. Needs root.

Without arguments, this runs the short story. `--long` runs the other cases, and names select single steps."""

import concurrent.futures
import functools
import os
import pathlib
import re
import shutil
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from changing_host import PATIENCE, ChangingHost, stack_host_root
from claims import need_root, run
from client_image import base_root, import_root
from cluster import BINARY, TOP, request, wait_until
from docker_engine import DockerEngine, packages
from enclosed import enclose
from host_changes import CONF
from images import BUSYBOX, tool
from systemd_host import BRIDGE
from testbed import Testbed
from testbed.packaged import Packaged

WEB = "/busybox httpd -f -p 80 -h /etc"
STACK = f"""
services:
  web:
    image: oci:/srv/image:base
    x-host: true
    command: [/busybox, sh, -c, "/busybox nc -ll -p 7 -e /busybox cat & exec {WEB}"]
    ports: ["[::]:80:80", "0.0.0.0:7000:7", "127.0.0.1:8081:80", {{published: 8082, target: 80, mode: host}}]
    stop_signal: SIGKILL
    deploy:
      placement: {{constraints: ["node.hostname == worker"]}}
      update_config: {{monitor: 0s}}
"""
BUILT_STACK = """
services:
  web: {build: ., ports: ["8090:80"], deploy: {update_config: {monitor: 0s}}}
"""
DOCKER_UNIT = """
[Service]
Type=notify
Delegate=yes
TimeoutStartSec=0
Environment=PATH=/opt/docker/usr/bin:/opt/docker/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin
ExecStart=/opt/docker/usr/sbin/dockerd --storage-driver=vfs --exec-opt=native.cgroupdriver=cgroupfs
[Install]
WantedBy=multi-user.target
"""
DOCKER = "/opt/docker/usr/bin/docker"


class DockerTestbed(Testbed):
    """The stack `app` runs on `worker`, which has Docker's programs."""

    def __init__(self, where: pathlib.Path, root: str):
        devices = f"""
            mkdir -p opt/docker; mount --bind -o ro '{packages()}' opt/docker
            echo 0 >proc/sys/net/ipv4/ip_forward
        """
        hosts = functools.partial(Packaged, root=root, names=["first", "worker"], devices=devices)
        super().__init__(where, agents=2, hosts=hosts)

    def start(self) -> None:
        super().start()
        self.first, self.worker = self.machines
        self.first.path("/root/compose.yaml").write_text(STACK)
        self.first.sh("conclave up -p app")
        answers("10.0.0.1:80")
        tool("ip", "address", "add", "fd00::fe/64", "dev", BRIDGE, "nodad")

    def docker_install(self, host: ChangingHost) -> None:
        host.path("/etc/systemd/system/docker.service").write_text(DOCKER_UNIT)
        shutil.copy(self.where / "layer.tar", host.path("/root"))
        host.sh(f"systemctl enable --now docker && {DOCKER} import layer.tar box")
        assert "-P FORWARD DROP" in host.sh("iptables -w -S")

    def in_copy(self, script: str) -> str:
        tasks = self.first.query("task ls")
        task = next(one["id"] for one in tasks if one["id"].startswith("app-web") and one["state"] == "TASK_RUNNING")
        return self.first.sh(f"conclave task exec {task} /busybox sh -c '{script}'")

    def copy_reaches(self, target: str) -> bool:
        return "result=0" in self.in_copy(f"/busybox nc -w 2 {target} -e /busybox true; echo result=$?")

    def clears(self, code: str) -> None:
        def cleared() -> bool:
            status = self.first.query("status")
            return status.get("health") == "healthy" and code not in str(status)

        self.until(f"{code} clears", cleared, pause=0.5)


def answers(*endpoints: str, path: str = "/hosts") -> None:
    for one in endpoints:
        wait_until(f"{one} answers", PATIENCE, lambda one=one: request(one, "GET", path, timeout=1)[0] == 200, 0.2)


def refuses(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), PATIENCE).close()
    except ConnectionRefusedError:
        return True
    return False


def prints(host: ChangingHost, command: str, text: str) -> None:
    wait_until(f"{command} prints {text}", PATIENCE, lambda: text in host.sh(command, None), 0.3)


def commands_of(page: str, heading: str) -> str:
    section = (TOP / page).read_text().split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return "".join(re.findall(r"```\w*\n(.*?)```", section, re.S))


# ---- the client image ----


def the_client_image_logs_in_builds_and_deploys(site: DockerTestbed) -> None:
    project, program = site.where / "project", site.where / "program"
    project.mkdir()
    program.mkdir()
    shutil.copy(BINARY, program / "conclave")
    shutil.copy(BUSYBOX, project / "busybox")
    (project / "ca.pem").write_text(site.first.sh("cat /etc/conclave/ca.pem"))
    (project / "compose.yaml").write_text(BUILT_STACK)
    (project / "Dockerfile").write_text(
        'FROM scratch\nCOPY busybox /\nRUN ["/busybox", "touch", "/built"]\nCMD ["/busybox", "httpd", "-f"]\n'
    )
    (project / "token").write_text(site.first.sh("conclave user add ci 'run blog in images' 2>/dev/null"))
    with DockerEngine(site.where / "engine", False) as engine:
        tool("ip", "link", "add", "laptop", "type", "veth", "peer", "name", "eth0", "netns", engine.network_namespace)
        tool("ip", "link", "set", "laptop", "master", BRIDGE, "up")
        plug_in = "ip address add 10.0.0.100/24 dev eth0 && ip link set eth0 up"
        tool("nsenter", f"--net={engine.network_namespace}", "sh", "-c", plug_in)
        import_root(engine, base_root("client_root.sh"), "localhost/base")
        sources = "--build-arg=CLIENT_BASE=localhost/base", "--build-arg=BUILD_BASE=localhost/base"
        engine.docker("build", "--tag=conclave", *sources, f"--build-context=program={program}", TOP)
        typed = commands_of("docs/CLIENT-IMAGE.md", "Run the client")
        script = "exec </dev/null\n" + typed.replace("/var/run/docker.sock:", f"{engine.where}/docker.sock:")
        tool("env", "-i", "-C", project, *(f"{k}={v}" for k, v in engine.variables.items()), "sh", "-ec", script)
    (project / "token").unlink()  # leak_search.py reports tokens that remain in a run directory.
    answers("10.0.0.1:8090", path="/built")
    shutil.rmtree(engine.where)


# ---- Docker on a worker ----


def rules_are_installed(host: ChangingHost) -> None:
    prints(host, "iptables -w -S FORWARD | tail -n 1", "CONCLAVE-FORWARD")


def docker_is_installed_later_and_the_advice_outlasts_a_reboot(site: DockerTestbed) -> None:
    """The host uses iptables-nft before the reboot, and iptables-legacy after it."""
    worker = site.worker
    site.docker_install(worker)
    worker.sh(site.first.alarm("NETWORK_FORWARD_DROPPED", "Docker").partition("as root: ")[2])
    answers("10.0.0.2:80", "10.0.0.1:80")
    worker.sh("update-alternatives --set iptables /usr/sbin/iptables-legacy")
    worker.boot(worker.address)
    assert "-P FORWARD DROP" in worker.sh("systemctl start docker; iptables-legacy -w -S")
    answers("10.0.0.2:80", "10.0.0.1:80")
    site.clears("NETWORK_FORWARD_DROPPED")


def containers_and_copies_reach_only_published_ports(site: DockerTestbed) -> None:
    worker = site.worker
    worker.sh(f"{DOCKER} run -d --name box -p 9000:80 box /busybox sh -c '/busybox httpd -p 81; exec {WEB}'")
    answers("10.0.0.2:9000")
    container = worker.sh(f"{DOCKER} inspect -f '{{{{.NetworkSettings.IPAddress}}}}' box").strip()
    copy = re.search(r"inet ([\d.]+)", site.in_copy("/busybox ip -4 address show eth0"))[1]
    connect = DOCKER + " exec box /busybox nc -w 2 {} 80 -e /busybox echo && echo connected"
    wait_until("the copy reaches Docker's port", PATIENCE, lambda: site.copy_reaches("10.0.0.2 9000"))
    prints(worker, connect.format("10.0.0.2"), "connected")
    worker.sh(f"curl -s http://{container}:81/ http://{copy}/ --fail-early")
    assert not site.copy_reaches(f"{container} 81")
    worker.sh(connect.format(copy), 1)
    worker.sh(f"{DOCKER} rm -f box")


def the_administrators_rules_decide_first(site: DockerTestbed) -> None:
    for add, chain in ("-A", "FORWARD"), ("-I", "DOCKER-USER"):
        rule = f"{chain} -s 10.0.0.254 -p tcp -j REJECT --reject-with tcp-reset"
        site.worker.sh(f"iptables -w {add} {rule}")
        wait_until("the rule applies", PATIENCE, lambda: refuses("10.0.0.2", 80), 0.2)
        site.worker.sh(f"iptables -w -D {rule}")
        answers("10.0.0.2:80")


def restarts_and_flushes_need_no_step(site: DockerTestbed) -> None:
    for backend in "legacy", "nft":
        site.worker.sh(f"update-alternatives --set iptables /usr/sbin/iptables-{backend}")
        site.worker.boot(site.worker.address)
        for command in "true", "systemctl restart docker", "iptables -w -F; systemctl restart docker":
            site.worker.sh(command)
            rules_are_installed(site.worker)
            answers("10.0.0.2:80", "10.0.0.1:80")
            site.clears("NETWORK_FORWARD_DROPPED")
            containers_and_copies_reach_only_published_ports(site)
        the_administrators_rules_decide_first(site)


def conflicts_with_docker_are_reported(site: DockerTestbed) -> None:
    container, network = f"{DOCKER} run -d --name clash -p 7000:80 box {WEB}", f"{DOCKER} network"
    drop = "DOCKER-USER -j DROP"
    for cause, code, text, cure in (
        (container, "PUBLIC_PORT_TAKEN", "7000", f"{DOCKER} rm -f clash"),
        (f"{network} create --subnet 10.200.0.0/24 n", "NETWORK_OVERLAP", "10.200.0.0/24", f"{network} rm n"),
        (f"iptables -w -I {drop}", "NETWORK_FORWARD_DROPPED", "worker", f"iptables -w -D {drop}"),
    ):
        site.worker.sh(cause)
        advice = site.first.alarm(code, text)
        assert ("DOCKER-USER" in advice) == ("DOCKER-USER" in cause), advice
        site.worker.sh(cure)
        site.clears(code)


def bridge_tasks_work_beside_docker(site: DockerTestbed) -> None:
    assert site.worker.sh("cat /proc/sys/net/bridge/bridge-nf-call-iptables") == "1\n"
    site.first.path("/root/plain.yaml").write_text(f"""
        services:
          bridged:
            image: oci:/srv/image:base
            x-host: true
            network_mode: bridge
            command: [{", ".join(map(repr, WEB.split()))}]
            ports: ["31500:80"]
            deploy: {{placement: {{constraints: ["node.hostname == worker"]}}}}
    """)
    site.first.sh("conclave up -f plain.yaml")
    assert "master conclave0" in site.worker.sh("ip link")
    answers("10.0.0.2:31500")


def join_names_the_step_and_the_rules_can_be_removed(site: DockerTestbed) -> None:
    host = site.hosts.install("third", "10.0.0.3")
    site.docker_install(host)
    before = host.sh("iptables -w -S")
    advised = re.search(r"run once:\n(.*)", site.hosts.join(host))[1]
    for step, removal in (
        (advised, f"sed -i /^docker-forw/d {CONF}; systemctl restart conclave-agent"),
        (commands_of("docs/FIREWALLS.md", "Share a host with Docker"), "dpkg --remove conclave"),
    ):
        host.sh(step)
        answers("10.0.0.3:80")
        host.sh(removal)
        wait_until("the rules are removed", PATIENCE, lambda: host.sh("iptables -w -S") == before, 0.3)


# ---- IPv6 ----


def echoes(connection: socket.socket, data: bytes) -> bool:
    """The server closes its side only after it has seen the half-close."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool, connection.makefile("rb") as reader:
        received = pool.submit(reader.read)
        connection.sendall(data)
        connection.shutdown(socket.SHUT_WR)
        return received.result() == data


def ipv6_ports_open_only_at_enabled_addresses(site: DockerTestbed) -> None:
    first = site.first
    first.sh("ip address add fd00::1/64 dev eth0 nodad; ip address add fd00::11/64 dev eth0 nodad")
    plan = first.sh("conclave up -p app --plan")
    assert "IPv4 only" in plan and "also published" not in plan, plan
    assert refuses("fd00::1", 80)
    token = "CONCLAVE_TOKEN=$(conclave user add olga view operate 2>/dev/null)"
    assert "admin" in first.sh(f"{token} conclave config set --master 10.0.0.1 public_ipv6_addresses ::/0", 1)
    for invalid in "10.0.0.1", "::", "fd00::/129", "fd00::1,":
        first.sh(f"conclave config set public_ipv6_addresses {invalid}", 64)
    first.sh("conclave config set public_ipv6_addresses fd00::/126")
    answers("[fd00::1]:80")
    site.worker.sh("ip address add fd00::2/64 dev eth0")
    answers("[fd00::2]:80", "[fd00::2]:8082")
    assert refuses("fd00::11", 80) and refuses("fd00::1", 8081) and refuses("fd00::1", 8082)
    plan = first.sh("conclave up -p app --plan")
    assert "IPv4 only" not in plan and "also published" in plan and "unchanged" in plan, plan
    prints(first, "conclave doctor", "2 of 2 agents are listening")


def ipv6_ports_answer_while_the_agent_restarts(site: DockerTestbed) -> None:
    with socket.create_connection(("fd00::1", 7000), PATIENCE) as connection:
        site.first.sh("systemctl stop conclave-agent")
        answers("[fd00::1]:80")
        site.first.sh("systemctl start conclave-agent; conclave config set public_ipv6_addresses fd00::11,fd00::2")
        answers("[fd00::11]:80")
        wait_until("the old address is closed", PATIENCE, lambda: refuses("fd00::1", 80), 0.2)
        assert echoes(connection, os.urandom(8 << 20))


def the_ipv6_proxy_follows_changes(site: DockerTestbed) -> None:
    first = site.first
    first.sh(f"kill -9 {re.search('pid=([0-9]+)', first.sh('ss -Hlnt6p sport = 80'))[1]}")
    answers("[fd00::11]:80")
    first.sh("conclave restart app-web")
    answers("[fd00::11]:80", "[fd00::2]:80")
    site.worker.boot(site.worker.address)
    site.worker.sh("ip address add fd00::2/64 dev eth0")
    answers("[fd00::11]:80", "[fd00::2]:80")
    first.sh("systemd-run --unit rival python3 -m http.server --bind fd00::1 -d /etc/conclave 80")
    answers("[fd00::1]:80", path="/ca.pem")
    first.sh("conclave config set public_ipv6_addresses ::/0")
    first.alarm("PUBLIC_PORT_TAKEN", "IPv6")
    first.sh("systemctl stop rival")
    answers("[fd00::1]:80")
    site.clears("PUBLIC_PORT_TAKEN")


def disabling_ipv6_stops_the_proxy(site: DockerTestbed) -> None:
    site.first.sh("conclave config set public_ipv6_addresses ''")
    for host in site.first, site.worker:
        prints(host, "grep -qs conclave-ipv6 /proc/*/comm || echo stopped", "stopped")
    assert refuses("fd00::11", 80)


def init_and_doctor_name_an_ipv6_only_host(site: DockerTestbed) -> None:
    host = site.hosts.install("six", "10.0.0.6")
    host.sh("ip -4 address flush eth0; ip address add fd00::6/64 dev eth0 nodad")
    assert "IPv6-only" in host.sh("conclave init", None)
    assert "IPv6-only" in host.sh("conclave init --advertise fd00::6")
    prints(host, "conclave doctor | grep IPv6-only", "note")
    host.path("/root/compose.yaml").write_text(STACK.replace("worker", "six"))
    host.sh("conclave up -p app -d")
    prints(host, "conclave doctor | grep IPv6-only | tr A-Z a-z", "problem")
    host.off()


SHORT = (
    the_client_image_logs_in_builds_and_deploys,
    ipv6_ports_open_only_at_enabled_addresses,
    ipv6_ports_answer_while_the_agent_restarts,
    disabling_ipv6_stops_the_proxy,
    init_and_doctor_name_an_ipv6_only_host,
    docker_is_installed_later_and_the_advice_outlasts_a_reboot,
    containers_and_copies_reach_only_published_ports,
    the_administrators_rules_decide_first,
)
LONG = (
    docker_is_installed_later_and_the_advice_outlasts_a_reboot,
    restarts_and_flushes_need_no_step,
    conflicts_with_docker_are_reported,
    ipv6_ports_open_only_at_enabled_addresses,
    ipv6_ports_answer_while_the_agent_restarts,
    the_ipv6_proxy_follows_changes,
    bridge_tasks_work_beside_docker,
    join_names_the_step_and_the_rules_can_be_removed,
)


def main() -> int:
    need_root("docker_and_ipv6", "hosts of its own")
    root = stack_host_root()
    packages()
    base_root("client_root.sh")
    enclose()
    words = sys.argv[1:]
    steps = LONG if words == ["--long"] else [globals()[word] for word in words] or SHORT
    where = TOP / "build" / ("docker-ipv6-long-run" if words else "docker-ipv6-run")
    shutil.rmtree(where, ignore_errors=True)
    with DockerTestbed(where, root) as site:
        status = run([(step.__name__, lambda step=step: step(site)) for step in steps], story=True)
        if status:
            for host in site.hosts.running():
                report = "journalctl -b -o cat -u docker; iptables-save; conclave status; conclave doctor"
                (where / f"{host.name}.journal").write_text(host.journal() + host.sh(report, None))
    return status


if __name__ == "__main__":
    sys.exit(main())
