#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""usage: conclave batch run --gang N gang_mpiexec.py PROCESSES PROGRAM [ARG...]

Runs a program of MPICH with PROCESSES ranks on each member of a gang, without ssh. Member 0 runs mpiexec, whose manual
launcher only prints how to start each host's proxy. Each member fetches those arguments, and starts its own."""

import itertools
import os
import socket
import subprocess
import sys
import time

PATIENCE_S = 300  # for all members to start
PROXY = "hydra_pmi_proxy"


def lead(members: int, processes: int, program: list[str]) -> int:
    """The names of the hosts are made up, because mpiexec would give two members on one machine a single proxy."""
    address = os.environ["MASTER_ADDR"]
    hosts = ",".join(f"127.0.1.{rank}:{processes}" for rank in range(members))
    options = ["-launcher", "manual", "-localhost", address, "-hosts", hosts, "-disable-hostname-propagation"]
    # Without -genvnone all ranks would get the variables of this member, and so its GPUs and its directory.
    command = ["mpiexec.hydra", *options, "-genvnone", "-n", str(members * processes), *program]
    mpiexec = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert mpiexec.stdout
    launches = list(itertools.takewhile(lambda line: line.startswith(b"HYDRA_LAUNCH:"), mpiexec.stdout))
    if len(launches) != members:
        sys.exit(f"mpiexec.hydra asks for {len(launches)} proxies, and not for {members}")
    arguments = launches[0].split()[2:-1]  # they end with --proxy-id
    with socket.create_server((address, int(os.environ["MASTER_PORT"])), backlog=members) as server:
        server.settimeout(PATIENCE_S)
        for _ in range(members - 1):
            with server.accept()[0] as member:
                member.sendall(b" ".join(arguments))
    with subprocess.Popen([PROXY, *arguments, "0"]):
        for line in mpiexec.stdout:
            sys.stdout.buffer.write(line)
            sys.stdout.flush()
    return mpiexec.wait()


def follow(rank: int) -> int:
    leader, end = (os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"])), time.monotonic() + PATIENCE_S
    while time.monotonic() < end:
        try:
            with socket.create_connection(leader, PATIENCE_S) as link, link.makefile() as answer:
                arguments = answer.read(4096).split()
        except ConnectionRefusedError:
            time.sleep(0.1)
        else:
            return subprocess.call([PROXY, *arguments, str(rank)])
    sys.exit(f"member 0 has not listened at {leader} for {PATIENCE_S} s: see its output")


def main() -> int:
    if len(sys.argv) < 3 or not sys.argv[1].isdecimal() or "CONCLAVE_RANK" not in os.environ:
        sys.exit(__doc__)
    rank = int(os.environ["CONCLAVE_RANK"])
    return follow(rank) if rank else lead(int(os.environ["CONCLAVE_COUNT"]), int(sys.argv[1]), sys.argv[2:])


if __name__ == "__main__":
    sys.exit(main())
