# SPDX-License-Identifier: Apache-2.0
"""Three installed hosts run examples/shop behind Traefik, and are destroyed. The commands of docs/RECOVERY.md then
restore the site on three empty hosts with other addresses. Before that, a spare host rehearses the recovery.

Usage: ./dev containers site_recovery s3|sftp"""

import dataclasses
import json
import pathlib
import re
import shlex
import shutil
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import yaml
from backup_targets import S3, Sftp, Target, seaweedfs
from changing_host import stack_host_root
from claims import need_root
from cluster import TOP
from example_files import shop_without_failover, without_failover
from https_rig import MOUNTED, PEBBLE, proxy_file
from images import tool
from pebble import Pebble
from shop_hosts import images
from testbed import ANY, Testbed, installed, isolate, until
from testbed.installed import Installed, InstalledMachine
from testbed.machine import Machine
from traefik_program import program

SITE = "shop.example.com"
ORDERS = "PGPASSWORD=$(cat /run/secrets/db_password) psql -U shop -Atc 'select customer from orders order by id'"
CUSTOMERS = [f"customer-{number}" for number in range(10)]
LAST_HOST = 7


def manual_command(part: str, target: Target) -> str:
    """The first command for a host in the manual that contains this text, with the target's URL and credentials."""
    commands = re.findall(r"^\w+# (.*)", (TOP / "docs/RECOVERY.md").read_text(), re.M)
    command = next(command for command in commands if part in command)
    if "URL" not in command:
        return command
    variables = shlex.join(f"{name}={value}" for name, value in target.env.items())
    return f"env {variables} " + command.replace("URL", shlex.join([target.url, *target.flags]))


def on_terminal(host: Machine, command: str, prompt: str, answer: str) -> str:
    """Types the answer when the prompt appears, and returns the screen."""
    wait = f"until grep -qsE '{prompt}|Script done' /run/screen; do sleep 0.1; done"
    return host.run(f"rm -f /run/screen; ({wait}; echo {answer}) | script -qefc {shlex.quote(command)} /run/screen")


