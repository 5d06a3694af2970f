#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Restores the masters without the encryption key while the authority is down. No visitor may notice.

Usage: ./dev containers site_restore"""

import contextlib
import pathlib
import shutil
import ssl
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import need_root
from site_fixtures import certificate_make
from site_rig import Sites, connect, site_stack, sites

NAMES = "ordered.test", "supplied.test"


def served(host: str, name: str) -> bytes:
    with contextlib.closing(connect(host, name)) as connection:
        return bytes(connection.sock.getpeercert(binary_form=True))


def restore(bed: Sites) -> None:
    master = bed.masters[0]
    bed.cli("snapshot", "save", bed.where / "state")
    master.kill()
    master.reap()
    shutil.rmtree(master.dir)
    print(bed.text("snapshot", "restore", bed.where / "state", "--peers", f"1={master.host}", f"1={master.dir}"))
    master.start()


def check(bed: Sites) -> None:
    host = bed.hosts_of_proxy()[0]
    bed.pebble.names_point(dict.fromkeys(NAMES, host))
    chain, key = certificate_make(bed.where, "supplied.test")
    bed.cli("site", "set-cert", "supplied.test", "--cert", chain, "--key", key)
    bed.up("shop", site_stack({"a.rule": "Host(`ordered.test`) || Host(`supplied.test`)"}))
    serial, supplied = bed.pebble.visit(host, "ordered.test", "/")[0], ssl.PEM_cert_to_DER_cert(chain.read_text())

    def served_serial() -> str:
        assert served(host, "supplied.test") == supplied
        assert b"ordered.test" in served(host, "ordered.test")
        return bed.pebble.get(host, "ordered.test", "/")[0]

    def has_tried_to_order() -> bool:
        assert served_serial() == serial
        return "error" in bed.site("ordered.test")["certificate"]

    with bed.pebble.outage("reject"):
        restore(bed)
        bed.until("a failed order", has_tried_to_order, 120)
        assert "cannot decrypt" in bed.problem("supplied.test", "SITE_NO_CERTIFICATE")["text"]
        assert served_serial() == serial
    bed.until("a new certificate", lambda: served_serial() != serial, 120)
    bed.cli("site", "rm-cert", "supplied.test")
    bed.pebble.visit(host, "supplied.test", "/")


def main() -> None:
    need_root("site_restore", "hosts of its own")
    with sites("site_restore", agents=1) as bed:
        check(bed)


if __name__ == "__main__":
    main()
