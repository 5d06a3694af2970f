# SPDX-License-Identifier: Apache-2.0
"""The commands of the CLI, and which of them change a cluster."""

import functools
import re
from collections.abc import Iterable

from run_cli import TOP, run_cli

SLURM = re.findall(r'\{"(s\w+)", \w+_main', (TOP / "src/cli/slurm_commands/commands.c").read_text())

EXEMPT = {
    "It sends no change to the masters.": """
        ps, logs, inspect, why, history, compose, compose ps, compose ls, compose logs, compose config, compose images,
        compose port, compose stats, compose top, compose version, compose wait, import marathon, stack ls, stack show,
        stack history, job ls, job history, batch ls, batch show, batch tasks, batch why, batch wait, batch logs,
        secret ls, secret show, image ls, image df, volume ls, volume show, volume history, reservation ls, status,
        doctor, bundle, upgrade check, events, task ls, task show, task logs, task stats, task history, agent ls,
        agent demand, maintenance ls, framework ls, role ls, role show, join-token ls, members ls, user ls, user show,
        audit, config get, hash, log ls, log tail, log grep, log stat, log export, log show, state show, state diff,
        snapshot ls, drill ls, drill show, backup ls, backup status, backup key, incidents, squeue, sacct, sinfo,
        site ls, site show, proxy status, operation ls, operation show, stats""",
    "It works on the files and processes of its own host.": """
        master, agent, clone reset, clone adopt, stop-tasks, upgrade convert, config check, log verify, login, logout,
        snapshot inspect, snapshot verify, snapshot restore, recover plan, recover apply,
        recover accept-loss, completion, manual, cert ca,
        cert master, cert agent, cert show, context ls, context use, context rm, dev, dev up, dev status, dev kill,
        dev stop, dev pause, dev resume, dev down, dev clean""",
    "It streams to an agent, and the masters only relay it.": """
        exec, cp, forward, compose exec, compose cp, task exec, task attach, volume load""",
    "It changes only a file on an agent. test_missing_disks.py repeats it.": "agent accept-mount",
    "It injects and judges its own fault. test_drill_rules.py resends its request.": """
        drill leader, drill machine, drill zone""",
    "It needs systemd hosts or a second run, and its request takes the same path as that of host remove.": """
        maintenance roll, upgrade apply, key rotate, cert rotate""",
    "It reads from the masters, and writes only on its own machine.": "key show, cert trust, cert bundle",
    "It asks one master for a snapshot, which changes no state.": "snapshot save",
    # first_user_make() and joins_print() in src/cli/setup/init.c
    "It connects only to its own host's master, and changes only a cluster with one master or no users.": "init",
}


def names_in(lists: Iterable[str]) -> set[str]:
    return {name.strip() for names in lists for name in names.split(",")}


@functools.cache
def commands() -> set[str]:
    return {*re.findall(r"^  ([a-z-]+(?: [a-z-]+)?)  +\S", run_cli("--help").stdout, re.M), *SLURM}


def changing_commands() -> set[str]:
    exempt = names_in(EXEMPT.values())
    assert len(commands()) > 100 and exempt <= commands()
    return commands() - exempt
