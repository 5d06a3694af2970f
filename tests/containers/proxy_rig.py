# SPDX-License-Identifier: Apache-2.0
"""A master with users, and the real Traefik that asks it. There is no agent: all virtual addresses belong to the test's
own network namespace, where one server answers with the address at which it was reached."""

import contextlib
import http.server
import json
import pathlib
import subprocess
import threading

from cluster import request, wait_until
from images import tool
from rig import PATIENCE
from secured import SecuredCluster, basic
from traefik_program import program

SERVICES = "/conclave/v1/services"
WEB, API = "127.0.0.1:8081", "127.0.0.1:8088"
ROUTER, SERVICE, MIDDLEWARE = (f"traefik.http.{kind}." for kind in ("routers", "services", "middlewares"))
USERS = "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="  # Her password is "secret".
ANN = {"Authorization": basic("ann", "secret")}
FILE = "http: {middlewares: {stamp: {headers: {customResponseHeaders: {X-Stamp: file}}}}}"


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        said = self.connection.getsockname()[0].encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(said)))
        self.end_headers()
        self.wfile.write(said)

    def log_message(self, *_: object) -> None:
        pass


@contextlib.contextmanager
def backends():
    """Call it in a network namespace of the test's own."""
    tool("ip", "route", "add", "local", "10.208.0.0/16", "dev", "lo")
    with http.server.ThreadingHTTPServer(("", 8000), Backend) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield
        server.shutdown()


def body_of(name: str, role: str, labels: dict[str, str]) -> dict:
    """The service STACK-SERVICE, without copies."""
    stack, service = name.rsplit("-", 1)
    keys = {"x-role": role, "x-stack": stack, "x-stack-service": service, "networks": [f"{stack}_default"]}
    return {"image": "web", "expose": ["8000"], "labels": labels, "deploy": {"replicas": 0}, **keys}


class Proxied:
    """The users red and blue may run in the roles of their names."""

    def __init__(self, where: pathlib.Path, master_program: str = ""):
        self.where, self.cluster = where, SecuredCluster(where, masters=1, agents=0)
        self.master = self.cluster.masters[0]
        self.address, self.today = str(self.master.host), self.master.arguments[0]
        self.master.arguments[0] = master_program or self.today
        self.secrets: dict[str, str] = {}
        self.traefik: subprocess.Popen | None = None
        self.marks = 0

    def __enter__(self) -> "Proxied":
        cluster = self.cluster
        node = "--cluster-id", cluster.cluster_id, "--node", "1", "--host", self.address
        cluster.certificates.make("master", *node, "--replace")
        cluster.start()
        cluster.ready(PATIENCE)
        self.secrets = {role: cluster.user(role, f"run {role} as root") for role in ("red", "blue")}
        self.secrets |= {"admin": cluster.admin, "traefik": cluster.user("traefik", "view")}
        (self.where / "file.yaml").write_text(FILE)
        self.traefik_start()
        return self

    def __exit__(self, *_: object) -> None:
        self.traefik_stop()
        print(self.cluster.tails(), self.log()[-3000:])
        self.cluster.stop()

    def traefik_start(self) -> None:
        self.traefik_stop()
        flags = f"""global.checkNewVersion=false global.sendAnonymousUsage=false log.noColor=true api.insecure=true
            entryPoints.web.address={WEB} entryPoints.web.asDefault=true entryPoints.traefik.address={API}
            entryPoints.secure.address=127.0.0.1:8443 entryPoints.secure.http.tls=true
            entryPoints.db.address=127.0.0.1:5432 entryPoints.dns.address=127.0.0.1:5353/udp
            providers.providersThrottleDuration=10ms providers.file.filename={self.where / "file.yaml"}
            providers.http.endpoint=https://{self.address}:5050/conclave/v1/traefik providers.http.pollInterval=100ms
            providers.http.pollTimeout=60s providers.http.tls.ca={self.cluster.ca}""".split()
        flags.append(f"providers.http.headers.Authorization={basic('traefik', self.secrets['traefik'])}")
        with (self.where / "traefik.log").open("wb") as log:
            self.traefik = subprocess.Popen([program(), *(f"--{flag}" for flag in flags)], stdout=log, stderr=log)

    def traefik_stop(self) -> None:
        if self.traefik:
            self.traefik.kill()
            self.traefik.wait()

    def log(self) -> str:
        return (self.where / "traefik.log").read_text(errors="replace")

    def upgrade(self) -> None:
        self.master.kill()
        self.master.reap()
        self.master.arguments[0] = self.today
        self.master.start()
        wait_until("the new master", PATIENCE, lambda: self.ask("admin", "GET", "/conclave/v1/traefik")[0] == 200)

    def ask(self, user: str, method: str, path: str, body: object = None) -> tuple[int, str]:
        host = self.cluster.at(self.master, self.secrets[user])
        status, _, answer = request(host, method, path, None if body is None else json.dumps(body), timeout=PATIENCE)
        return status, answer.decode()

    def put(self, user: str, name: str, labels: dict[str, str], role: str = "", query: str = "") -> tuple[int, str]:
        return self.ask(user, "PUT", f"{SERVICES}/{name}{query}", body_of(name, role or user, labels))

    def must_put(self, user: str, name: str, labels: dict[str, str], role: str = "") -> str:
        """Returns the notes."""
        status, answer = self.put(user, name, labels, role)
        assert status == 200, answer
        return "\n".join(json.loads(answer).get("notes", []))

    def rows(self) -> dict[str, dict]:
        listing = json.loads(self.ask("admin", "GET", f"{SERVICES}?limit=1000")[1])
        return {row["name"]: row for row in listing["services"]}

    def get(self, host: str, path: str = "/", headers: dict[str, str] | None = None) -> tuple[int, str]:
        status, _, body = request(WEB, "GET", path, headers={"Host": host, **(headers or {})}, timeout=PATIENCE)
        return status, body.decode(errors="replace")

    def loaded(self, role: str = "red") -> dict:
        """Waits until Traefik has taken all changes so far, and returns what it has made of them."""
        self.marks += 1
        mark = f"mark{self.marks}.example"
        labels = {ROUTER + "mark.rule": f"Host(`{mark}`)", ROUTER + "mark.priority": str(2**62)}
        self.must_put("admin", "mark-web", labels, role)

        def with_mark() -> dict | None:
            assert self.traefik and self.traefik.poll() is None, "Traefik has ended"
            refusals = [line for line in self.log().splitlines() if "cannot decode" in line or "Error in Go" in line]
            assert not refusals, refusals[0]
            said = request(API, "GET", "/api/rawdata", timeout=PATIENCE)[2]
            return json.loads(said) if f"`{mark}`".encode() in said and self.get(mark)[0] == 200 else None

        return wait_until("Traefik has loaded the configuration", PATIENCE, with_mark, 0.05)
