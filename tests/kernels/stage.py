# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL with default settings on a volume of three hosts with kernels of their own."""
import contextlib
import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import postgres
from cluster import wait_until
from uml.kit import DEFAULT_KERNEL
from uml.site import Machine, Site

PATIENCE_S = 150
VOLUME = "rows"
PACKAGES = ("postgresql",)
DATA = "/srv/rows"

# It is a plain command, because a guest takes a minute to unpack an image. It notes what postgres.Witness reads. Like
# the usual image, it makes a database wherever it finds none.
SERVER_FILE = "/run/server.sh"
SERVER = f"""set -eu
note() {{ echo "$1 $(cat /run/witness/host) $(date +%s.%N)" >>/run/witness/log; }}
exec 9</run/witness/lock
flock --nonblock 9 || note second-writer
note start
PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):/usr/bin
export PGDATA={DATA} LANG=C.UTF-8
chmod 700 $PGDATA
if [ ! -s $PGDATA/PG_VERSION ]; then
    note initdb
    initdb --no-sync --auth=trust --username=postgres
    echo "host all all all trust" >>$PGDATA/pg_hba.conf
    sync -f $PGDATA
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories=
"""
COMPOSE = """
services:
  db:
    command: [sh, {server}]
    user: nobody
    network_mode: host
    restart: always
    stop_signal: SIGINT
    {service_key}
    volumes: ["rows:{data}"]
    deploy: {{resources: {{reservations: {{memory: 256M}}}}}}
volumes:
  rows: {keys}
"""


def say(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}", flush=True)


def until(what: str, condition: Callable[[], Any], seconds: float = PATIENCE_S, pause: float = 0.5) -> Any:
    return wait_until(what, seconds, condition, pause)


def volume(site: Site, name: str) -> dict[str, Any]:
    """The row of `volume ls` that is in use. Between two leaders it raises ValueError, which until() passes over."""
    listed = json.loads(site.conclave("volume", "ls", "-o", "json").stdout).get("volumes", [])
    return next((one for one in listed if one["name"] == name and one["state"] != "moved"), {})


def drbd(machine: Machine) -> str:
    return machine.run("[ ! -e /proc/drbd ] || cat /proc/drbd", 30)


def sides(site: Site, name: str, seconds: float = PATIENCE_S) -> tuple[Machine, Machine]:
    """Waits until the masters call the secondary current, and both kernels agree. Returns primary and secondary."""
    def found() -> tuple[Machine, Machine] | None:
        row = volume(site, name)
        if row.get("replication", {}).get("state") != "current":
            return None
        pair = site.machine(row["machine"]), site.machine(row["replication"]["secondary"])
        roles = {pair[0]: "Primary/Secondary", pair[1]: "Secondary/Primary"}
        whole = all(f"cs:Connected ro:{role} ds:UpToDate/UpToDate" in drbd(one) for one, role in roles.items())
        return pair if whole else None
    pair: tuple[Machine, Machine] = until(f"the secondary of {name} is current", found, seconds, pause=1)
    return pair


class Stage:
    """The masters have their default timers."""

    def __init__(self, where: Path, linux: str = DEFAULT_KERNEL, masters: int = 3, machines: int = 3) -> None:
        self.site = Site(where, masters, machines, master_flags=("--segment-mb", "4"), packages=PACKAGES,
                         patient=False, linux=linux)
        self.witness = postgres.Witness(where / "witness")
        (self.witness.where / "log").chmod(0o666)
        (where / "server.sh").write_text(SERVER)
        for machine in self.site.machines:
            own = self.witness.directory(machine.name)
            machine.at_boot.append(f"""mkdir /run/witness {DATA}; mount --bind {own} /run/witness
                                       install {where}/server.sh {SERVER_FILE}""")

    def up(self, keys: str, service_key: str = "") -> None:
        file = self.site.where / "compose.yaml"
        file.write_text(COMPOSE.format(server=SERVER_FILE, data=DATA, keys=keys, service_key=service_key))
        self.site.do("up", "--wait", f"{2 * PATIENCE_S}s", str(file), timeout=3 * PATIENCE_S)

    def amcheck(self) -> str:
        """Returns the damage that pg_amcheck finds."""
        primary, _ = sides(self.site, VOLUME)
        status, output = primary.attempt("""$(ls /usr/lib/postgresql/*/bin/pg_amcheck | tail -n 1) --host 127.0.0.1 \\
            --username postgres --install-missing --heapallindexed postgres""", 2 * PATIENCE_S)
        return f"status {status}: {output}" if status else ""

    def views(self) -> str:
        """What an operator would look at."""
        texts = []
        for words in ("volume", "ls", "-o", "json"), ("ps", "db"), ("why", "db"), ("events",), ("logs", "db"):
            with contextlib.suppress(Exception):
                done = self.site.conclave(*words)
                texts += [f"--- conclave {' '.join(words)}", *(done.stdout + done.stderr).splitlines()[-60:]]
        return "\n".join(texts)
