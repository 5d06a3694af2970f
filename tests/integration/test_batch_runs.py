# SPDX-License-Identifier: Apache-2.0
"""conclave batch with real tasks, on two machines of two CPUs."""

import json
import os
import pty
import shutil
import signal
import subprocess

import pytest
from batch_user import WAIT_S, batch_cluster, wait
from cluster import USUAL_ELECTIONS, request
from images import Registry
from marks import needs_root
from run_cli import BINARY

pytestmark = needs_root

FOREVER = "exec sleep 1000"


@pytest.fixture(scope="module")
def user():
    with batch_cluster(1, 2) as made:
        yield made


@pytest.fixture
def u(user):
    yield user
    user.clear()


def behind(gate) -> str:
    """The beginning of a command that waits for a file."""
    return f"until [ -e {gate} ]; do sleep 0.1; done; "


def ran(ledger) -> list:
    return sorted(map(int, ledger.read_text().split()))


def test_an_array_runs_each_index_once_and_its_output_comes_in_order(u):
    done = u.run("--array", "0,3,10-50:20", "echo $CONCLAVE_INDEX/$CONCLAVE_COUNT; echo aside >&2")
    assert (done["state"], done["attempts"]["started"], done["usage"]["measured"]) == ("succeeded", 5, 5)
    logs = u.batch("logs", done["number"])
    assert logs.stdout == "0/5\n3/5\n10/5\n30/5\n50/5\n"
    assert "==> index 30, succeeded <==\naside\n" in logs.stderr
    assert u.batch("logs", done["number"], 10).stdout == "10/5\n"
    assert "on average" in u.batch("show", done["number"]).stdout


def test_a_line_is_text_and_never_shell(u):
    where = u.directory()
    lines = [f"$(touch {where}/a)", f"'; touch {where}/b #", f'"`touch {where}/c`"', "  * \\ %s\t$PORT ", "-né 😀"]
    (where / "input").write_text("\r\n\r\n".join(lines), encoding="utf-16")
    number = u.submit("--lines", where / "input", 'printf "%s\\n" "$CONCLAVE_LINE"')
    assert u.batch("logs", "-f", number).stdout.splitlines() == lines
    assert os.listdir(where) == ["input"]


def test_an_upload_that_broke_off_runs_nothing_until_it_is_finished(u):
    whole = u.run("--lines", "-", "true", stdin="a\nb\nc\n")
    variables = {one["key"]: one["value"] for one in whole["spec"]["environment"]}
    body = {"task": {"command": "true", "user": "root", "environment": variables}, "lines": 3, "key": "k"}
    number = u.http("POST", body=body)["number"]
    u.http("POST", f"/{number}/lines", {"first": 0, "lines": ["a", "b"]})
    u.run("true")
    assert u.get(number)["attempts"]["started"] == 0
    assert "2 of 3 input lines" in u.why(number, "input")
    done = u.run("--key", "k", "--user", "root", "--lines", "-", "true", stdin="a\nb\nc\n")
    assert (done["number"], done["succeeded"]) == (number, 3)


def test_failures_are_grouped_and_a_retry_runs_only_them(u):
    where = u.directory()
    command = f"echo $CONCLAVE_INDEX >>{where}/ledger; [ -e {where}/mended ] && exit; "
    command += "printf 'no\\0\\033[2J%s\\n' luck >&2; exit $CONCLAVE_LINE"
    told = u.batch("run", "--name", "f", "--retries", 1, "--lines", "-", command, stdin="0\n2\n7\n7\n0\n7\n", status=1)
    assert "3 failed, exit status 7: indices 3-4,6\n" in told.stdout
    assert ", line: 7\n    | no??[2Jluck\n" in told.stdout
    failures = u.get(u.named("f"))["failures"]
    assert [(one["cause"], one["indices"]) for one in failures] == [("exit status 7", "3-4,6"), ("exit status 2", "2")]
    assert u.batch("logs", "f", "--failed").stderr.count("luck") == 4
    assert len(u.batch("tasks", "f", "--state", "failed").stdout.splitlines()) == 1 + 4
    assert ran(where / "ledger") == [1, 2, 2, 3, 3, 4, 4, 5, 6, 6]
    (where / "ledger").rename(where / "mended")
    u.batch("retry", "f")
    assert "succeeded; 6 of 6 tasks" in u.batch("wait", "f").stdout
    assert ran(where / "ledger") == [2, 3, 4, 6]


