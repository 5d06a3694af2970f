# SPDX-License-Identifier: Apache-2.0
"""Pebble with the simulated date."""

import pathlib
import ssl
import subprocess
import urllib.request

from images import tool
from pebble import MANAGEMENT_PORT, Pebble
from testbed import until

from year.wall_clock import DAY_S, WallClock

VARIABLES = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0"}


class Authority(Pebble):
    """Pebble creates a new root at each start, so `roots` also has those from before the run was saved."""

    def __init__(self, where: pathlib.Path, address: str, lifetime_days: int, clock: WallClock):
        super().__init__(where, address, lifetime_days * DAY_S, has_dns=True, is_quiet=True)
        self.clock, self.kept = clock, where / "authority"
        self.roots = self.kept / "roots.pem"

    def __enter__(self) -> "Authority":
        """Restarts the server, because Pebble's own start has the real date and an API certificate for 30 days."""
        super().__enter__()
        first = self._processes.pop()
        first.kill()
        first.wait()
        if not self.kept.exists():
            self.kept.mkdir()
            tool("openssl", "x509", "-in", self.certificate, "-key", self.key, "-days", 3650, "-out", self.kept / "api")
            (self.kept / "api.key").touch(0o600)
            (self.kept / "api.key").write_bytes(self.key.read_bytes())
        self.certificate.write_bytes((self.kept / "api").read_bytes())
        self.key.write_bytes((self.kept / "api.key").read_bytes())
        with (self.where / "pebble.log").open("wb") as log:
            self._processes.append(subprocess.Popen(first.args, env=VARIABLES | self.clock.variables(), stdout=log))
        url, trust = f"https://{self.address}:{MANAGEMENT_PORT}/roots/0", ssl.create_default_context()
        trust.load_verify_locations(self.certificate)
        with self.roots.open("ab") as roots:
            roots.write(until("Pebble", lambda: urllib.request.urlopen(url, timeout=10, context=trust).read()))
        return self
