# SPDX-License-Identifier: Apache-2.0
"""Ways to hold a command at a known point: a slow image build, and a lost response."""

import pathlib
import shutil
import ssl
from collections.abc import Callable

from cluster import Endpoint, request
from lossy_proxy import PATIENCE, Proxy

from product.trial import Trial

BUILDER = """#!/bin/sh
if [ -n "$BUILD_GATE" ] && [ "$1" = build ]; then
    touch "$BUILD_GATE.reached"
    until [ -e "$BUILD_GATE.open" ]; do sleep 0.3; done
fi
exec flock {lock} {buildah} "$@"
"""


def install_slow_builder(where: pathlib.Path) -> None:
    """Wraps Buildah, so that a build with $BUILD_GATE waits until the gate is opened."""
    (where / "bin/buildah").write_text(BUILDER.format(buildah=shutil.which("buildah"), lock=where / "lock"))
    (where / "bin/buildah").chmod(0o755)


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
