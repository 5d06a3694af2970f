# SPDX-License-Identifier: Apache-2.0
"""The proxy and the certificates of sites, in the seeds that have a proxy."""

import ssl

from images import tool

from product.catalog import action
from product.model import Stack
from product.proxy import IMAGE, SERVICE, Visitor, traefik_archive
from product.turn import Turn


def set_up_proxy(turn: Turn) -> None:
    proxy, turn.is_old = turn.trial.proxy, False
    assert proxy
    proxy.install()
    (archive := turn.directory / "traefik.tar").write_bytes(traefik_archive())
    turn.run(f"image push {archive.name} {IMAGE.partition('/')[2]}")
    archive.unlink()
    acme = f"--acme-server {proxy.pebble.directory} --acme-ca {proxy.pebble.certificate}"
    turn.run(f"proxy up {turn.wait} --image {IMAGE} {acme}{turn.pick('', ' --every-host')}")
    proxy.settle(was_calm=True)


def set_up_site(turn: Turn, stack: Stack) -> None:
    if proxy := turn.trial.proxy:
        Visitor(proxy, stack).start()
        turn.expect("a new site gets its certificate", lambda: proxy.is_trusted(stack))


@action("proxy up", scope="cluster", needs=("proxy",), weight=10)
def proxy_up(turn: Turn) -> None:
    """docs/reference/PROXY.md: only the conversion and an update of the single proxy interrupt sites."""
    trial, proxy, turn.is_old = turn.trial, turn.trial.proxy, False
    assert proxy
    trusted = f"192.0.2.{turn.step.number % 256}/32"  # A new setting replaces the copies.
    update = f"--update --image {IMAGE}"
    flags = turn.pick("", update, "--every-host", "--every-host", *[f"{update} --trust {trusted}"] * 2)
    if flags and proxy.kind != "every-host":
        proxy.kind = ""
    proxy.is_updating |= trusted in flags
    line = f"proxy up {turn.wait} {flags}"
    if not turn.change(line).ok:
        turn.finish_with(line)
    if "--every-host" in flags:
        turn.expect("the proxy is on every host", lambda: trial.get("sites")["proxy"]["kind"] == "every-host")
    if trusted in flags:
        turn.expect("the proxy has the new setting", lambda: trusted in turn.attempt(f"inspect {SERVICE}").stdout)


@action("site set-cert, site rm-cert, site renew", needs=("proxy",), weight=2)
def supply_certificate(turn: Turn) -> None:
    """Replaces a site's certificate, and returns to an automatic one. Open connections must stay open."""
    proxy, site, turn.is_old = turn.trial.proxy, turn.app.site, False
    if not proxy or proxy.kind != "every-host" or not turn.stack.clean:
        return
    certificate, key = (turn.directory / f"{turn.label}.{suffix}" for suffix in ("pem", "key"))
    new_key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key
    subject = "-subj", f"/CN={site}", "-addext", f"subjectAltName=DNS:{site}"
    tool("openssl", "req", "-x509", *new_key, *subject, "-out", certificate)
    supplied = ssl.PEM_cert_to_DER_cert(certificate.read_text())
    is_set = turn.change(f"site set-cert {site} --cert {certificate.name} --key {key.name}").ok
    turn.expect("every host presents the certificate", lambda: proxy.certificates(turn.stack) == {supplied})
    if is_set and turn.rng.random() < 0.7:
        turn.changed = turn.run(f"site rm-cert {site}")
        turn.run(f"site renew {site}")
        turn.expect("the site gets an automatic certificate", lambda: proxy.is_trusted(turn.stack))
