#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a release offered to programs is still there: each line of its file in surface/ is found again with today's program.

    surface.py                  the test
    surface.py --print          all lines of the program that CONCLAVE_BIN names
    surface.py --keep COMMIT    writes surface/COMMIT.txt, with the lines that the real release shows in each of three clusters

A line is `KIND SUBJECT : FACT`, and a probe finds all facts of one subject. Some figures appear only after a while, so a probe that
lacks a fact is repeated. New lines do not fail the test, but a new command, route or operation without a probe does. Needs root."""
import json
import os
import re
import subprocess
import sys
import time

from scene import HERE, ask, enclose_with_bridges, fill, finish, tasks  # it sets the path for the others

import releases
import surface_level_3
import surface_level_4
import surface_level_5
import surface_sites
from claims import check, need_root, run
from cluster import BINARY, TOP, request, wait_until
from scene_level_2 import stack_file
from scene_level_3 import image_archive
from scene_level_4 import depot_file
from scene_level_5 import TARGET, fast_restic_use, recovery_key_file
from secured import SecuredCluster, run_directory
from surface_gaps import metrics_without_line, nothing_lacks_a_probe

# Commands whose JSON is kept. Words in capitals stand for things of the scene.
JSON_COMMANDS = """ps;ps web;inspect web;why huge;history web;job ls;job history nightly;status;doctor;upgrade check;events -n 1000
task ls --all;task show stays;task show fails;task stats stays;task history stays;agent ls;framework ls;join-token ls;members ls;user ls
user show ada;audit;config get;hash;log ls;log tail -n 1000;log grep task;log stat;log verify --data-dir DIR;state show;state diff 1 now
snapshot ls;snapshot save NEW;snapshot inspect BACKUP;snapshot verify BACKUP;snapshot verify EXPORT;cert show CA;up --plan KEYS
scale huge 1 -d;snapshot restore BACKUP --peers 1=127.0.0.1 --node 1 --data-dir NEW;user add NAME view;join-token create --agent
stack ls;stack show shop;ps shop-till;inspect shop-till;inspect team-app;up --plan -f STACK;secret ls
secret show shop_motd;secret set NAME APP;volume ls;volume show data;reservation ls;role ls;role show team;role set team --weight 2
maintenance ls;agent demand;batch ls;batch show sums;batch tasks sums;batch why later;batch hold later;batch run -d --hold true"""

# Commands whose exit status is kept, besides those above.
EXIT_COMMANDS = """nonsense;status --nonsense;status --master NOWHERE;ps nothing;task show nothing;run true;run false;run EXIT7;run -t 1 SLEEP
task exec -n stays EXIT7;log grep no-such-text;log verify --data-dir NEW;log ls --export BACKUP;snapshot save BACKUP;config set level 0
config get nonsense;config set history_tasks 1 --if 1.0;agent drain nothing;members remove 9;user rm nobody;logs web
batch wait sums;batch run -q true;batch run -q false;batch show nothing;batch update nothing --max-running 1;batch logs sums 1;batch rm later;secret rm shop_password
secret show shop_password;stack show nothing;volume show nothing;volume rm data;volume save data NEW;volume save --live data NEW
reservation add a1 team cpus:1000;reservation release a1 nobody;role set team --weight x;maintenance up nothing;rebalance web;bundle NEW"""

MASTER_ROUTES = """/ /page/ /health /ready /version /redirect /metrics /metrics/snapshot /metrics/services /v2/apps /v2/apps/web /state
/master/state.json /state-summary /slaves /frameworks /tasks /roles /flags /files/debug /files/browse?path=/master /maintenance/schedule
/files/read?path=/master/log /files/download status agents frameworks tasks services services?copies=1 services/web
services/huge/why services/web/endpoints http_sd overview machines masters series diff?from=1&to=9 files/read?task=stays&path=stdout&offset=0
files/browse?task=stays files/download?task=stays&path=stdout stats?task=stays config members whoami users audit ca join-tokens
events?follow=0 hash read snapshots snapshot?index=x archive log?from=1&count=5
/ping /v2/info /v2/leader /v2/deployments /v2/queue /v2/pods /v2/tasks /v2/groups /v2/apps/team/app /v2/apps/team/app/tasks
/v2/apps/team/app/versions /weights /quota /maintenance/status stacks traefik volumes secrets secrets/shop_motd reservations roles
roles?role=team demand maintenance services/shop-till batches batches/1 batches/1/tasks batches/1/tasks/2 batches/2/why
agents/fit?role=team&cpus=1&mem=100&gpus=0"""
AGENT_ROUTES = """/health /ready /version /flags /metrics /metrics/snapshot /state /slave(1)/state /containers /monitor/statistics
/monitor/container /files/read /files/browse /files/download /files/debug"""
# METHOD TARGET BODY: each changes nothing, or names something that is not there.
MASTER_CHANGES = """PUT config {}
PUT services/web?dry_run=1 {"command": "true", "user": "root"}
DELETE services/web?dry_run=1 {}
POST services/web/scale?dry_run=1 {"count": 3}
POST services/web/restart?dry_run=1 {}
POST services/web/rollback?dry_run=1 {}
POST services/a-web/pull?dry_run=1 {"image": "app", "x-stack": "a", "x-stack-service": "web"}
POST services/web/stop?dry_run=1 {}
POST services/nightly/run?dry_run=1 {}
POST commands/agent_drain {"nonsense": 1}
POST commands/agent_undrain {"nonsense": 1}
POST commands/agent_forget {"nonsense": 1}
POST commands/agent_gone {"nonsense": 1}
POST commands/agent_revoke {"nonsense": 1}
POST commands/task_kill {"nonsense": 1}
POST commands/framework_teardown {"nonsense": 1}
POST users/principal_add {}
POST users/principal_rights {}
POST users/principal_secret {}
POST users/principal_remove {}
POST members {}
POST join {}
POST exec?task=stays {}
POST /teardown {}
POST /api/v1/scheduler {}
PUT services?dry_run=1 {"services": {"web": {"command": "true", "user": "root"}}}
PUT secrets/shop_motd?dry_run=1 {"text": "other"}
DELETE secrets/nothing {}
POST batches {"task": {"command": "true", "user": "root"}, "after": [{"batch": 999}]}
POST batches/2/hold {}
POST batches/2/release {"if_revision": 999}
POST batches/2/cancel {"if_revision": 999}
POST batches/1/retry {"if_revision": 999}
POST batches/2/update {"if_revision": 999, "max_running": 1}
DELETE batches/1 {"if_revision": 999}
POST volumes/999/move {}
DELETE volumes/999 {}
POST reservations/add {"machine": "nothing", "role": "team", "resources": "cpus:1"}
POST reservations/release {"machine": "nothing", "role": "team", "resources": "cpus:1"}
POST roles {"roles": [{"role": "nothing", "limit": ""}]}
POST maintenance/cancel {"machines": [{"hostname": "nothing"}]}
POST /machine/down [{"hostname": "nothing"}]
POST /machine/up [{"hostname": "nothing"}]
PUT /weights []
POST /quota {"role": "nothing"}
POST /reserve {}
POST /unreserve {}
POST /create-volumes {}
POST /destroy-volumes {}
POST /v2/apps {"id": "/team/app", "cmd": "true", "user": "root"}
PUT /v2/groups/team?dryRun=true {"apps": []}
DELETE /v2/apps/nothing {}"""
OPERATOR_CALLS = {"master": "HEALTH VERSION FLAGS METRICS STATE AGENTS FRAMEWORKS EXECUTORS TASKS ROLES MASTER "
                            "OPERATIONS WEIGHTS QUOTA MAINTENANCE_STATUS MAINTENANCE_SCHEDULE LOGGING_LEVEL",
                  "agent": "HEALTH VERSION FLAGS METRICS STATE CONTAINERS FRAMEWORKS EXECUTORS TASKS AGENT"}
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number", type(None): "null"}


def paths(value, path: str = "") -> set:
    """`PATH TYPE` of all that is in a JSON value. A key that is an id or a path is written as *."""
    found = {f"{path or '.'} {TYPES[type(value)]}"}
    if isinstance(value, list):
        for item in value:
            found |= paths(item, path + "[]")
    if isinstance(value, dict):
        for key, item in value.items():
            found |= paths(item, f"{path}.{'*' if re.search(r'^/|[0-9a-f]{8}-', key) else key}")
    return found


def json_paths(text) -> set:
    """Of one document or of JSON lines; nothing for other text."""
    for documents in [text], text.splitlines():
        try:
            return set().union(*(paths(json.loads(document)) for document in documents))
        except ValueError:
            continue
    return set()


def help_lines() -> set:
    def printed(*words: str) -> str:
        return subprocess.run([BINARY, *words, "--help"], capture_output=True, text=True, check=False).stdout
    lines = set()
    for command in re.findall(r"^  ([a-z-]+(?: [a-z-]+)?)  +\S", printed(), re.M):
        lines.add(f"command {command} : exists")
        for short, long, value in re.findall(r"^  (?:(-\w),|   ) (--[\w-]+)( \S)?", printed(*command.split()), re.M):
            lines |= {f"flag {command} : {flag}{' VALUE' if value else ''}" for flag in (short, long) if flag}
    return lines


def schema_lines(read) -> set:
    """The fields of our messages, which are JSON, the log and the links. This also holds what no probe happens to show."""
    lines = set()
    for name in read(""):
        nesting = []
        text = re.sub(r'//.*|"[^"\n]*"', "", read(name))
        for opened, label, kind, field, number, closed in re.findall(
                r"(?:message|enum|oneof) (\w+) *\{|(?:(required|optional|repeated) )?(map<[^>]+>|[\w.]+) +(\w+) *= *(\d+)|(\})", text):
            if opened:
                nesting.append(opened)
            elif closed:
                nesting.pop()
            else:
                lines.add(f"field {name.removesuffix('.proto')}.{'.'.join(nesting)} : {field} {number} {kind}{'[]' * (label == 'repeated')}")
    return lines


def schemas_of(commit: str):
    """A function that returns the text of a schema, or for no name their names. Without a commit it reads this tree."""
    def read(name: str):
        if commit:
            text = subprocess.run(["git", "-C", TOP, "show", f"{commit}:proto/conclave/{name}"], capture_output=True, text=True, check=True).stdout
            return text if name else re.findall(r"^\w+\.proto$", text, re.M)
        return (TOP / "proto/conclave" / name).read_text() if name else [file.name for file in TOP.glob("proto/conclave/*.proto")]
    return read


def route_path(target: str) -> str:
    return target if target.startswith("/") else f"/conclave/v1/{target}"


def route_subject(role: str, method: str, target: str, call: str) -> str:
    return f"http {role} {method} {route_path(target)}{call} :"


class Probes:
    """Each probe returns lines. `all` maps what these lines begin with to the probe."""

    def __init__(self, cluster: SecuredCluster, commit: str):
        self.cluster, self.commit, self.count = cluster, commit, 0
        self.words = {"DIR": cluster.masters[0].dir, "BACKUP": cluster.where / "backup", "EXPORT": cluster.where / "export", "CA": cluster.ca,
                      "KEYS": HERE / "every_key.yaml", "NOWHERE": f"{cluster.masters[0].host}:1", "EXIT7": "exit 7", "SLEEP": "sleep 60",
                      "STACK": stack_file(cluster), "DEPOT": depot_file(cluster), "APP": cluster.where / "app.json",
                      "IMAGE": image_archive(cluster)}
        self.words["APP"].write_text('{"id": "/other", "cmd": "true"}')
        self.found = set()      # all lines that the test has seen so far
        self.ids = {}           # what words in capitals stand for in a route
        cluster.must("snapshot", "save", str(self.words["BACKUP"]))
        cluster.must("log", "export", str(self.words["EXPORT"]))
        self.all = {("command ", "flag "): help_lines, ("field ",): lambda: schema_lines(schemas_of(commit)), ("setting ",): self.settings,
                    ("variable ",): self.variables, ("metric ",): self.metrics}
        self.commands_add(JSON_COMMANDS, EXIT_COMMANDS)
        self.routes_add(MASTER_ROUTES, AGENT_ROUTES, MASTER_CHANGES)
        for role, calls in OPERATOR_CALLS.items():
            for call in calls.split():
                self.route_add(role, "POST", "/api/v1", json.dumps({"type": f"GET_{call}", f"get_{call.lower()}": {}}), f" GET_{call}")
        self.route_add("agent", "POST", "/api/v1/executor", "{}")
        self.all["key compose ",] = self.compose_keys
        self.all["key stack ",] = lambda: self.stack_keys("stack", "every_key_level_2.yaml", "more")
        if cluster.status()["level"] >= 3:
            self.level_3_add()
        if cluster.status()["level"] >= 4:
            self.level_4_add()
        if cluster.status()["level"] >= 5:
            self.level_5_add()
        if cluster.status()["level"] >= 6:
            accept = "recover accept-loss --data-dir DIR"
            self.all[f"exit {accept} :", f"json {accept} :"] = lambda: self.command(accept)
            self.route_add("master", "POST", "backups/recovery/start", "{}")
            self.commands_add("key rotate --plan", "key show;cert rotate --plan;cert trust;cert bundle")
            for target in "key-rotations?dry_run=1", "key-rotations/recovery-key", "ca-rotations?dry_run=1":
                self.route_add("master", "POST", target, "{}")
            self.commands_add("backup unpin vault_notes POINT", "backup pin vault_notes POINT;backup cancel vault_notes")
            self.route_add("master", "POST", "volumes/VOLUME/cancel-backup", "{}")
            self.commands_add("operation ls;operation show 1;host remove a1 --plan",
                              "operation pause 1;operation resume 1;operation cancel 1")  # The drill has finished.
            self.commands_add("maintenance roll --reboot --plan", "upgrade apply absent.deb")
            for target in "rolls", "upgrades", "upgrades/package":
                self.route_add("master", "POST", target, "{}")
            self.route_add("master", "GET", "usage/history?agent=AGENT&since_wall_ms=1&until_wall_ms=2&step_ms=10000")
            self.route_add("agent", "GET", "/monitor/history?since_wall_ms=1&until_wall_ms=2&step_ms=10000")
            self.commands_add("stats nothing", "why nothing --at 1m")
            for target in "operations", "operations/1":
                self.route_add("master", "GET", target)
            for target in "operations/1/pause", "operations/1/resume", "operations/1/cancel", "hosts/a1/remove?dry_run=1":
                self.route_add("master", "POST", target, "{}")
            for method in "PUT", "DELETE":
                self.route_add("master", method, "restore-points/POINT/pin", "{}")
            self.all[route_subject("master", "POST", "deployments/submit", ""),
                     route_subject("master", "GET", "deployments/DEPLOYMENT", ""),
                     route_subject("master", "POST", "deployments/DEPLOYMENT/cancel", "")] = self.deployment
            self.all[("exit site ", "json site ", "site metric ", *(route_subject("master", method, target, "")
                      for method, target, _ in surface_sites.REQUESTS))] = lambda: surface_sites.lines_of(self)

    def level_3_add(self) -> None:
        level = surface_level_3
        copy, = (task for task in tasks(self.cluster) if task["id"].startswith("yard-keeper."))
        self.ids = {"KEEPER": copy["id"], "AGENT": copy["agent"], "FRAMEWORK": copy["framework"]}
        self.commands_add(level.JSON_COMMANDS, level.EXIT_COMMANDS)
        self.routes_add(level.MASTER_ROUTES, level.AGENT_ROUTES, level.MASTER_CHANGES)
        self.slurm_add(level.SLURM_COMMANDS)
        self.all["variable exclusive ", "variable slurm "] = lambda: level.variables(self.cluster)
        self.all["key stack-3 ",] = lambda: self.stack_keys("stack-3", "every_key_level_3.yaml", "most")

    def level_4_add(self) -> None:
        level = surface_level_4
        self.commands_add(level.JSON_COMMANDS, level.EXIT_COMMANDS)
        self.routes_add(level.MASTER_ROUTES, "", level.MASTER_CHANGES)
        self.slurm_add(level.SLURM_COMMANDS)
        self.all["key stack-4 ", "failover "] = self.failover_stack

    def level_5_add(self) -> None:
        level = surface_level_5
        ids = level.prepare(self.cluster)
        self.words |= {"TARGET": TARGET, "KEY": recovery_key_file(self.cluster)}
        self.ids |= ids
        self.words |= ids
        self.all["exit backup setup TARGET ", "json backup setup TARGET "] = self.backups_on     # The following probes need it.
        self.route_add("master", "POST", "backups/runs", "{}")      # The next command supersedes this run, which saves time.
        self.commands_add(f"backup run;{level.JSON_COMMANDS}", level.EXIT_COMMANDS)
        self.routes_add(level.MASTER_ROUTES, level.AGENT_ROUTES, f"{level.MASTER_CHANGES}\n{level.OLDER_CHANGES}")
        for line in level.ACCEPTED_CHANGES.splitlines():
            self.route_add("master", *line.split(" ", 2), " accepted")
        self.all["backup metric ",] = lambda: {f"backup {line}" for line in self.metrics() if "_backup_" in line}
        self.all["key stack-5 ", "key x-backup "] = self.protected_stack
        self.all["variable one-off ",] = lambda: level.variables(self.cluster)
        self.all["exit drill leader --plan :", "json drill leader --plan :"] = self.rejected_drill
        self.all["exit proxy ", "json proxy "] = self.proxy
        self.all[(*(f"{kind} volume {verb} litter " for kind in ("exit", "json") for verb in ("rm", "restore")),
                  "http master DELETE /conclave/v1/restore-points/")] = self.trash
        self.all["exit backup disable ", "json backup disable ", "http master DELETE /conclave/v1/backups/target "] = self.backups_off

    def deployment(self) -> set:
        """It is canceled while it is staged, so it changes nothing that other probes see."""
        intent = json.dumps({"source": "staged", "more": True, "services": [{"name": "staged", "definition": {"command": "true"}}]})
        lines = self.route("master", "POST", "deployments/submit", '{"services": [{"name": "web"}]}')
        started = request(self.host("master"), "POST", "/conclave/v1/deployments/submit", intent, timeout=30)[2]
        self.ids["DEPLOYMENT"] = str(json.loads(started)["number"])
        lines |= self.route("master", "POST", "deployments/DEPLOYMENT/cancel", "{}")
        return lines | self.route("master", "GET", "deployments/DEPLOYMENT")

    def rejected_drill(self) -> set:
        """A service that is still starting blocks a drill in every release. A broken one did so only in 0.5.0."""
        file = self.cluster.where / "starting.yaml"
        service = {"command": "sleep 600", "healthcheck": {"test": "false", "start_period": "1h"}}
        file.write_text(json.dumps({"services": {"starting": service}}))
        self.cluster.must("up", "-d", "-f", str(file))
        lines = self.command("drill leader --plan", "-o", "json")
        self.cluster.must("down", "starting")
        return lines

    def protected_stack(self) -> set:
        """x-backup is not part of a service, so it comes back from another route."""
        keys = self.stack_keys("stack-5", "every_key_level_5.yaml", "newest")
        listed = json.loads(request(self.host("master"), "GET", "/conclave/v1/volume-protections", timeout=30)[2])["protections"]
        return keys | {f"key x-backup : {one['volume'] or 'stack'} {key} {json.dumps(value)}"
                       for one in listed if one.get("stack") == "newest" for key, value in one.items()}

    def trash(self) -> set:
        """Takes a volume through the trash, and leaves nothing of it."""
        self.ids["LITTER"] = surface_level_5.trash_fill(self.cluster)
        lines = self.route("master", "DELETE", "restore-points/LITTER", "{}")
        lines |= self.command("volume rm litter --yes", "-o", "json")
        wait_until("the volume is in the trash", 60, lambda: "trash" in self.cluster.must("volume", "history", "litter"), pause=0.1)
        for line in "volume restore litter", "volume rm litter --purge":
            lines |= self.command(line, "-o", "json")
        return lines

    def backups_on(self) -> set:
        """A backup compacts the log, so the probes of the earlier levels run before this one."""
        return self.command("backup setup TARGET --no-run --key-file KEY", "-o", "json")

    def backups_off(self) -> set:
        """Other probes need backups, so they are turned on again."""
        lines = self.route("master", "DELETE", "backups/target", "{}") | self.command("backup disable --yes", "-o", "json")
        check(any(line.endswith(" : 0") for line in self.backups_on()), "cannot turn backups on again")
        return lines

    def proxy(self) -> set:
        """The image does not exist, so the proxy never serves. It is removed again, or other probes would see it."""
        lines = self.command("proxy up --address nonsense")
        lines |= self.command("proxy up -d --no-failover --image oci:/nonexistent:traefik", "-o", "json")
        lines |= self.command("proxy status", "-o", "json")
        self.cluster.must("compose", "-p", "proxy", "down", "--volumes", "--yes")
        return lines

    def failover_stack(self) -> set:
        """The metric exists only while a stack has x-failover."""
        keys = self.stack_keys("stack-4", "every_key_level_4.yaml", "latest")
        metrics = {f"failover {line}" for line in self.metrics() if "_failover_" in line}
        for name in "x-failover", "tty", "stdin_open", "x-socket-families", "conclave_service_failover_ready":
            check(any(name in line for line in keys | metrics), f"no line has {name}")
        return keys | metrics

    def slurm_add(self, lines: str) -> None:
        for line in re.split("[;\n]", lines):
            self.all[f"exit {line} :",] = lambda line=line: {f"exit {line} : {surface_level_3.slurm(self.cluster, line).returncode}"}

    def commands_add(self, with_json: str, without: str) -> None:
        for line in re.split("[;\n]", with_json):
            self.all[f"exit {line} :", f"json {line} :"] = lambda line=line: self.command(line, "-o", "json")
        for line in re.split("[;\n]", without):
            self.all[f"exit {line} :", f"json {line} :"] = lambda line=line: self.command(line)

    def routes_add(self, of_master: str, of_agent: str, changes: str) -> None:
        for role, routes in ("master", of_master), ("agent", of_agent):
            for target in routes.split():
                self.route_add(role, "GET", target)
        for line in changes.splitlines():
            self.route_add("master", *line.split(" ", 2))

    def command(self, line: str, *flags: str) -> set:
        self.count += 1
        words = {**self.words, "NEW": self.cluster.where / f"new-{self.count}", "NAME": f"user{self.count}"}
        done = self.cluster.conclave(*(str(words.get(word, word)) for word in line.split()), *flags)
        status = 0 if line == "doctor" and done.returncode == 2 else done.returncode        # it may warn of this machine
        return {f"exit {line} : {status}", *(f"json {line} : {path}" for path in json_paths(done.stdout) if flags or "--format json" in line)}

    def host(self, role: str):
        return self.cluster.leading().host if role == "master" else self.cluster.at(self.cluster.agents[0], self.cluster.admin)

    def route_add(self, role: str, method: str, target: str, body: str = None, call: str = "") -> None:
        self.all[route_subject(role, method, target, call),] = lambda: self.route(role, method, target, body, call)

    def route(self, role: str, method: str, target: str, body: str = None, call: str = "") -> set:
        def filled(pattern: str, text: str) -> str:
            return text and re.sub(pattern, lambda word: self.ids.get(word[0], word[0]), text)
        path, subject = route_path(target), route_subject(role, method, target, call)
        status, _, text = request(self.host(role), method, filled("[A-Z]+", path), filled('(?<=")[A-Z]+(?=")', body), timeout=30)
        alias = path in ("/master/state.json", "/slave(1)/state") and self.commit      # one copy of its paths is enough
        return {f"{subject} {fact}" for fact in (f"status {status}", *(() if alias else json_paths(text.decode(errors="replace"))))}

    def metrics(self) -> set:
        lines = set()
        for role, path in ("master", "/metrics"), ("master", "/metrics/services"), ("agent", "/metrics"):
            text = request(self.host(role), "GET", path, timeout=30)[2].decode()
            lines |= {f"metric {role} {name} : {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)}
            for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.M):
                lines |= {f"metric {role} {name} : sample", *(f"metric {role} {name} : label {one}" for one in re.findall(r'(\w+)="', labels))}
        return lines

    def variables(self) -> set:
        printed = {"service": ("logs", "web.1"), "job": ("logs", "nightly"), "task": ("task", "logs", "stays"), "run": ("run", "-p", "http", "env"),
                   "stack": ("logs", "shop-front"), "app": ("logs", "team-app"), "batch": ("batch", "logs", "sums", "1")}
        return {f"variable {kind} : {name}" for kind, words in printed.items()
                for name in re.findall(r"(?:^|\| )([A-Z][A-Z0-9_]*)=", self.cluster.conclave(*words).stdout, re.M)}

    def settings(self) -> set:
        """A key of conclave.conf is known if it is not refused in the words that a key of nonsense gets."""
        def complaint(section: str, key: str) -> str:
            file = self.cluster.where / "conclave.conf"
            file.write_text(f"[{section}]\n{key} = 1\n")
            done = self.cluster.conclave("config", "check", str(file))
            return (done.stdout + done.stderr).replace(key, "KEY").partition("KEY")[2][:12]
        flags = re.findall(r"^flag (master|agent) : --(\S+)", "\n".join(help_lines()), re.M)
        unknown = {section: complaint(section, "qqqqqqqq") for section in ("master", "agent", "client")}
        check(all(unknown.values()), f"a key of nonsense is not named: {unknown}")
        return {f"setting {section} : {key}" for section, key in [*flags, ("client", "master"), ("client", "ca")]
                if complaint(section, key) != unknown[section]}

    def compose_keys(self) -> set:
        """The keys that come back from the cluster, after the file with all of them was applied without a complaint."""
        self.cluster.must("up", "-d", str(self.words["KEYS"]))
        names = re.findall(r"^  (\w+):$", self.words["KEYS"].read_text(), re.M)
        return {f"key compose : {path}" for name in names for path in paths(ask(self.cluster, "inspect", name))}

    def stack_keys(self, subject: str, file: str, stack: str) -> set:
        self.cluster.must("up", "-d", "-f", str(HERE / file))
        names = re.findall(r"^  (\w+):$", (HERE / file).read_text(), re.M)
        return {f"key {subject} : {path}" for name in names for path in paths(ask(self.cluster, "inspect", f"{stack}-{name}"))}


def cluster_make() -> SecuredCluster:
    cluster = SecuredCluster(run_directory(), masters=3, agents=1)
    cluster.agents[0].arguments += ["--attributes", "rack:r1"]
    cluster.hold_ca_key()
    fast_restic_use(cluster)
    surface_level_5.under_systemd(cluster)
    os.environ["CONCLAVE_RUN_DIR"] = str(cluster.where / "run")     # a master's own `state diff` finds its cluster there
    return cluster


def probes_make(cluster: SecuredCluster, commit: str = "") -> Probes:
    cluster.start()
    cluster.ready(60)
    cluster.framework = fill(cluster, while_healthy=surface_level_5.drill_run if cluster.status()["level"] >= 5 else None)
    running = {1: 4, 2: 7, 3: 8, 4: 9}.get(cluster.status()["level"], 10)
    wait_until("all run", 60, lambda: len(tasks(cluster)) == running, pause=0.1)
    return Probes(cluster, commit)


def lines_find(commit: str) -> set:
    cluster = cluster_make()
    try:
        probes = probes_make(cluster, commit).all.values()
        lines = set().union(*(probe() for probe in probes))
        if commit:      # what shows only for a moment would fail the test by chance
            time.sleep(15)
            lines &= set().union(*(probe() for probe in probes))
        return lines
    finally:
        finish(cluster, 0)


def keep(commit: str) -> None:
    environment = {**os.environ, "CONCLAVE_BIN": releases.program(releases.guarded(commit).commit)}
    runs = [subprocess.run([sys.executable, __file__, "--print", commit], env=environment, stdout=subprocess.PIPE, text=True,
                           check=True).stdout.splitlines() for _ in range(3)]
    lines = sorted(set.intersection(*map(set, runs)))
    parents = {line[:at.start()] for line in lines for at in re.finditer(r"[.\[]", line)}
    implied = {f"{parent} {kind}" for parent in parents for kind in ("object", "array")}
    (HERE / "surface" / f"{commit}.txt").write_text(
        f"# What the program of {commit} offers. Made by surface.py --keep; no line may be changed or removed.\n"
        + "".join(f"{line}\n" for line in lines if line not in implied))


def kept_lines(file) -> set:
    return {line for line in file.read_text().splitlines() if line and not line.startswith("#")}


def nothing_is_gone(probes: Probes, file) -> None:
    wanted = kept_lines(file)
    missing, end = wanted - probes.found, None
    while missing and (end is None or time.monotonic() < end):
        time.sleep(1 if end else 0)
        for begins, probe in probes.all.items():
            if any(line.startswith(begins) for line in missing):
                probes.found |= probe()
                missing -= probes.found
        end = end or time.monotonic() + 30
    print(f"    {len(wanted) - len(missing)} of {len(wanted)} lines")
    check(not missing, f"{len(missing)} lines of {file.name} are gone:\n" + "\n".join(sorted(missing)[:100]))


def all_that_is_new_has_a_probe(probes: Probes, files: list) -> None:
    """Runs the probes of which no release has a line, so that they are known to work before the next one needs them. The last
    release's file alone is not enough: from level 5 on, a backup compacts the log, so that file lacks the log's first entries."""
    released = set().union(*map(kept_lines, files))
    new = [probe for begins, probe in probes.all.items() if not any(line.startswith(begins) for line in released)]
    lines = help_lines().union(*(probe() for probe in new))
    probes.found |= lines
    nothing_lacks_a_probe(released, lines)


def every_documented_metric_is_found(probes: Probes) -> None:
    missing = metrics_without_line(probes.found | probes.metrics())
    check(not missing, "no probe has found:\n" + "\n".join(sorted(missing)))


def main() -> int:
    need_root("releases_surface", "a task with a volume")
    if sys.argv[1:2] == ["--keep"]:
        keep(sys.argv[2])
        return 0
    enclose_with_bridges()
    if sys.argv[1:2] == ["--print"]:
        print("\n".join(sorted(lines_find("".join(sys.argv[2:3])))))
        return 0
    cluster, status = cluster_make(), 1
    try:
        probes = probes_make(cluster)
        files = [HERE / "surface" / f"{release.commit}.txt" for release in releases.GUARDED]
        claims = [(f"nothing_of_{file.stem}_is_gone", lambda file=file: nothing_is_gone(probes, file)) for file in files]
        status = run([*claims, ("all_that_is_new_has_a_probe", lambda: all_that_is_new_has_a_probe(probes, files)),
                      ("every_documented_metric_is_found", lambda: every_documented_metric_is_found(probes))])
    finally:
        finish(cluster, status)
    return status


if __name__ == "__main__":
    sys.exit(main())
