# SPDX-License-Identifier: Apache-2.0
"""Containers on a Linux 6.12 guest that has an AppArmor profile for a path that their image also has."""

import os
import shutil
from pathlib import Path

import pytest
from cluster import TOP
from images import BUSYBOX, entry
from testbed.busybox import busybox_image
from uml.site import Site, running

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="the guests' network needs root")

PACKAGES = ("apparmor",)
READ = "/www/cat /www/cgi-bin/who"
LABEL = "cat /proc/self/attr/apparmor/current"
PROFILE = "conclave-default (enforce)"

# Docker's profile denies the mounts. The rest covers the other kinds of operation that AppArmor mediates.
OPERATIONS = """set -ex
mkdir /tmp/a /tmp/b /tmp/c; mount -t tmpfs t /tmp/a; mount -o remount,size=9m /tmp/a; mount --bind /tmp/a /tmp/b
mount --make-private /tmp/b; mount --move /tmp/b /tmp/c; umount /tmp/c
cp /bin/busybox /tmp/a/true; ln /tmp/a/true /tmp/a/echo; /tmp/a/echo; mknod /tmp/a/null c 1 3; chown 5 /tmp/a/null
exec 3>/tmp/gone; rm /tmp/gone; echo text >/proc/self/fd/3; ls / /proc/1/ >/dev/stdout
sleep 99 & cat /proc/$!/environ >/dev/null; kill $!; kill -0 1
ping -c1 127.0.0.1; ip link; ulimit -n 99; unshare -Ur true
mkdir /tmp/a/old; unshare -m pivot_root /tmp/a /tmp/a/old
cd /tmp/a; umount -l /tmp/a; ./true; echo text >detached"""


@pytest.fixture(scope="module")
def site():
    where = TOP / "build/run/apparmor"
    shutil.rmtree(where, ignore_errors=True)
    made = Site(where, masters=1, machines=1, packages=PACKAGES, linux="6.12")
    made.image = busybox_image(where, entry("www/cat", Path(BUSYBOX).read_bytes()))
    (guest,) = made.machines
    guest.pin(0)
    guest.add_kernel_parameters("lsm=apparmor", "apparmor=1")
    guest.at_boot += ["mount -t securityfs security /sys/kernel/security",
                      "echo 'profile host-cat /www/cat { /www/cat mr, }' | apparmor_parser --add --skip-cache"]
    with running(made):
        yield made


def up(site: Site, name: str, first: str = "true", **keys) -> str:
    service = {"image": "IMAGE", "command": ["sh", "-c", f"{first}; exec sleep 999"], "network_mode": "host", **keys}
    site.up(name, {"services": {"main": service}}, "--detach")
    return f"{name}-main"


def test_a_container_starts_if_the_profile_cannot_be_loaded(site):
    (guest,) = site.machines
    guest.run("chmod -x /sbin/apparmor_parser")
    try:
        assert site.shell(up(site, "before"), LABEL).stdout.strip() == "unconfined"
        assert site.shell("before-main", READ, status=None).returncode != 0
    finally:
        guest.run("chmod +x /sbin/apparmor_parser")


def test_the_profile_of_the_host_attaches_to_no_process_of_a_container(site):
    check = {"test": f"{READ} >/tmp/check; test -e /tmp/done", "start_interval": "1s", "start_period": "1h"}
    keys = {"healthcheck": check, "security_opt": ["no-new-privileges"]}
    service = up(site, "plain", f"{READ} >/tmp/main; touch /tmp/done", **keys)
    assert site.shell(service, f"cat /tmp/main /tmp/check; {READ}").stdout.count("#!/bin/sh") == 3
    assert site.shell(service, LABEL).stdout.strip() == PROFILE


def test_the_profile_denies_nothing(site):
    site.shell(up(site, "admin", cap_add=["ALL"], security_opt=["seccomp=unconfined"]), OPERATIONS)
    assert not [line for line in site.machines[0].run("dmesg").splitlines() if 'profile="conclave-default"' in line]


def test_a_container_can_opt_out(site):
    assert site.shell(up(site, "free", security_opt=["apparmor=unconfined"]), LABEL).stdout.strip() == "unconfined"
