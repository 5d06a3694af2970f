#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""nginx, PostgreSQL, Redis and a Celery worker run from images with default settings. Each is updated and stopped under
load, and loses no request, job or line of its log. The arguments are pytest's."""

import concurrent.futures
import contextlib
import itertools
import os
import re
import socket
import struct
import sys
import threading
import urllib.request

import pytest
from rig import WHERE, enter

from application_images import Layout, download
from cluster import request, wait_until
from testbed import Testbed

PATIENCE = 600  # Each new version of an image is unpacked.
BROKER = "127.0.0.1", 6390


class ApplicationTestbed(Testbed):
    command_timeout = PATIENCE

    def __init__(self):
        super().__init__(WHERE / "c")
        self.layout = Layout(WHERE / "images")

    def address(self, name: str) -> tuple | None:
        """Where discovery sends a client now."""
        endpoints = self.get(f"services/{name}/endpoints").get("endpoints")
        return (endpoints[-1]["address"], endpoints[-1]["port"]) if endpoints else None

    def run(self, name: str, *flags) -> None:
        self.must("run", "--name", name, "--wait", "10m", "--image", self.layout.build(name, 1), *flags)

    def update(self, name: str) -> None:
        self.must("update", "--wait", "10m", "--image", self.layout.build(name, 2), name)

    def stop_service(self, name: str) -> None:
        self.must("stop", name)
        wait_until("its end", PATIENCE, lambda: all((box.parents[2] / "exit").exists() for box in self.boxes(name)))

    def boxes(self, name: str) -> list:
        return sorted(self.cluster.agents[0].dir.glob(f"containers/*/*/tasks/{name}.*/sandbox"))

    def logs(self, name: str, copies: int) -> list:
        """The output of each copy that the service has had. All have ended well, and have their first lines."""
        found = [self.must("task", "logs", task) + self.cluster.conclave("task", "logs", "--stderr", task).stdout
                 for task in (box.parent.name for box in self.boxes(name))]
        assert len(found) == copies
        for box, log in zip(self.boxes(name), found, strict=True):
            assert log.startswith("entrypoint: begins\n") and "entrypoint: ready\n" in log
            assert "exited with status 0" in self.must("task", "show", box.parent.name)
        return found

    @contextlib.contextmanager
    def load(self, name: str, send):
        """Calls send(address, n) again and again. Yields the numbers that were answered, and the errors."""
        answered, errors, over = [], [], threading.Event()

        def client() -> None:
            for n in itertools.count():
                if over.wait(0.02):
                    return
                try:
                    if address := self.address(name):
                        send(address, n)
                        answered.append(n)
                except OSError as error:
                    errors.append(error)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            running = pool.submit(client)
            try:
                wait_until("an answer", PATIENCE, lambda: answered or running.done())
                yield answered, errors
            finally:
                over.set()
            running.result()


@pytest.fixture(scope="module")
def world():
    with ApplicationTestbed() as made:
        yield made


def redis(address: tuple, *words):
    """Returns a number, or a list of numbers."""
    with socket.create_connection(address, PATIENCE) as server, server.makefile("rb") as answer:
        server.sendall(" ".join(map(str, words)).encode() + b"\r\n")
        first = answer.readline()
        if first[:1] not in (b":", b"*"):
            raise ConnectionError(first)
        count = int(first[1:])
        return count if first[:1] == b":" else [int(line) for line in list(itertools.islice(answer, 2 * count))[1::2]]


def sql(address: tuple, query: str) -> list:
    """Returns the numbers of a result that has one column."""
    with socket.create_connection(address, PATIENCE) as server, server.makefile("rb") as answer:
        def rows():
            while (head := answer.read(5))[:1] != b"Z":
                if len(head) < 5 or head[:1] == b"E":
                    raise ConnectionError(head)
                body = answer.read(int.from_bytes(head[1:]) - 4)
                if head[:1] == b"D":
                    yield int(body[6:])
            answer.read(1)

        start = b"\0\3\0\0user\0postgres\0\0"
        server.sendall(struct.pack("!I", len(start) + 4) + start)
        list(rows())
        server.sendall(b"Q" + struct.pack("!I", len(query) + 5) + query.encode() + b"\0")
        return list(rows())