def test_the_last_output_outlives_its_task_and_is_in_no_list_of_tasks(u):
    number = u.run("--array", "1-2", "echo last $((6 * 7)); exit $((CONCLAVE_INDEX - 1))", status=1)["number"]
    host = u.cluster.leading().host
    for asked in (("GET", "/state"), ("POST", "/api/v1", '{"type": "GET_TASKS"}'), ("GET", "/conclave/v1/tasks")):
        text = request(host, *asked, timeout=WAIT_S)[2].decode()
        assert f"batch-{number}.2.1" in text
        assert '"data"' not in text
        assert "last 42" not in text
    assert b"last 42" not in request(host, "GET", "/conclave/v1/events?follow=0", timeout=WAIT_S)[2]
    u.cli("config", "set", "history_tasks", 0)
    wait("the history is empty", lambda: u.run("true") and "agent_http" not in json.dumps(u.get(number, "/tasks")))
    u.cli("config", "set", "history_tasks", 10000)
    assert u.batch("logs", number, 2).stdout == "last 42\n"
    assert "output of 1 task is missing" in u.batch("logs", number, status=1).stderr


def test_logs_do_not_ask_for_millions_of_tasks_that_never_ran(u):
    number = u.submit("--array", "1-10000000%2", f"echo $CONCLAVE_INDEX; {FOREVER}")
    wait("their output", lambda: u.batch("logs", number).stdout == "1\n2\n")
    with u.begun("logs", "-f", number) as process:
        assert process.stdout.readline() == "1\n"
        u.batch("cancel", number)
        assert process.communicate(timeout=WAIT_S)[0] == "2\n"
        assert process.returncode == 0


def test_a_time_limit_and_a_missing_program_are_causes(u):
    assert u.run("--time", "200ms", FOREVER, status=1)["failures"][0]["cause"] == "time limit"
    assert "/no/such/program" in u.batch("run", "/no/such/program", "x", status=1).stdout


def test_each_kind_of_dependency(u):
    where = u.directory()
    command = f"[ $CONCLAVE_INDEX = 1 ] && exit; {behind(where / 'go')} [ -e {where}/mended ]"
    first = u.submit("--name", "first", "--array", "1-2", command)
    whole, ended = u.submit("--after", first, "true"), u.submit("--after-ended", first, "true")
    each = u.submit("--array", "1-2", "--after-index", first, "true")
    u.until(each, succeeded=1, waiting=1)
    for number in (whole, ended, each):
        assert f"batch {first}" in u.why(number, "dependency")
    (where / "go").touch()
    u.batch("wait", ended)
    assert u.batch("wait", whole, each, status=1).stdout.count(f"1 left out, because batch {first} has not") == 2
    (where / "mended").touch()
    u.batch("retry", each, whole, "first")
    u.batch("wait", first, whole, each)


def test_a_gang_waits_whole_and_its_members_know_each_other(u):
    other = u.submit("--cpus", 1, FOREVER)
    u.until(other, running=1)
    gang = u.submit("--gang", 4, "--cpus", 1, "echo $CONCLAVE_RANK $CONCLAVE_PEERS")
    assert "free capacity for only 3 of 4" in u.why(gang, "gathering")
    assert "only 4 of the 5" in u.why(u.submit("--gang", 5, "--cpus", 1, "true"), "no-machine")
    assert "only 2 of the 3" in u.why(u.submit("--gang", 3, "--max-per-machine", 1, "true"), "no-machine")
    assert u.get(gang)["attempts"]["started"] == 0
    u.batch("cancel", other)
    u.batch("wait", gang)
    peers = u.get(gang)["peers"]
    assert len(set(peers.split(","))) == 4
    assert u.batch("logs", gang).stdout.splitlines() == [f"{rank} {peers}" for rank in range(4)]


def test_the_member_that_broke_a_gang_is_named_first(u):
    done = u.run("--gang", 3, f"[ $CONCLAVE_RANK = 1 ] && exit 9; {FOREVER}", status=1)
    assert [one["indices"] for one in done["failures"]] == ["1", "0,2"]


def test_a_held_batch_lets_its_tasks_finish_and_starts_none(u):
    gate = u.directory() / "go"
    number = u.submit("--array", "1-5%2", behind(gate) + "true")
    u.why(number, "max-running")
    u.batch("hold", number)
    gate.touch()
    u.until(number, succeeded=2, running=0)
    assert "2/5, 0 running, held" in u.batch("wait", number, "--timeout", 1, status=124).stderr
    assert "conclave batch release" in u.cli("why", number).stdout
    u.batch("release", number)
    u.batch("wait", number)
    u.batch("rm", number)
    u.batch("show", number, status=1)


