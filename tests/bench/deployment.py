# SPDX-License-Identifier: Apache-2.0
"""The cost of a stack's deployment, in turns with another program.

`up -d` of 20 changed services runs with 100 ms between the client and the masters. Then the stacks with the most
services and with the largest definitions are deployed and changed, and the longest turn of the state thread is read."""

import argparse
import json
import os
import pathlib
import shutil
import statistics
import sys
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from distance import Distance
from figures import talk
from images import tool
from machine import CannotMeasure
from testbed import Testbed, isolate, until
from turn_meter import TurnMeter

ROUND_TRIP_MS, CHANGED, SPEEDUP_MIN, TURN_MAX_MS = 100, 20, 3, 50
CLIENT = "127.0.0.77"
# Services, and bytes of each. A file is limited to 1 MiB, but anchors can expand it to about 15 MB of definitions.
LARGEST = {"1,000 services": (1000, 0), "1,000 services of 900 bytes": (1000, 900), "1,000 of 15 KB": (1000, 15_000)}


def stack(count: int, release: int, size: int = 0) -> str:
    shared = {
        "image": "IMAGE",
        "network_mode": "none",
        "deploy": {"replicas": 0},
        "environment": {"RELEASE": release, "TEXT": "x" * size},
    }
    return f"x-shared: &shared {json.dumps(shared)}\nservices:\n" + "".join(f"  s{n}: *shared\n" for n in range(count))


def settle(bed: Testbed, name: str) -> None:
    def is_deployed() -> bool:
        latest = max(bed.get(f"stacks/{name}/history")["revisions"], key=lambda one: one["revision"])
        return bool(latest["status"] == "deployed")

    until("the revision's verdict", is_deployed, 120)


def distant_seconds(bed: Testbed, rounds: int) -> list[float]:
    host, distance, seconds = bed.masters[0].host, Distance(), []
    bed.up("far", stack(CHANGED, 0), "-d")
    tool("ip", "route", "replace", "local", host, "dev", "lo", "src", CLIENT, "table", "local")
    # Without this setting, the kernel routes no loopback address through another device.
    pathlib.Path("/proc/sys/net/ipv4/conf/all/route_localnet").write_text("1")
    distance.attach(CLIENT, [host])
    distance.attach(host, [CLIENT])
    try:
        for release in range(1, rounds + 1):
            settle(bed, "far")
            distance.set(ROUND_TRIP_MS)
            begun, before = time.monotonic(), distance.passed
            bed.up("far", stack(CHANGED, release), "-d")
            seconds.append(time.monotonic() - begun)
            distance.set(0)
            assert distance.passed > before, "the client's packets were not delayed"
    finally:
        distance.close()
    return seconds


def longest_turn_ms(bed: Testbed, meter: TurnMeter, name: str, count: int, size: int) -> float:
    meter.clear()
    for release in 1, 2:
        bed.up(name, stack(count, release, size), "-d", timeout=600)
        settle(bed, name)
    longest = meter.read().longest_ms
    bed.down(name, timeout=600)
    return longest


def measure(where: pathlib.Path, program: str, rounds: int) -> tuple[dict[str, float], list[float]]:
    bed = Testbed(where, program=program, images=True)
    meter = TurnMeter(bed.masters[0])
    with bed:
        turns = {name: longest_turn_ms(bed, meter, f"big{n}", *LARGEST[name]) for n, name in enumerate(LARGEST)}
        return turns, distant_seconds(bed, rounds)


def run(options: argparse.Namespace, printer: Any) -> int:
    if os.geteuid() != 0 or not options.against:
        raise CannotMeasure("deployment needs root, and a program to compare with: --against COMMIT")
    where = isolate("bench_deployment")
    turns, seconds = measure(where / "ours", os.environ["CONCLAVE_BIN"], options.rounds or 5)
    their_turns, their_seconds = measure(where / "theirs", options.against, options.rounds or 5)
    shutil.rmtree(where, ignore_errors=True)
    ratio, name = statistics.median(seconds) / statistics.median(their_seconds), f"up -d of {CHANGED} distant services"
    printer.figure(name, "s", seconds, ratio=ratio, peer="conclave", timers="default")
    printer.figure(name, "s", their_seconds, peer=options.against, timers="default")
    for shape, ms in turns.items():
        name, theirs = f"longest turn, {shape}", their_turns[shape]
        printer.figure(name, "ms", [ms], ratio=ms / theirs, peer="conclave", timers="default")
        printer.figure(name, "ms", [theirs], peer=options.against, timers="default")
    if ratio * SPEEDUP_MIN <= 1 and max(turns.values()) < TURN_MAX_MS:
        return 0
    talk(f"The deployment must be {SPEEDUP_MIN} times as fast, and no turn may take {TURN_MAX_MS} ms.")
    return 1
