# SPDX-License-Identifier: Apache-2.0
"""A private Docker engine for tests, from the packages that tools/dev/docker.sh unpacks. Requires root.

The engine has its own network, mount and PID namespaces, socket, data directory and cgroup. Its network has no route
out, so images must be built or imported locally."""

import functools
import json
import os
import pathlib
import secrets
import signal
import subprocess

from cluster import TOP, wait_until
from enclosed import remove_group

TIMEOUT_S = 120
CLEARED = ("DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "BUILDX_BUILDER", "BUILDX_CONFIG")
CGROUPS = pathlib.Path("/sys/fs/cgroup")

# A new /run hides the host's containerd, which dockerd would otherwise use. The engine's directory may be below /run,
# so it is mounted again. containerd creates a directory in /opt, and dockerd writes to /var/lib/docker regardless of
# its data-root.
START = """
ip link set lo up
mount -t tmpfs tmpfs /run
[ ! -d /opt ] || mount -t tmpfs tmpfs /opt
mount -t tmpfs tmpfs /var/lib
mkdir -p "$1"
mount --no-canonicalize --rbind . "$1"
exec docker-init -- dockerd --config-file "$1/daemon.json"
"""


@functools.cache
def packages() -> pathlib.Path:
    """The unpacked packages. The first call on a machine downloads them, so call it before leaving the network."""
    command, variables = ["bash", TOP / "tools/dev/docker.sh"], {**os.environ, "CONCLAVE_TOP": str(TOP)}
    return pathlib.Path(subprocess.check_output(command, env=variables, text=True).strip())


class DockerEngine:
    """A context manager. `where` is a new directory with a short path; containers can bind-mount files below it.

    A program uses this engine and its client if its environment includes `variables`."""

    def __init__(self, where: pathlib.Path, containerd_store: bool):
        self.where, self.containerd_store = where, containerd_store
        self.cgroup = f"conclave-docker-{secrets.token_hex(4)}"
        self.variables = {
            "PATH": f"{packages()}/usr/bin:{packages()}/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin",
            "DOCKER_HOST": f"unix://{where}/docker.sock",
            "DOCKER_CONFIG": str(where / "client"),
            **dict.fromkeys(CLEARED, ""),
        }

    def __enter__(self):
        self._configure()
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
        with open(self.where / "log", "wb") as log:
            command = [*namespaces, "sh", "-euc", START, "sh", self.where]
            self._process = subprocess.Popen(command, cwd=self.where, env=self.variables, stdout=log, stderr=log)
        try:
            wait_until("the Docker engine responds", TIMEOUT_S, self._responds, 0.1)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_) -> None:
        # unshare exits after its child, which exits after every other process of the PID namespace.
        if self._process.poll() is None:
            children = pathlib.Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children")
            for child in children.read_text().split():
                os.kill(int(child), signal.SIGKILL)
            self._process.wait(TIMEOUT_S)
        for group in CGROUPS / self.cgroup, *CGROUPS.glob(f"*/{self.cgroup}"):
            remove_group(group)

    @property
    def pid(self) -> int:
        """The process that created the namespaces. Its only child is the first process in the PID namespace."""
        return self._process.pid

    @property
    def network_namespace(self) -> str:
        """Published ports listen in this namespace."""
        return f"/proc/{self._process.pid}/ns/net"

    def docker(self, *words, status: int | None = 0, cwd=None, **variables) -> subprocess.CompletedProcess:
        """Runs the client, and checks its exit status unless `status` is None."""
        command, env = [packages() / "usr/bin/docker", *words], {**variables, **self.variables}
        done = subprocess.run(command, env=env, cwd=cwd, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        assert status in (None, done.returncode), f"docker {words} exited with {done.returncode}:\n{done.stderr}"
        return done

    def _configure(self) -> None:
        client = {"cliPluginsExtraDirs": [str(packages() / "usr/libexec/docker/cli-plugins")]}
        daemon = {
            "hosts": [self.variables["DOCKER_HOST"]],
            "data-root": str(self.where / "data"),
            "cgroup-parent": f"/{self.cgroup}",
            "features": {"containerd-snapshotter": self.containerd_store},
        }
        (self.where / "client").mkdir(parents=True)
        (self.where / "client/config.json").write_text(json.dumps(client))
        (self.where / "daemon.json").write_text(json.dumps(daemon))

    def _responds(self) -> bool:
        assert self._process.poll() is None, (self.where / "log").read_text()
        return (self.where / "docker.sock").exists() and self.docker("version", status=None).returncode == 0
