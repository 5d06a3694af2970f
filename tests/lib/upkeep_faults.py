# SPDX-License-Identifier: Apache-2.0
"""Injects a fault at a chosen step of a roll or an upgrade of a follower's host. Each step lasts a few seconds."""

import functools
import itertools
import pathlib
import re
from collections.abc import Callable

from changing_host import PATIENCE
from testbed import ANY, until
from testbed.packaged import PackagedHost
from upkeep_site import UpkeepSite

HALTED = 2


class Trial:
    """One operation. With `takes_leader`, the leader's host follows the target."""

    STEPS: tuple[str, ...]
    DISRUPTIVE_STEP: str  # the first one in which the target's master stops
    has_stopped = False

    def __init__(self, site: UpkeepSite, takes_leader: bool = False):
        site.await_health()
        self.site, self.leader = site, site.leading_host()
        self.target, self.second = (host for host in site.machines[:3] if host is not self.leader)
        self.hosts = [self.target, self.leader] if takes_leader else [self.target]
        self.number = len(site.get("operations").get("operations", [])) and int(site.operation()["number"])
        site.reboots, self.cuts = [], dict[str, str]()  # the step of each host's power cut
        self.words = self.prepare()
        self.client = site.spawn(*self.words, *(host.name for host in self.hosts))

    def prepare(self) -> tuple[object, ...]:
        raise NotImplementedError

    def has_disrupted(self, host: PackagedHost) -> bool:
        raise NotImplementedError

    def verify(self) -> None:
        raise NotImplementedError

    def step(self) -> str:
        """Returns the first word of the step, or nothing before the operation has started."""
        operations = self.site.get("operations").get("operations")
        if not operations or int(operations[0]["number"]) == self.number:
            assert self.client.poll() is None, self.client.communicate()
            return ""
        assert operations[0]["status"] == "running", operations[0]
        return str(operations[0]["message"] or "checking").split()[0]

    def await_step(self, step: str) -> None:
        until(f"the step '{step}'", lambda: self.step() == step, 3 * PATIENCE, 0.05)

    def cut_power(self, host: PackagedHost, step: str) -> None:
        self.cuts[host.name] = step
        self.site.cut_power(host)

    def finish(self, may_stop_with: str = "") -> None:
        """The operation must succeed. If it may stop with this message, the test does what the message says."""
        if self.client.returncode is None:
            output = "".join(self.client.communicate(timeout=self.site.command_timeout))
            if self.client.returncode == HALTED and may_stop_with and may_stop_with in output:
                self.has_stopped = True
                again = (*self.words, self.target.name) if "apply again" in output else ("operation", "resume")
                self.site.cli(*again)
            else:
                assert self.client.returncode == 0, output
        self.site.cli("operation", "show", "--follow")
        self.verify()
        self.site.await_health()
        assert self.site.is_in_service()


class Roll(Trial):
    STEPS = "checking", "draining", "stopping", "running", "rebooting", "returning"
    DISRUPTIVE_STEP = "rebooting"

    def prepare(self) -> tuple[object, ...]:
        """A batch task that ignores SIGTERM makes the drain and the stop last."""
        flags = "--detach", "--grace", "3s", "--constraint", f"node.hostname == {self.target.name}"
        self.batch = self.site.must("batch", "run", *flags, "trap '' TERM; touch /srv/busy; sleep 3600").strip()
        until("the batch runs", self.target.path("/srv/busy").exists, PATIENCE)
        for host in self.site.machines:
            host.sh("rm -f /root/patching /root/patched /srv/busy")
        self.boots = {host.name: self.boot_id(host) for host in self.site.machines}
        command = "touch /root/patching; sleep 3; echo >>/root/patched"
        return "maintenance", "roll", "--within", "3s", "--run", command, "--reboot"

    def step(self) -> str:
        step = super().step()
        return "" if step == "running" and not self.target.path("/root/patching").exists() else step

    @staticmethod
    def boot_id(host: PackagedHost) -> str:
        return str(host.sh("cat /proc/sys/kernel/random/boot_id"))

    def has_disrupted(self, host: PackagedHost) -> bool:
        return host.name in self.site.reboots or self.boot_id(host) != self.boots[host.name]

    def verify(self) -> None:
        """Only a power cut during the reboot can take its place."""
        self.site.cli("batch", "cancel", self.batch)
        self.site.cli("batch", "wait", self.batch, status=ANY)
        names = [host.name for host in self.hosts]
        is_replaced = self.cuts.get(self.target.name) == "rebooting" and not self.site.reboots
        assert self.site.reboots == names or is_replaced, self.site.reboots
        assert {name: count for name, count in self.site.runs("patched").items() if count} == dict.fromkeys(names, 1)


