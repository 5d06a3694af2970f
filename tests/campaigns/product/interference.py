# SPDX-License-Identifier: Apache-2.0
"""A proxy that loses a response, and holds the command at that point."""

import ssl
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


class OneLoss(Proxy):
    """Loses the response to the first accepted change, and calls `meanwhile` before the client notices."""

    def __init__(self, trial: Trial, meanwhile: Callable[[], None]):
        self.trial, self.meanwhile, self.has_lost = trial, meanwhile, False
        self.upstream = trial.bed.leader()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(trial.where / "proxy.pem")
        super().__init__(context)

    def leader(self) -> Endpoint:
        return Endpoint(self.upstream, self.upstream.context)

    def change(self, method: str, target: str, body: bytes, headers: dict) -> tuple | None:
        response = request(self.leader(), method, target, body, headers, PATIENCE)
        if self.has_lost or response[0] >= 300 or target.endswith("/deployments"):
            return response
        self.has_lost = True
        self.trial.note(f"# The response to {method} {target} is lost.")
        self.meanwhile()
        return None
