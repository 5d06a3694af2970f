# SPDX-License-Identifier: Apache-2.0
"""A cluster whose masters and agents start from the command lines that are usual with Mesos."""

import os
import pathlib

from cluster import Cluster
from run_cli import BINARY

NAMES = ("mesos-master", "mesos-agent", "mesos-slave")
PATIENT = ("env", "CONCLAVE_ELECTION_MS=3000", "CONCLAVE_SEGMENT_MB=4")  # as in cluster.py


def programs_link(directory: pathlib.Path) -> pathlib.Path:
    """Gives the program the names of Mesos, as the packages do."""
    directory.mkdir(parents=True)
    for name in NAMES:
        (directory / name).symlink_to(os.path.abspath(BINARY))
    return directory


class MesosCluster(Cluster):
    """Of Conclave's own flags, the masters have --masters, and all have --open or their certificates.

    With `resolvable` an agent's host name is its address, for frameworks that bind to that name, as Spark does."""

    def __init__(self, where: pathlib.Path, resolvable: bool = False, **settings):
        super().__init__(where, **settings)
        programs = programs_link(where / "bin")
        hosts = [master.host for master in self.masters]
        zk = f"zk://{','.join(f'{host}:2181' for host in hosts)}/mesos"
        for number, master in enumerate(self.masters, 1):
            master.arguments = [
                *PATIENT,
                str(programs / "mesos-master"),
                f"--zk={zk}",
                f"--quorum={len(hosts) // 2 + 1}",
                f"--work_dir={master.dir}/lib/mesos",
                f"--log_dir={master.dir}/log",
                f"--ip={master.host}",
                f"--hostname={master.host}",
                "--port=5050",
                "--cluster=production",
                f"--masters={','.join(hosts)}",
                *(self._tls("master", number) or ["--open"]),
            ]
        for number, agent in enumerate(self.agents, 1):
            agent.arguments = [
                str(programs / ("mesos-agent" if number % 2 else "mesos-slave")),
                f"--master={zk}",
                f"--work_dir={agent.dir}",
                f"--ip={agent.host}",
                f"--hostname={agent.host if resolvable else agent.name}",
                f"--resources={self._resources}",
                f"--attributes=rack:r{number};os:debian",
                "--containerizers=docker,mesos",
                "--isolation=cgroups/cpu,cgroups/mem,filesystem/linux,docker/runtime",
                "--image_providers=docker",
                "--executor_registration_timeout=5mins",
                *self._tls("agent", "agent"),
            ]
