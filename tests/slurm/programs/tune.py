# SPDX-License-Identifier: Apache-2.0
"""Fills both machines of a Ray cluster with actors, and prints where each one runs."""

import socket

import ray


@ray.remote(num_cpus=1)
class Worker:
    def host(self) -> str:
        return socket.gethostname()


ray.init()
workers = [Worker.remote() for _ in range(4)]
for host in ray.get([worker.host.remote() for worker in workers]):
    print("result", host, flush=True)
