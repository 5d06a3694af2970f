# SPDX-License-Identifier: Apache-2.0
"""The scripted operator. It answers an alert or a noticed mistake with the commands that the alert or a guide names."""

import re
from collections.abc import Callable

import postgres
from cluster import TOP
from operating_manual import TOKEN

from year import rules
from year.hosts import Host
from year.record import TABLES, Alert
from year.year_site import ADDRESS, MASTERS, Site

COPY_ROWS = 500  # in one statement
BAD_DISK = "alarm AGENT_WORK_DIR_READ_ONLY"


class Operator:
    """A remedy returns False if it must wait for an outside service, and is then tried again."""

    def __init__(self, site: Site):
        self.site, self.record = site, site.record
        self._answered: set[Alert] = set()
        self._remedies: dict[str, Callable[[Alert], bool]] = {
            r"heartbeat": self._restore_site,
            r"alarm PRINCIPALS_RESTORED": self._confirm_users,
            BAD_DISK: self._give_up_disk,
            r"machine h\d+": self._revive_host,
            r"service (shop|blog)-web": self._redeploy,
            r"alarm (VOLUME_)?BACKUP_(FAILED|LATE|CHECK_FAILED)": self._back_up,
            r"alarm CLOCK": self._correct_clocks,
            r"alarm FLOATING_IP_PEERS_OUTDATED": self._update_peers,
            r"alarm SITE_CERTIFICATE_EXPIRING": self._await_authority,
        }

    def attend(self) -> None:
        """Answers each open alert for which there is a remedy. Any other one must end by itself, or with its cause."""
        for pattern, remedy in self._remedies.items():
            for alert in self.record.open_alerts():
                is_new = alert not in self._answered and alert in self.record.open_alerts()
                if is_new and re.fullmatch(pattern, alert.subject) and remedy(alert):
                    self._answered.add(alert)

    def _check_advice(self, alert: Alert, guide: str, command: str) -> None:
        advice = (TOP / "docs" / guide).read_text() if guide else alert.message
        self.record.check(command in advice, "advice", f"{guide or alert.message} does not name `{command}`")

    def _follow(self, alert: Alert, guide: str, *words: object, **options: str) -> str:
        """Runs a command that the alert names, or else the guide."""
        name = " ".join(["conclave", *(word for word in map(str, words[:2]) if word[0] != "-")])
        self._check_advice(alert, guide, name)
        return self.site.order(alert.subject, *words, **options)

    def _give_up_disk(self, alert: Alert) -> bool:
        """The agent has survived its disk, which cannot be repaired."""
        self._check_advice(alert, "", "conclave host remove")
        for name in list(self.site.destroyed):
            self._replace_host(alert, self.site.host(name))
        return True

    def _revive_host(self, alert: Alert) -> bool:
        name = alert.subject.split()[1]
        if name in self.site.destroyed:
            self._replace_host(alert, self.site.host(name))
        elif name in self.site.stays_off:
            print(f"    the operator switches {name} on", flush=True)
            self.site.restore_power(self.site.host(name))
        return True

    def _account_restore(self, lost_s: float, where: str) -> None:
        """The rows from between the restored backup and the accident are lost."""
        backup_s = max(at for at in self.site.volume_backups().values() if at < lost_s)
        for table in TABLES:
            rules.account_rows(self.record, table, backup_s, lost_s, f"written after the last backup, {where}")

    def _join(self, alert: Alert, is_master: bool) -> None:
        site, flags = self.site, [] if is_master else ["--agent"]
        host = site.host_install(is_master)
        token = TOKEN.findall(self._follow(alert, "OPERATING.md", "join-token", "create", *flags))[0]
        site.order_on(host, alert.subject, "join", site.leading_host().address, token, *flags)
        if is_master:
            site.hosts.master_add(host)

    def _remove_host(self, alert: Alert, name: str) -> None:
        """If the host has only just been switched off, the plan changes when the masters notice that."""
        self._check_advice(alert, "OPERATING.md", "conclave host remove")
        done = self.site.command(alert.subject, "host", "remove", name, "--restore", "--yes")
        if done.returncode:
            advice = re.search(r"To confirm, run conclave (operation resume \d+ --confirm)", done.stdout + done.stderr)
            assert advice, f"host remove exited with {done.returncode}:\n{done.stdout}{done.stderr}"
            self.site.order(alert.subject, *advice[1].split())

    def _replace_host(self, alert: Alert, lost: Host) -> None:
        was_master, had_database = self.site.hosts.is_master(lost), self.site.database_host() is lost
        lost_s = self.site.host_discard(lost)
        self._remove_host(alert, lost.name)
        if had_database and not self.site.profile.is_replicated:
            self._account_restore(lost_s, f"to a local volume on the lost host {lost.name}")
        self._join(alert, was_master)

    def _restore_site(self, alert: Alert) -> bool:
        """Follows "Restore a whole cluster" in docs/RECOVERY.md, if all hosts are gone."""
        site = self.site
        if len(site.destroyed) < len(site.machines):
            return True
        lost_s = self.record.site_lost_s = max(map(site.host_discard, list(site.machines)))
        first, *others = (site.host_install(is_master=True) for _ in range(MASTERS))
        credentials = " ".join(f"{name}={value}" for name, value in site.storage.env.items())
        prefix = f"echo {self.record.recovery_key} | {credentials} "
        output = site.order_on(first, alert.subject, "init", "--restore", site.storage.url, prefix=prefix)
        site.hosts.master_add(first)
        for host, token in zip(others, TOKEN.findall(output), strict=True):
            site.order_on(host, alert.subject, "join", first.address, token)
            site.hosts.master_add(host)
        for _ in range(site.profile.workers):
            self._join(alert, is_master=False)
        self._follow(alert, "RECOVERY.md", "backup", "restore", "--missing", "--yes")
        self._follow(alert, "reference/FLOATING-ADDRESS.md", "proxy", "up", "--wait", "10m")
        self._account_restore(lost_s, "before all hosts were lost")
        return True

    def _confirm_users(self, alert: Alert) -> bool:
        self._follow(alert, "", "user", "ls", "--confirm")
        return True

    def _redeploy(self, alert: Alert) -> bool:
        """The alert about a rolled-back update ends when the running definition is deployed."""
        if "rolled back" in alert.message:
            team = alert.subject.split()[1].removesuffix("-web")
            words = self.site.up_words(team, team, self.site.stack(team, self.record.versions[team]))
            self._follow(alert, "reference/ALERT-RULES.md", *words, user=team)
        return True

    def _back_up(self, alert: Alert) -> bool:
        """One run answers all alerts about backups. The masters need none for a backup that is only late."""
        if "target-down" in self.record.ongoing:
            return False
        if alert.subject != "alarm BACKUP_LATE":
            self._follow(alert, "", "backup", "run")
            self._answered.update(one for one in self.record.open_alerts() if "BACKUP_" in one.subject)
        return True

    def _correct_clocks(self, alert: Alert) -> bool:
        for host in self.site.hosts.running():
            if abs(int(host.sh("date -u +%s")) - self.site.clock.now()) > 30:
                print(f"    the operator corrects the clock of {host.name}", flush=True)
                self.site.clock.set_error(host.name, 0)
        return True

    def _update_peers(self, alert: Alert) -> bool:
        self._follow(alert, "", "proxy", "up", "--wait", "10m")
        return True

    def _await_authority(self, alert: Alert) -> bool:
        """The leader tries again every minute, so no command is needed."""
        return "authority-down" not in self.record.ongoing

    def recover_table(self, table: str, dropped_s: float) -> None:
        """Copies the table's rows from the last backup that has them, by "Restore a volume" in docs/BACKUPS.md."""
        earlier = {at: point for point, at in self.site.volume_backups().items() if at < dropped_s}
        assert earlier, f"no backup from before the table {table} was dropped is left"
        point_s, point = max(earlier.items())
        with self.site.opened_backup("dropped table", point) as old, postgres.Connection(ADDRESS) as current:
            rows = old.query(f"select format('(%s, %L)', number, filler) from {table}")
            for first in range(0, len(rows), COPY_ROWS):
                current.query(f"insert into {table} values {','.join(rows[first : first + COPY_ROWS])}")
        reason = "the table was dropped, and they are newer than the last earlier backup that the retention had kept"
        rules.account_rows(self.record, table, point_s, dropped_s, reason)
