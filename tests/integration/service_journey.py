#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A first day with services, typed into a shell against the cluster of conclave dev: a web server, scale, update, break it, find out
why, roll back, a nightly job, logs, and the Compose file of the manual. Each claim begins where the one before has ended."""
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import threading
import time
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run  # noqa: E402
from cluster import BINARY, TOP, wait_until  # noqa: E402
from enclosed import cpu_weight_set, enclose  # noqa: E402
from framework import Framework  # noqa: E402
from operating_manual import Readme  # noqa: E402

WHERE = TOP / "build" / "service-journey-run"
ERROR, NO_QUORUM, USAGE = 1, 3, 64
GATE = socket.socket(socket.AF_UNIX)    # new copies wait for its name, so that the leader is killed in the middle of an update
SHELL = {"cwd": WHERE, "stdin": subprocess.DEVNULL, "text": True,
         "env": {**{name: value for name, value in os.environ.items() if not name.startswith("CONCLAVE_") and name != "COLUMNS"},
                 "PATH": f"{WHERE}:{os.environ['PATH']}", "XDG_STATE_HOME": str(WHERE / "state"), "USER": "root",
                 "CONCLAVE_RUN_DIR": str(WHERE / "run"), "CONCLAVE_WAIT": "90s"}}     # a crowded machine may need more than 10 s


def typed(line: str, *parts: str, status: int = 0) -> str:
    """Checks the exit status and that all parts were printed. Returns stdout."""
    got = subprocess.run(["bash", "-c", line], capture_output=True, timeout=120, check=False, **SHELL)
    said = got.stdout + got.stderr
    if "-v" in sys.argv and "-o json" not in line:
        print(f"$ {line}\n{said}")
    check(got.returncode == status and all(part in said for part in parts), f"{line}: wanted {status}, {parts}; got {got.returncode}\n{said}")
    return got.stdout


@contextlib.contextmanager
def in_background(line: str):
    """Gives the process, and a function that waits until it has printed a text."""
    out = WHERE / "background"
    with out.open("w") as file, subprocess.Popen(["bash", "-c", f"exec {line}"], stdout=file, stderr=file, **SHELL) as process:
        try:
            yield process, lambda text: wait_until(f"{line} prints {text!r}", 90, lambda: text in out.read_text())
        finally:
            process.kill()
            print(f"$ {line}\n{out.read_text()[-1500:]}")


def ps(name: str = "") -> dict:
    return json.loads(typed(f"conclave ps {name} -o json"))


def serving(name: str = "web") -> dict:
    return {copy["task"]: copy for copy in ps(name)["copies"] if copy["ready"]}


def pages(name: str = "web") -> list:
    """Fetches / from each address that conclave ps prints."""
    def fetch(address: str):
        with contextlib.suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/", timeout=20) as answer:
            return answer.read().decode()
        return None
    return [wait_until(f"{address} answers", 60, lambda address=address: fetch(address), 0.1)
            for address in re.findall(r"127\.0\.0\.2\d:\d+", typed(f"conclave ps {name}"))]


def the_first_screen_of_the_readme_is_typed_as_it_stands() -> None:
    readme = Readme()
    equal(readme.others, [], "commands of the README that no test types")
    (WHERE / "build").symlink_to(WHERE)
    typed("conclave dev up")        # stands for ./dev up, which CI types in a bare Debian
    for line, printed in readme.session:
        typed(line, *printed)


def the_service_of_the_readme_has_three_copies_that_answer() -> None:
    line = re.search(r"conclave run --name web .*'", (TOP / "README.md").read_text(encoding="utf-8"))[0]
    line = line.replace("run", "run --drain 0", 1)      # spares the first update 10 s
    typed("conclave dev up")
    typed(line, "3 of 3 copies are up")
    copies = serving()
    equal((len(pages()), len({copy["agent"] for copy in copies.values()})), (3, 3), "answers and machines")
    equal(len({copy["ports"][0]["port"] for copy in copies.values()}), 3, "ports on one host")
    check({"name": "web", "role": "*", "count": 3, "running": 3, "reason": ""}.items() <= ps()["services"][0].items(), f"{ps()}")
    equal([copy["state"] for copy in ps()["copies"]], ["TASK_RUNNING"] * 3)
    typed("conclave logs web", *(f"{task} | 127.0.0.1 - -" for task in copies))
    typed(line.replace("run", "run -d", 1))
    typed("conclave run --name web 'sleep 1'", "already exists", "~ command:", status=ERROR)
    equal(serving().keys(), copies.keys(), "the copies after all that")


def mistakes_are_explained_and_change_nothing() -> None:
    before = ps()["services"]
    for line, part in (("run --count 3 true", "--name"), ("run --name Web true", "lowercase"), ("run --name a -p 0:80 true", "port"),
                       ("run --name a --restart often true", "--restart: 'often'"), ("run --name a nginx:1.25", "pass it with --image"),
                       ("scale web many", "invalid number"), ("update web", "specify a new command"), ("update web --set deploi.a=1", "deploy?"),
                       ("update web 'sleep 1' --count 2", "put flags before"), ("job run --cron @daily 'ls /'", "requires --name"),
                       ("job rm a", "conclave down?"), ("job logs a", "conclave logs?"), ("status web", "conclave ps SERVICE"), ("ps -a", "task ls"),
                       ("update web -e PORT=80", "each copy's port"),
                       ("run --rm true", "not needed"), ("run -it sh", "without standard input or a terminal"), ("run --constraint node.id==a true", "--host"),
                       ("job run --name a --cron '61 * * * *' true", "cron"), ("job run --name a --cron @daily --zone Mars true", "Mars")):
        typed(f"conclave {line}", part, status=USAGE)
    for line, part in (("ps wbe", "did you mean web?"), ("down web nosuch", "service or job nosuch not found"), ("rollback web", "no earlier version"),
                       ("down web nosuch", "nothing was removed"), ("stop web nosuch", "nothing was changed"),
                       ("job run web", "not a job"), ("logs web --previous", "no previous task"), ("up nosuch.yaml", "No such file")):
        typed(f"conclave {line}", part, status=ERROR)
    typed("conclave ps web.1 && conclave events web && conclave events wbe", "Task web.1.1", "no events found for this service")
    typed("echo hi | conclave run cat", "standard input is not forwarded")
    typed("conclave inspect web | conclave up - --plan", "web: unchanged")
    typed("conclave complete update web --set deploy.rep; conclave complete events --type task_f; conclave complete logs web.",
          "deploy.replicas", "task_failed", "web.1.1")
    equal(ps()["services"], before)


def an_update_goes_on_when_the_leader_is_killed() -> None:
    fast = "--set deploy.update_config.monitor=0 --set deploy.update_config.parallelism=0"
    health = "--health-http / --health-interval 300ms --set healthcheck.start_period=2m --set healthcheck.retries=100"
    server = "until grep -q @go /proc/net/unix; do sleep 0.1; done; echo $PAGE | tee index.html; exec python3 -m http.server $PORT"
    with in_background(f"conclave update web {fast} {health} -e PAGE=two '{server}'") as (update, printed):
        printed("updating to version 2: 0 of 3")
        typed("conclave dev kill leader && conclave dev up", "lost: 0, doubled: 0, restarted: 0")
        GATE.bind("\0go")
        equal(update.wait(timeout=120), 0, "update")
    equal(pages(), ["two\n"] * 3)


def logs_follow_the_copies_that_scaling_adds() -> None:
    with in_background("conclave logs web -f") as (_, printed):
        printed("web.3.2 | two")
        typed("conclave scale web 4", "4 of 4 copies are up")
        printed(f"{max(serving())} | two")
    equal(len(typed("conclave logs web.2 --tail 1").splitlines()), 2, "one line of each stream")
    typed("conclave scale web=2", "2 of 2 copies are up")


def a_broken_update_goes_back_and_says_why() -> None:
    before = serving().keys()
    typed("conclave update web python3 -m http.sever '$PORT'", "version 3 has failed", "No module named http.sever", "rolled back to version 2",
          "exited with status 1", status=ERROR)
    equal(serving().keys(), before, "the copies that serve")
    typed("conclave logs web --previous", "No module named http.sever")
    typed("conclave logs web.1.99", "conclave task history web.1.99", status=ERROR)
    typed("conclave why web", "No module named http.sever")
    table = typed("conclave why web --machine a1").partition("MACHINE")[2]
    check("127.0.0.21" in table and "127.0.0.22" not in table, f"only the machine of that name: {table}")
    typed("conclave why web --machine nosuch", "note: ", "nosuch")
    typed("conclave history web", "failed: ", "+ environment.PAGE: (hidden)")
    typed("conclave history web --show-values", "+ environment.PAGE: two")
    typed("conclave status", "1 IN TROUBLE", "web: Version 3 was rolled back")
    typed("conclave rollback web --to 3", "keeps exiting", "No module named http.sever", "--to VERSION", status=ERROR)
    typed("conclave rollback web", "already being rolled back", status=ERROR)
    typed("conclave rollback web --to 2")
    equal(ps("web")["services"][0]["reason"], "", "the reason after the next change")
    typed("conclave events web -n 200", "killed: its service was scaled down", "killed: another copy replaces it")
    typed("conclave events web --type task_killed", ": another copy replaces it")
    typed("conclave events --type leader", "no leader since its start", "the previous leader")


def a_rollback_brings_the_old_page_back() -> None:
    typed("conclave update web -e PAGE=four", "~ environment.PAGE: (hidden)")
    equal(pages(), ["four\n"] * 2)
    typed("conclave rollback web --show-values", "(version 2)", "~ environment.PAGE: four -> two", "the count stays 2")
    equal(typed("conclave complete rollback web --to '' | cut -f1").split(), ["4", "3", "1"])
    typed("conclave task history web.1.1", "conclave events --task web.1.1")
    typed("conclave history web | grep -e ^version.4 -e ^The.service", "from 2", "rolled back to version 2")
    equal(pages(), ["two\n"] * 2)


def what_does_not_come_up_says_why() -> None:
    # If the machine stalls for a second, even a short copy has run for that long. So there are several tries.
    typed("for i in 1 2 3 4; do conclave run --name crash --wait 1s 'echo oops; sleep 0.5; exit 7' || exit; conclave down crash; done",
          "conclave why crash", status=ERROR)
    wait_until("the delay is shown", 60, lambda: re.search(r"next try in \d+ s; .*status 7", typed("conclave ps crash")), 0.1)
    wait_until("its output is shown", 60, lambda: "| oops" in typed("conclave why crash"), 0.1)
    wait_until("its machine is named", 60, lambda: " on 127.0.0.2" in typed("conclave why crash"), 0.1)
    fixed = "--name fixed --count 3 --restart on-failure:1 --set deploy.restart_policy.delay=100ms 'python3 -m http.server 8080'"
    typed(f"conclave run -d {fixed}")
    wait_until("two copies give up", 90, lambda: sum(copy["status"] == "failed" for copy in ps("fixed")["copies"]) >= 2, 0.1)
    typed(f"conclave run {fixed}", "Address already in use", "listens on $PORT", "attempt limit was reached", status=ERROR)
    typed("conclave run --name big --wait 1ms --cpus 100 --constraint 'node.attributes.rack != r1' --port --restart 'sleep 9'", "0 of 1",
          status=ERROR)
    typed("conclave why big", "rack != r1", "127.0.0.23")
    equal([machine["kind"] for machine in json.loads(typed("conclave why big --machine 127.0.0.22 -o json"))["machines"]], ["too-small"])
    typed("conclave scale -d big 50")
    wait_until("waiting copies are folded", 60, lambda: "45 more copies are waiting" in typed("conclave ps big"), 0.1)
    typed("conclave down crash big fixed", "crash: removed", "big: removed")


def jobs_run_by_the_clock_and_on_demand() -> None:
    typed("conclave job run --name nightly --cron '0 3 29 2 *' --zone Europe/Berlin 'printf saved'", "-02-29T02:00:00Z")
    typed("conclave job run nightly && conclave logs nightly -f", "| saved\n", "stops when the current run finishes")
    typed("conclave job history nightly", "finished")
    typed("conclave update nightly --zone UTC && conclave job ls", "-02-29T03:00:00Z")
    typed("conclave why nightly", "The last run", "The next run is at")
    succeeded = "curl -s --noproxy '*' 127.0.0.11:5050/metrics/services | grep 'last_success.*nightly'"
    wait_until("the gauge has the time", 60, lambda: float(typed(succeeded).split()[-1]) > 1e9, 0.1)
    typed("conclave job run --name once --restart on-failure 'sleep 600'", "may execute twice")
    typed("conclave stop once && conclave restart once")
    equal(ps("once")["services"][0]["status"], "cancelled")
    typed("conclave job run --name hangs --timeout 100ms 'sleep 600'")
    wait_until("the time limit ends it", 60, lambda: ps("hangs")["services"][0]["status"] == "failed", 0.1)
    typed("conclave why hangs", "time limit (max_completion_time) exceeded")
    typed("name=$(conclave run -d -e WHO=me 'echo left by $WHO') && conclave logs -f $name && conclave down $name", "| left by me")


class LosesAnswers(http.server.BaseHTTPRequestHandler):
    """Drops the answer to each change that succeeds. It removes the key, which masters below level 5 would ignore."""
    lost = 0

    def do_GET(self) -> None:
        if self.path == "/redirect":    # the client is to stay here
            self.send_error(404)
            return
        with contextlib.closing(http.client.HTTPConnection("127.0.0.11", 5050, timeout=30)) as master:
            headers = {name: value for name, value in self.headers.items() if name not in ("Host", "Idempotency-Key")}
            master.request(self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0)) or None, headers)
            answer = master.getresponse()
            if self.command != "GET" and answer.status == 200:
                LosesAnswers.lost += 1
                return
            self.send_response(answer.status)
            self.end_headers()
            self.wfile.write(answer.read())

    do_PUT = do_POST = do_DELETE = do_GET

    def log_message(self, *_) -> None:
        pass


class LosesMachines(LosesAnswers):
    """Says in some looks at a service that its machines are silent, and notes after which looks a file is asked for."""
    SILENT = {2, 3, *range(5, 13)}
    looks, asked = 0, set()

    def do_GET(self) -> None:
        LosesMachines.looks += "/services/" in self.path
        silent = self.looks in self.SILENT
        if "/files/" in self.path:
            self.asked.add(self.looks)
        if self.path == "/redirect" or (silent and "/files/" in self.path):
            self.send_error(502)
            return
        with contextlib.closing(http.client.HTTPConnection("127.0.0.11", 5050, timeout=30)) as master:
            master.request("GET", self.path)
            answer = master.getresponse()
            body = answer.read()
        if silent and answer.status == 200:
            view = json.loads(body)
            body = json.dumps({**view, "copies": [{**copy, "silent": True} for copy in view["copies"]]}).encode()
        with contextlib.suppress(ConnectionError):      # the client is killed at the end
            self.send_response(answer.status)
            self.end_headers()
            self.wfile.write(body)


def logs_pass_over_a_short_silence_and_go_on_right_after_a_long_one() -> None:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), LosesMachines) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        with in_background(f"conclave logs web.1 -f --master 127.0.0.1:{proxy.server_port}") as (_, printed):
            printed("the task's machine is not responding")
            wait_until("the silence is over", 60, lambda: LosesMachines.looks > 13)
        proxy.shutdown()
    equal(sorted(LosesMachines.asked)[:4], [1, 4, 11, 13], "the looks after which it reads")


class HasOtherTrouble(LosesAnswers):
    """Gives each service another reason, and shows each killed copy as lost."""

    def do_GET(self) -> None:
        if self.path == "/redirect":
            self.send_error(404)
            return
        with contextlib.closing(http.client.HTTPConnection("127.0.0.11", 5050, timeout=30)) as master:
            master.request("GET", self.path, headers={name: value for name, value in self.headers.items() if name != "Host"})
            answer = master.getresponse()
            body = re.sub(rb'"reason":"[^"]*"', b'"reason":"1 copy is starting."', answer.read()).replace(b"TASK_KILLED", b"TASK_LOST")
        with contextlib.suppress(ConnectionError):      # the client is killed at the end
            self.send_response(answer.status)
            self.end_headers()
            self.wfile.write(body)


def an_update_tells_of_its_own_copies_whatever_else_has_happened() -> None:
    typed("conclave run -d --name odd --drain 1h --set deploy.update_config.monitor=1h 'sleep 600'")
    wait_until("it runs", 60, lambda: serving("odd"), 0.1)
    typed("conclave task kill odd.1.1")
    wait_until("it is replaced", 60, lambda: "odd.1.2" in serving("odd"), 0.1)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), HasOtherTrouble) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        through = f"env CONCLAVE_MASTERS=127.0.0.1:{proxy.server_port} conclave"
        typed(f"{through} ps odd", "replaces odd.1.1, which was lost")
        with in_background(f"{through} update odd 'until grep -q @odd /proc/net/unix; do sleep 0.1; done; exit 7'") as (_, printed), \
                socket.socket(socket.AF_UNIX) as gate:
            shown = wait_until("the new copy", 60, lambda: "odd.1.3" in (said := typed(f"{through} ps odd")) and said, 0.1)
            check("was lost" not in shown, shown)
            gate.bind("\0odd")
            printed("odd.1.3 exited: Command exited with status 7")
        proxy.shutdown()
    typed("conclave down odd")


def a_change_whose_answer_is_lost_is_made_once() -> None:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), LosesAnswers) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        through = f"CONCLAVE_MASTERS=127.0.0.1:{proxy.server_port} conclave"
        for line, version in (("run -d --name idle --count 0 true", 1), ("update -d idle false", 2), ("update -d idle ls", 3),
                              ("restart -d idle", 4), ("rollback -d idle", 2), ("scale -d idle 1", 2), ("stop idle", 2)):
            typed(f"{through} {line}")
            equal(ps("idle")["services"][0]["version"], version, line)
        typed(f"{through} down idle && {through} job run nightly -o json")
        proxy.shutdown()
    check(LosesAnswers.lost > 0, "no answer was lost")
    equal(len(ps("nightly")["copies"]), 2, "runs")


def the_file_of_the_manual_is_compose_and_runs() -> None:
    examples = [text for page in (TOP / "README.md", *TOP.glob("docs/**/*.md"))
                for text in re.findall(r"```yaml\n(.*?)```", page.read_text(encoding="utf-8"), re.S) if re.search("^services:", text, re.M)]
    spec = subprocess.check_output(["bash", TOP / "tools/dev/compose_schema.sh"], text=True).strip()
    keys = json.loads(pathlib.Path(spec).read_text(encoding="utf-8"))
    keys["properties"]["name"] = {"type": "string"}  # The Compose Specification added this key after version 1.29.
    (WHERE / "schema.json").write_text(json.dumps(keys))
    schema = ("/usr/bin/python3 -c 'import json, jsonschema, yaml; jsonschema.validate(yaml.safe_load(open(\"shop.yaml\")), "
              "json.load(open(\"schema.json\")))'")
    (WHERE / "password.txt").write_text("of the example in SECRETS.md")
    (WHERE / "Dockerfile").write_text("FROM scratch\n")
    typed("conclave secret set blog-password password.txt")
    for text in examples:
        (WHERE / "shop.yaml").write_text(text)
        # An override is incomplete without its base file. The test of its guide deploys both.
        typed(schema if text.startswith("# Overrides ") else f"{schema} && conclave up shop.yaml --plan")
    shop = next(text for text in examples if "  shop:" in text)
    (WHERE / "shop.yaml").write_text(shop.replace("x-schedule", "schedule"))
    typed(f"set -o pipefail; {schema} 2>&1 | grep Error:", "'schedule'", status=ERROR)
    typed("conclave up shop.yaml", "shop.yaml: line 19: schedule: ", status=ERROR)
    (WHERE / "shop.yaml").write_text(shop)
    typed("sed s/Berlin/Atlantis/ shop.yaml | conclave up -", "line 17: report", "nothing was changed", status=ERROR)
    typed("conclave ps shop", "service or job shop not found", status=ERROR)
    typed("conclave up shop.yaml", "shop: 2 of 2 copies are up", "report: the next run")
    equal(len(pages("shop")), 2)
    equal(typed("echo GREETING=hi > .env; USER=other conclave up shop.yaml --plan"),
          "shop: update\n  ~ environment.GREETING: (hidden)\nreport: unchanged\n")
    typed("conclave down shop.yaml", "shop: removed", "report: removed")


def a_file_from_docker_is_told_all_its_mistakes_and_then_works_as_there() -> None:
    file = WHERE / "compose.yaml"
    file.write_text("services:\n  api:\n    container_name: a\n    ports: [{target: 80}]\n  db:\n    deploy: {resources: {limits: {pids: 1}}}\nnetworks: {}\n")
    typed("conclave up", "line 3: container_name", "line 4: ports", "line 6: deploy.resources.limits", "line 7: networks", "4 lines", status=ERROR)
    file.write_text("services:\n" + "".join(f'  {name}: {{command: "echo {name}\\nsleep 600", restart: unless-stopped}}\n' for name in ("api", "db")))
    equal(typed("conclave up -d db").count("create"), 1, "services that are made")
    typed("conclave up -d && conclave ps", "echo api sleep 600")
    with in_background("conclave logs -f") as (logs, printed):
        printed("| api")
        printed("| db")
        typed("conclave stop api db", "api: stopped", "db: stopped")
        equal(logs.wait(timeout=60), 0, "logs")
    typed("conclave down")


def health_is_checked_where_clients_are_sent() -> None:
    line = "conclave run -d --health-http / --health-interval 100ms --set healthcheck.start_period=0 --set healthcheck.retries=9999"
    typed(f"{line} --name hidden 'python3 -m http.server -b 127.0.0.1 $PORT'")
    typed(f"{line} --name open 'python3 -m http.server -b ${{MESOS_AGENT_ENDPOINT%:*}} $PORT'")
    wait_until("the published address is healthy", 90, lambda: serving("open"), 0.1)
    wait_until("the address is named", 60, lambda: "cannot connect to 127.0.0.2" in typed("conclave why hidden"), 0.1)
    typed("conclave ps hidden", "removed from service discovery after one failed check")
    typed("conclave down hidden open")


def a_wrong_health_path_is_told_during_the_start_period() -> None:
    line = "conclave run --name typo --health-http /nosuch --set healthcheck.start_period=1h 'python3 -m http.server $PORT'"
    with in_background(line) as (_, printed):
        printed("/nosuch returns status 404")
    wait_until("ps and why say so", 60, lambda: typed("conclave ps typo; conclave why typo").count("returns status 404") == 2, 0.1)
    typed("conclave down typo")


def an_update_that_makes_room_lacks_no_machine() -> None:
    typed("conclave run -d --name one --drain 1h --max-per-machine 1 --constraint node.attributes.name==a1 'sleep 600'")
    wait_until("it runs", 60, lambda: serving("one"), 0.1)
    typed("conclave update -d one 'sleep 601'")
    wait_until("the replacement begins", 60, lambda: len(ps("one")["copies"]) == 2, 0.1)
    typed("conclave ps one", "is in progress")
    typed("conclave stop one && conclave restart one", "the update is given up", "(version 1)")


def a_paused_update_and_a_long_grace_are_not_in_the_way() -> None:
    typed("conclave run -d --name slow --set stop_grace_period=1h 'trap \"\" TERM; echo deaf; sleep 600'")
    wait_until("it ignores SIGTERM", 60, lambda: "deaf" in typed("conclave logs slow; true"), 0.1)
    typed("conclave update slow --set deploy.update_config.failure_action=pause --set deploy.update_config.monitor=1h false", "paused", status=ERROR)
    typed("conclave scale slow 1")
    with in_background("conclave down slow") as (down, printed):
        printed("conclave task kill --grace 0")
        typed("conclave run --name slow true", "is being removed", status=ERROR)
        typed("conclave task kill --grace 0 slow.1.1")
        equal(down.wait(timeout=60), 0, "down")


def a_file_does_not_touch_the_service_of_another_file() -> None:
    for team in "red", "blue":
        (WHERE / team).mkdir()
        (WHERE / team / "compose.yaml").write_text(f"services:\n  store: {{command: {team}, deploy: {{replicas: 0}}}}\n")
    typed("conclave run -d --name store --count 0 red && conclave up -d red/compose.yaml", "will be managed by red/compose.yaml")
    typed("conclave update -d store other && cd red && conclave up -d")
    for verb in "up", "up --plan", "stop", "down":
        typed(f"cd blue && conclave {verb}", "store belongs to another file, red/compose.yaml", status=ERROR)
    equal(ps("store")["services"][0]["command"], "red")
    typed("echo 'name: both' | tee -a red/compose.yaml blue/compose.yaml; conclave up -d --take-over blue/compose.yaml", "red -> blue")
    typed("conclave down red/compose.yaml", "store: removed")


def a_rollback_that_finds_no_machine_ends_the_waiting() -> None:
    typed("conclave run -d --name huge --cpus 100 --set deploy.rollback_config.x-deadline=1s --set deploy.update_config.monitor=0 'sleep 600'")
    typed("conclave update huge --cpus 0.1")
    typed("CONCLAVE_WAIT= conclave rollback huge", "missed its deadline of 1 s: 1 copy cannot be placed", "--to VERSION", status=ERROR)
    typed("conclave down huge")


def logs_go_on_when_the_file_shrinks() -> None:
    typed("conclave run -d --name cut 'seq 100; until grep -q @cut /proc/net/unix; do sleep 0.1; done; : >stdout; echo anew; sleep 600'")
    with in_background("conclave logs cut -f") as (_, printed), socket.socket(socket.AF_UNIX) as gate:
        printed("| 100")
        gate.bind("\0cut")
        printed("| anew")
    typed("conclave down cut")


def logs_go_on_when_the_leader_hangs() -> None:
    typed("conclave run -d --name late 'echo before; until grep -q @late /proc/net/unix; do sleep 0.1; done; echo after; sleep 600'")
    with in_background("conclave logs late -f") as (_, printed), socket.socket(socket.AF_UNIX) as gate:
        printed("| before")
        typed("conclave dev pause leader")
        begun = time.monotonic()
        gate.bind("\0late")
        printed("| after")
        check(time.monotonic() - begun < 7, "it has waited for the time limit of its request")
    typed("conclave dev up && conclave down late")


def a_comparison_numbers_versions_as_the_history_does() -> None:
    update = json.loads(typed("conclave events one --type service_updated -o jsonl"))
    index = int(update["id"].split(".")[0])
    typed(f"conclave state diff {index - 1} {index}", "version: 1 -> 2", "phase: steady -> updating", "2 of one")


def a_back_up_says_what_it_holds() -> None:
    typed("conclave snapshot save trial.snapshot && conclave snapshot inspect trial.snapshot", "last change  20", "services     web, nightly")
    restore = "conclave snapshot restore trial.snapshot --peers 1=127.0.0.1 1=trial"
    typed(restore, "The state is that of 20")
    typed(restore, "add --set-aside", status=ERROR)


def a_run_that_a_drain_kills_says_so() -> None:
    typed("conclave job run --name evicted --constraint node.attributes.name==a2 'sleep 600'")
    wait_until("it runs", 60, lambda: ps("evicted")["services"][0]["running"], 0.1)
    typed("conclave agent drain a2 --within 0 --wait && conclave agent undrain a2")
    typed("conclave ps evicted && conclave events evicted", "drain or task kill", "its machine's drain deadline has passed")


def a_drained_or_silent_machine_is_shown() -> None:
    typed("conclave agent drain a1 && conclave status && conclave agent ls && conclave agent undrain a1",
          "2 active, 1 drain", "name:a1;rack:r1")
    typed("conclave config set agent_timeout_ms 600000")
    typed("conclave job run --name twice --restart on-failure --constraint node.attributes.name==a1 'sleep 600'")
    wait_until("the job runs", 60, lambda: ps("twice")["services"][0]["running"], 0.1)
    typed("conclave dev kill a1", "the agent is silent")
    wait_until("ps says so", 60, lambda: "machine is not responding" in typed("conclave ps one"), 0.1)
    typed("conclave ps", "will start elsewhere once the agent has been unresponsive for 10 min", "remain in DNS")
    typed("conclave logs one", "the task's machine is not responding", status=ERROR)
    typed("conclave dev stop a2 && conclave dev resume a2", "stop a2: the agent is silent")


def a_copy_is_taken_back_and_a_repeated_run_is_marked() -> None:
    before = serving("one").keys()
    typed("conclave config set agent_timeout_ms 3000")
    wait_until("ps says so", 60, lambda: "will return to service" in typed("conclave ps one"), 0.1)
    typed("conclave config set agent_timeout_ms 600000 && conclave update twice --unset deploy.placement",
          "the run was skipped", status=ERROR)  # the first run is still to be repeated, and takes the new version
    wait_until("the run is repeated", 60, lambda: "may have run twice" in typed("conclave job history twice"), 0.1)
    typed("conclave down twice && conclave dev up")
    equal(wait_until("it serves again", 60, lambda: serving("one"), 0.1).keys(), before, "the copy")


def a_stopped_service_starts_again() -> None:
    typed("conclave stop web", "stopped")
    equal(pages(), [])
    typed("conclave restart web", "2 of 2 copies are up")


def services_are_shown_without_a_quorum() -> None:
    pids = [master["pid"] for master in json.loads(typed("conclave dev up -o json"))["masters"]]
    typed(f"kill -9 {pids[0]} {pids[1]}; conclave ps web", "web.1.", "out of date", status=NO_QUORUM)
    typed("conclave events", "cannot reach a leader")
    typed("conclave user add ann", "no leader", "conclave status", status=NO_QUORUM)


def a_dev_cluster_that_is_down_is_named_at_once() -> None:
    typed("conclave dev down && conclave ps", "the dev cluster is down", status=NO_QUORUM)
    typed("timeout 15 conclave run true", "start it with conclave dev up", status=125)


def a_newcomer_pauses_drains_restores_and_shrinks_the_dev_cluster() -> None:
    typed("conclave dev clean && conclave dev up && conclave run --host a2 echo there", "there")
    typed("conclave task history run-", "TASK_FINISHED")
    typed("conclave agent drain a2 && conclave run -t 3 --host a2 true", "for a2: the agent is drain", status=124)
    f = Framework(json.loads(typed("conclave status -o json"))["leader"]["http"].partition(":")[0], failover_timeout=600)
    for _ in range(2):      # Earlier runs of a task's id are not the fault's harm.
        f.run("again", "true")
        f.update("again", "TASK_FINISHED")
    f.run("again")
    f.close()
    typed("conclave dev pause leader", "doubled: 0, restarted: 0")
    check("paused" not in typed("conclave dev up", "3 masters"), "dev up leaves a master paused")
    typed("conclave dev kill m2 && conclave dev up && conclave hash", "AGREE")
    typed(f"conclave cert master --dir pki --cluster-id {'1' * 32} --node 4", "tls/ for conclave dev", status=1)
    typed("conclave snapshot save saved && conclave snapshot restore --peers 1=127.0.0.11 saved 1=restored", "kill every running task")
    typed("conclave dev kill m3 && conclave members remove 3")
    check("another cluster" not in typed("conclave dev up", "not starting m3 because it was removed", "2 masters"), "dev up sees two clusters")


def main() -> int:
    need_root("service_journey", "a network of its own")
    enclose()
    cpu_weight_set()
    shutil.rmtree(WHERE, ignore_errors=True)
    WHERE.mkdir(parents=True)
    (WHERE / "conclave").symlink_to(pathlib.Path(BINARY).resolve())
    claims = [the_first_screen_of_the_readme_is_typed_as_it_stands,
              the_service_of_the_readme_has_three_copies_that_answer, mistakes_are_explained_and_change_nothing,
              an_update_goes_on_when_the_leader_is_killed, logs_follow_the_copies_that_scaling_adds, a_broken_update_goes_back_and_says_why,
              a_rollback_brings_the_old_page_back, what_does_not_come_up_says_why, jobs_run_by_the_clock_and_on_demand,
              logs_pass_over_a_short_silence_and_go_on_right_after_a_long_one,
              a_change_whose_answer_is_lost_is_made_once, an_update_tells_of_its_own_copies_whatever_else_has_happened,
              the_file_of_the_manual_is_compose_and_runs, a_stopped_service_starts_again,
              a_file_from_docker_is_told_all_its_mistakes_and_then_works_as_there, health_is_checked_where_clients_are_sent,
              a_wrong_health_path_is_told_during_the_start_period,
              an_update_that_makes_room_lacks_no_machine, a_paused_update_and_a_long_grace_are_not_in_the_way,
              a_file_does_not_touch_the_service_of_another_file,
              a_rollback_that_finds_no_machine_ends_the_waiting,
              logs_go_on_when_the_file_shrinks, logs_go_on_when_the_leader_hangs,
              a_back_up_says_what_it_holds, a_comparison_numbers_versions_as_the_history_does,
              a_run_that_a_drain_kills_says_so,
              a_drained_or_silent_machine_is_shown, a_copy_is_taken_back_and_a_repeated_run_is_marked, services_are_shown_without_a_quorum,
              a_dev_cluster_that_is_down_is_named_at_once, a_newcomer_pauses_drains_restores_and_shrinks_the_dev_cluster]
    status = run([(claim.__name__, claim) for claim in claims], story=True)
    if status:
        print(typed("tail -n 5 state/conclave/dev/*.log; true"))
    else:
        typed("conclave dev clean", "are removed")
        shutil.rmtree(WHERE)
    return status


if __name__ == "__main__":
    sys.exit(main())
