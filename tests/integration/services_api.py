#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Services and jobs over HTTP, asked of a follower: changes, reasons, discovery, and requests that must change nothing."""
import json
import os
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, run_on  # noqa: E402
from cluster import TOP, Cluster, request, wait_until  # noqa: E402
from own_api import ask, get, get_when  # noqa: E402
from promtool import promtool  # noqa: E402

WEB = {"command": "echo $PORT0 $PORT1; exec sleep 600", "ports": ["8080", "53/udp"], "labels": {"a.b-c": "<\"x\">"}, "x-drain": "0s",
       "deploy": {"replicas": 2, "update_config": {"monitor": "60s"}}}


class Services:
    def __init__(self, cluster: Cluster):
        self.cluster = cluster
        leader = cluster.leading()
        self.master = next(one for one in cluster.masters if one is not leader)

    def _change(self, method: str, path: str, body=None) -> dict:
        status, _, text = ask(self.master, method, f"services/{path}", body)
        equal(status, 200, text)
        self._revisions()
        return json.loads(text)

    def _revisions(self) -> dict:
        return {row["name"]: row["revision"] for row in get(self.master, "services", Conclave_Read="linearizable")["services"]}

    def _when(self, name: str, **patterns) -> dict:
        return get_when(self.master, f"services/{name}",
                        lambda got: all(re.fullmatch(str(pattern), str(got["services"][0][key])) for key, pattern in patterns.items()))

    def a_service_comes_up_and_its_spec_can_be_put_back(self):
        equal(self._change("PUT", "web", WEB)["version"], 1)
        got = self._when("web", status="running", ready=2, reason="", trouble=False)
        equal(self._change("PUT", f"web?if_revision={got['services'][0]['revision']}", got["versions"][0]["spec"])["changed"], False)
        equal([one["active"] for one in get(self.master, "/state", Conclave_Read="local")["frameworks"]], [True])

    def discovery_names_the_ports_that_the_copies_were_given(self):
        endpoints = get(self.master, "services/web/endpoints")["endpoints"]
        equal(len(endpoints), 2)
        for one in endpoints:
            said = get_when(self.master, f"files/read?task={one['task']}&path=stdout&offset=0", lambda got: got["data"])["data"]
            equal([(str(port["port"]), port["protocol"]) for port in one["ports"]], list(zip(said.split(), ("tcp", "udp"))))
        wanted, groups = [f"{one['address']}:{one['port']}" for one in endpoints], get(self.master, "http_sd")
        equal([group["targets"][0] for group in groups], wanted)
        equal(groups[0]["labels"]["__meta_conclave_label_a_b_c"], '<"x">')
        apps = get(self.master, "/v2/apps/?embed=apps.tasks")["apps"]
        equal([f"{task['host']}:{task['ports'][0]}" for task in apps[0]["tasks"]], wanted)
        equal([get(self.master, "/v2/apps/web")["app"]], apps)

    def bad_requests_change_nothing(self):
        before = self._revisions()
        for method, path, body, status in (
                ("PUT", "x", b"", 400), ("PUT", "x", b"{", 400), ("PUT", "x", b"\xff\0", 400), ("PUT", "x", b"[" * 100000, 400),
                ("PUT", "x", {"command": "x" * 300000}, 413), ("PUT", "x", {"command": "true", "replicas": 1}, 400),
                ("PUT", "x", {"command": "true", "env_file": "/etc/passwd"}, 400),
                ("PUT", "x", {"command": "true", "x-schedule": {"cron": "61 * * * *"}}, 400),
                ("PUT", "x", {"command": "true", "x-schedule": {"cron": "* * * * *", "zone": "../../../etc/passwd"}}, 400),
                ("PUT", "Web", WEB, 400), ("PUT", "w" * 64, WEB, 400), ("PUT", "..", WEB, 400), ("PUT", "/web", WEB, 400), ("PUT", "", WEB, 405),
                ("PUT", "x?role=..", WEB, 409), ("PUT", "web?if_revision=0", WEB, 412), ("PUT", "x?dry_run=1", WEB, 200),
                ("PUT", "x?role=a", {**WEB, "x-role": "b"}, 400),
                ("PUT", "x?dryrun=1", WEB, 400), ("DELETE", "web?role=a&ifrevision=9", None, 400), ("PUT", "x", {"command": " "}, 400),
                ("DELETE", "web?dry_run=1", None, 200), ("DELETE", "web?if_revision=", None, 400), ("DELETE", "web/why", None, 405),
                ("DELETE", f"web?if_revision={2 ** 64 - 1}", None, 412), ("DELETE", "x", None, 404), ("POST", "web", None, 405),
                ("POST", "web/scale", None, 400), ("POST", "web/scale", {"count": -1}, 400), ("POST", "web/scale", {"count": 10 ** 6}, 409),
                ("POST", "web/stop", {"count": 1}, 400), ("POST", "web/stop", {"if_revision": 99}, 412), ("POST", "web/run", None, 409),
                ("POST", "web/rollback", {"version": 9}, 409), ("POST", "web/burn", None, 404), ("GET", "web/stop", None, 404),
                ("GET", "x/endpoints", None, 404), ("GET", "?kind=x", None, 400), ("GET", f"web?offset={2 ** 64 - 1}", None, 200)):
            answer = ask(self.master, method, f"services/{path}", body)
            equal(answer[0], status, f"{method} {path} {str(body)[:80]}: {answer[2]}")
        equal(ask(self.master, "POST", "/v2/apps/web")[0], 405)
        equal(self._revisions(), before)

    def each_trouble_has_its_reason(self):
        sleeps = {"command": "exec sleep 600"}
        cases = {
            "x-crash": ({"command": "exit 3", "deploy": {"restart_policy": {"delay": "100s"}}}, r"1 copy has exited on a\d \(.*status 3\); retrying in \d+ s\."),
            "x-huge": ({**sleeps, "deploy": {"replicas": 300, "resources": {"reservations": {"cpus": "100"}}}},
                       "300 copies cannot be placed: no machine has 100 CPUs; the largest has 8."),
            "x-picky": ({**sleeps, "deploy": {"replicas": 2, "placement": {"constraints": ["node.hostname == a1"], "max_replicas_per_node": 1}}},
                        "1 copy cannot be placed: (?=.*a1 has reached the limit of copies)(?=.*a2 does not meet node.hostname == a1).*"),
            "x-sick": ({**sleeps, "healthcheck": {"test": "false", "interval": "1s", "retries": 600, "start_period": "0s"}}, "1 copy is unhealthy.*")}
        for name, (spec, _) in cases.items():
            self._change("PUT", name, spec)
        for name, (_, reason) in cases.items():
            self._when(name, trouble=True, reason=reason)
        equal(get(self.master, "services/x-sick/endpoints")["endpoints"], [])
        overview = get(self.master, "overview")
        equal(([row["name"] for row in overview["services"]], len(overview["masters"])), ([*cases, "web"], 3))
        why = get(self.master, "services/x-huge/why?limit=1")
        equal((why["fit"], why["left_out"], why["machines"][0]["text"]), (0, 1, "It does not have enough cpus: it has 8, and a copy needs 100."))
        metrics = ask(self.master, "GET", "/metrics/services")[2].decode()
        promtool("services", "metrics", text=metrics)
        check('conclave_service_copies_ready{service="web"} 2\n' in metrics, metrics)

    def a_copy_that_has_recovered_is_not_said_to_be_starting(self):
        self._change("PUT", "flaky", {"command": "case $MESOS_TASK_ID in *.[12]) exit 3;; esac; exec sleep 600",
                                      "deploy": {"replicas": 2, "restart_policy": {"delay": "100ms"}}})
        self._when("flaky", ready=2, reason=r"2 copies have exited up to 2 times in a row, .*; it is running again, .* 60 s\.")
        self._change("POST", "flaky/scale", {"count": 1})
        [copy] = self._when("flaky", reason=r"1 copy has exited 2 times in a row, most recently on a\d .*")["copies"][:1]
        # The successor of a copy that was stopped on purpose has not failed.
        kill = {"framework_id": self._when("flaky")["services"][0]["framework"], "task_id": copy["task"]}
        equal(ask(self.cluster.leading(), "POST", "commands/task_kill", kill)[0], 200)
        got = get_when(self.master, "services/flaky", lambda got: got["copies"][0]["ready"] and got["copies"][0]["task"] != copy["task"])
        equal(got["copies"][0]["failures"], 0)
        check("exited" not in got["services"][0]["reason"], got["services"][0]["reason"])
        self._change("DELETE", "flaky")

    def a_long_page_comes_from_the_reader(self):
        _, headers, body = ask(self.master, "GET", "services/x-huge?offset=10&limit=200")
        got = json.loads(body)
        equal((headers["Transfer-Encoding"], [row["slot"] for row in got["copies"]], got["slots_left_out"]), ("chunked", list(range(11, 211)), 90))

    def a_bad_update_says_why_it_was_rolled_back(self):
        self._change("PUT", "web", {**WEB, "command": "exit 7"})
        got = self._when("web", phase="steady", version=1, reason=r"Version \d was rolled back: web.* \(.*status 7\)\.")
        equal(got["versions"][0]["failed_task"], got["services"][0]["reason_task"])

    def every_verb_takes_effect(self):
        self._change("POST", "web/scale", {"count": 1})
        self._when("web", count=1, running=1)
        self._change("POST", "web/restart")
        self._when("web", status="updating", reason=".*in progress: 0 of 1 done.")
        equal(self._change("POST", "web/rollback", {"version": 1})["version"], 1)
        self._change("POST", "x-sick/stop")
        self._when("x-sick", status="stopped", trouble=False)
        self._change("DELETE", "x-huge")
        wait_until("it is forgotten", 60, lambda: "x-huge" not in self._revisions())
        self._change("PUT", "job", {"command": "exit 4", "x-schedule": {"cron": "0 3 29 2 *", "zone": "Europe/Berlin"}})
        for _ in range(2):
            label = self._change("POST", "job/run")["run"]
            got = self._when("job", status="failing", reason=r"The run run-\d has failed on a\d \(.*status 4\)\.")
            equal(got["copies"][0]["run"]["label"], label)
        equal([row["name"] for row in get(self.master, "services?kind=job")["services"]], ["job"])

    def a_lone_master_answers_what_it_knows_and_denies_nothing(self):
        before = get_when(self.master, "services/web/endpoints", lambda got: got["endpoints"] and not got["stale"])
        for node in self.cluster.masters:
            if node is not self.master:
                node.kill()
        get_when(self.master, "services/web/endpoints", lambda got: got["stale"] and got["endpoints"] == before["endpoints"])
        equal(request(self.master.host, "GET", "/conclave/v1/services/x/endpoints", timeout=60)[0], 503)
        self.master.kill()
        self.master.reap()
        self.master.start()
        for path in ("/conclave/v1/services/web/endpoints", "/conclave/v1/http_sd"):
            equal(wait_until("an answer", 60, lambda: request(self.master.host, "GET", path))[0], 503)


if __name__ == "__main__":
    sys.exit(run_on(Cluster(TOP / "build" / "services-api-run" / os.urandom(3).hex(), agents=2), Services))
