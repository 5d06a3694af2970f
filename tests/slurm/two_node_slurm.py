# SPDX-License-Identifier: Apache-2.0
"""Debian's Slurm on the machines of a multi_node_site, beside Conclave. It has no accounting and no cgroups."""

import contextlib
import os
import pathlib
from collections.abc import Iterator

import unpacked
from batch_peers import output
from cluster import wait_until
from multi_node_site import Site, with_host_name
from peer import Members
from testbed import Testbed
from testbed.namespaces import OUTSIDE


def settings(bed: Testbed, home: pathlib.Path) -> str:
    nodes = "\n".join(f"NodeName={one.name} NodeAddr={one.host} CPUs=4 RealMemory=16384" for one in bed.machines)
    return f"""ClusterName=peer
SlurmctldHost={os.uname().nodename.split(".")[0]}({OUTSIDE})
AuthInfo=socket={home}/socket
StateSaveLocation={home}
SlurmctldPidFile={home}/controller.pid
SlurmdPidFile={home}/%n.pid
SlurmdSpoolDir={home}/%n
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SchedulerParameters=batch_sched_delay=0,sched_interval=1
SlurmctldDebug=error
SlurmdDebug=error
{nodes}
PartitionName=all Nodes=ALL Default=YES
"""


@contextlib.contextmanager
def two_node_slurm(bed: Testbed, where: pathlib.Path) -> Iterator[Site]:
    """The caller must have its own namespaces (enclosed.py)."""
    members = Members(str(where), "s")
    home = pathlib.Path(members.dir)
    env = {"PATH": "/usr/sbin:/usr/bin", "SLURM_CONF": f"{home}/slurm.conf"}
    with unpacked.mounted("munge", "slurm-client", "slurmctld", "slurmd"), contextlib.closing(members):
        (home / "slurm.conf").write_text(settings(bed, home))
        output("mungekey", "--create", f"--keyfile={home}/key-file", env=env)
        files = [f"--{name}={home}/{name}" for name in ("socket", "key-file", "pid-file", "seed-file")]
        members.spawn("munged", ["munged", "--foreground", "--force", "--num-threads=10", *files], env)
        wait_until("munged", 60, (home / "socket").exists)
        members.spawn("controller", ["slurmctld", "-D"], env)
        for name in (machine.name for machine in bed.machines):
            enter = ["nsenter", f"--net=/run/netns/{name}", *with_host_name(name)]
            members.spawn(name, [*enter, "slurmd", "-D", "-N", name], env)
        states = ("sinfo", "-hN", "--format=%T")
        wait_until("Slurm's nodes", 60, lambda: output(*states, env=env).split() == ["idle", "idle"], 0.2)
        yield Site(where, env)
