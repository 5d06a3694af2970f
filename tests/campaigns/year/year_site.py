# SPDX-License-Identifier: Apache-2.0
"""The cluster, its two teams' stacks, and the services outside it."""

import contextlib
import json
import pathlib
import re
import shlex
import time
from collections.abc import Iterator, Sequence
from typing import Any

import postgres
from backup_targets import S3
from cluster_rig import FLOATING, VISITOR
from images import Registry, tool
from production import Production
from testbed import ANY, Testbed
from testbed.core import Result
from tutorial_steps import mirror_use
from webhook_receiver import Receiver

from year import cheap_keys
from year.authority import Authority
from year.hosts import GuestFactory, Host, Hosts
from year.plan import PROFILES
from year.record import TABLES, Alert, Command, Record
from year.retention import KEEP_LAST
from year.wall_clock import WallClock

SHOP, BLOG = "shop.test", "blog.test"
MASTERS = 3
COPIES = {"shop": 2, "blog": 3}
VOLUME, ADDRESS = "shop_rows", (FLOATING, postgres.PORT)  # of the database
REPLICATED = {"x-replicated": True, "x-size": "400M"}
NIGHT_S, NIGHTLY = 3 * 3600, "0 3 * * *"  # the time of the backups and the cron job
HOOK_PORT = 9001
HEARTBEAT_S = 180  # of silence, after which docs/ALERTS.md has the monitor raise an alert
# Limits that a real year reaches, and the compressed one would not. The report lists them.
SCALED_KEYS = {"trash_keep_ms": "3m", "history_tasks": "50"}
SETTINGS = "[master]\ntls-lifetime = {}d\nsegment-mb = 1\nsnapshot-mb = 1\n[agent]\nkeep = 20\n[client]\n"


class Webhook(Receiver):
    """Also monitors the heartbeat. It has a fixed port, which a resumed cluster still knows."""

    def __init__(self, record: Record):
        self._record, self._is_silent = record, False
        self.earlier = len(record.alerts)  # from before the run was saved
        super().__init__(VISITOR)
        self.respond = self._note

    def service_actions(self) -> None:
        beats = self.beats_of("/heartbeat")
        if beats and (time.monotonic() - beats[-1] > HEARTBEAT_S) != self._is_silent:
            self._is_silent = not self._is_silent
            event = "began" if self._is_silent else "ended"
            self._note({"event": event, "kind": "heartbeat", "name": "", "message": f"the heartbeat's silence {event}"})

    def server_bind(self) -> None:
        self.server_address = VISITOR, HOOK_PORT
        super().server_bind()

    def _note(self, post: dict[str, str]) -> tuple[int, dict[str, str]]:
        if post["event"] != "test":
            subject = f"{post['kind']} {post['name']}".strip()
            self._record.alerts.append(Alert(self._record.day, time.time(), post["event"], subject, post["message"]))
            print(f"    alert: {post['message']}", flush=True)
        return 200, {}


def create_table(server: postgres.Connection, table: str) -> None:
    server.query(f"create table if not exists {table} (number bigint primary key, filler text)")


def database_service(volume: str, port: int) -> dict[str, Any]:
    return {
        "image": "postgres:15",
        "ports": [f"{port}:{postgres.PORT}"],
        "volumes": [f"{volume}:{postgres.DATA}"],
        "healthcheck": {"x-tcp": True, "interval": "5s", "start_interval": "500ms", "start_period": "10m"},
        "restart": "always",
    }


