# SPDX-License-Identifier: Apache-2.0
"""A cluster with TLS and principals. Once it is ready, each master's `host` and conclave() speak as its administrator, over HTTPS."""
import base64
import os
import ssl
import subprocess

from claims import equal
from cluster import TOP, Cluster, Endpoint, connect, request, wait_until
from run_cli import ANY, run_cli

AGENT_HTTP = 5051


def run_directory():
    """A new name that is short enough for the path of a socket. Process ids repeat in namespaces."""
    return TOP / "build" / "access-run" / os.urandom(3).hex()


def basic(name: str, secret: str) -> str:
    return "Basic " + base64.b64encode(f"{name}:{secret}".encode()).decode()


def request_text(host: Endpoint, path: str) -> bytes:
    return "\r\n".join([f"GET {path} HTTP/1.1", f"Host: {host}", *(f"{key}: {value}" for key, value in host.headers.items()), "\r\n"]).encode()


def stream_open(host: Endpoint, path: str = "/conclave/v1/events"):
    """The socket of a GET that was answered 200."""
    sock = connect(host, 60)
    sock.sendall(request_text(host, path))
    equal(sock.recv(12), b"HTTP/1.1 200", path)
    return sock


class SecuredCluster(Cluster):
    def __init__(self, where, *arguments, **settings):
        super().__init__(where, *arguments, tls=True, **settings)
        self.ca, self.admin = str(self.certificates.directory / "ca.pem"), ""
        self.context = self.tls_context()

    def hold_ca_key(self) -> None:
        """Lets the masters sign, so that they make join tokens. Call it before the start."""
        for master in self.masters:
            own = str(self.certificates.directory / f"{master.name}.pem")
            master.arguments += ["--tls-ca-key", str(self.certificates.directory / "ca.key"), "--tls-cert", own, "--tls-key", own]

    def agent(self, number: int, prefix: str = "a"):
        """Each agent has a certificate with its own name."""
        node = super().agent(number, prefix)
        node.arguments[node.arguments.index("--tls-ca"):] = self.certificates.agent(node.name)
        return node

    def tls_context(self, flags: list = None) -> ssl.SSLContext:
        """Trusts this cluster. With the --tls flags of a process, it shows that one's certificate."""
        context = ssl.create_default_context(cafile=self.ca)
        context.check_hostname = False
        if flags:
            context.load_cert_chain(flags[flags.index("--tls-cert") + 1], flags[flags.index("--tls-key") + 1])
        return context

    def at(self, node, secret: str = "", context: ssl.SSLContext = None) -> Endpoint:
        """The HTTPS port of a master or an agent, for the holder of this secret."""
        host = f"{node.host}:{AGENT_HTTP}" if node in self.agents else node.host
        return Endpoint(host, context or self.context, secret and f"Bearer {secret}")

    def ready(self, seconds: float = 30) -> None:
        super().ready(seconds)
        self.admin = self.admin or self.user("admin", "admin")
        for master in self.masters:
            master.host = self.at(master, self.admin)

    def cli(self, secret: str, *arguments, timeout: float = 60, stdin: str = "", status: int | None = ANY,
            **variables) -> subprocess.CompletedProcess:
        """Runs the binary as the holder of this secret, on a host that has no admin socket."""
        variables = {"CONCLAVE_MASTERS": self.http, "CONCLAVE_CA": self.ca, "CONCLAVE_TOKEN": secret, "CONCLAVE_RUN_DIR": "",
                     "XDG_CONFIG_HOME": str(self.where / "config"), **variables}
        return run_cli(*arguments, status=status, variables=variables, stdin=stdin, timeout=timeout)

    def conclave(self, *arguments, timeout: float = 60, status: int | None = ANY) -> subprocess.CompletedProcess:
        return self.cli(self.admin, *arguments, timeout=timeout, status=status)

    def must(self, *arguments, secret: str = None, **more) -> str:
        """The output of a command that has to succeed."""
        return self.cli(self.admin if secret is None else secret, *arguments, status=0, **more).stdout

    def user(self, name: str, *rights: str) -> str:
        """Adds a principal, and returns its secret when every living master knows it."""
        secret = self.must("user", "add", name, *rights).strip()
        wait_until(f"the masters know {name}", 30, lambda: all(name.encode() in request(self.at(master, secret), "GET", "/conclave/v1/whoami")[2]
                                                               for master in self.masters if master.alive()))
        return secret
