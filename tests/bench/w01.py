#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""w01.py: the load of the failover bench, a process of its own: two frameworks that keep tasks alive.

Each framework holds a stream, launches short tasks to keep its share alive, and acknowledges updates after a while, so that
many reports are in flight at any time. It subscribes again, with its id, the moment its stream ends. Every task writes "start"
and "end" lines to a ledger that the cluster does not know of. A line of JSON on stdout every 100 ms says how things stand:

  alive       tasks that were accepted and have not ended
  commits     durable calls answered and updates received in the last second: each was committed
  in_flight   updates received and not acknowledged yet
  lost        tasks whose ACCEPT was answered 202 and that were then told LOST, GONE, DROPPED or ERROR
  refused     tasks that were not launched, because their ACCEPT was never answered or crossed a RESCIND
  killed      tasks told KILLED, which nobody asked for
  odd         calls answered by something else than 202, 307 or 503
  doubled     tasks with more than one start in the ledgers, the first not ended; restarted: the first ended
"""
import argparse
import collections
import copy
import glob
import http.client
import itertools
import json
import os
import pathlib
import random
import shlex
import socket
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from scheduler_api import NotSubscribed, Session, task_info  # noqa: E402

FRAMEWORKS = 2
ALIVE_EACH = 125
TASK_SECONDS = (6, 14)
ACK_DELAY_S = 3.0
LAUNCH_MAX = 6              # tasks of one ACCEPT: starts are spread over time
ENDED = {"TASK_FINISHED", "TASK_FAILED", "TASK_KILLED"}     # nobody asks for a kill: TASK_KILLED is counted apart
TASK_SIZE = {"cpus": 0.01, "mem": 1}
GONE = {"TASK_LOST", "TASK_GONE", "TASK_DROPPED", "TASK_ERROR", "TASK_UNKNOWN"}


def addresses(masters: str) -> list:
    """HOST:PORT,... or @FILE with that, read anew each time: masters come and go."""
    if masters.startswith("@"):
        with open(masters[1:], encoding="ascii") as file:
            masters = file.read().strip()
    return masters.split(",")


class Framework:
    def __init__(self, number: int, masters: str, ledger_dir: str, failover_timeout: float):
        self.name, self.masters, self.ledger_dir = f"w01-{number}", masters, ledger_dir
        self.session = Session(self.name, failover_timeout=failover_timeout)
        self.lock = threading.Lock()
        self.leader = None          # HOST:PORT where the next stream is tried first
        self.live = {}              # task id -> "asked" | "accepted" | "told"
        self.rescinded = set()      # ids of offers
        self.offer_of = {}          # task id -> offer id, until its first update
        self.unacked = collections.deque()  # (when due, agent id, task id, uuid)
        self.commits = collections.deque()
        self.lost = self.refused = self.finished = self.killed = self.odd = 0
        self.numbers = itertools.count()

    def committed(self) -> None:
        with self.lock:
            self.commits.append(time.monotonic())
            while self.commits and self.commits[0] < time.monotonic() - 1:
                self.commits.popleft()

    # ---- calls ----

    def call(self, kind: str, body: dict, session: Session = None) -> bool:
        session = session or copy.copy(self.session)
        if not session.stream_id:
            return False
        try:
            status, text = session.send(kind, body, timeout=2)
        except (OSError, http.client.HTTPException):
            return False
        if status not in (202, 307, 503) and session.stream_id == self.session.stream_id:
            self.odd += 1
            print(f"{kind}: HTTP {status}: {text[:200]}", file=sys.stderr)
        return status == 202

    def launch(self, offer: dict, session: Session) -> None:
        """Answers on the stream that brought the offer: a later leader would take the call, and refuse its tasks."""
        has = {one["name"]: one["scalar"]["value"] for one in offer["resources"] if "scalar" in one}
        fit = min(round(has.get(name, 0) * 1000) // round(need * 1000) for name, need in TASK_SIZE.items())
        with self.lock:
            room = min(LAUNCH_MAX, ALIVE_EACH - len(self.live), fit)
            ids = [f"{self.name}-{next(self.numbers)}" for _ in range(max(0, room))]
            for task_id in ids:
                self.live[task_id] = "asked"
                self.offer_of[task_id] = offer["id"]["value"]
        tasks = [self.task(task_id, offer) for task_id in ids]
        operations = [{"type": "LAUNCH", "launch": {"task_infos": tasks}}] if tasks else []
        refuse = 0.05 if tasks else 0.3
        answered = self.call("ACCEPT", {"offer_ids": [offer["id"]], "operations": operations, "filters": {"refuse_seconds": refuse}}, session)
        if answered and ids:
            self.committed()
            with self.lock:
                for task_id in ids:
                    if self.live.get(task_id) == "asked":
                        self.live[task_id] = "accepted"

    def task(self, task_id: str, offer: dict) -> dict:
        seconds = random.randint(*TASK_SECONDS)
        ledger = shlex.quote(f"{self.ledger_dir}/{offer['hostname']}")
        command = (f"echo start {task_id} $$ >> {ledger}; sleep {seconds}; echo end {task_id} $$ >> {ledger}")
        return task_info(offer, task_id, command, **TASK_SIZE)

    # ---- events ----

    def on_update(self, status: dict) -> None:
        task_id, state = status["task_id"]["value"], status["state"]
        if "uuid" in status:
            self.committed()
            self.unacked.append((time.monotonic() + ACK_DELAY_S, status["agent_id"], status["task_id"], status["uuid"]))
        with self.lock:
            known = self.live.get(task_id)
            if known is None:
                return
            crossed = self.offer_of.pop(task_id, None) in self.rescinded and status.get("reason") == "REASON_INVALID_OFFERS"
            if state in ENDED:
                self.finished += state == "TASK_FINISHED"
                self.killed += state == "TASK_KILLED"
                del self.live[task_id]
            elif state in GONE:
                if known == "asked" or crossed:
                    self.refused += 1
                else:
                    self.lost += 1
                    print(f"lost: {status}", file=sys.stderr)
                del self.live[task_id]
            else:
                self.live[task_id] = "told"

    def on_event(self, event: dict) -> None:
        if event["type"] == "SUBSCRIBED":
            with self.lock:
                asked = [task_id for task_id, how in self.live.items() if how == "asked"]
            if asked:
                threading.Thread(target=self.call, daemon=True,
                                 args=("RECONCILE", {"tasks": [{"task_id": {"value": one}} for one in asked]})).start()
        elif event["type"] == "OFFERS":
            for offer in event["offers"]["offers"]:
                threading.Thread(target=self.launch, args=(offer, copy.copy(self.session)), daemon=True).start()
        elif event["type"] == "RESCIND":
            self.rescinded.add(event["rescind"]["offer_id"]["value"])
        elif event["type"] == "UPDATE":
            self.on_update(event["update"]["status"])

    # ---- the stream ----

    def subscribe(self, host_port: str) -> None:
        """Reads one stream to its end."""
        try:
            self.session.subscribe(host_port, timeout=12)
            self.leader = host_port
            while True:
                event = self.session.read(timeout=12)
                if not event:
                    return
                self.on_event(event)
        except NotSubscribed as answer:
            self.leader = answer.leader or None
        except (OSError, EOFError, ValueError, http.client.HTTPException):
            self.leader = None
        finally:
            self.session.close()

    def run_stream(self) -> None:
        for turn in itertools.count():
            masters = addresses(self.masters)
            self.subscribe(self.leader or masters[turn % len(masters)])
            time.sleep(0.005)

    def run_acks(self) -> None:
        while True:
            if self.unacked and self.unacked[0][0] <= time.monotonic() and self.session.stream_id:
                _, agent_id, task_id, uuid = self.unacked.popleft()
                if self.call("ACKNOWLEDGE", {"agent_id": agent_id, "task_id": task_id, "uuid": uuid}):
                    self.committed()    # one that was not answered is shown again by the next leader
            else:
                time.sleep(0.005)


def ledgers(where: str) -> tuple:
    starts, ends, doubled, restarted = {}, set(), set(), set()
    for path in glob.glob(f"{where}/*"):
        with open(path, encoding="ascii") as file:
            for line in file:
                what, task_id, _ = line.split()
                if what == "end":
                    ends.add(task_id)
                elif task_id in starts:
                    (restarted if task_id in ends else doubled).add(task_id)
                else:
                    starts[task_id] = True
    return len(starts), len(doubled), len(restarted)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n", 1)[0])
    parser.add_argument("ledgers", help="a directory of their own")
    parser.add_argument("masters", help="HOST:PORT,... or @FILE with that")
    parser.add_argument("--failover-timeout", type=float, default=600, help="seconds")
    options = parser.parse_args()
    where, masters = options.ledgers, options.masters
    os.makedirs(where, exist_ok=True)
    frameworks = [Framework(number, masters, where, options.failover_timeout) for number in range(FRAMEWORKS)]
    for framework in frameworks:
        for work in (framework.run_stream, framework.run_acks):
            threading.Thread(target=work, daemon=True).start()
    for tick in itertools.count():
        time.sleep(0.1)
        if tick % 10 == 0:
            starts, doubled, restarted = ledgers(where)
        newest = time.monotonic() - 1
        print(json.dumps({"alive": sum(sum(how != "asked" for how in list(f.live.values())) for f in frameworks),
                          "commits": sum(sum(at >= newest for at in list(f.commits)) for f in frameworks),
                          "in_flight": sum(len(f.unacked) for f in frameworks), "lost": sum(f.lost for f in frameworks),
                          "refused": sum(f.refused for f in frameworks), "finished": sum(f.finished for f in frameworks),
                          "killed": sum(f.killed for f in frameworks), "odd": sum(f.odd for f in frameworks),
                          "starts": starts, "doubled": doubled, "restarted": restarted}), flush=True)


if __name__ == "__main__":
    socket.setdefaulttimeout(12)
    main()
