#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What an operator watches: /metrics and the alerts on them, judged by promtool, and the logs. Three masters, one agent."""
import json
import os
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, run_on  # noqa: E402
from cluster import BINARY, TOP, Cluster, Node, request, wait_until  # noqa: E402
from framework import Framework  # noqa: E402
from promtool import promtool  # noqa: E402

# The release 5b80e55 had these names, which are against the conventions of Prometheus.
RELEASED_NAMES = ("conclave_resources_total", "conclave_agent_start_microseconds_total", "conclave_agent_start_microseconds_max")
ALERTS = TOP / "docs" / "alerts.yml"
QUERIES = [target["expr"] for panel in json.loads((TOP / "docs" / "dashboard.json").read_text())["panels"] for target in panel["targets"]]
# A series, its values in a sound cluster, its values in trouble, and the alert that these must raise.
SERIES = [
    ("conclave_leader", "1x20", "0x20", "ConclaveNoLeader"),
    ('up{job="conclave-agents"}', "1x20", "0x20", "ConclaveDown"),
    ("conclave_masters_failing", "0x20", "1x20", "ConclaveMasterFailing"),
    ('conclave_alarms{code="HOLD"}', "0x20", "1x20", "ConclaveAlarm"),
    ('conclave_agents{status="unreachable"}', "0x20", "2x20", "ConclaveAgentsUnreachable"),
    ('conclave_log_fsync_duration_seconds_bucket{le="0.01"}', "0+100x20", "0+50x20", "ConclaveSlowDisk"),
    ('conclave_loop_gap_seconds_bucket{le="0.01"}', "0+100x20", "0+50x20", "ConclaveBusyMachine"),
    *((f'conclave_{name}_seconds_bucket{{le="{bound}"}}', "0+100x20", None, None)
      for name in ("log_fsync_duration", "loop_gap") for bound in ("1", "+Inf")),
    ("conclave_election_duration_seconds_count", "1x20", "0+1x20", "ConclaveElections"),
    ("conclave_tls_expires_seconds", "9000000x20", "3600x20", "ConclaveCertificateEnds"),
    ('conclave_service_trouble{service="web"}', "0x20", "1x20", "ConclaveServiceInTrouble"),
    ('conclave_volume_snapshot_failed{volume="rows"}', "0x20", "1x20", "ConclaveSnapshotFails"),
    ('conclave_volume_backup_late{volume="rows"}', "0x20", "1x20", "ConclaveBackupLate"),
    ('conclave_site_problem{site="a.test",code="SITE_NO_ROUTE"}', "0x20", "1x20", "ConclaveSiteProblem"),
    ('conclave_site_certificate_expiry_timestamp_seconds{site="a.test"}', "9000000x20", "86400x20", "ConclaveSiteCertificateExpires"),
    ('conclave_proxies{state="failing"}', "0x20", "1x20", "ConclaveProxyFailing"),
    ("conclave_disk_free_bytes", "900x20", "150x20", "ConclaveDiskFills"),
    ("conclave_disk_reserve_bytes", "100x20", None, None),
]


def metrics(host: str, path: str = "/metrics") -> str:
    status, headers, body = request(host, "GET", path)
    equal((status, headers["Content-Type"]), (200, "text/plain; version=0.0.4"), f"/metrics of {host}")
    return body.decode()


def value(text: str, name: str) -> float:
    """Of the sample called exactly so, labels included."""
    found = re.search(f"^{re.escape(name)} (\\S+)$", text, re.MULTILINE)
    check(found, f"there is no {name}")
    return float(found[1])


