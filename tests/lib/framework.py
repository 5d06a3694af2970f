# SPDX-License-Identifier: Apache-2.0
"""A framework for tests: subscribed at one master, its events read in order by the test itself."""
import base64
import itertools
import time

from claims import check, equal
from scheduler_api import WAIT_S, Session, task_info


class Framework(Session):
    """Used as a context manager it is torn down at the end, unless its id was taken away (`id = None`)."""

    numbers = itertools.count()

    def __init__(self, host: str, name: str = "", framework_id: str = "", **info):
        super().__init__(name or f"f{next(self.numbers)}", framework_id, **info)
        self.offers = []
        self.subscribe(host)
        event = self.read()
        equal(event.get("type"), "SUBSCRIBED", f"the first event {event}")
        self.subscribed = event["subscribed"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.id:
            self.must("TEARDOWN")
        self.close()

    def event(self, *kinds: str, timeout: float = WAIT_S) -> dict:
        """The next event of these kinds, or of any; offers that come in between are kept for offer(), until they are rescinded."""
        end = time.monotonic() + timeout
        while True:
            event = self.read(max(0.01, end - time.monotonic()))
            check(event, "the stream ended")
            if event["type"] == "RESCIND":
                self.offers = [offer for offer in self.offers if offer["id"] != event["rescind"]["offer_id"]]
            if not kinds or event["type"] in kinds:
                return event
            if event["type"] == "OFFERS":
                self.offers += event["offers"]["offers"]

    def next(self, kind: str, timeout: float = WAIT_S) -> dict:
        """The body of the next event of this kind."""
        return self.event(kind, timeout=timeout).get(kind.lower())

    def silent(self, kind: str, seconds: float) -> None:
        try:
            event = self.event(kind, timeout=seconds)
        except TimeoutError:
            return
        raise AssertionError(f"unexpected {event}")

    def must(self, kind: str, body: dict = None, want: int = 202, **headers) -> bytes:
        """A call that has to be answered so; its text."""
        status, text = self.send(kind, body, **headers)
        equal(status, want, f"{kind} {text!r}")
        return text

    def offer(self, timeout: float = WAIT_S) -> dict:
        if not self.offers:
            self.offers = self.next("OFFERS", timeout)["offers"]
        return self.offers.pop(0)

    def update(self, task_id: str, *states: str, ack: bool = True, timeout: float = WAIT_S) -> dict:
        """The next update of this task that is in one of the states, or in any; all that ask for it are acknowledged."""
        while True:
            status = self.next("UPDATE", timeout)["status"]
            if ack and "uuid" in status:
                equal(len(base64.b64decode(status["uuid"])), 16, "uuid")
                equal(self.acknowledge(status), 202, "ACKNOWLEDGE")
            if status["task_id"]["value"] == task_id and (not states or status["state"] in states):
                return status

    def run(self, task_id: str, command: str = "sleep 300", more: dict = None, **scalars) -> dict:
        """Launches a task, see task_info, and returns its TASK_RUNNING."""
        offer = self.offer()
        equal(self.accept(offer, task_info(offer, task_id, command, more, **scalars)), 202, "ACCEPT")
        return self.update(task_id, "TASK_RUNNING")
