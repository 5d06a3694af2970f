# SPDX-License-Identifier: Apache-2.0
"""What goes wrong. An accident only breaks something and waits for its alert; on_call.py has the remedies."""

from typing import TYPE_CHECKING

import postgres
from pebble import ACME_PORT
from testbed import until

from year.hosts import Host
from year.on_call import BAD_DISK
from year.record import DATABASE
from year.routine import ROUTINE
from year.rules import Effects
from year.wall_clock import DAY_S
from year.year_site import ADDRESS, BLOG, HEARTBEAT_S, SHOP, Site, create_table

if TYPE_CHECKING:
    from year.life import Life

DELIVERY_S = 5
ALERT_S = 40 + DELIVERY_S  # "When a service is down" in docs/reference/ALERT-RULES.md
ROLL_PATIENCE_S = 600
CLOCK_ERRORS_S = 600, -600, 5 * 3600, -5 * 3600, 3 * DAY_S


def _victim(site: Site, choice: int) -> Host:
    """The hosts of the database and of the leader are hit more often than the others."""
    hosts = [site.database_host(), site.leading_host(), site.machines[choice // 3 % len(site.machines)]]
    return hosts[choice % 3]


def power_cut(life: "Life", choice: int) -> None:
    """With a replicated volume, every other cut hits the database's host, whatever the seed has drawn."""
    earlier = sum(event.name == "power-cut" for event in life.record.done)
    is_aimed = life.site.profile.is_replicated and earlier % 2 == 0
    host = life.site.database_host() if is_aimed else _victim(life.site, choice)
    print(f"    {host.name} loses power", flush=True)
    life.site.power_cut(host)
    life.await_alert(f"machine {host.name}")


def roll_in_outage(life: "Life", choice: int) -> None:
    """The monthly roll begins while a master's host is off. It must wait for that host before it takes another one."""
    site, spared = life.site, (life.site.leading_host(), life.site.database_host())
    masters = [host for host in site.machines if site.hosts.is_master(host)]
    candidates = [host for host in masters if host not in spared]
    host = candidates[choice % len(candidates)]
    print(f"    {host.name} loses power", flush=True)
    site.power_cut(host)
    life.await_alert(f"machine {host.name}")
    site.reboots = []
    site.order(ROUTINE, "maintenance", "roll", "--reboot", "--yes", "--detach")

    def rebooted_masters() -> list[str]:
        return [one.name for one in masters if one.name in site.reboots]

    def is_waiting() -> bool:
        return "would lose quorum" in site.operation().get("waiting_for", "")

    until("the roll waits or reboots a master", lambda: rebooted_masters() or is_waiting(), ROLL_PATIENCE_S, 0.5)
    life.record.check(not rebooted_masters(), "roll", f"{rebooted_masters()} rebooted while {host.name} was off")
    life.operator.attend()
    until("the roll succeeds", lambda: site.operation()["status"] == "succeeded", ROLL_PATIENCE_S, 0.5)


def machine_drill(life: "Life", choice: int) -> None:
    """A drill is rejected for the host of a local volume, because its service would be down throughout."""
    site = life.site
    candidates = [host for host in site.machines if site.profile.is_replicated or host is not site.database_host()]
    site.order(ROUTINE, "drill", "machine", candidates[choice % len(candidates)].name, "--yes")


def host_lost(life: "Life", choice: int) -> None:
    site, host = life.site, _victim(life.site, choice)
    print(f"    {host.name} is destroyed", flush=True)
    site.evidence_save()
    site.cut_power(host)
    site.destroyed[host.name] = site.clock.now()
    life.await_alert(f"machine {host.name}")


def disk_failed(life: "Life", choice: int) -> None:
    """The host keeps running, but its only disk returns errors from now on."""
    site, host = life.site, _victim(life.site, choice)
    print(f"    the disk of {host.name} fails", flush=True)
    site.evidence_save()
    host.fail_disk()
    site.destroyed[host.name] = site.clock.now()
    life.await_alert(f"machine {host.name}|{BAD_DISK}")


def site_lost(life: "Life", choice: int) -> None:
    site = life.site
    site.evidence_save()
    for host in site.machines:
        site.cut_power(host)
        site.destroyed[host.name] = site.clock.now()
    life.await_alert("heartbeat")


def clock_error(life: "Life", choice: int) -> None:
    site, seconds = life.site, CLOCK_ERRORS_S[choice % len(CLOCK_ERRORS_S)]
    masters = [host for host in site.machines if site.hosts.is_master(host)]
    host = [site.leading_host(), *masters][choice % (len(masters) + 1)]
    print(f"    the clock of {host.name} is off by {seconds} s", flush=True)
    site.clock.set_error(host.name, seconds)
    life.await_alert("alarm CLOCK")


def apply_outages(site: Site) -> None:
    """Makes the outside services that are down refuse connections."""
    ports = {"target-down": site.storage.port, "authority-down": ACME_PORT}
    site.refuse([port for name, port in ports.items() if name in site.record.ongoing])


def _outage_changes(life: "Life", choice: int) -> None:
    apply_outages(life.site)


def authority_up(life: "Life", choice: int) -> None:
    life.await_alert("alarm SITE_CERTIFICATE_EXPIRING")
    apply_outages(life.site)


def table_dropped(life: "Life", choice: int) -> None:
    with postgres.Connection(ADDRESS) as server:
        server.query("begin; drop table reviews")
        create_table(server, "reviews")
        life.record.dropped_s = life.site.clock.now()
        server.query("commit")


def table_missed(life: "Life", choice: int) -> None:
    life.operator.recover_table("reviews", life.record.dropped_s)


MACHINE = r"machine h\d+|master \d+|service (shop|blog|proxy|floating-ip)-.*|alarm FLOATING_IP_UNASSIGNED"
# A replica that replaces a lost one must catch up.
NEW_HOST = f"{MACHINE}|alarm (FLOATING_IP_PEERS_OUTDATED|VOLUME_ONE_COPY)"
UNREADABLE_PROGRAMS = "alarm (NETWORK_FAILED|VOLUME_FAULT)"  # A guest's disk also has its system.
NEW_SITE = f"{NEW_HOST}|heartbeat|alarm (PRINCIPALS_RESTORED|BACKUP_SUSPENDED|SITE_NOT_RESPONDING)"
EVERYTHING = SHOP, BLOG, DATABASE
TARGET_DOWN = Effects("alarm (VOLUME_)?BACKUP_(FAILED|LATE|CHECK_FAILED)")
AUTHORITY_DOWN = Effects("alarm SITE_CERTIFICATE_EXPIRING")
EVENTS = {
    "power-cut": (power_cut, Effects(MACHINE, EVERYTHING, ALERT_S)),
    "roll-in-outage": (roll_in_outage, Effects(MACHINE, EVERYTHING, ALERT_S)),
    "machine-drill": (machine_drill, Effects(MACHINE, EVERYTHING)),
    "host-lost": (host_lost, Effects(NEW_HOST, EVERYTHING, ALERT_S)),
    "disk-failed": (disk_failed, Effects(f"{NEW_HOST}|{BAD_DISK}|{UNREADABLE_PROGRAMS}", EVERYTHING, ALERT_S)),
    "site-lost": (site_lost, Effects(NEW_SITE, EVERYTHING, HEARTBEAT_S + DELIVERY_S)),
    "clock-error": (clock_error, Effects("alarm CLOCK")),
    "target-down": (_outage_changes, TARGET_DOWN),
    "target-up": (_outage_changes, TARGET_DOWN),
    "authority-down": (_outage_changes, AUTHORITY_DOWN),
    "authority-up": (authority_up, AUTHORITY_DOWN),
    "table-dropped": (table_dropped, Effects()),
    "table-missed": (table_missed, Effects()),
}