def test_nginx(world):
    versions = set()

    def fetch(address: tuple, n: int) -> None:
        status, _, body = request("{}:{}".format(*address), "GET", f"/?n={n}", timeout=PATIENCE)
        assert status == 200
        versions.add(body)

    world.run("nginx", "--port", "80", "--health-http", "/")
    with world.load("nginx", fetch) as (answered, errors):
        world.update("nginx")
    with urllib.request.urlopen("http://{}:{}/slow?n=-1".format(*world.address("nginx")), timeout=PATIENCE) as slow:
        world.stop_service("nginx")  # The answer has begun, and takes five seconds.
        assert len(slow.read()) == 50000
    assert errors == []
    assert versions == {b"1", b"2"}
    logged = re.findall(r"GET /\w*\?n=(-?\d+) ", "".join(world.logs("nginx", 2)))
    assert sorted(map(int, logged)) == [-1, *answered]
    print(f"{len(answered) + 1} requests, each answered and logged")


def test_postgres(world):
    """One copy writes at a time, so clients are refused for a moment. What was answered must be there."""
    def insert(address: tuple, n: int) -> None:
        sql(address, f"do $$ begin insert into items values ({n}); raise log 'item {n} is in'; end $$")

    world.run("postgres", "--port", "5432", "-v", "rows:/var/lib/postgresql/data")
    with world.load("postgres", insert) as (answered, _):
        world.update("postgres")
        before = len(answered)
        wait_until("the new version answers", PATIENCE, lambda: len(answered) > before + 20)
        world.stop_service("postgres")
    world.must("restart", "postgres")
    stored = wait_until("its rows", PATIENCE, lambda: sql(world.address("postgres"), "select n from items order by n"))
    world.stop_service("postgres")
    logs = world.logs("postgres", 3)
    assert set(answered) <= set(stored) <= set(map(int, re.findall(r"LOG:  item (\d+) is in", "".join(logs))))
    assert all(log.endswith("database system is shut down\n") and "not properly" not in log for log in logs)
    print(f"{len(answered)} rows, each stored and logged")


def test_redis(world):
    """By default it saves only as it stops."""
    world.run("redis", "--port", "6379", "-v", "keys:/data")
    with world.load("redis", lambda address, n: redis(address, "RPUSH", "items", n)) as (answered, _):
        world.update("redis")
        before = len(answered)
        wait_until("the new version answers", PATIENCE, lambda: len(answered) > before + 20)
        world.stop_service("redis")
    world.must("restart", "redis")
    stored = wait_until("its items", PATIENCE, lambda: redis(world.address("redis"), "LRANGE", "items", 0, -1))
    world.stop_service("redis")
    assert set(answered) <= set(stored)
    assert all("Redis is starting" in log and log.endswith("bye bye...\n") for log in world.logs("redis", 3))
    print(f"{len(answered)} items, each stored")


def test_celery(world):
    """The queue is long enough that each worker has jobs under way when it is stopped. None is begun twice."""
    broker, sent = "BROKER=redis://{}:{}".format(*BROKER), 0

    def noted(name: str) -> list:
        return redis(BROKER, "LRANGE", name, 0, -1)

    def send(count: int, image: str) -> None:
        nonlocal sent
        program = f"import jobs; [jobs.work.delay(n) for n in range({sent}, {sent + count})]"
        world.must("run", "--image", image, "-e", broker, "--", "python3", "-c", program)
        wait_until("a job is under way", PATIENCE, lambda: max(noted("begun"), default=-1) >= sent, 0.1)
        sent += count

    world.must("run", "--name", "broker", "--wait", "10m", "--image", world.layout.build("redis", 1), "--",
              "redis-server", "--port", BROKER[1])
    world.run("celery", "-e", broker)
    newer = world.layout.build("celery", 2)
    world.must("run", "--image", newer, "true")  # The update then does not wait for the image.
    send(16, newer)
    world.must("update", "--wait", "10m", "--image", newer, "celery")
    send(6, newer)
    world.stop_service("celery")
    assert sorted(noted("done")) == sorted(noted("begun"))
    world.must("restart", "celery")
    wait_until("all jobs", PATIENCE, lambda: len(noted("done")) >= sent, 0.2)
    world.stop_service("celery")
    logs = world.logs("celery", 3)
    assert sorted(noted("done")) == sorted(noted("begun")) == list(range(sent))
    assert sorted(map(int, re.findall(r"job (\d+) is done", "".join(logs)))) == list(range(sent))
    assert not any("WorkerLostError" in log for log in logs)
    print(f"{sent} jobs, each done once and logged")


if __name__ == "__main__":
    download()
    enter("applications")
    os.environ["no_proxy"] = "*"
    sys.exit(pytest.main(["-v", "-rA", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