def test_a_terminal_gets_a_bar_and_ctrl_c_cancels_a_run_but_only_ends_a_wait(u):
    def interrupt(*words, before=lambda: None):
        ours, theirs = pty.openpty()
        with u.begun(*words, stderr=theirs) as process:
            os.close(theirs)
            seen = b""
            while b"[######------] 50% 1/2, 1 running" not in seen:
                seen += os.read(ours, 4096)
            before()
            process.send_signal(signal.SIGINT)
            assert process.wait(WAIT_S) == 130
        os.close(ours)

    def watch():
        interrupt("wait", "c")
        assert u.get(u.named("c"))["state"] == "running"

    interrupt("run", "--name", "c", "--array", "1-2", f"[ $CONCLAVE_INDEX = 1 ] || {FOREVER}", before=watch)
    u.until(u.named("c"), state="cancelled", succeeded=1, waiting=1)


def test_why_and_demand_tell_the_kinds_of_shortage_apart(u):
    large = u.submit("--cpus", 100, "true")
    assert "no machine has 100 CPUs" in u.why(large, "no-machine")
    assert "node.hostname==none" in u.why(u.submit("--constraint", "node.hostname==none", "true"), "no-machine")
    u.cli("role", "set", "small", "--limit", "cpus:1")
    limited = u.submit("--role", "small", "--cpus", 2, "true")
    assert "limit for role small (cpus:1)" in u.why(limited, "over-limit")
    assert f"batch {limited}: Limit reached" in u.cli("role", "show", "small").stdout
    first = u.submit("--array", "1-1000000", "--cpus", 2, FOREVER)
    u.until(first, running=2)
    u.why(first, "full")
    assert "it has 0, and a task needs 2" in u.batch("why", first).stdout
    second = u.submit("--array", "1-9%3", "--cpus", 1, "true")
    assert f"batch {first} is ahead in the queue" in u.why(second, "behind")
    demand = json.loads(u.cli("agent", "demand", "--json").stdout)
    waiting = {one["service"]: (one["copies"], "like" in one) for one in demand["waiting"]}
    assert waiting == {f"batch {large}": (1, False), f"batch {first}": (999998, True), f"batch {second}": (3, True)}
    assert demand["total"]["cpus"] == 100 + 2 * 999998 + 3
    assert "runs the batches" in u.cli("why", "batches").stdout


def test_why_names_a_machine_on_which_only_this_batch_fails(u):
    number = u.submit("--array", "1-1000", "--cpus", 2, f"case $PWD in */a2/*) exit 1; esac; {FOREVER}")
    assert "failing on a2" in u.why(number, "avoiding")


def test_tasks_in_an_image_get_their_lines_and_secrets(u):
    registry = Registry(u.directory() / "r", f"{u.cluster.masters[0].host}:5000")
    registry.stop()
    u.cli("secret", "set", "token", stdin="s3")
    flags = "--image", f"oci:{registry.layout}:base", "--secret", "token", "--secret", "token:TOKEN", "--lines", "-"
    flags += "--set", "network_mode=none"
    done = u.run(*flags, 'echo "$CONCLAVE_LINE" $TOKEN $(cat /run/secrets/token) $(id -u app)', stdin="a  b\n$c\n")
    assert u.batch("logs", done["number"]).stdout == "a  b s3 s3 1234\n$c s3 s3 1234\n"


@pytest.mark.parametrize(
    ("words", "status", "advice"),
    [
        (["--array", "1-2", "echo $SLURM_ARRAY_TASK_ID"], 0, "use $CONCLAVE_INDEX for the task index"),
        (["--lines", "-", "echo"], 0, "not appended"),
        (["--lines", "-", "echo", "{}"], 0, "arguments are not expanded"),
        (["echo", ":::", "a"], 0, "--lines FILE"),
        (["-j", "2", "true"], 64, "--max-running"),
        (["--retry", "2", "true"], 64, "--retries"),
        (["-J", "x", "true"], 64, "--name"),
        (["--name", "12", "true"], 0, "interpret it as a batch number"),
        (["echo /data/$CONCLAVE_LINE"], 64, "requires --lines"),
        (["--array", "1-2", "sh", "-c", "echo ${CONCLAVE_LINE}"], 64, "requires --lines"),
        (["--wrap", "true"], 64, "omit this flag"),
    ],
)
def test_a_habit_from_another_tool_gets_advice(u, words, status, advice):
    assert advice in u.batch("run", "-d", "--hold", *words, stdin="a\n", status=status).stderr