class Watch:
    def __init__(self, cluster: Cluster):
        self._cluster, self._leader = cluster, cluster.leading()
        self._agent = f"{cluster.agents[0].host}:5051"

    def promtool_finds_nothing(self) -> None:
        """In what the leader, a follower and the agent tell, nor in the alerts. The agent has measured a service by then."""
        self._cluster.conclave("run", "--name", "measured", "sleep 1000", status=0)
        wait_until("its use", 60, lambda: 'conclave_service_memory_bytes{service="measured"}' in metrics(self._agent), 0.2)
        self._cluster.conclave("down", "measured", status=0)
        follower = next(node for node in self._cluster.masters if node is not self._leader)
        for host in self._leader.host, follower.host, self._agent:
            promtool(host, "metrics", text=metrics(host), excused=RELEASED_NAMES)
        promtool("alerts", "rules", str(ALERTS))

    def each_alert_fires_in_its_trouble_and_in_no_other(self) -> None:
        def case(name: str) -> dict:
            firing = {"expr": 'count by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "20m",
                      "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1}]}
            return {"interval": "1m", "promql_expr_test": [firing],
                    "input_series": [{"series": series, "values": bad if alert == name else good} for series, good, bad, alert in SERIES]}
        file = self._cluster.where / "alerts-test.json"
        file.write_text(json.dumps({"rule_files": [str(ALERTS)], "tests": list(map(case, re.findall(r"alert: (\w+)", ALERTS.read_text())))}))
        promtool("alerts", "rules", str(file), verb="test")

    def the_queries_of_the_dashboard_are_valid(self) -> None:
        file = self._cluster.where / "dashboard-rules.json"
        rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(QUERIES)]
        file.write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
        promtool("dashboard", "rules", str(file))

    def durations_are_counted(self) -> None:
        """Of commits and durable writes at the leader, and of launches at the agent."""
        with Framework(self._leader.host) as framework:
            framework.run("one")
            leader, agent = metrics(self._leader.host), metrics(self._agent)
            for text, name in ((leader, "conclave_commit"), (leader, "conclave_log_fsync"), (agent, "conclave_agent_launch")):
                count, total = (value(text, f"{name}_duration_seconds_{what}") for what in ("count", "sum"))
                check(count >= 1 and 0 < total / count < 60, f"{name}: {count} in {total} s")
            check(value(leader, 'conclave_resources_used{name="mem"}') == 32 << 20, "memory is not told in bytes")
            self._alerts_find_their_metrics()

    def _alerts_find_their_metrics(self) -> None:
        """While the task takes the agent's only place, which is an alarm. Without TLS there are no certificates."""
        alarm = 'alarms{code="AGENT_TASKS_MAX"}'
        wait_until("the alarm", 10, lambda: f"conclave_{alarm} 1" in metrics(self._leader.host)
                   and f"conclave_agent_{alarm} 1" in metrics(self._agent))
        self._cluster.conclave("run", "-d", "--name", "web", "--count", "0", "true")
        services = metrics(self._leader.host, "/metrics/services")
        check('conclave_service_trouble{service="web"' in services, services)
        told = set(re.findall(r"^(conclave_\w+)", metrics(self._leader.host) + services + metrics(self._agent), re.MULTILINE))
        told |= set(re.findall(r"^# TYPE (conclave_volume_\w+)", services, re.MULTILINE))  # This cluster has no volume.
        told |= set(re.findall(r"^# TYPE (conclave_site_\w+)", metrics(self._leader.host), re.MULTILINE))  # Nor a site.
        asked = {name for line in re.findall("expr: (.*)", ALERTS.read_text()) + QUERIES for name in re.findall(r"conclave_\w+", line)}
        without = {name for name in asked if name.endswith("tls_expires_seconds")} if not self._cluster.certificates else set()
        check(len(asked) > len(without) and asked - without <= told, f"alerts ask for {asked - without - told}, which nobody tells")

    def a_change_of_leader_is_told_once(self) -> None:
        """By one line of each master, and as one election by those that lived through it."""
        before = {node.name: value(metrics(node.host), "conclave_election_duration_seconds_count") for node in self._cluster.masters}
        old = self._leader
        old.kill()
        old.reap()
        new = self._cluster.leading()
        term = int(value(metrics(new.host), "conclave_term"))
        for node in self._cluster.masters:
            roles = re.findall(r"role=\w+ term=\d+ leader=\d+", node.log.read_text())
            check(all(one != following for one, following in zip(roles, roles[1:])), f"{node.name} repeats itself: {roles}")
            if node is not old:
                check(roles[-1].endswith(f" term={term} leader={new.name[1:]}"), f"{node.name} does not say who leads: {roles}")
                count = value(metrics(node.host), "conclave_election_duration_seconds_count")
                check(count > before[node.name], f"{node.name} saw no election")
        old.start()
        wait_until("the old leader follows", 20, lambda: self._cluster.named_leader(old) is new)

    def an_agent_says_who_and_as_much_as_it_is_told(self) -> None:
        """It listens on every address, and names itself by the one that it advertises."""
        host, where = self._cluster.agents[0].host.rsplit(".", 1)[0] + ".77", self._cluster.where
        flags = [BINARY, "agent", "--masters", self._cluster.masters[0].host, "--work-dir", str(where / "loud"),
                 "--listen", "0.0.0.0:0", "--advertise", f"{host}:0", "--resources", "cpus:1;mem:64;disk:64"]
        loud, quiet = Node("loud", host, where, flags), Node("quiet", host, where, [*flags, "--log-level", "error"])
        for node in loud, quiet:
            node.start()
            try:
                wait_until("the agent is registered", 20, lambda: value(metrics(self._cluster.leading().host), "conclave_agents_connected") == 2)
            finally:
                node.kill(15)
                equal(node.reap(), 0, "its exit status")
        lines = loud.log.read_text().splitlines()
        check(lines and all(re.match(rf"\S+Z (info|warn|error) {re.escape(host)}:\d+ ", line) for line in lines), "\n".join(lines))
        equal(quiet.log.read_text(), "", "the log of an agent without errors")


def main() -> int:
    where = TOP / "build" / "watch-run" / os.urandom(3).hex()
    where.parent.mkdir(parents=True, exist_ok=True)
    cluster = Cluster(where, agents=1)
    cluster.agents[0].arguments += ["--tasks-max", "1"]
    return run_on(cluster, Watch)


if __name__ == "__main__":
    sys.exit(main())
