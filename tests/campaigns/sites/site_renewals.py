# SPDX-License-Identifier: Apache-2.0
"""Certificates are renewed under open connections, through killed leaders and outages of the authority."""

import base64
import collections
import itertools
import time
from typing import Any

from cluster_rig import HOSTS, VISITOR, Record, Rig, failed, summary
from webhook_receiver import Receiver

LIFETIME_S, RENEWALS, OUTAGE_S = 150, 5, 25
ALERT_DELAY_S = 20  # An alert fires after its problem has lasted 10 seconds.
EXPIRING = "SITE_CERTIFICATE_EXPIRING"
NAMES = [*(f"site{number}.test" for number in range(20)), "www.wild.test"]
HOOK = """#!/bin/sh
[ "$1" = present ] && verb=set || verb=clear
exec curl -fsS -d "{\\"host\\": \\"$2\\", \\"value\\": \\"$3\\"}" %s/$verb-txt
"""


def expiries(bed: Rig) -> list[float]:
    """In seconds, and in ascending order."""
    certificates = [site.get("certificate", {}) for site in bed.get("sites")["sites"]]
    return sorted(int(one["expires_wall_ms"]) / 1000 for one in certificates if "expires_wall_ms" in one)


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.time()))


def renewal_round(bed: Rig, number: int) -> None:
    """The leader is killed when the first renewal is due, or just after its certificate was issued."""
    before, issued = expiries(bed), bed.pebble.issued()
    sleep_until(before[0] - LIFETIME_S / 2 - 1)
    if number == 2:
        with bed.pebble.outage("reject with tcp reset"):
            time.sleep(OUTAGE_S)
    elif number == 4:
        with bed.pebble.outage("drop"):
            time.sleep(OUTAGE_S / 2)
            bed.leading_host().kill("master")
            time.sleep(OUTAGE_S / 2)
    else:
        if number > 1:
            bed.until("the first renewal", lambda: bed.pebble.issued() > issued)
        bed.leading_host().kill("master")
    bed.until("every renewal", lambda: expiries(bed)[0] > before[-1], 2 * LIFETIME_S, pause=1)
    print(f"       round {number}: it ended {before[0] - time.time():.0f} s before the first expiry")


def judge(bed: Rig, records: list[Record]) -> None:
    failures, answered = failed(records), [one for one in records if not one.error]
    bed.check(not failures, f"{len(failures)} of {len(records)} requests and messages failed{summary(failures)}")
    fresh = [one for one in answered if one.kind == "fresh"]
    serials = collections.defaultdict(set)
    for one in fresh:
        serials[one.host, one.name].add(one.serial)
    least = min(len(serials[key]) for key in itertools.product(HOSTS, NAMES)) - 1
    bed.check(least >= RENEWALS, f"every host served at least {least} renewals for each of {len(NAMES)} sites")
    margin = min(one.expires - one.ended for one in fresh)
    bed.check(margin > 0, f"in {len(fresh)} handshakes, a certificate had at least {margin:.0f} s left")
    reopened = {(one.kind, one.name) for one in records if one.kind != "fresh" and one.connections > 1}
    bed.check(not reopened, f"{len(reopened)} of {3 * len(NAMES)} open connections were closed {sorted(reopened)[:5]}")
    visitors = {one.body.split(" ", 2)[2] for one in answered}
    bed.check(visitors == {VISITOR}, f"the applications saw the visitor {VISITOR} as {visitors}")


def alerts(bed: Rig) -> None:
    arrivals: list[tuple[float, dict[str, Any]]] = []

    def respond(body: dict[str, Any]) -> tuple[int, dict[str, str]]:
        arrivals.append((time.time(), body))
        with (bed.where / "webhook.log").open("a") as log:
            print(*arrivals[-1], file=log)
        return 200, {}

    def heard(word: str) -> list[float]:
        return [at for at, body in arrivals if body["name"] == EXPIRING and word in body["text"]]

    with Receiver(VISITOR) as receiver:
        receiver.respond = respond
        bed.cli("config", "set", "webhook_url", receiver.url("alerts"))
        with bed.pebble.outage("reject with tcp reset"):
            expiry = expiries(bed)[0]
            left = expiry - min(bed.until(EXPIRING, lambda: heard("TROUBLE"), 2 * LIFETIME_S))
        returned, quarter = time.time(), LIFETIME_S / 4
        bed.check(0 <= quarter - left <= ALERT_DELAY_S, f"{EXPIRING} arrived with {left:.0f} s of {LIFETIME_S} left")
        # The alarms form one incident, whose last message says RESOLVED.
        bed.until("RESOLVED", lambda: heard("RESOLVED")[-1:] == heard("")[-1:], 2 * LIFETIME_S)
        bed.check(expiries(bed)[0] > expiry, f"RESOLVED arrived {time.time() - returned:.0f} s after the outage")
        bed.await_sites(NAMES)


def run(bed: Rig) -> None:
    bed.proxy_up()
    hook = base64.b64encode((HOOK % bed.pebble.dns_api).encode()).decode()
    bed.api("PUT", "sites/*.wild.test/certificate", {"dns_hook": hook}, status=200)
    bed.deploy("sites", **{f"web{number}": bed.service(NAMES[number::4]) for number in range(4)})
    bed.await_sites(NAMES)
    kinds = "h1", "h2", "ws"
    targets = [(kind, HOSTS[(i + j) % 3], name) for i, name in enumerate(NAMES) for j, kind in enumerate(kinds)]
    with bed.traffic("renewals", "4s", [*targets, *itertools.product(["fresh"], HOSTS, NAMES)]) as records:
        for number in range(1, RENEWALS + 1):
            renewal_round(bed, number)
        time.sleep(10)  # Each client makes two more requests.
    judge(bed, records)
    names = bed.pebble.names(HOSTS[0], NAMES[-1])
    bed.check(names == ["*.wild.test"], f"{NAMES[-1]} has a certificate for {names}")
    bed.check_posts()
    alerts(bed)
