# SPDX-License-Identifier: Apache-2.0
"""The certificates of sites. A request has at most 256 KiB, and a chain 64 KiB."""

import tempfile
from pathlib import Path

from site_fixtures import certificate_make

from .scene import OWN, Scene, case

REQUEST_MAX = 262144


@case(1500, "route:/conclave/v1/sites command:certificate_set command:certificate_remove")
def certificate_with_many_names(s: Scene, size: int) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        chain, key = certificate_make(Path(scratch), *(f"n{number}.sites.test" for number in range(size)))
        body = {"chain": chain.read_text(), "key": key.read_text()}
    path = f"{OWN}/sites/n0.sites.test/certificate"
    s.ask("PUT", path, body)
    s.ask("GET", f"{OWN}/sites")
    s.ask("DELETE", path)


@case(REQUEST_MAX, "route:/conclave/v1/acme")
def authority_that_is_too_large(s: Scene, size: int) -> None:
    s.ask("PUT", f"{OWN}/acme", {"ca": "a" * (size - 20)}, (400, 413))
