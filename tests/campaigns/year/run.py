# SPDX-License-Identifier: Apache-2.0
"""Builds the site, lives its days, and concludes the run."""

import contextlib
import math
import pathlib
import time
import traceback
from collections.abc import Iterator

import enclosed
from backup_targets import S3
from cluster import BINARY
from cluster_rig import VISITOR
from images import tool
from planted import plant
from production import downloads
from systemd_host import bridge
from testbed import isolate
from tutorial_steps import mirror

from year import report, rules, saved
from year.authority import Authority
from year.hosts import GuestFactory
from year.life import Life
from year.record import Record
from year.trends import trends
from year.wall_clock import WallClock
from year.year_site import NIGHT_S, Site, Webhook

VISITORS = pathlib.Path(__file__).resolve().parents[1] / "sites"


@contextlib.contextmanager
def running(
    name: str,
    record: Record,
    state: saved.State | None = None,
    mutant: str | None = None,
    guests: GuestFactory | None = None,
) -> Iterator[Site]:
    """`state` is the saved run of that name. A replicated profile needs `guests`."""
    root, database_image = downloads()
    enclosed.enclose()
    enclosed.cpu_weight_set()
    where = isolate(name)
    (where / "disks").mkdir()
    tool("mount", "-t", "tmpfs", "disks", where / "disks")
    if state:
        saved.copy(saved.directory(name), where, *saved.EARLY)
    tool("env", "CGO_ENABLED=1", "go", "build", "-o", where / "visitors", *VISITORS.glob("*.go"))
    clock = WallClock(where / "clock")
    clock.advance_to(record.start_s + NIGHT_S + 60)
    bridge(VISITOR)
    site = Site(where, root, guests, record, clock)
    if mutant:
        site.hosts.program = where / "conclave_mutant"
        plant(mutant, pathlib.Path(BINARY).with_name("conclave_mutant"), site.hosts.program)
    site.alerts, site.storage = Webhook(record), S3(where / "s3", VISITOR)
    with (
        Authority(where, VISITOR, site.profile.site_certificate_days, clock) as site.pebble,
        mirror(where / "mirror", site.pebble) as site.registry,
    ):
        if state:
            saved.copy(saved.directory(name), where, saved.STORAGE, saved.REGISTRY)
            site.hosts.restore(*state.hosts)
            site.tokens = state.tokens
        else:
            site.images_push(site.registry, database_image)
        site.names_publish()
        with site.storage, site:
            try:
                if not state:
                    site.install()
                yield site
            finally:
                site.evidence_save()


def is_violated(record: Record, rule: str | None) -> bool:
    return any(one.rule == rule for one in record.violations)


def live(site: Site, last_day: int, deadline: float = math.inf, expected_rule: str | None = None) -> bool:
    """Returns whether the run can continue. A violation of the expected rule ends it early."""
    life, record = Life(site), site.record
    try:
        with life.outsiders.active():
            life.begin()
            while record.day < last_day and time.monotonic() < deadline:
                life.next_day()
                if is_violated(record, expected_rule):
                    return False
    except Exception as error:
        traceback.print_exc()
        record.check(False, "completion", f"the run cannot continue: {error}")
        return False
    finally:
        rules.check_crashes(site)
    return True


def conclude(site: Site) -> None:
    """Judges the growth, and prints the report."""
    record = site.record
    for one in trends(record.samples):
        record.check(not one.grows, "growth", f"{one.gauge} of {one.owner}: from {one.before} to {one.after}")
    (site.where / "report").write_text(report.text(record) + "\n")
    print(f"\n{report.text(record)}\n", flush=True)
