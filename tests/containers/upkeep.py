#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rolls and upgrades on three masters' hosts and a worker, with real systemd and the real package. Needs root.

Without arguments, this runs every step. `--short` runs a roll and an upgrade on two hosts, and `--rpm` upgrades
hosts that installed the .rpm. Other arguments are the beginnings of names of steps, such as `upgrade/cut_the_host`."""

import configparser
import functools
import os
import pathlib
import shutil
import sys
from collections.abc import Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from changing_host import PATIENCE, stack_host_root
from claims import need_root, run
from cluster import TOP
from enclosed import cpu_weight_set, enclose
from images import BUSYBOX
from systemd_host import package
from testbed import ANY, until
from upkeep_faults import HALTED, trials
from upkeep_site import STACK, UpkeepSite, Visitors, crash_master, version_patch

ROLL = "maintenance", "roll"
STUBBORN = """
services:
  sleeper:
    image: oci:/srv/image:base
    x-host: true
    command: [sh, -c, "trap '' TERM; while sleep 0.2; do :; done"]
    stop_grace_period: 24h
    deploy: {placement: {constraints: [node.hostname == h4]}}
"""


class Site(UpkeepSite):
    def start(self) -> None:
        super().start()
        self.up("app", STACK)
        self.await_health()
        self.names = [host.name for host in self.machines]

    def visitors(self):
        return Visitors([host.address for host in self.machines]).browsing()


Step = Callable[[Site], None]


def a_roll_reboots_every_host_without_a_failed_request_or_an_alert(site: Site) -> None:
    [ledger] = site.copies("app-ledger")
    plan = site.json(*ROLL, "--reboot", "--plan")
    assert [one["service"] for one in plan["downtimes"]] == ["app-ledger"], plan
    troubles, site.reboots, site.most_hosts_off = site.troubles(), [], 0
    before = site.shell("app-ledger", "cat /data/log").stdout.split()
    site.host("h1").sh("rm -f /root/patched")
    with site.visitors():
        print(site.text(*ROLL, "--run", "echo >>/root/patched", "--reboot"))
    assert sorted(site.reboots) == site.names and site.most_hosts_off == 1, site.reboots
    assert site.runs("patched")["h1"] == 1
    assert site.shell("app-ledger", "cat /data/log").stdout.split() == [*before, "stop", "start"]
    assert site.copies("app-ledger")[0]["host"] == ledger["host"]
    measured = {one["service"]: int(one["measured_ms"]) for one in site.json("operation", "show")["downtimes"]}
    assert list(measured) == ["app-ledger"] and measured["app-ledger"] > 0, measured
    site.await_health()
    assert site.is_in_service() and site.troubles() == troubles, site.troubles()
    assert "rebooting h2" in site.must("audit")


def a_roll_reboots_only_the_host_that_needs_it(site: Site) -> None:
    worker, site.reboots = site.machines[-1], []
    worker.sh("touch /run/reboot-required")
    site.cli(*ROLL, "--reboot", "--if-needed", "--yes")
    assert site.reboots == [worker.name] and site.is_in_service()
    assert f"1 host done, {len(site.names) - 1} skipped" in site.must("operation", "show")


def an_upgrade_restarts_no_task(site: Site) -> None:
    tasks, troubles = site.tasks(), site.troubles()
    version = f"9.0.{len(site.get('operations').get('operations', []))}"
    file = site.package_variant(version)
    with site.visitors():
        print(site.text("upgrade", "apply", file, "--yes"))
    assert set(site.versions().values()) == {version}
    assert {one["version"] for one in site.json("agent", "ls")} == {version}
    assert site.tasks() == tasks and site.troubles() == troubles, site.troubles()
    assert "0 hosts upgraded" in site.text("upgrade", "apply", file, "--yes")


def a_package_whose_master_crashes_is_rolled_back_on_the_first_host(site: Site) -> None:
    versions, tasks = site.versions(), site.tasks()
    output = site.text("upgrade", "apply", site.package_variant("9.1.0", crash_master), status=HALTED)
    assert "conclave-master does not start" in output and "again" in output, output
    assert site.versions() == versions and site.tasks() == tasks
    assert [host.name for host in site.machines if "9.1.0" in host.sh("cat /var/log/dpkg.log")] in (["h1"], ["h2"])
    site.alerts.hears("began", "alarm", "OPERATION_HALTED")
    site.cli("operation", "cancel")
    site.await_health()


def a_wrong_package_changes_nothing(site: Site) -> None:
    def for_arm(tree: pathlib.Path) -> None:
        control = tree / "DEBIAN/control"
        control.write_text(control.read_text().replace("Architecture: amd64", "Architecture: riscv64"))

    versions = site.versions()
    assert "is not a .deb or .rpm" in site.text("upgrade", "apply", "/etc/passwd", status=64)
    output = site.text("upgrade", "apply", site.package_variant("9.2.0", for_arm), status=HALTED)
    assert "the package is for riscv64" in output and "No host was changed" in output, output
    output = site.text("upgrade", "apply", site.package_variant("0.5.0"), status=HALTED)
    assert "cannot run at this cluster's feature level" in output and "No host was changed" in output, output
    assert site.versions() == versions
    site.await_health()


def a_power_cut_during_an_upgrade_ends_in_a_rollback(site: Site) -> None:
    def crash_later(tree: pathlib.Path) -> None:
        crash_master(tree)
        with open(tree / "DEBIAN/postinst", "a") as script:
            script.write("[ -e /root/installing ] || { touch /root/installing; sleep 600; }\n")

    versions = site.versions()
    site.cli("upgrade", "apply", site.package_variant("9.3.0", crash_later), "--detach")
    [host] = until("an installation", lambda: [h for h in site.machines if h.path("/root/installing").exists()], 600)
    host.boot(host.address)
    assert "does not start" in site.text("operation", "show", "--follow", status=HALTED)
    assert site.versions() == versions
    site.cli("operation", "cancel")
    site.await_health()


def a_failing_command_halts_and_a_resume_continues(site: Site) -> None:
    command = "echo >>/root/tried; test -e /root/ready || { echo not ready; exit 7; }"
    site.host("h4").sh("touch /root/ready")
    output = site.text(*ROLL, "h4", site.leading_host().name, "--run", command, status=HALTED)
    assert "exited with status 7" in output and "not ready" in output, output
    assert site.is_in_service() and "OPERATION_HALTED" in site.must("status", status=2)
    [failed] = [name for name, count in site.runs("tried").items() if count and name != "h4"]
    site.host(failed).sh("touch /root/ready")
    site.cli("operation", "resume")
    assert {name: count for name, count in site.runs("tried").items() if count} == {failed: 2, "h4": 1}
    site.await_health()


def a_command_that_hangs_is_stopped(site: Site) -> None:
    assert "did not finish within" in site.text(*ROLL, "h4", "--run", "sleep 901", "--timeout", "20s", status=HALTED)
    site.cli("operation", "cancel")
    site.cli(*ROLL, "h4", "--run", "touch /root/sleeps; sleep 902", "--detach")
    until("the command runs", site.host("h4").path("/root/sleeps").exists, PATIENCE)
    assert "is working on h4" in site.text("agent", "gone", "h4", status=1)
    assert "running the command on h4" in site.must("status", status=ANY).splitlines()[0]
    site.cli("operation", "cancel")
    assert "sleep 90" not in site.host("h4").sh("cat /proc/[0-9]*/cmdline | tr '\\0' ' ' | sed 's/cat .*//'", None)
    assert site.is_in_service()


def a_host_that_never_returns_halts_the_roll(site: Site) -> None:
    site.stays_off, site.reboots = set(site.names), []
    output = site.text(*ROLL, "--reboot", "--timeout", "40s", status=HALTED)
    [lost] = site.reboots
    assert f"{lost} has not returned" in output, output
    until("an alert", lambda: any(lost in text and "halted" not in text for text in site.troubles()), PATIENCE)
    site.cli("operation", "cancel")
    others = [name for name in site.names[:3] if name != lost]
    site.cli(*ROLL, *others, "--reboot", "--detach")
    site.await_step("the cluster would lose quorum")
    site.cli("operation", "cancel")
    assert site.reboots == [lost]
    site.stays_off = set()
    site.host(lost).boot(site.host(lost).address)
    site.await_health()


def a_resumed_roll_reboots_a_host_only_if_it_has_not_rebooted(site: Site) -> None:
    worker = site.machines[-1]
    site.stays_off, site.reboots = {worker.name}, []
    ignores_reboots = worker.path("/usr/local/bin/systemctl")
    ignores_reboots.write_text('#!/bin/sh\n[ "$1" = reboot ] || exec /bin/systemctl "$@"\n')
    ignores_reboots.chmod(0o755)
    assert "has not returned" in site.text(*ROLL, worker.name, "--reboot", "--timeout", "20s", "--yes", status=HALTED)
    ignores_reboots.unlink()
    assert not site.reboots and "has not returned" in site.text("operation", "resume", status=HALTED)
    until("the reboot", lambda: site.reboots, PATIENCE)
    assert "has not responded" in site.text("operation", "resume", status=HALTED)
    site.restore_power(worker)
    until("the agent returns", lambda: all(agent.get("connected") for agent in site.json("agent", "ls")), PATIENCE)
    site.cli("operation", "resume")
    assert site.reboots == [worker.name] and "1 host done" in site.must("operation", "show")
    site.await_health()


def a_roll_waits_for_work_that_cannot_be_repeated(site: Site) -> None:
    batch = site.must("batch", "run", "--no-requeue", "--detach", "until [ -e /srv/finish ]; do sleep 0.2; done")
    notes = until("the plan", lambda: [n for n in site.json(*ROLL, "--reboot", "--plan")["notes"] if "batch" in n])
    host, site.reboots = site.host(notes[0].split()[0]), []
    site.cli(*ROLL, host.name, "--reboot", "--within", "0", "--detach")
    site.await_step("has --no-requeue")
    site.cli("operation", "pause")
    assert site.is_in_service() and not site.reboots
    site.cli("operation", "resume", "--detach")
    site.await_step("has --no-requeue")
    host.sh("touch /srv/finish")
    site.cli("operation", "show", "--follow")
    assert site.reboots == [host.name]
    site.cli("batch", "wait", batch.strip())


def a_long_grace_period_does_not_halt_a_roll(site: Site) -> None:
    site.up("stubborn", STUBBORN)
    site.cli(*ROLL, "h4", "--run", "true", "--timeout", "30s")
    assert site.is_in_service()
    site.cli("compose", "-p", "stubborn", "down", "--timeout", "0")


def a_schedule_repeats_a_roll_until_its_author_loses_admin(site: Site) -> None:
    site.user("ada", "admin")
    site.reboots = []
    site.cli(*ROLL, "--reboot", "--if-needed", "--schedule", "*/5 * * * * *", user="ada")
    schedule = next(one["number"] for one in site.get("operations")["operations"] if one["kind"] == "schedule")
    site.await_step("0 hosts done")
    site.host("h4").sh("touch /run/reboot-required")
    until("the reboot", lambda: site.reboots == ["h4"], 2 * PATIENCE)
    site.cli("user", "rm", "ada")
    assert "no longer has the admin permission" in site.must("operation", "show", schedule, status=1)
    until("the last roll ends", lambda: site.operation()["finished"], PATIENCE)


def a_host_with_only_a_master_opts_in(site: Site) -> None:
    host, site.reboots = site.host("h3"), []
    host.sh("touch /etc/conclave/no-operations; systemctl restart conclave-agent")
    site.await_health()
    assert "has opted out" in site.text(*ROLL, "h3", "--reboot", status=HALTED)
    host.sh("rm /etc/conclave/no-operations")
    assert "conclave-helper.path" in site.text("operation", "resume", status=HALTED)
    host.sh("systemctl enable --now conclave-helper.path")
    site.cli("operation", "resume")
    assert site.reboots == ["h3"]
    site.await_health()


def an_upgrade_raises_the_level_on_request(site: Site) -> None:
    level = site.json("status")["level"]
    program = pathlib.Path(site.program).with_name("tests") / "integration/conclave_next"
    site.cli("upgrade", "apply", site.package_of(str(program), "9.9.0"), "--raise-level")
    assert site.json("status", program=program)["level"] == level + 1


def a_host_joins_with_its_zone(site: Site) -> None:
    host = site.hosts.install("h5", "10.0.0.5")
    site.hosts.join(host, "", "--zone rack-2")
    settings = configparser.ConfigParser()
    settings.read(host.path("/etc/conclave/conclave.conf"))
    assert settings["master"]["zone"] == settings["agent"]["zone"] == "rack-2"
    host.sh("systemctl restart conclave-master conclave-agent")
    for noun in "agent", "members":
        until(f"the zone in '{noun} ls'", lambda noun=noun: "rack-2" in site.must(noun, "ls", "-o", "json"))
    site.cli("host", "remove", "h5", "--yes")
    host.off()
    site.machines.remove(host)
    site.await_health()


def rpm_of(site: Site, version: str, program: str = "") -> pathlib.Path:
    if not program:
        program = shutil.copy(site.program, site.where / "program")
        version_patch(pathlib.Path(program), version)
    return package(site.where / f"conclave-{version}.rpm", str(program), version)


def rpm_versions(site: Site) -> set[str]:
    installed = {host.sh("rpm --query --queryformat '%{VERSION}' conclave") for host in site.machines}
    return installed | {agent["version"] for agent in site.json("agent", "ls")}


def an_rpm_upgrade_needs_the_installed_package_once(site: Site) -> None:
    tasks, file = site.tasks(), rpm_of(site, "9.0.1")
    output = site.text("upgrade", "apply", file, status=HALTED)
    assert "/var/lib/conclave-host/installed.rpm" in output and "No host was changed" in output, output
    for host in site.machines:
        host.sh("cp conclave.rpm /var/lib/conclave-host/installed.rpm")
    with site.visitors():
        print(site.text("upgrade", "apply", file))
        assert rpm_versions(site) == {"9.0.1"}
        print(site.text("upgrade", "apply", rpm_of(site, "9.0.2")))
        assert rpm_versions(site) == {"9.0.2"}
        print(site.text("upgrade", "apply", file))
    assert rpm_versions(site) == {"9.0.1"} and site.tasks() == tasks and not site.troubles()


def a_broken_rpm_is_rolled_back_and_a_deb_is_rejected(site: Site) -> None:
    tasks = site.tasks()
    output = site.text("upgrade", "apply", site.package_of(site.program, "9.1.0"), status=HALTED)
    assert "this host needs an .rpm package" in output, output
    output = site.text("upgrade", "apply", rpm_of(site, "9.1.0", "/bin/false"), status=HALTED)
    assert "Failed dependencies" in output and "No host was changed" in output, output
    output = site.text("upgrade", "apply", rpm_of(site, "9.1.0", BUSYBOX), status=HALTED)  # It needs no library.
    assert "conclave-master does not start" in output and "runs 9.0.1 again" in output, output
    site.cli("operation", "cancel")
    site.await_health()
    assert rpm_versions(site) == {"9.0.1"} and site.tasks() == tasks


RPM = [an_rpm_upgrade_needs_the_installed_package_once, a_broken_rpm_is_rolled_back_and_a_deb_is_rejected]
SHORT = [a_roll_reboots_only_the_host_that_needs_it, an_upgrade_restarts_no_task]
LONG = [
    a_roll_reboots_every_host_without_a_failed_request_or_an_alert,
    a_package_whose_master_crashes_is_rolled_back_on_the_first_host,
    *SHORT,
    a_wrong_package_changes_nothing,
    a_power_cut_during_an_upgrade_ends_in_a_rollback,
    a_failing_command_halts_and_a_resume_continues,
    a_command_that_hangs_is_stopped,
    a_host_that_never_returns_halts_the_roll,
    a_resumed_roll_reboots_a_host_only_if_it_has_not_rebooted,
    a_roll_waits_for_work_that_cannot_be_repeated,
    a_long_grace_period_does_not_halt_a_roll,
    a_schedule_repeats_a_roll_until_its_author_loses_admin,
    a_host_with_only_a_master_opts_in,
    a_host_joins_with_its_zone,
]
LAST = an_upgrade_raises_the_level_on_request  # A raised level rules out the packages of the other steps.


def steps_named(steps: list[Step]) -> dict[str, Step]:
    return {step.__name__: step for step in steps}


def steps_choose(words: list[str]) -> dict[str, Step]:
    if words in (["--short"], ["--rpm"]):
        return steps_named(SHORT if words == ["--short"] else RPM)
    steps = steps_named(LONG) | trials() | steps_named([LAST])
    for word in words:
        if not any(name.startswith(word) for name in steps):
            sys.exit(f"no step begins with '{word}'; the steps are: {' '.join(steps)}")
    return {name: step for word in words or [""] for name, step in steps.items() if name.startswith(word)}


def main() -> int:
    need_root("upkeep", "hosts of its own")
    words = sys.argv[1:]
    steps, is_short, is_rpm = steps_choose(words), words == ["--short"], words == ["--rpm"]
    root = stack_host_root("rpm") if is_rpm else stack_host_root()
    enclose()
    if not is_short:
        cpu_weight_set()
    masters, hosts = (1, 2) if is_short else (3, 4)
    where = TOP / "build" / f"upkeep-run-{os.urandom(3).hex()}"
    with Site(where, root, masters, hosts, "rpm" if is_rpm else "deb") as site:
        status = run([(name, functools.partial(step, site)) for name, step in steps.items()], story=True)
        for host in site.hosts.running() if status else []:
            report = "journalctl -t conclave-host-step; conclave operation show; conclave status; conclave events"
            (where / f"{host.name}.journal").write_text(host.journal() + host.sh(report, None))
    if status == 0:
        shutil.rmtree(where, ignore_errors=True)
    return status


if __name__ == "__main__":
    sys.exit(main())