def test_a_key_does_not_pass_other_lines_off_as_done(u):
    words = "--key", "nightly", "-e", "Z=1", "--lines", "-", "true"
    number = u.run(*words, stdin="a\nb\n")["number"]
    wait("its lines are dropped", lambda: "line" not in u.get(number, "/tasks/2"))
    assert "input lines are not retained" in u.batch("tasks", number).stderr
    assert u.submit(*words, stdin="a\r\nb") == number
    assert "different definition or input" in u.batch("run", *words, stdin="a\nc\n", status=1).stderr


def test_what_a_task_will_miss_is_remarked_and_nothing_else(u, tmp_path, monkeypatch):
    def notes(*words, stdin=""):
        return u.batch("run", "-d", "--hold", *words, stdin=stdin).stderr

    monkeypatch.chdir(tmp_path)
    (tmp_path / "fit.py").touch()
    (tmp_path / "job.sh").write_text("#!/bin/sh\n#SBATCH -J 12\n")
    reads = "--lines", "-", 'cat "$CONCLAVE_LINE"'
    for words in (["./fit.py"], ["python3", "fit.py"], ["python3 'fit.py';true"], reads):
        assert "fit.py is a local file" in notes(*words, stdin="fit.py\n")
        assert notes("-w", tmp_path, *words, stdin="fit.py\n" if words is reads else "") == ""
    assert "are preserved (first found at index 2)" in notes(*reads, stdin="a\nb \nc \n")
    named = notes("-w", tmp_path, "job.sh")
    assert named == "conclave: note: the name 12 is numeric, so other commands will interpret it as a batch number\n"
    assert notes("cd /shared; ./fit.py ${CONCLAVE_LINE:-a} $CONCLAVE_LINES") == ""
    assert notes("-e", "CONCLAVE_LINE=a", "echo $CONCLAVE_LINE") == ""


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        (["job.sh", "--array", "1-9"], "--array is passed to the command"),
        (["true", "--lines=a"], "--lines is passed to the command"),
        (["-w", "/", "bash", "job.sh"], "remove bash"),
        (["-w", "/", "plain.sh a"], "use ./plain.sh"),
        (["--array", "1", "2", "3", "true"], "2 is treated as the program name"),
    ],
)
def test_a_word_in_the_wrong_place_is_remarked(u, tmp_path, monkeypatch, words, advice):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "job.sh").write_text("#!/bin/sh\n#SBATCH --array=1-3\n")
    (tmp_path / "plain.sh").touch(0o755)
    assert advice in u.batch("run", "-d", "--hold", *words).stderr


def test_a_detached_batch_that_fits_nowhere_says_so(u):
    assert "no machine has 64 CPUs" in u.batch("run", "-d", "--cpus", 64, "true").stderr


def test_a_batch_that_is_larger_than_a_limit_says_so(u):
    u.cli("role", "set", "lab", "--limit", "cpus:1")
    run = "run", "-d", "--role", "lab/a", "--cpus"
    assert "a task needs cpus:2, which exceeds the total limit for role lab" in u.batch(*run, 2, "true").stderr
    assert "2 concurrent tasks need cpus:1 each" in u.batch(*run, 1, "--gang", 2, "true").stderr
    u.until(int(u.batch(*run, 1, FOREVER).stdout), running=1)
    behind_it = u.batch(*run, 1, "true")
    assert "is waiting" not in behind_it.stderr
    assert "is using cpus:1" in u.why(int(behind_it.stdout), "limit")


def test_input_that_nobody_reads_is_remarked(u, tmp_path):
    def remarked(source, *words) -> bool:
        command = [BINARY, "batch", "run", "-d", "--hold", *words, "true"]
        done = subprocess.run(command, env=os.environ | u.variables, stdin=source, capture_output=True, check=True)
        return b"standard input is ignored; use --lines -" in done.stderr

    reader, writer = os.pipe()
    with open(reader, "rb") as pipe, open(writer, "wb", buffering=0) as feed:
        assert not remarked(pipe)
        feed.write(b"a\n")
        assert remarked(pipe)
        assert not remarked(pipe, "-q")
    (tmp_path / "list").write_text("a\nb\n")
    with open(tmp_path / "list", "rb", buffering=0) as file:
        assert remarked(file)
        assert not remarked(file, "--lines", "/dev/stdin")
        file.seek(2)
        assert not remarked(file)


def test_a_change_by_name_tells_of_an_older_batch_of_that_name(u):
    older, newer = (u.submit("--hold", "--name", "twin", "true") for _ in range(2))
    assert "has the same name" not in u.batch("hold", "twin").stderr
    assert f"batch {older} has the same name and is still held" in u.batch("cancel", "twin").stderr
    assert "has the same name" not in u.batch("cancel", newer).stderr
    u.batch("cancel", older)
    assert "has the same name" not in u.batch("cancel", "twin").stderr


