#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""rolling.py COMMIT masters_first|mixed: a cluster of that real release is upgraded under load, and its feature level is raised.

It has a web service, a database on a named volume, a cron job, users, and the tasks of two frameworks. At level 1 it also has a volume
that the release has split over two machines. From level 2 on it has all of scene_level_2.py instead, and a batch that runs throughout.
Levels 3 and 4 add their scenes. Agents on loopback have no tunnel between them, so rolling_encrypted.py covers that.
`masters_first` upgrades the followers, the leader and the agents, takes all back, and upgrades again. It also has the scene of level 5,
with restore points and an off-site backup. `mixed` begins with an agent and the leader. Needs root."""
import itertools
import json
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

from scene import SLEEP, ask, enclose_with_bridges, finish, framework_start, tasks  # it sets the path for the others

import releases
from claims import check, equal, need_root, run
from cluster import BINARY as NEW, request, wait_until
from own_api import ask as ask_master, get
from run_cli import ANY, run_cli
from scene_level_2 import LINES, greetings, level_2_fill, stack_file
from scene_level_3 import level_3_fill, level_3_use
from scene_level_4 import level_4_fill, level_4_use
from scene_level_5 import backup_make, backup_use, fast_restic_use, level_5_fill, level_5_use
from secured import SecuredCluster, run_directory
from short_tasks import ShortTasks
from task_processes import task_processes

# A row is acknowledged once it is in the volume. The lock lies outside of it, so that it also sees a writer on another machine. The
# writer is slow to end, as a database is, so that a successor that does not wait is seen.
WRITER = """exec 9>>{out}/lock; flock -n 9 || echo $MESOS_TASK_ID >>{out}/overlaps
trap 'sleep 1; exit 0' TERM
for n in $(seq 100000); do echo $MESOS_TASK_ID-$n >>/mnt/rows && echo $MESOS_TASK_ID-$n >>{out}/acknowledged; sleep 0.1 9>&-; done"""
SERVER = "exec busybox httpd -f -p $PORT -h {out}"
QUICK = ("--wait", "90s", "--drain", "0s", "--set", "deploy.update_config.monitor=0s")
INTERRUPTED = re.compile("may have been (made|applied|created)|outcome is unknown|no leader|no master leads")
LEVEL = str(releases.NEWEST_LEVEL)


class Requests(threading.Thread):
    """Makes one kind of request again and again, and keeps every failure."""

    def __init__(self, once, pause: float):
        super().__init__(daemon=True)
        self.once, self.pause, self.count, self.failures, self.ended = once, pause, 0, [], threading.Event()

    def run(self) -> None:
        while not self.ended.wait(self.pause):
            try:
                self.once()
            except Exception as failure:        # whatever it is, the request has failed
                self.failures.append(f"{time.strftime('%T')} {failure!r}")
            self.count += 1


def stack_processes() -> dict:
    """Task id -> pid of the copies of the stack. They run in an image, where the path of the sandbox names no machine."""
    found = {}
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (entry / "cmdline").read_bytes().startswith(b"/bin/busybox\0sleep\0"):
                found[re.search(rb"\0MESOS_TASK_ID=([^\0]+)", b"\0" + (entry / "environ").read_bytes())[1].decode()] = int(entry.name)
        except OSError:     # it ended meanwhile
            continue
    return found


class Rolling:
    def __init__(self, cluster: SecuredCluster, release: releases.Release, old: str):
        self.cluster, self.release, self.old, self.out = cluster, release, old, cluster.where / "out"
        self.ledgers = ["acknowledged", "runs"]     # files in `out` to which the load adds lines
        self.short, self.requests, self.processes, self.secret, self.updates = ShortTasks(cluster, batch=1), [], {}, "", itertools.count(1)
        self.master_stops, self.repeated = 0, 0     # the first is odd while a master stops
        self.version = {program: subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.split()[1]
                        for program in (old, NEW)}

    def cli(self, program: str, *arguments: str, secret: str = "", status: int | None = ANY) -> subprocess.CompletedProcess:
        variables = {"CONCLAVE_MASTERS": self.cluster.http, "CONCLAVE_CA": self.cluster.ca, "CONCLAVE_TOKEN": secret or self.cluster.admin,
                     "CONCLAVE_RUN_DIR": "", "XDG_CONFIG_HOME": str(self.cluster.where / "config")}
        return run_cli(*arguments, status=status, program=program, variables=variables, timeout=150)

    def must(self, program: str, *arguments: str, secret: str = "") -> str:
        return self.cli(program, *arguments, secret=secret, status=0).stdout

    def must_across_stops(self, program: str, *words: str, secret: str = "") -> None:
        """Repeats a command that met the stop of a master, if it reports an unknown outcome or that no leader was found in time.

        The CLI waits 2 s for a leader, and a handover on a busy disk can take longer. `restart` checks that there was a handover."""
        stops = self.master_stops
        done = self.cli(program, *words, secret=secret)
        met_a_stop = stops % 2 == 1 or stops != self.master_stops
        if done.returncode in (1, 3) and met_a_stop and INTERRUPTED.search(done.stderr):
            self.repeated += 1
            wait_until("a leader", 60, self.cluster.leader)
            done = self.cli(program, *words, secret=secret)
        check(done.returncode == 0, f"{self.version[program]}: {words} exited with {done.returncode}: {done.stderr}")

    def lines(self, name: str) -> list:
        return (self.out / name).read_text().split()

    def lasting(self) -> dict:
        """Task id -> pid, of all tasks that are meant to stay."""
        kinds = "web.", "db.", "split.", "stays", "team-app."
        return {task: pid for task, pid in task_processes(self.cluster.where).items() if task.startswith(kinds)} | stack_processes()

    def home(self, service: str):
        """The agent on which the one copy of a service runs."""
        agents = [agent for agent in self.cluster.agents for task in task_processes(agent.dir) if task.startswith(f"{service}.")]
        equal(len(agents), 1, f"copies of {service}")
        return agents[0]

    def alarm(self, code: str) -> str:
        """These alarms come of the upgrade alone, so they are among the warnings."""
        return " ".join(alarm["text"] for alarm in self.cluster.status().get("warnings", []) if alarm["code"] == code)

    def progress(self) -> None:
        """Every kind of load gets on."""
        def counts() -> list:
            finished = sum("TASK_FINISHED" in states for states in list(self.short.ended.values()))
            return [finished, *(len(self.lines(name)) for name in self.ledgers), *(one.count for one in self.requests)]
        before = counts()
        wait_until(f"the load gets beyond {before}", 90, lambda: all(now > then for now, then in zip(counts(), before)))

    def same_hashes(self) -> None:
        wait_until("the same hash on all masters", 60, lambda: self.cli(NEW, "hash").returncode == 0, pause=0.2)

    def restart(self, node, program: str) -> None:
        def back() -> bool:
            leader = self.cluster.leader()
            if node in self.cluster.masters:
                status = json.loads(self.cli(NEW, "status", "-o", "json").stdout)
                return status.get("tolerance") == 1 and status["members"][int(node.name[1:]) - 1].get("version") == self.version[program]
            return leader and any(agent["hostname"] == node.name and agent.get("connected") and agent["version"] == self.version[program]
                       for agent in get(leader, "agents")["agents"])
        logged = len(node.log.read_text())
        led = node.arguments[0] == NEW and node is self.cluster.leading()
        self.master_stops += node in self.cluster.masters
        node.kill(signal.SIGTERM)
        equal(node.reap(60), 0, f"the status of {node.name}")
        last_words = node.log.read_text()[logged:]
        check(not led or re.search(r"change_ended what=transfer .* status=ok", last_words), f"no handover: {last_words}")
        self.master_stops += node in self.cluster.masters
        node.arguments[0] = program
        node.start()
        wait_until(f"{node.name} is back", 90, back, pause=0.1)
        self.progress()

    def move(self, order: str, program: str) -> None:
        """Restarts with this program: L is the leader, F a follower that has another one, and a digit that agent."""
        for step in order:
            leader = self.cluster.leading()
            others = sorted((master for master in self.cluster.masters if master.arguments[0] != program),
                            key=lambda master: (master is leader) == (step == "F"))
            self.restart(self.cluster.agents[int(step) - 1] if step.isdigit() else others[0], program)
        self.same_hashes()
        equal(self.lasting(), self.processes, "the tasks and their processes")

    def database_update(self) -> None:
        home, before = self.home("db"), self.lasting()
        self.must(NEW, "update", "db", "--wait", "90s", "-e", f"ROUND={next(self.updates)}")
        wait_until("the old copy has ended", 60, lambda: sum(task.startswith("db.") for task in self.lasting()) == 1)
        self.processes = self.lasting()
        equal([task[:3] for task in dict(before.items() ^ self.processes.items())], ["db.", "db."], "the tasks that changed")
        self.progress()
        equal(self.lines("overlaps"), [], "writers that began beside another one")
        acknowledged = self.lines("acknowledged")
        rows = next(self.home("db").dir.glob("volumes/*/data/rows")).read_text().split()
        equal(len(set(acknowledged) - set(rows)), 0, f"rows that are missing, of {len(acknowledged)}")
        equal(self.home("db").name, home.name, "the database's machine")

    def replacement_await(self) -> None:
        wait_until("the new copy's process", 60, lambda: len(self.lasting()) == len(self.processes) and self.lasting() != self.processes)
        self.processes = self.lasting()

    # ---- the claims ----

    def the_release_runs_some_of_everything(self) -> None:
        self.out.mkdir()
        for name in "overlaps", "acknowledged", "runs", "index.html":
            (self.out / name).touch()
        self.secret = self.cluster.user("ada", "view")
        self.must(self.old, "run", "--name", "web", *QUICK, "--count", "2", "-p", "http", "--health-http", "/", "--health-interval", "500ms",
                  "--set", "healthcheck.retries=100", SERVER.format(out=self.out))
        self.must(self.old, "run", "--name", "db", *QUICK, "-v", "data:/mnt", WRITER.format(out=self.out))
        if self.release.level == 1:
            self.must(self.old, "run", "--name", "split", *QUICK, "-v", "torn:/mnt", "--constraint", "node.hostname == a1",
                      f"date >/mnt/x; {SLEEP}")
            self.must(self.old, "update", "split", "--wait", "90s", "--constraint", "node.hostname == a2")
        else:
            level_2_fill(self.cluster)
        if self.release.level >= 3:
            level_3_fill(self.cluster)
        if self.release.level >= 4:
            level_4_fill(self.cluster)
        framework_start(self.cluster)       # before the job, whose runs would take its offers back
        self.must(self.old, "job", "run", "--name", "tick", "--cron", "* * * * * *", f"echo $MESOS_TASK_ID >>{self.out}/runs")
        if self.release.level >= 2:
            (self.out / "indices").touch()
            self.ledgers.append("indices")
            self.must(self.old, "batch", "run", "-d", "--name", "long", "--array", "1-100000%1", f"echo $CONCLAVE_INDEX >>{self.out}/indices; sleep 0.5")
        wait_until("the tasks that stay", 60, lambda: len(self.lasting()) == {1: 5, 2: 7, 3: 8}.get(self.release.level, 9))
        self.processes = self.lasting()
        equal(self.cluster.status()["level"], self.release.level, "the level")
        equal(self.version[self.old].partition("+")[0], self.release.version, "the release's version")

    def the_release_stores_restore_points_and_an_off_site_backup(self) -> None:
        level_5_fill(self.cluster)
        backup_make(self.cluster)
        wait_until("one more task that stays", 60, lambda: len(self.lasting()) == len(self.processes) + 1)
        self.processes = self.lasting()

    def the_load_begins(self) -> None:
        copies = itertools.cycle(get(self.cluster.leading(), "http_sd")[i]["targets"][0] for i in (0, 1))
        programs, numbers = itertools.cycle((self.old, NEW)), itertools.count(5000)
        self.requests = [Requests(lambda: equal(request(next(copies), "GET", "/", timeout=60)[0], 200, "the web service"), 0.02),
                         Requests(lambda: self.must_across_stops(next(programs), "ps", secret=self.secret), 0.2),
                         Requests(lambda: self.must_across_stops(self.old, "config", "set", "history_tasks", str(next(numbers))), 0.2)]
        for load in self.short, *self.requests:
            load.start()
        self.progress()

    def the_masters_are_upgraded_and_then_the_agents(self) -> None:
        self.move("FFL12", NEW)

    def an_agent_and_the_leader_are_upgraded_first(self) -> None:
        self.move("1L", NEW)
        check("is next" in self.must(NEW, "upgrade", "check"), "upgrade check names no step")
        self.move("F2", NEW)

    def the_level_is_refused_while_a_master_is_old(self) -> None:
        new = next(master for master in self.cluster.masters if master.arguments[0] == NEW)
        if self.cluster.leading().arguments[0] != NEW:
            self.must(NEW, "members", "transfer", new.name[1:])
        done = self.cli(NEW, "config", "set", "level", LEVEL)
        check(done.returncode == 1 and f"runs {self.version[self.old]} (maximum level {self.release.level})" in done.stderr, f"{done}")
        self.move("L", NEW)

    def an_update_at_the_old_level_has_one_writer_and_keeps_the_rows(self) -> None:
        self.database_update()

    def all_is_taken_back_from_snapshots_of_the_new_program(self) -> None:
        index = self.cluster.status()["applied"]
        for master in self.cluster.masters:
            equal(ask_master(master, "POST", f"snapshot?index={index}", {})[0], 202, "the order of a snapshot")
            wait_until("the snapshot", 60, lambda master=master: any(master.dir.glob("snapshot-*")))
        self.move("2LFF1", self.old)

    def all_is_upgraded_again(self) -> None:
        self.move("12FLF", NEW)

    def status_says_what_the_level_would_bring(self) -> None:
        status = self.cluster.status()
        gain, step = "with its named volumes" if self.release.level == 1 else f"level {LEVEL} would", f"conclave config set level {LEVEL}"
        equal(status["level"], self.release.level, "the level")
        check(any(gain in note and step in note for note in status["notes"]), f"{status['notes']}")
        check(step in self.must(NEW, "upgrade", "check"), "upgrade check does not advise the level")
        if self.release.level == 1:
            wait_until("the alarm", 60, lambda: self.alarm("VOLUME_NOT_KEPT"))
        self.must(self.old, "snapshot", "save", str(self.cluster.where / "backup"))

    def the_level_is_raised_and_the_database_is_pinned_where_it_runs(self) -> None:
        self.must(NEW, "config", "set", "level", LEVEL)
        equal(self.cluster.status()["level"], releases.NEWEST_LEVEL, "the level")
        home = wait_until("the volume's home", 60, lambda: [volume.get("machine") for volume in ask(self.cluster, "volume", "ls").get("volumes", [])
                                                            if volume["name"] == "data"], pause=0.2)
        equal(home, [self.home("db").name], "the volume's machine")
        self.progress()
        self.same_hashes()
        equal(self.lasting(), self.processes, "the tasks and their processes")

    def the_volume_that_the_release_has_split_is_named(self) -> None:
        text = wait_until("the alarm", 60, lambda: self.alarm("VOLUME_SPLIT"), pause=0.2)
        check(re.findall(r"\bvolume (\S+)", text) == ["torn"] and "a1" in text and "a2" in text, text)

    def the_stack_is_unchanged_and_a_new_copy_gets_its_image_and_its_secret(self) -> None:
        plan = self.must(NEW, "up", "--plan", "-f", str(stack_file(self.cluster)))
        equal(sorted(re.findall(r"^\W*(shop-\w+)\W.*unchanged", plan, re.M)), ["shop-front", "shop-till"], plan)
        self.must(NEW, "restart", "--no-pull", "--wait", "90s", "shop-till")
        wait_until("a second greeting", 60, lambda: greetings(self.cluster) == 2, pause=0.2)
        self.replacement_await()

    def the_pushed_image_the_encrypted_network_and_the_batch_environment_work(self) -> None:
        level_3_use(self.cluster)
        self.replacement_await()

    def a_stored_revision_is_restored_with_the_data_of_its_nested_mounts(self) -> None:
        level_4_use(self.cluster)
        self.replacement_await()

    def the_settings_are_kept_and_each_kind_of_local_restore_point_is_restored(self) -> None:
        level_5_use(self.cluster)

    def the_backup_of_the_release_is_restored_and_its_target_accepts_another(self) -> None:
        backup_use(self.cluster)

    def the_batches_have_lost_no_index_and_run_none_twice(self) -> None:
        self.must(NEW, "batch", "release", "later")
        self.must(NEW, "batch", "wait", "later")
        equal(self.must(NEW, "batch", "logs", "later").splitlines(), LINES, "the output of the batch that was held")
        indices = self.lines("indices")
        equal(indices, [str(index + 1) for index in range(len(indices))], "the indices that have run")

    def an_update_at_the_new_level_has_one_writer_and_keeps_the_rows(self) -> None:
        self.database_update()

    def no_request_has_failed_and_no_task_was_lost(self) -> None:
        for one in self.requests:
            one.ended.set()
            one.join()
        equal([failure for one in self.requests for failure in one.failures], [], "failed requests")
        self.short.finish(90, rescinds=True)
        placed = [task for task in get(self.cluster.leading(), "tasks?search=short-&limit=100000")["tasks"] if task["id"].startswith("short-")]
        equal({task["state"] for task in placed}, {"TASK_FINISHED"}, "the ends of the short tasks that were placed")
        runs = self.lines("runs")
        equal(len(set(runs)), len(runs), "runs of the job that differ")
        running = {task["id"] for task in tasks(self.cluster)}
        check(set(self.processes) <= running, f"the masters know {running}, and not all of {self.processes}")
        check(all("state_differs" not in master.log.read_text() for master in self.cluster.masters), "a state was another for a while")
        print(f"    requests: {[one.count for one in self.requests]}, short tasks: {len(placed)}, runs: {len(runs)}, "
              f"rows: {len(self.lines('acknowledged'))}, commands repeated: {self.repeated}")

    def the_release_now_refuses_to_save_a_backup(self) -> None:
        file = self.cluster.where / "late-backup"
        done = self.cli(self.old, "snapshot", "save", str(file))
        check(done.returncode == 4 and "knows levels up to 1" in done.stderr and not file.exists(), f"{done}")

    def the_release_now_has_a_master_write_its_backup(self) -> None:
        file = str(self.cluster.where / "late-backup")
        self.must(self.old, "snapshot", "save", file)
        self.must(NEW, "snapshot", "verify", file)
        equal(ask(self.cluster, "snapshot", "inspect", file)["level"], releases.NEWEST_LEVEL, "the backup's level")

    def the_release_now_refuses_to_run_a_master(self) -> None:
        master = self.cluster.masters[0]
        master.kill(signal.SIGTERM)
        master.reap(60)
        master.arguments[0] = self.old
        master.start()
        equal(master.reap(60), 4, "the status of the old master")


ORDERS = {"masters_first": (Rolling.the_masters_are_upgraded_and_then_the_agents, Rolling.an_update_at_the_old_level_has_one_writer_and_keeps_the_rows,
                            Rolling.all_is_taken_back_from_snapshots_of_the_new_program, Rolling.all_is_upgraded_again),
          "mixed": (Rolling.an_agent_and_the_leader_are_upgraded_first, Rolling.the_level_is_refused_while_a_master_is_old,
                    Rolling.an_update_at_the_old_level_has_one_writer_and_keeps_the_rows)}


def story_of(release: releases.Release, order: str) -> tuple:
    if release.level == 1:
        raised, backup = [Rolling.the_volume_that_the_release_has_split_is_named], Rolling.the_release_now_refuses_to_save_a_backup
    else:
        raised = [Rolling.the_stack_is_unchanged_and_a_new_copy_gets_its_image_and_its_secret,
                  Rolling.the_batches_have_lost_no_index_and_run_none_twice]
        backup = Rolling.the_release_now_has_a_master_write_its_backup
    if release.level >= 3:
        raised.append(Rolling.the_pushed_image_the_encrypted_network_and_the_batch_environment_work)
    if release.level >= 4:
        raised.append(Rolling.a_stored_revision_is_restored_with_the_data_of_its_nested_mounts)
    stored = []
    if release.level >= 5 and order == "masters_first":     # CI always runs the other order, which therefore stays short.
        stored = [Rolling.the_release_stores_restore_points_and_an_off_site_backup]
        raised += [Rolling.the_settings_are_kept_and_each_kind_of_local_restore_point_is_restored,
                   Rolling.the_backup_of_the_release_is_restored_and_its_target_accepts_another]
    return (Rolling.the_release_runs_some_of_everything, *stored, Rolling.the_load_begins, *ORDERS[order],
            Rolling.status_says_what_the_level_would_bring, Rolling.the_level_is_raised_and_the_database_is_pinned_where_it_runs, *raised,
            Rolling.an_update_at_the_new_level_has_one_writer_and_keeps_the_rows, Rolling.no_request_has_failed_and_no_task_was_lost,
            backup, Rolling.the_release_now_refuses_to_run_a_master)


def main() -> int:
    release, order = releases.guarded(sys.argv[1]), sys.argv[2]
    need_root(f"releases_rolling_{release.commit}_{order}", "tasks with volumes")
    old = releases.program(release.commit)
    enclose_with_bridges()
    # A master that is stopped hands the lead over, so a long time before an election costs only the start.
    cluster, status = SecuredCluster(run_directory(), masters=3, agents=2, master_flags=("--election-ms", "5000")), 1
    for node in cluster.masters + cluster.agents:
        node.arguments[0] = old
    fast_restic_use(cluster)
    try:
        cluster.start()
        cluster.ready(60)
        test = Rolling(cluster, release, old)
        status = run([(claim.__name__, lambda claim=claim: claim(test)) for claim in story_of(release, order)], story=True)
    finally:
        finish(cluster, status)
    return status


if __name__ == "__main__":
    sys.exit(main())
