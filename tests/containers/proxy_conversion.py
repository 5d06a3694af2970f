#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Deploys a proxy with the release 0.5.0, upgrades the cluster, and converts the proxy under load.

Usage: ./dev containers proxy_conversion [--address] [--elsewhere] [--interrupt]

--address adds a floating IP address. With --elsewhere, the single proxy's host does not get the new proxy.
--interrupt kills the command twice."""

import argparse
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import floating_ip
import releases
from claims import need_root
from run_cli import BINARY
from site_rig import PROXY, Outages, Sites, site_stack, sites

RELEASE, FLOATING = "791b927b", "10.77.0.100"
NAMES = "one.test", "two.test", "three.test"
LABELS = {"a.rule": "Host(`one.test`)", "b.rule": "Host(`two.test`) || Host(`three.test`)"}
OUTAGE_MAX_S = 5


def serials(bed: Sites, host: str) -> list[str]:
    return [bed.pebble.visit(host, name, "/")[0] for name in NAMES]


def interrupt(bed: Sites, command: tuple[str, ...], version: int) -> None:
    """Kills the command as soon as it has begun the update to this version."""
    with bed.spawn(*command) as process:
        bed.until(f"version {version}", lambda: bed.view(PROXY, status=None)["services"][0]["version"] == version)
        process.kill()


def convert(bed: Sites, arguments: argparse.Namespace) -> None:
    has_address, elsewhere = arguments.address, arguments.elsewhere
    entrance = FLOATING if has_address else bed.hosts_of_proxy()[0]
    bed.pebble.names_point(dict.fromkeys(NAMES, entrance))
    bed.up("shop", site_stack(LABELS, copies=2))
    bed.proxy_up(*(["--address", FLOATING] if has_address else []))
    before, issued, [copy] = serials(bed, entrance), bed.pebble.issued(), bed.copies(PROXY)

    bed.switch_program(BINARY)
    bed.raise_level(6)
    assert f"{PROXY}: unchanged" in bed.text("proxy", "up")
    bed.up("late", site_stack({"late.rule": "Host(`one.test`) && PathPrefix(`/late`)"}))
    bed.until("the new route", lambda: bed.pebble.get(entrance, "one.test", "/late")[1].startswith("late-web"))
    assert [one["task"] for one in bed.copies(PROXY)] == [copy["task"]]

    agents = [agent for agent in bed.agents if not (elsewhere and agent.name == copy["host"])]
    hosts = [str(agent.host) for agent in agents] + [FLOATING] * has_address
    command = "proxy", "up", "--every-host", "--hosts", ",".join(agent.name for agent in agents)
    with Outages(bed.pebble, hosts, "one.test") as outages:
        if arguments.interrupt:
            for updates in 1, 2:
                interrupt(bed, command, copy["version"] + updates)
                assert "only partly converted" in bed.text("proxy", "status", status=None)
            bed.until("the warning", lambda: "PROXY_PARTLY_CONVERTED" in str(bed.get("status")), pause=1)
        print(bed.text(*command))
    assert bed.view(PROXY)["services"][0]["version"] == copy["version"] + 3
    print(f"the single proxy was on {bed.machine(copy['host']).host}; longest gaps in seconds: {outages.longest_s}")
    assert max(outages.longest_s.values()) < OUTAGE_MAX_S
    assert all(serials(bed, host) == before for host in hosts)
    bed.until("the checks", lambda: all("status" in site for site in bed.get("sites")["sites"]))
    assert bed.pebble.issued() == issued
    assert "proxy_certificates" in bed.text("volume", "ls")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address", action="store_true")
    parser.add_argument("--elsewhere", action="store_true")
    parser.add_argument("--interrupt", action="store_true")
    arguments = parser.parse_args()
    need_root("proxy_conversion", "hosts of its own")
    with sites("proxy_conversion", agents=3, with_proxy=False, program=releases.program(RELEASE)) as bed:
        floating_ip.host_programs_install()
        convert(bed, arguments)


if __name__ == "__main__":
    main()
