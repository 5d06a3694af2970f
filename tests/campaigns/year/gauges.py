# SPDX-License-Identifier: Apache-2.0
"""The daily measurements of memory, descriptors, the state and the disks."""

import re

from year.record import Sample
from year.trends import HISTORIES
from year.year_site import Site

# The disk's overhead is all that Conclave stores, except for volumes, their restore points and images. The master's
# directory is on an overlay, where `du -x` would skip every file.
MEASURE = r"""
for process in master agent; do
    pid=$(systemctl show --value -p MainPID conclave-$process)
    [ "$pid" = 0 ] || echo "process $process $(systemctl show --value -p InvocationID conclave-$process)" \
        "$(awk '/^RssAnon/ {print $2}' /proc/$pid/status) $(ls /proc/$pid/fd | wc -l)"
done
du -sk /var/lib/conclave 2>/dev/null
cd /var/lib/conclave-agent && du -sxk --exclude=./volumes --exclude=./cache/images 2>/dev/null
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
        disk_kb = sum(map(int, re.findall(r"^(\d+)\t", output, re.M)))
        samples.append(Sample(day, "disk", host.name, disk_kb << 10))
    _measure_state(site)


def _measure_state(site: Site) -> None:
    record, file = site.record, site.where / "state.snapshot"
    file.unlink(missing_ok=True)
    kinds = site.json("snapshot", "save", file)["kinds"]
    record.kinds = {one["name"]: (int(one["count"]), int(one["bytes"])) for one in kinds}
    for name, limit in HISTORIES.items():
        count = record.kinds[name][0]
        record.check(count <= limit, "growth", f"the state has {count} records of the kind {name}, not at most {limit}")
    size = sum(size for name, (_, size) in record.kinds.items() if name not in HISTORIES)
    record.samples.append(Sample(record.day, "state", "cluster", size))
