# SPDX-License-Identifier: Apache-2.0
"""Each host loses power under traffic, and then one does while there is no quorum."""

import itertools
import time

from cluster_rig import FLOATING, HOSTS, POST_S, Rig, failed, summary
from testbed.machine import Machine

# Each site has two copies and avoids one host, so every cut takes a copy from two of them.
SITES = {f"not-h{number}.test": f"h{number}" for number in (1, 2, 3)}
# The proxy reuses a connection to a copy for this long. It cannot know whether a request on it has arrived.
IDLE_S = 0.2
DIAL_S = 0.5  # after which the proxy tries another copy
WATCH_S, BACK_MAX_S, SLOW_MAX_S = 12, 5, 4.5


def cut(bed: Rig, victim: Machine, has_quorum: bool) -> None:
    roles = {"holder": bed.holder() is victim, "leader": has_quorum and bed.leading_host() is victim}
    title = f"{victim.name} with{'' if has_quorum else 'out'} a quorum"
    others = [host for host in HOSTS if host != victim.address]
    targets = [*itertools.product(["h1", "h2"], others, SITES), *itertools.product(["fresh"], [FLOATING], SITES)]
    with bed.traffic(title, "150ms", targets) as records:
        time.sleep(2)
        before = time.time()
        victim.cut_link()  # This gives the cut a precise time.
        after = time.time()
        victim.power_cut()
        time.sleep(WATCH_S)
    print(f"{title} {[role for role in roles if roles[role]]}, cut at {after:.3f} within {after - before:.3f} s")
    direct = [one for one in records if one.host != FLOATING]
    failures = failed(direct)
    began = [one.began - after for one in failures]
    bed.check(
        all(at <= IDLE_S for at in began) and all(one.ended > before for one in failures),
        f"{len(failures)} of {len(direct)} requests through other hosts failed; {sum(at > 0 for at in began)} began "
        f"after the cut, the last at {max(began, default=0):+.2f} s{summary(failures)}",
    )
    slow = [one.began - after for one in direct if one.ended - one.began >= DIAL_S + POST_S]
    bed.check(max(slow, default=0) <= SLOW_MAX_S, f"the last slow request began at {max(slow, default=0):+.1f} s")
    floating = [one for one in records if one.host == FLOATING and one.began > after]
    back = max(
        min((one.ended for one in floating if one.name == name and not one.error), default=float("inf"))
        for name in SITES
    )
    back = max([back, *(one.began for one in failed(floating))]) - before
    bed.check(back <= BACK_MAX_S, f"behind the floating address, every site was back after {back:.1f} s")
    bed.hosts.heal()
    for name in SITES:
        bed.await_copies(name, 2)


def run(bed: Rig) -> None:
    bed.proxy_up("--address", FLOATING)
    services = {
        host: bed.service([name], placement={"constraints": [f"node.hostname != {host}"], "max_replicas_per_node": 1})
        for name, host in SITES.items()
    }
    bed.deploy("sites", **services)
    bed.await_sites(SITES, [*HOSTS, FLOATING])
    waiting = list(bed.hosts.machines)
    while waiting:
        victim = bed.holder() if bed.holder() in waiting else waiting[0]
        waiting.remove(victim)
        cut(bed, victim, has_quorum=True)
    victim = bed.holder()
    for host in bed.hosts.machines:
        if host is not victim:
            host.stop("master")
    cut(bed, victim, has_quorum=False)
    bed.check_posts()
