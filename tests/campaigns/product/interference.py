# SPDX-License-Identifier: Apache-2.0
"""Proxies that interfere with one request of a command."""

import ssl
import subprocess
from collections.abc import Callable

from cluster import Endpoint, request
from lossy_proxy import PATIENCE, Proxy

from product.trial import Trial


def issue_proxy_certificate(trial: Trial) -> None:
    """The administrator issues a master certificate for the loopback address."""
    cluster = trial.get("status")["cluster_id"]
    script = f"""cd $(mktemp -d); cp /var/lib/conclave-tls/master/ca.* .
        conclave cert master --dir . --cluster-id {cluster} --node 1 --host 127.0.0.1 >/dev/null
        cat master-1.pem master-1.key"""
    (trial.where / "proxy.pem").write_text(trial.hosts.masters[0].run(script))


class LeaderProxy(Proxy):
    def __init__(self, trial: Trial):
        self.trial, self.upstream = trial, trial.bed.leader()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(trial.where / "proxy.pem")
        super().__init__(context)

    def leader(self) -> Endpoint:
        return Endpoint(self.upstream, self.upstream.context)


class OneKill(LeaderProxy):
    """Kills the client at one point: 2N is before its change N reaches the leader, and 2N+1 is after it."""

    def __init__(self, trial: Trial, point: int):
        self.points_left, self.has_killed = point, False
        self.client: subprocess.Popen[bytes] | None = None
        super().__init__(trial)

    def _pass_point(self, place: str) -> None:
        assert self.client
        if self.points_left == 0:
            self.has_killed = True
            self.client.kill()
            self.trial.note(f"# The client is killed {place}.")
        self.points_left -= 1

    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        self._pass_point(f"before {method} {target}")
        if self.has_killed:
            return None
        response = request(self.leader(), method, target, body, headers, PATIENCE)
        self._pass_point(f"after {method} {target}")
        return response


class OneLoss(LeaderProxy):
    """Loses the response to the first accepted change, and calls `meanwhile` before the client notices."""

    def __init__(self, trial: Trial, meanwhile: Callable[[], None]):
        self.meanwhile, self.has_lost = meanwhile, False
        super().__init__(trial)

    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        response = request(self.leader(), method, target, body, headers, PATIENCE)
        if self.has_lost or response[0] >= 300 or target.endswith("/deployments"):
            return response
        self.has_lost = True
        self.trial.note(f"# The response to {method} {target} is lost.")
        self.meanwhile()
        return None
