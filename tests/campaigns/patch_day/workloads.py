# SPDX-License-Identifier: Apache-2.0
"""The campaign's batch and framework, and the server that observes their tasks from outside the cluster."""

import os
import pathlib
import select
import socket
import subprocess
import threading

from cluster import TOP
from cluster_rig import HOSTS, VISITOR

TASKS = 4


class Tether:
    """Each task connects, sends its name, and exits with 0 when it is released. Its connection ends with it."""

    def __init__(self) -> None:
        self.starts: list[str] = []
        self._sockets: list[socket.socket] = []
        self._listener = socket.create_server((VISITOR, 0))
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            connection, _ = self._listener.accept()
            self.starts.append(connection.recv(200).decode().strip())
            self._sockets.append(connection)

    def command(self, variable: str) -> str:
        """A task's command, which sends the value of this environment variable as its name."""
        path = f"/dev/tcp/{VISITOR}/{self._listener.getsockname()[1]}"
        return f"bash -c 'exec 3<>{path} && echo ${variable} >&3 && read -r <&3'"

    def connected(self) -> list[socket.socket]:
        sockets = list(self._sockets)
        closed = select.select(sockets, [], [], 0)[0]
        return [one for one in sockets if one not in closed]

    def release(self) -> None:
        for one in self.connected():
            one.sendall(b"\n")


class Framework:
    """The scheduler of tests/clients/mesos-go, outside the cluster. It replaces each task that was killed or lost."""

    def __init__(self, where: pathlib.Path, credential: str):
        self.tether, self._events = Tether(), where / "framework.events"
        variables = {
            "MASTERS": ",".join(f"{host}:5050" for host in HOSTS),
            "TASKS": str(TASKS),
            "NAME": "mesos-go",
            "COMMAND": self.tether.command("MESOS_TASK_ID"),
            "CREDENTIAL": credential,
        }
        words = "sh", "-c", 'exec "$0" 3>"$1"', TOP / "build/clients/bin/scheduler", self._events
        with (where / "framework.log").open("wb") as log:
            self.process = subprocess.Popen(words, env=os.environ | variables, stdout=log, stderr=log)

    def _told(self, event: str) -> list[list[str]]:
        lines = self._events.read_text().split("\n")[:-1]
        return [words[1:] for words in map(str.split, lines) if words[0] == event]

    def ids(self) -> set[str]:
        """The framework IDs of all subscriptions so far."""
        return {words[0] for words in self._told("subscribed")}

    def states(self) -> dict[str, str]:
        """The state that the scheduler was last told, by task."""
        return {task: state for state, _, task in self._told("update")}

    def is_complete(self) -> bool:
        return list(self.states().values()).count("TASK_RUNNING") == len(self.tether.connected()) == TASKS