class Site(Production):
    hosts: Hosts
    pebble: Authority
    registry: Registry
    storage: S3
    alerts: Webhook

    def __init__(self, where: pathlib.Path, root: str, guests: GuestFactory | None, record: Record, clock: WallClock):
        self.record, self.clock, self.profile = record, clock, PROFILES[record.profile]
        super().__init__(where, root, masters=MASTERS, hosts=MASTERS + self.profile.workers)
        settings = SETTINGS.format(self.profile.cluster_certificate_days)
        self.hosts = Hosts(self.hosts.layout, root, guests, clock, settings)
        self.image = "traffic:1"
        self.destroyed: dict[str, float] = {}  # hosts that no longer start, with the simulated time of their end

    def start(self) -> None:
        """The webhook is configured by install()."""
        Testbed.start(self)
        self._firmware.start()

    def __exit__(self, *_: object) -> None:
        """Prints no logs, because evidence_save() has stored all of them."""
        self.stop()

    def note(self, reason: str, words: Sequence[object], status: int, output: str = "") -> None:
        line = re.sub(r"cvj_\w+", "TOKEN", shlex.join(map(str, words)))
        self.record.commands.append(Command(self.record.day, reason, line, status))
        print(f"    conclave {line}: status {status}", flush=True)
        with (self.where / "transcript").open("a") as transcript:
            transcript.write(f"==== day {self.record.day}, {reason}: conclave {line}\n{output}")

    def command(self, reason: str, *words: object, **options: Any) -> Result:
        """Runs one of the operator's commands. Those that only the campaign needs for its rules use cli() or get()."""
        done = self.cli(*words, status=ANY, **options)
        self.note(reason, words, done.returncode, done.stdout + done.stderr)
        return done

    def order_on(self, host: Host, reason: str, *words: str, prefix: str = "") -> str:
        """Like order(), as root on a host. `prefix` is shell text, such as a pipe."""
        output = str(host.sh(prefix + shlex.join(["conclave", *words])))
        self.note(reason, words, 0, output)
        return output

    def order(self, reason: str, *words: object, **options: Any) -> str:
        """Like command(), for one that must succeed. Returns its stdout."""
        done = self.command(reason, *words, **options)
        assert done.returncode == 0, f"{words} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def callback(self, path: str) -> str:
        """A task's command that reports to the campaign."""
        return f"wget -qO- http://{VISITOR}:{HOOK_PORT}/{path}"

    def stack(self, team: str, version: int) -> dict[str, Any]:
        labels = {f"traefik.http.routers.{team}.rule": f"Host(`{team}.test`)"}
        services = {"web": self.service([], COPIES[team], version) | {"labels": labels}}
        if team == "shop":
            volumes = {"rows": REPLICATED if self.profile.is_replicated else {}}
            return {"services": services | {"db": database_service("rows", postgres.PORT)}, "volumes": volumes}
        job = {"image": self.image, "command": ["sh", "-c", self.callback("job/$$CONCLAVE_DUE")]}
        return {"services": services | {"digest": job | {"x-schedule": {"cron": NIGHTLY}}}}

    def up_words(self, name: str, team: str, stack: dict[str, Any]) -> tuple[object, ...]:
        """Writes a stack's file, and returns the command that deploys it."""
        self.stack_file(name).write_text(json.dumps(stack, indent=1))
        return "up", "-p", name, "-f", self.stack_file(name), "--role", team, "--wait", "5m"

    def names_publish(self) -> None:
        for name in SHOP, BLOG:
            self.pebble.add_record(name, [FLOATING])

    def host_prepare(self, host: Host) -> None:
        mirror_use(host, self.registry)
        host.sh(f"echo nameserver {VISITOR} >/etc/resolv.conf; sync -f /etc/resolv.conf")

    def host_discard(self, host: Host) -> float:
        """Returns the simulated time at which the host was destroyed."""
        self.cut_power(host)
        self.hosts.discard(host)
        self.stays_off.remove(host.name)
        return self.destroyed.pop(host.name)

    def host_install(self, is_master: bool) -> Host:
        """A new host has a new name and address."""
        self.record.added_hosts += 1
        name = f"h{MASTERS + self.profile.workers + self.record.added_hosts}"
        with self._power:  # The firmware's thread must not see a host that has never booted.
            host = self.hosts.install_new(name, is_master)
        self.host_prepare(host)
        return host

    def install(self) -> None:
        for host in self.machines:
            self.host_prepare(host)
        urls = {"webhook_url": self.alerts.url("hook"), "heartbeat_url": self.alerts.url("heartbeat")}
        for key, value in (SCALED_KEYS | urls).items():
            self.cli("config", "set", key, value)
        acme = "--acme-server", self.pebble.directory, "--acme-ca", self.pebble.certificate
        self.cli("proxy", "up", "--every-host", "--address", FLOATING, *acme, "--wait", "10m")
        for team in COPIES:
            self.user(team, f"run {team} in images")
            self.cli(*self.up_words(team, team, self.stack(team, 1)), user=team)
        with self.until("the database", lambda: postgres.Connection(ADDRESS), pause=0.5) as server:
            for table in TABLES:
                create_table(server, table)
        flags = "--no-run", "--schedule", NIGHTLY, "--keep-last", KEEP_LAST
        self.cli("backup", "setup", self.storage.url, *flags, **self.storage.env)
        self.cli("backup", "run")
        self.recovery_key_adopt()

    def recovery_key_adopt(self) -> None:
        key = self.must("backup", "key").strip()
        self.record.earlier_key, self.record.recovery_key = self.record.recovery_key, key
        for role in None, "shop":
            cheap_keys.add(self.storage, key, role)

    def power_cut(self, host: Host) -> None:
        self.cut_power(host)
        host.drop_unsynced_writes()

    def refuse(self, ports: Sequence[int]) -> None:
        """Resets the connections to these ports of the services outside the cluster, and to no others."""
        rules = "".join(f"tcp dport {port} reject with tcp reset; " for port in ports)
        chain = f"chain input {{ type filter hook input priority 0; {rules}}}"
        tool("nft", f"table ip outages; delete table ip outages; table ip outages {{ {chain}; }}")

    @contextlib.contextmanager
    def opened_backup(self, reason: str, point: str) -> Iterator[postgres.Connection]:
        """Restores a backup of the database into a new volume, and starts a second server on it."""
        port, volume = postgres.PORT + 1, f"rows_{self.record.day}_{point}"
        stack = {"services": {"db": database_service(volume, port)}, "volumes": {volume: {"external": True}}}
        words = "volume", "restore", VOLUME, "--from", point, "--as", volume
        if any(one["id"] == point and "key_generation" in one for one in self._points()):
            (self.where / "earlier.key").write_text(self.record.earlier_key)
            words += "--key-file", self.where / "earlier.key"
        self.order(reason, *words, user="shop")
        self.order(reason, *self.up_words("rescue", "shop", stack), user="shop")
        with self.until("the restored database", lambda: postgres.Connection((FLOATING, port)), pause=0.5) as server:
            yield server
        self.order(reason, "down", "-p", "rescue", "-f", self.stack_file("rescue"), "--role", "shop", user="shop")
        self.order(reason, "volume", "rm", "--purge", "--yes", volume, user="shop")

    def database_host(self) -> Host:
        volumes = self.get("backups/status")["volumes"]
        return self.host(next(one["machine"] for one in volumes if one["name"] == VOLUME))

    def _points(self) -> list[dict[str, Any]]:
        return list(self.json("volume", "history", VOLUME).get("points", []))

    def volume_backups(self) -> dict[str, float]:
        """The simulated time of each of the database's backups, by ID."""
        return {one["id"]: int(one["created_wall_ms"]) / 1000 for one in self._points() if one["kind"] == "backup"}
