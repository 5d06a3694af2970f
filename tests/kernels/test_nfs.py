# SPDX-License-Identifier: Apache-2.0
"""Volumes on the kernel's own NFS server and on Samba, which run in a third guest beside two agents."""
import json
import os
import shutil
from pathlib import Path

import pytest
from cluster import TOP, wait_until
from uml import nfs, samba
from uml.host import Host
from uml.kit import kit
from uml.lan import NET
from uml.nfs import EXPORT, serve
from uml.site import Site, running

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the guests' network needs root")

PACKAGES = nfs.PACKAGES + samba.PACKAGES
SERVER = f"{NET}.30"
PATIENCE = 90

# It counts on from the last line.
COUNTER = """n=$(cat /srv/lines | wc -l)
while :; do n=$((n + 1)); echo $n $(hostname) >>/srv/lines; sync /srv/lines; sleep 0.3; done"""

# While the server is away it hangs in mmap, and so holds the lock that a reader of its command line needs.
MAPPER = """import ctypes, os, time
libc, fd = ctypes.CDLL(None), os.open("/srv/lines", os.O_RDONLY)
libc.mmap.restype = ctypes.c_void_p
open("/run/mapping", "w").close()
while time.sleep(0.3) is None:
    libc.munmap(ctypes.c_void_p(libc.mmap(None, 1, 1, 1, fd, 0)), 1)"""


@pytest.fixture(scope="module")
def guests():
    root, where = kit(*PACKAGES), TOP / "build/run/nfs"
    shutil.rmtree(where, ignore_errors=True)
    site = Site(where, masters=1, machines=2, packages=PACKAGES)
    server = Host(site.lan, root, where, "nfs", SERVER, disk_mb=64, memory_mb=256)
    with running(site):
        try:
            server.boot()
            serve(server, f"{NET}.0/24")
            for machine in site.machines:
                machine.run(f"echo {SERVER} files >>/etc/hosts")
            yield site, server
        finally:
            server.power_off()


def up(site: Site, name: str, command: list, options: dict, *flags: str, **more) -> None:
    service = {"command": [word.replace("$", "$$") for word in command], "user": "root", "network_mode": "host"}
    service |= {"stop_grace_period": "1s", "volumes": ["files:/srv"], "deploy": {"update_config": {"monitor": "0s"}}}
    file = Path(site.where, f"{name}.yaml")
    volumes = {"files": {"driver": "local", "driver_opts": {"type": "nfs", **options}}}
    file.write_text(json.dumps({"services": {"main": service | more}, "volumes": volumes}))
    site.do("up", "-p", name, "-f", str(file), *flags)


def lines(server: Host) -> list:
    return [line.split() for line in server.run(f"cat {EXPORT}/lines 2>&- || :").splitlines()]


def test_the_device_can_name_its_server_without_a_mount_helper(guests):
    site, server = guests
    samba.serve(server, EXPORT, PATIENCE)
    volumes = {
        "cifs": {"device": "//files/share", "o": "user=any,pass=x"},
        "nfs": {"device": "files:/", "o": "vers=4.2"},
    }
    for machine in site.machines:
        machine.run("rm -f /sbin/mount.cifs; mv /sbin/mount.nfs /sbin/hidden")
    for kind, options in volumes.items():
        command = ["sh", "-ec", f"echo written >/srv/{kind}; exec sleep 600"]
        up(site, kind, command, {"type": kind, **options}, **{"x-exclusive": False})
        wait_until("it writes", PATIENCE, lambda kind=kind: server.attempt(f"test -s {EXPORT}/{kind}")[0] == 0, 0.3)
        site.do("down", f"{kind}-main")
    for machine in site.machines:
        machine.run("mv /sbin/hidden /sbin/mount.nfs")


def test_a_service_fails_over_with_its_files_and_a_hanging_server_holds_up_nothing_else(guests):
    site, server = guests
    as_docker = {"device": ":/", "o": "addr=files,vers=4.2,rw,noatime"}
    up(site, "counter", ["sh", "-c", COUNTER], as_docker)
    before = wait_until("it writes", PATIENCE, lambda: len(found := lines(server)) > 2 and found, 0.3)
    first = site.machine(before[0][1])
    [other] = [machine for machine in site.machines if machine is not first]
    first.power_off()
    wait_until("its successor writes", PATIENCE, lambda: lines(server)[-1][1] == other.name, 0.3)
    after = lines(server)
    assert after[: len(before)] == before and [int(number) for number, _ in after] == list(range(1, len(after) + 1))
    assert " nfs4 " not in other.run("cat /proc/$(cat /run/agent.pid)/mounts")

    site.do("stop", "counter-main")
    shared = {"x-exclusive": False}
    up(site, "mapper", ["/usr/bin/python3", "-c", MAPPER], {"device": "files:/", "o": "vers=4.2,noac"}, "-d",
       **shared, **{"stop_grace_period": "5m", "x-stop-scope": "first"})
    # With a version of its own it is the last user of a session, and its unmount waits for the server.
    up(site, "idle", ["sleep", "600"], {"device": ":/", "o": "addr=files,vers=4.1"}, **shared)
    wait_until("it maps", PATIENCE, lambda: other.attempt("ls /run/mapping")[0] == 0, 0.3)
    mapper = other.run("grep -lx python3 /proc/[0-9]*/comm 2>&- || :").removesuffix("/comm")

    server.freeze()
    site.do("down", "idle-main", "--wait", "40s")
    wait_until("it hangs", PATIENCE, lambda: other.attempt(f"timeout -s KILL 1 cat {mapper}/cmdline")[0] == 137)
    up(site, "late", ["sleep", "600"], as_docker, "-d", **shared)
    wait_until("the report", PATIENCE, lambda: "Mounting the volume" in site.conclave("why", "late-main").stdout, 0.3)
    other.kill_agent()
    other.start_agent()
    site.do("run", "--name", "bystander", "--user", "root", "--wait", f"{PATIENCE}s", "--set",
            "deploy.update_config.monitor=0s", "--", "sleep", "600")
    site.do("down", "-d", "mapper-main")
    site.do("down", "late-main", "bystander", "--wait", "40s")
    # The signal ends it, but the kernel keeps it until the server has closed its file.
    wait_until("the mapper has its stop signal", 40, lambda: other.attempt(f"grep VmSize {mapper}/status")[0] != 0, 0.3)

    server.thaw()
    count = len(lines(server))
    site.do("scale", "counter-main", "1", "-d")
    wait_until("it writes again", PATIENCE, lambda: len(lines(server)) > count, 0.3)
    wait_until("no shim is left but one", PATIENCE,
               lambda: len(other.run("grep -lx conclave-shim /proc/[0-9]*/comm 2>&- || :").split()) == 1, 0.5)
