# SPDX-License-Identifier: Apache-2.0
"""The daily measurements of memory, descriptors, the state and the disks."""

import re

from year.record import Sample
from year.year_site import Site

# The disk's overhead is all that Conclave stores, except for the volumes and their restore points.
MEASURE = r"""
for process in master agent; do
    pid=$(systemctl show --value -p MainPID conclave-$process)
    [ "$pid" = 0 ] || echo "process $process $(systemctl show --value -p InvocationID conclave-$process)" \
        "$(awk '/^RssAnon/ {print $2}' /proc/$pid/status) $(ls /proc/$pid/fd | wc -l)"
done
du -sxck --exclude=/var/lib/conclave-agent/volumes /var/lib/conclave /var/lib/conclave-agent 2>/dev/null
"""


def measure(site: Site) -> None:
    day, leader, samples = site.record.day, site.leading_host(), site.record.samples
    for host in site.machines:
        output = host.sh(MEASURE, None)
        for process, life, memory_kb, descriptors in re.findall(r"^process (\w+) (\w+) (\d+) (\d+)$", output, re.M):
            role = "leader" if process == "master" and host is leader else process
            owner = f"{role} on {host.name} ({life[:6]})"
            samples.append(Sample(day, "memory", owner, int(memory_kb) << 10))
            samples.append(Sample(day, "descriptors", owner, int(descriptors)))
        samples.append(Sample(day, "disk", host.name, int(re.findall(r"(\d+)\ttotal", output)[0]) << 10))
    metrics = site.api("GET", "/metrics", status=200).body.decode()
    samples.append(Sample(day, "state", "cluster", int(re.findall(r"^conclave_state_bytes (\d+)", metrics, re.M)[0])))
