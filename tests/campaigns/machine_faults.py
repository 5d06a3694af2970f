#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that each fault of the testbed's machines takes effect and can be undone. Needs root.

usage: machine_faults.py [KERNEL]    With a kernel version, the agents run on guests."""

import functools
import pathlib
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from cluster import request
from testbed import ANY, Testbed, guests, installed, until
from testbed.machine import SHORT_TIMERS, Machine

STACK = """
services:
  web:
    image: IMAGE
    x-host: true
    command: SERVE
    {network}
    deploy: {{mode: global}}
    volumes: ["data:/data"]
    stop_grace_period: 1s
volumes:
  data:
"""


def responds(machine: Machine, port: int = 8000) -> bool:
    try:
        return bool(request(f"{machine.address}:{port}", "GET", "/cgi-bin/who", timeout=2))
    except OSError:
        return False


def power_cut(bed: Testbed, machine: Machine) -> None:
    boot_id = machine.run(f"tee {machine.work_dir}/marker </proc/sys/kernel/random/boot_id; sync -f {machine.work_dir}")
    machine.power_cut()
    assert not responds(machine)
    machine.power_on()
    assert machine.run(f"cat {machine.work_dir}/marker") == boot_id
    assert machine.run("cat /proc/sys/kernel/random/boot_id") != boot_id


def cut_link_and_full_disk(bed: Testbed, machine: Machine) -> None:
    machine.cut_link()
    machine.fill_disk()
    assert not responds(machine)
    machine.power_cut()
    machine.power_on()
    assert not responds(machine, 5051)
    assert "No space" in machine.attempt(f"fallocate -l 20M {machine.work_dir}/large")[1]


def frozen_and_stopped_processes(bed: Testbed, machine: Machine) -> None:
    for target, process, port in (machine, "agent", 5051), (bed.hosts.masters[0], "master", 5050):
        target.freeze(process)
        assert not responds(target, port)
        target.kill(process)
        until(f"the {process} restarts", functools.partial(responds, target, port))
        target.stop(process)
        assert not responds(target, port)


def clock_jump(bed: Testbed, machine: Machine) -> None:
    bed.hosts.masters[0].jump_clock(3600)
    until("a clock alarm", lambda: "CLOCK" in bed.text("status", status=ANY), pause=1)


def restored_host(bed: Testbed, machine: Machine) -> None:
    saved = machine.save_disk()
    machine.run(f"touch {machine.work_dir}/later; sync -f {machine.work_dir}")
    machine.restore_disk(saved)
    machine.power_on()
    machine.run(f"test ! -e {machine.work_dir}/later")


def restored_masters(bed: Testbed, machine: Machine) -> None:
    saved = {master: master.save_disk(master_only=True) for master in bed.hosts.masters}
    bed.user("latecomer", "admin")
    for master, disk in saved.items():
        master.restore_disk(disk)
    bed.hosts.heal()
    assert "latecomer" not in bed.text("user", "ls")


def crash(bed: Testbed, machine: Machine) -> None:
    for target, process in (machine, "agent"), (bed.hosts.masters[0], "master"):
        assert not target.crashes()
        target.signal(process, "ABRT")
        until("the crash is reported", target.crashes)


STEPS = (
    power_cut,
    cut_link_and_full_disk,
    frozen_and_stopped_processes,
    clock_jump,
    restored_host,
    restored_masters,
    crash,
)


def check(bed: Testbed) -> None:
    def serves() -> bool:
        return all(map(responds, bed.machines))

    def leftovers() -> list[str]:
        return [item for machine in bed.machines for item in machine.leftovers()]

    has_networks = isinstance(bed.hosts, installed.Installed)
    bed.up("site", STACK.format(network='ports: ["8000:8000"]' if has_networks else "network_mode: host"))
    until("every machine serves", serves)
    kinds = {"process", "file", "link", "rule"} if has_networks else {"process", "file"}
    assert {item.split()[1] for item in leftovers()} >= kinds, leftovers()
    for step in STEPS:
        began = time.monotonic()
        step(bed, bed.machines[-1])
        bed.hosts.heal()
        until("every machine serves", serves)
        print(f"ok {step.__name__} ({time.monotonic() - began:.0f} s)", flush=True)
    bed.down("site")
    for machine in bed.machines:
        bed.cli("volume", "rm", "--purge", "site_data", "--machine", machine.name)
    try:
        until("nothing is left", lambda: not leftovers(), 30, pause=2)
    finally:
        print("\n".join(leftovers()))


def main() -> None:
    if sys.argv[1:]:
        guests.prepare()
        hosts = functools.partial(guests.Guests, linux=sys.argv[1])
    else:
        installed.prepare()
        hosts = installed.Installed
    with tempfile.TemporaryDirectory() as directory:
        where = pathlib.Path(directory, "site")
        with Testbed(where, 3, 3, master_flags=SHORT_TIMERS, tls=True, images=True, hosts=hosts) as bed:
            print("ok start", flush=True)
            check(bed)


if __name__ == "__main__":
    main()