class Upgrade(Trial):
    STEPS = "checking", "installing", "confirming", "returning"
    DISRUPTIVE_STEP = "installing"

    def prepare(self) -> tuple[object, ...]:
        def slow_down(tree: pathlib.Path) -> None:
            with open(tree / "DEBIAN/postinst", "a") as script:
                script.write("touch /run/installing; sleep 3; rm /run/installing\n")

        self.version, self.versions, self.tasks = f"8.0.{self.number}", self.site.versions(), self.site.tasks()
        return "upgrade", "apply", self.site.package_variant(self.version, slow_down)

    def step(self) -> str:
        """The operation has one step for the installation and its confirmation, which the host's files tell apart."""
        step = super().step()
        if step != "upgrading":
            return step
        if self.target.path("/run/installing").exists():
            return "installing"
        return "confirming" if "awaits-verdict" in self.target.path("/var/lib/conclave-host/result").read_text() else ""

    def has_disrupted(self, host: PackagedHost) -> bool:
        return bool(re.search(rf"\b{re.escape(self.version)}\b", host.sh("cat /var/log/dpkg.log")))

    def verify(self) -> None:
        upgraded = {host.name: self.version for host in self.hosts}
        assert self.site.versions() == self.versions | upgraded
        running = {agent["hostname"]: agent["version"] for agent in self.site.json("agent", "ls")}
        assert running | upgraded == running, running
        assert self.cuts or self.site.tasks() == self.tasks
        for host in self.hosts:
            assert host.sh("dpkg --audit; find /etc/systemd -name 'conclave-upgrade-guard*'") == ""


def kill_the_client(kind: type[Trial], site: UpkeepSite) -> None:
    """The first client has started the operation, and each later one follows it."""
    trial = kind(site)
    for step in kind.STEPS:
        trial.await_step(step)
        trial.client.kill()
        trial.client.communicate()
        trial.client = site.spawn("operation", "show", "--follow")
    trial.finish()


def kill_the_leader(kind: type[Trial], site: UpkeepSite, step: str) -> None:
    trial = kind(site)
    trial.await_step(step)
    trial.leader.sh("systemctl kill --signal=KILL --kill-whom=main conclave-master")
    trial.finish("does not have the package" if step == "checking" else "")


def cut_the_host(kind: type[Trial], site: UpkeepSite, step: str) -> None:
    """A command that was interrupted is repeated only on request."""
    trial = kind(site)
    trial.await_step(step)
    trial.cut_power(trial.target, step)
    site.restore_power(trial.target)
    trial.finish("the command was interrupted" if step == "running" else "")
    assert trial.has_stopped == (step == "running")


def cut_a_second_host(kind: type[Trial], site: UpkeepSite, step: str) -> None:
    """While another master's host is off, the operation must not begin to disrupt a master."""
    trial = kind(site, takes_leader=True)
    trial.await_step(step)
    trial.cut_power(trial.second, step)
    is_early = kind.STEPS.index(step) < kind.STEPS.index(kind.DISRUPTIVE_STEP)

    def is_waiting() -> bool:
        waiting_for = site.operation().get("waiting_for", "")
        for host in trial.hosts if is_early else [trial.leader]:
            assert not trial.has_disrupted(host), f"{host.name} was taken while {trial.second.name} was off"
        return "is next, but the cluster would lose quorum" in waiting_for

    until("the operation waits for the second host", is_waiting, 3 * PATIENCE, 0.5)
    assert site.is_in_service()
    site.restore_power(trial.second)
    trial.finish()


def trials() -> dict[str, Callable[[UpkeepSite], None]]:
    """Returns each combination by its name, such as roll/cut_the_host/draining."""
    found: dict[str, Callable[[UpkeepSite], None]] = {}
    for kind in Roll, Upgrade:
        prefix = kind.__name__.lower()
        found[f"{prefix}/kill_the_client"] = functools.partial(kill_the_client, kind)
        for fault, step in itertools.product((kill_the_leader, cut_the_host, cut_a_second_host), kind.STEPS):
            found[f"{prefix}/{fault.__name__}/{step}"] = functools.partial(fault, kind, step=step)
    return found
