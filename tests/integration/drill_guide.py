# SPDX-License-Identifier: Apache-2.0
"""Types the drills of docs/DRILLS.md and the README on three systemd hosts, and checks when a drill is rejected."""

import pathlib
import re
import shlex
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import claims
from cluster import TOP
from drill_site import WEB, DrillSite, Watcher, answers_arp, check_of, seconds, task_processes
from operating_manual import Readme
from testbed import ANY, installed, isolate, until


class Guide:
    def __init__(self, site: DrillSite):
        self.site = site
        self.left = re.findall(r"^host1# (.*?)(?: +#.*)?$", (TOP / "docs/DRILLS.md").read_text(), re.M)
        assert set(Readme().drills) <= set(self.left)
        site.deploy()
        site.settle()
        self.target = site.web_host()

    def _on_terminal(self, line: str, answer: str) -> tuple[int, str]:
        return self.site.hosts.machines[0].attempt(f"echo {answer} | script -qec {shlex.quote(line)} /dev/null")

    def _type(self, part: str) -> str:
        """Types the guide's next command. The added tolerance keeps a busy test machine from failing the drill."""
        line = (
            self.left.pop(0).replace("host2", self.target.name).replace("https://shop.example.com", "http://10.0.0.1")
        )
        assert part in line, line
        if re.match(r"conclave drill (leader|machine|zone)", line) and "--plan" not in line:
            status, screen = self._on_terminal(f"{line} --tolerance 2m", "y")
        else:
            status, screen = self.site.hosts.machines[0].attempt(line)
        print(f"# {line}\n{screen}")
        assert status == 0
        return screen

    def _rejected(self, reason: str, *words: str, user: str = "") -> None:
        done = self.site.cli("drill", *words, status=ANY, user=user)
        assert done.returncode not in (0, 2) and reason in done.stderr, done

    def unconfirmed_and_invalid_drills_change_nothing(self) -> None:
        name = self.target.name
        self._rejected("--yes", "leader")
        assert self._on_terminal("conclave drill leader", "n")[0] == 1
        self._rejected("nowhere", "machine", "nowhere", "--yes")
        self._rejected("nowhere", "zone", "nowhere", "--yes")
        self._rejected("--duration", "machine", name, "--yes", "--duration=6m")
        self._rejected("invalid probe URL", "leader", "--yes", "--probe=10.0.0.1")
        self._rejected(f"{WEB} would be down for the whole drill", "machine", name, "--yes", "--duration=2s")
        self.site.cli("drill", "machine", name, "--plan", "--duration=2s", "--force")
        self.site.user("olga", "view", "operate")
        self._rejected("admin", "leader", "--yes", user="olga")
        assert not self.site.get("drills", user="olga").get("drills")

    def systemd_restarts_the_killed_leader(self) -> None:
        """The client uses the admin socket of the master that is killed."""
        site = self.site
        site.move_leader(site.hosts.masters[0])
        site.settle()
        copies = set(task_processes("httpd").values())
        assert "drill 1 passed" in self._type("drill leader")
        report = site.json("drill", "show")
        site.check_record(report)
        killed = int(report["masters"][0])
        assert [site.restarts(host) for host in site.hosts.masters] == [number == killed for number in (1, 2, 3)]
        assert set(task_processes("httpd").values()) == copies

    def a_cut_moves_the_copy_and_ends(self) -> None:
        site = self.site
        site.move_leader(site.other_host(self.target))
        site.settle()
        assert f"{WEB} is down for" in self._type("--plan")
        with Watcher(answers_arp, self.target.address) as link:
            assert "drill 2 passed" in self._type("drill machine")
        report = site.json("drill", "show")
        site.check_record(report)
        assert link.outage() > seconds(report, "duration_ms") / 2
        assert seconds(check_of(report, WEB), "measured_ms") > 0 and site.web_host() is not self.target
        assert len(set(task_processes("httpd").values())) == int(report["tasks"]["replaced"]) == 1

    def the_results_are_listed(self) -> None:
        self.site.settle()
        assert "cuts zone rack2 off" in self._type("drill zone")
        assert self._type("drill ls").count("passed") == 2
        assert "drill 2 passed" in self._type("drill show")
        assert "Drill 2 cuts off" in self._type("incidents")
        assert self.left == []

    def force_overrides_neither_the_quorum_nor_a_degraded_cluster(self) -> None:
        site = self.site
        leader = site.leader_host()
        other = site.other_host(leader)

        def is_rejected(reason: str) -> None:
            words = "machine", leader.name, "--force"
            until(reason, lambda: reason in site.text("drill", *words, "--plan", status=ANY), pause=0.5)
            self._rejected(reason, *words, "--yes")
            response = site.api("POST", "drills", {"kind": "machine", "target": leader.name, "force": True})
            assert response.status == 409 and reason.encode() in response.body, response

        site.down("shop")  # With two voters, x-failover would report a problem first.
        site.cli("members", "demote", site.hosts.masters.index(other) + 1)
        is_rejected("the quorum would be lost")
        other.stop("agent")
        is_rejected("degraded")
        assert len(site.get("drills")["drills"]) == 2


def main() -> int:
    claims.need_root("drill_guide", "hosts of its own")
    installed.prepare()
    with DrillSite(isolate("drill_guide")) as site:
        guide = Guide(site)
        steps = [(name, getattr(guide, name)) for name in vars(Guide) if not name.startswith("_")]
        return claims.run(steps, story=True, evidence=site.evidence)


if __name__ == "__main__":
    sys.exit(main())