class Site:
    def __init__(self, bed: Testbed, target: Target, pebble: Pebble):
        assert isinstance(bed.hosts, Installed)
        self.bed, self.hosts, self.target, self.pebble = bed, bed.hosts, target, pebble
        self.key = self.serial = ""
        self.earlier: dict[str, str] = {}

    def _install_restic(self, host: Machine) -> None:
        host.run(f"ln -s {self.bed.where}/restic /usr/bin/restic")

    def _empty_host(self, number: int) -> InstalledMachine:
        layout = dataclasses.replace(self.hosts.layout, masters=LAST_HOST, agents=LAST_HOST)
        host = InstalledMachine(layout, stack_host_root(), number)
        self.hosts.machines.append(host)
        host.power_on()
        host.run("systemd-sysusers conclave.conf; systemd-tmpfiles --create conclave.conf")
        self._install_restic(host)
        return host

    def _destroy(self, host: InstalledMachine) -> None:
        assert host.crashes() == []
        self.hosts.machines.remove(host)
        host.remove()

    def _push(self, tag: str) -> str:
        archive = self.bed.where / f"{tag}.tar"
        tool("skopeo", "copy", "-q", f"oci:{images()}:{tag}", f"oci-archive:{archive}")
        reference = self.bed.must("image", "push", archive, tag).strip()
        archive.unlink()
        return reference

    def _order(self, customer: str) -> int:
        address = self.hosts.masters[0].address
        return json.loads(self.pebble.post(address, SITE, "/orders", f"item=tea&customer={customer}")[1])["order"]

    def deploy(self) -> None:
        bed, address = self.bed, self.hosts.masters[0].address
        pushed = {tag: self._push(tag) for tag in ("app-1", "postgres", "redis")}
        shop = yaml.safe_load(shop_without_failover())
        del shop["services"]["proxy"], shop["x-app"]
        for service in shop["services"].values():
            service["image"] = pushed.get(service["image"].rpartition(":")[2], pushed["app-1"])
        route = {"traefik.http.routers.shop.rule": f"Host(`{SITE}`)"}
        shop["services"]["web"] |= {"labels": route, "expose": [8000], "deploy": {"replicas": 1}}
        shop["secrets"] = {name: {"external": True} for name in shop["secrets"]}
        for name in shop["secrets"]:
            bed.cli("secret", "set", name, stdin=f"value-of-{name}")
        bed.up("shop", shop, "--wait", "5m")
        self.pebble.names_point({SITE: address})
        bed.cli("secret", "set", "proxy-token", stdin=bed.user("proxy", "view"))
        proxy = without_failover(proxy_file(bed.image)).replace(PEBBLE.directory, self.pebble.directory)
        bed.up("proxy", proxy, "--wait", "5m")
        self.serial = self.pebble.visit(address, SITE, "/health")[0]
        for customer in CUSTOMERS[:-1]:
            self._order(customer)

    def back_up(self) -> None:
        for host in self.hosts.machines:
            self._install_restic(host)
        self.bed.cli("backup", "setup", self.target.url, *self.target.flags, "--no-run", **self.target.env)
        self.bed.cli("backup", "run")
        self.earlier = self.bed.json("backup", "ls")["backups"][0]
        self._order(CUSTOMERS[-1])
        self.bed.cli("backup", "run")
        self.key = self.bed.must("backup", "key").strip()
        self._order("too-late")
        assert "shop-db: healthy" in self.bed.must("backup", "test", "shop")

    def rehearse(self) -> None:
        spare, command = self._empty_host(LAST_HOST), manual_command("--rehearsal", self.target)
        status, output = spare.attempt(f"echo {self.key} | " + command.replace("--rehearsal", ""))
        assert status == 1 and "seems to be running" in output, output
        production = ", ".join(host.address for host in self.hosts.masters)
        chain = f"type filter hook output priority 0; ip daddr {{ {production} }} counter"
        spare.run(f"nft 'add table ip watch; add chain ip watch out {{ {chain}; }}'")
        for key, flags, error in ("0" * 32, "", "recovery key"), (self.key, "--from 30d", "has no backup from"):
            status, output = spare.attempt(f"echo {key} | {command} {flags}")
            assert status == 1 and error in output, output
        # One variant selects the earlier backup by its time, and the other by its ID.
        taken = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(int(self.earlier["created_wall_ms"]) // 1000))
        selector = taken if isinstance(self.target, Sftp) else self.earlier["id"]
        screen = on_terminal(spare, f"{command} --from {selector}", "Recovery key:", self.key)
        assert f"from backup {self.earlier['id'][:12]}" in screen and self.key not in screen, screen
        assert self.earlier["id"][:12] in spare.run("conclave backup ls")
        assert spare.run("cat /etc/conclave/ca.pem") not in (self.bed.where / "ca.pem").read_text()
        on_terminal(spare, manual_command("--missing", self.target), "Continue", "y")
        spare.run(manual_command("restart", self.target) + " --wait 2m")
        assert spare.run(f"conclave task exec shop-db.1 -- sh -c {shlex.quote(ORDERS)}").split() == CUSTOMERS[:-1]
        assert "packets 0 " in spare.run("nft list table ip watch")
        self._destroy(spare)

    def lose_everything(self) -> None:
        status, output = self.hosts.masters[0].attempt(manual_command("init --restore", self.target))
        assert status == 1 and "already has master data" in output, output
        while self.hosts.masters:
            self._destroy(self.hosts.masters.pop())

    def restore(self) -> None:
        first, *others = self.hosts.masters = [self._empty_host(number) for number in (4, 5, 6)]
        command = f"echo {self.key} | " + manual_command("init --restore", self.target)
        first.run("systemctl mask conclave-agent")  # The first attempt fails after the master has started.
        assert "Restored the cluster state" in first.run(f"! {command}")
        first.run("systemctl unmask conclave-agent")
        joins = re.findall(r"^ *(conclave join .*)", first.run(command), re.M)
        for host, join in zip(others, joins, strict=True):
            host.run(join)
        assert "backup restore --missing" in self.bed.text("backup", "run", status=1)
        print(others[0].run(manual_command("--missing", self.target) + " --yes"))

    def check(self) -> None:
        """The client still has the original CA and API token."""
        assert self.pebble.visit(self.hosts.masters[0].address, SITE, "/")[0] == self.serial
        assert self.pebble.issued() == 1
        self._order("after")
        assert self.bed.shell("shop-db", ORDERS).stdout.split() == [*CUSTOMERS, "after"]
        self.bed.cli("user", "ls", "--confirm")
        self.bed.cli("backup", "run")
        until("the cluster is healthy", lambda: self.bed.cli("status", status=ANY).returncode == 0, pause=1)
        for host in self.hosts.machines:
            assert host.crashes() == [] and self.key not in host.logs()


def main() -> None:
    need_root("site_recovery", "hosts of its own")
    storage = {"s3": S3, "sftp": Sftp}[sys.argv[1]]
    for download in images, program, seaweedfs:
        download()
    installed.prepare()
    where = isolate(f"site_recovery_{sys.argv[1]}")
    MOUNTED.mkdir()
    shutil.copy(program(), MOUNTED / "traefik")
    shutil.copy("/usr/bin/restic", where)
    flags = "--host-paths", str(where)
    with (
        Testbed(where, 3, 3, tls=True, images=True, hosts=Installed, agent_flags=flags) as bed,
        storage(where / "storage", Installed.own_address) as target,
        Pebble(MOUNTED, Installed.own_address) as pebble,
    ):
        bed.command_timeout = 600
        site = Site(bed, target, pebble)
        for step in site.deploy, site.back_up, site.rehearse, site.lose_everything, site.restore, site.check:
            print(step.__name__, flush=True)
            step()


if __name__ == "__main__":
    main()
