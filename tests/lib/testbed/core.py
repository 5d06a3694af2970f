# SPDX-License-Identifier: Apache-2.0
"""A cluster as its users see it: through the CLI and the HTTP API."""

import email.message
import functools
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, Self, TypeVar

from cluster import Cluster, Endpoint, Node, request, wait_until
from run_cli import ANY, BINARY, run_cli

from testbed.backend import PATIENCE, Backend, Layout, Machine
from testbed.busybox import SERVE, busybox_image
from testbed.loopback import Loopback

RESOURCES = "cpus:8;mem:8192;disk:8192;ports:[31000-31999]"
ADMIN = "admin"
NO_LEADER = 3  # The CLI's exit status during an election.
Result = subprocess.CompletedProcess[str]
T = TypeVar("T")


class Response(NamedTuple):
    status: int
    headers: email.message.Message
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


def until(what: str, check: Callable[[], T | None], seconds: float = PATIENCE, pause: float = 0.1) -> T:
    """Returns the first true result of check(). Connection errors count as false. `what` describes a timeout."""
    return wait_until(what, seconds, check, pause)


class Testbed:
    """A context manager that runs a cluster in the new directory `where`, on the backend that `hosts` creates."""

    __test__ = False  # Otherwise pytest would collect the class because of its name.
    default_user = ADMIN
    command_timeout: float = 3 * PATIENCE
    until = staticmethod(until)

    def __init__(
        self,
        where: pathlib.Path,
        masters: int = 1,
        agents: int = 1,
        *,
        master_flags: Sequence[str] = (),
        agent_flags: Sequence[str] = (),
        resources: str = RESOURCES,
        program: str | pathlib.Path = BINARY,
        tls: bool = False,
        users: bool = True,
        images: bool = False,
        hosts: Callable[[Layout], Backend] = Loopback,
    ):
        self.where, self.program = where, str(program)
        self.tokens: dict[str, str] = {}
        if images and tls and users and "--host-paths" not in agent_flags:
            # In a cluster with users, tasks may read an image on the host only from these paths.
            agent_flags = (*agent_flags, "--host-paths", str(where / "layout"))
        self.hosts = hosts(
            Layout(where, masters, agents, tuple(master_flags), tuple(agent_flags), resources, self.program, tls, users)
        )
        where.mkdir(parents=True, exist_ok=True)
        self.image = busybox_image(where) if images else ""

    def start(self) -> None:
        self.hosts.start()

    def stop(self) -> None:
        self.hosts.stop()

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException as error:
            self.__exit__(type(error))
            raise
        return self

    def __exit__(self, failure: type[BaseException] | None = None, *_: object) -> None:
        try:
            # A pytest fixture never sees its test's exception, but pytest shows this output only after a failure.
            if failure or "PYTEST_CURRENT_TEST" in os.environ:
                print(self.hosts.logs())
        finally:
            self.stop()

    @property
    def machines(self) -> Sequence[Machine]:
        return self.hosts.machines

    def machine(self, name: str) -> Machine:
        return next(machine for machine in self.machines if machine.name == name)

    @property
    def cluster(self) -> Cluster:
        """The master and agent processes, for tests that signal them or read their files."""
        assert isinstance(self.hosts, Loopback), "this backend's masters are not child processes; use `hosts` instead"
        return self.hosts.cluster

    @functools.cached_property
    def masters(self) -> list[Node]:
        return self.cluster.masters

    @functools.cached_property
    def agents(self) -> list[Node]:
        return self.cluster.agents

    def leading(self) -> Node:
        """Waits until all running masters agree on a leader, and returns its process."""
        return until("a leader", self.cluster.leader, pause=0.02)

    def switch_program(self, program: str | pathlib.Path) -> None:
        """Kills and restarts every master and agent with this binary, which also becomes the CLI."""
        for node in self.masters + self.agents:
            node.kill()
            node.reap()
            node.arguments[node.arguments.index("master" if node in self.masters else "agent") - 1] = str(program)
            node.start()
        self.program = str(program)
        self.cluster.ready(PATIENCE)

    def raise_level(self, level: int) -> None:
        """Sets the feature level as soon as the leader knows that all members support it."""
        words = "config", "set", "level", level
        until(f"feature level {level}", lambda: self.cli(*words, user=ADMIN, status=ANY).returncode == 0)

    def environment(self, user: str = "") -> dict[str, str]:
        """The CLI's environment variables for "admin", or for a user that user() has added."""
        user = user or self.default_user
        return self.hosts.environment() | ({} if user == ADMIN else {"CONCLAVE_TOKEN": self.tokens[user]})

    def user(self, name: str, *permissions: str) -> str:
        """Adds a user, and returns the API token once every reachable master accepts it. This requires TLS."""
        self.tokens[name] = self.cli("user", "add", name, *permissions, user=ADMIN).stdout.strip()

        def is_behind(master: Endpoint) -> bool:
            try:
                return name.encode() not in request(master, "GET", "/conclave/v1/whoami")[2]
            except OSError:
                return False

        until(f"the masters know {name}", lambda: not any(map(is_behind, self.endpoints(name))))
        return self.tokens[name]

    def cli(
        self,
        *words: object,
        status: int | None = 0,
        user: str = "",
        program: str | pathlib.Path = "",
        cwd: pathlib.Path | None = None,
        stdin: str | None = None,
        timeout: float = 0,
        **variables: str,
    ) -> Result:
        """Runs `conclave WORDS` with extra environment variables. It must exit with `status`, unless that is ANY."""
        program, variables = str(program or self.program), self.environment(user) | variables
        timeout = timeout or self.command_timeout
        return run_cli(
            *words, status=status, program=program, variables=variables, cwd=cwd, stdin=stdin, timeout=timeout
        )

    def must(self, *words: object, **options: Any) -> str:
        """Runs a command that must succeed, and returns its stdout."""
        return self.cli(*words, **options).stdout

    def text(self, *words: object, **options: Any) -> str:
        """Like cli(), but returns stdout followed by stderr."""
        done = self.cli(*words, **options)
        return done.stdout + done.stderr

    def json(self, *words: object, status: int | None = 0, **options: Any) -> Any:
        """Runs a read-only command with `-o json`, and parses its output. The command is retried during elections."""

        def attempt() -> Result | None:
            done = self.cli(*words, "-o", "json", status=ANY, **options)
            return None if done.returncode == NO_LEADER else done

        done = until("a leader", attempt)
        assert status in (ANY, done.returncode), f"{words} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
        return json.loads(done.stdout)

    def spawn(
        self,
        *words: object,
        user: str = "",
        program: str | pathlib.Path = "",
        cwd: pathlib.Path | None = None,
        **variables: str,
    ) -> subprocess.Popen[str]:
        """Starts a command with pipes for stdout and stderr. The caller must wait for it or kill it."""
        return subprocess.Popen(
            [program or self.program, *map(str, words)],
            env={**os.environ, **self.environment(user), **variables},
            cwd=cwd,
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    def endpoints(self, user: str = "") -> list[Endpoint]:
        """The API address of each master, with the user's credentials."""
        token = self.environment(user).get("CONCLAVE_TOKEN", "")
        return [Endpoint(one, one.context, token and f"Bearer {token}") for one in self.hosts.endpoints()]

    def leader(self, user: str = "") -> Endpoint:
        """Waits for a master that reports itself as the leader."""

        def is_leader(master: Endpoint) -> bool:
            try:
                location = request(Endpoint(master, master.context), "GET", "/redirect")[1].get("Location", "")
            except OSError:
                return False
            return location.rpartition("//")[2].partition(":")[0] == master.partition(":")[0]

        return until("a leader", lambda: next(filter(is_leader, self.endpoints(user)), None))

    def api(
        self, method: str, path: str, body: object = None, *, user: str = "", status: int | None = ANY, **headers: str
    ) -> Response:
        """Sends one request to the leader. A relative path is below /conclave/v1, and a body that is not bytes or a
        string is encoded as JSON. Underscores in header names become hyphens."""
        target = path if path.startswith("/") else f"/conclave/v1/{path}"
        content = body if body is None or isinstance(body, bytes | str) else json.dumps(body)
        fields = {"Content-Type": "application/json"} | {key.replace("_", "-"): one for key, one in headers.items()}
        response = Response(*request(self.leader(user), method, target, content, fields, timeout=PATIENCE))
        assert status in (ANY, response.status), f"{method} {target} returned {response.status}: {response.body!r}"
        return response

    def get(self, path: str, user: str = "") -> Any:
        """Reads a JSON resource from the leader. The request is retried during elections."""

        def attempt() -> Response | None:
            response = self.api("GET", path, user=user)
            return None if response.status in (307, 503) else response

        response = until(f"GET {path}", attempt)
        assert response.status == 200, f"GET {path} returned {response.status}: {response.body!r}"
        return response.json()

    def stack_file(self, name: str) -> pathlib.Path:
        """The path of a stack's Compose file. Its directory exists, and can hold build contexts and mounted files."""
        directory = self.where / "stacks" / name
        directory.mkdir(parents=True, exist_ok=True)
        return directory / "compose.yaml"

    def up(self, name: str, text: str | dict[str, Any], *flags: object, **options: Any) -> Result:
        """Deploys a Compose file. The word IMAGE stands for the BusyBox image, and SERVE for its web server command."""
        content = text if isinstance(text, str) else json.dumps(text, indent=1)
        values = {"IMAGE": self.image, "SERVE": SERVE}
        self.stack_file(name).write_text(re.sub(r"\b(IMAGE|SERVE)\b", lambda word: values[word[0]], content))
        return self.cli("up", "-p", name, "-f", self.stack_file(name), *flags, **options)

    def down(self, name: str, *flags: object, **options: Any) -> Result:
        return self.cli("down", "-p", name, "-f", self.stack_file(name), *flags, **options)

    def view(self, service: str, **options: Any) -> dict[str, Any]:
        """The service and all of its copies, as `ps` reports them."""
        return self.json("ps", service, **options)

    def copies(self, service: str, **options: Any) -> list[dict[str, Any]]:
        """The service's copies that are ready."""
        return [copy for copy in self.view(service, **options).get("copies", []) if copy.get("ready")]

    def shell(self, service: str, line: str, **options: Any) -> Result:
        """Waits for a ready copy of the service, and runs a shell command in it."""
        task = until(f"a ready copy of {service}", lambda: self.copies(service))[0]["task"]
        return self.cli("task", "exec", task, "--", "sh", "-c", line, **options)