def test_show_tells_the_condition_of_a_dependency_from_its_state(u):
    first = u.submit("--hold", "true")
    second = u.submit("--after", first, "true")
    u.batch("cancel", first)
    u.until(first, ended=True)
    assert f"batch {first} must succeed; its state is cancelled" in u.batch("show", second).stdout


def test_lists_select_by_the_states_that_they_show(u):
    failed = [u.run("false", status=1)["number"] for _ in range(3)]
    held = u.submit("--hold", "true")
    assert len(u.batch("ls", "--state", "held").stdout.splitlines()) == 1 + 1
    assert " waiting " in u.batch("tasks", held).stdout
    u.batch("cancel", held)
    u.until(held, ended=True)
    assert " left-out " in u.batch("tasks", held, "--state", "left-out").stdout
    page = json.loads(u.batch("ls", "--state", "failed", "--offset", 1, "--limit", 1, "--json").stdout)
    assert ([one["number"] for one in page["batches"]], page["left_out"]) == ([failed[1]], 1)
    assert "--state: " in u.batch("ls", "--state", "broken", status=64).stderr


def test_a_heading_of_logs_begins_a_line_and_the_output_stays_as_it_is(u):
    logs = u.batch("logs", u.run("--array", "1-2", "printf out; printf err >&2")["number"])
    assert logs.stdout == "outout"
    assert "err\n==> index 2" in logs.stderr


def test_a_batch_that_is_named_in_a_wrong_way_gets_the_right_one(u):
    number = u.submit("--hold", "--name", "fit", "true")
    for words in (("logs", "fit"), ("stop", "fit"), ("ps", number)):
        assert "is a batch" in u.cli(*words, status=1).stderr
    assert "service or job other not found" in u.cli("stop", "other", status=1).stderr
    assert "conclave batch ls" in u.cli("ps").stderr
    assert "separate multiple batches with spaces" in u.batch("cancel", f"{number},{number}", status=1).stderr
    assert "batch logs BATCH INDEX" in u.batch("hold", f"{number}_1", status=1).stderr


def test_a_secret_lists_the_batches_that_still_need_it(u):
    u.cli("secret", "set", "needed", stdin="s")
    u.run("--secret", "needed", "true")
    number = u.submit("--hold", "--secret", "needed", "--secret", "needed:AGAIN", "true")
    assert f" batch {number}\n" in u.cli("secret", "ls").stdout


def test_a_run_outlasts_its_leader():
    with batch_cluster(3, 1, master_flags=USUAL_ELECTIONS) as u:
        where = u.directory()
        command = behind(where / "go") + f"echo $CONCLAVE_INDEX >>{where}/ledger"
        with u.begun("run", "--array", "1-20%2", f"touch {where}/begun; {command}") as process:
            wait("a task", (where / "begun").exists)
            u.cluster.leading().kill()
            (where / "go").touch()
            u.run("true")
            assert "succeeded; 20 of 20" in process.communicate(timeout=WAIT_S)[0]
            assert process.returncode == 0
        assert ran(where / "ledger") == list(range(1, 21))


def test_show_names_the_attempt_on_a_lost_machine_and_a_restore_keeps_it_all():
    with batch_cluster(1, 1) as u:
        failed = u.run("--lines", "-", "echo $CONCLAVE_LINE; false", stdin="kept\n", status=1)
        number = u.submit("--lines", "-", f"[ $CONCLAVE_ATTEMPT = 1 ] && {FOREVER}; echo $CONCLAVE_LINE", stdin="a\n")
        wait("it runs", lambda: "RUNNING" in u.cli("task", "ls").stdout.upper())
        u.cluster.agents[0].kill()
        u.cli("agent", "gone", "a1", "--force")
        u.until(number, waiting=1)
        master, backup = u.cluster.masters[0], u.directory() / "backup"
        u.cli("snapshot", "save", backup)
        master.kill()
        master.reap()
        shutil.rmtree(master.dir)
        u.cli("snapshot", "restore", backup, "--peers", f"1={master.host}", f"1={master.dir}")
        u.cluster.agents.append(u.cluster.agent(2))
        master.start()
        u.cluster.agents[1].start()
        assert u.get(failed["number"])["failures"][0]["examples"][0]["output"] == "kept\n"
        u.why(number, "held")
        u.batch("release", number)
        assert "may have run twice" in u.batch("wait", number).stdout
        assert f"index 1: batch-{number}.1.1 on a1" in u.batch("show", number).stdout
        assert u.batch("logs", number).stdout == "a\n"
