# SPDX-License-Identifier: Apache-2.0
"""With the proxy's default settings, a steady upload of an hour arrives, and an idle connection is closed."""

import concurrent.futures
import contextlib
import time
from collections.abc import Iterator

from cluster_rig import HOSTS, Rig
from site_rig import connect

NAME = "uploads.test"
UPLOAD_S, CHUNK = 3600, bytes(16384)
IDLE_S, IDLE_MARGIN_S = 180, 10


def upload(host: str, seconds: int) -> str:
    """Sends a chunk per second, and returns the number of bytes that the application received, or an error."""

    def chunks() -> Iterator[bytes]:
        began = time.monotonic()
        for second in range(1, seconds + 1):
            time.sleep(max(0, began + second - time.monotonic()))
            yield CHUNK

    try:
        with contextlib.closing(connect(host, NAME)) as connection:
            connection.request("POST", "/upload", chunks(), {"Content-Length": str(seconds * len(CHUNK))})
            return connection.getresponse().read().decode()
    except OSError as error:
        return str(error)


def check_upload(bed: Rig, received: str, seconds: int) -> None:
    sent = seconds * len(CHUNK)
    bed.check(received == str(sent), f"an upload of {sent} bytes in {seconds} s: {received} arrived")


def idle_seconds(host: str) -> float:
    """Returns how long a connection stays open after its first request."""
    with contextlib.closing(connect(host, NAME)) as connection:
        connection.request("GET", "/")
        connection.getresponse().read()
        began = time.monotonic()
        connection.sock.settimeout(2 * IDLE_S)
        with contextlib.suppress(TimeoutError):
            connection.sock.recv(1)
        return time.monotonic() - began


def run(bed: Rig) -> None:
    bed.proxy_up()
    bed.deploy("uploads", web=bed.service([NAME], copies=1))
    bed.await_sites([NAME])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        received = pool.submit(upload, HOSTS[0], UPLOAD_S)
        idle_s = idle_seconds(HOSTS[0])
        bed.check(abs(idle_s - IDLE_S) <= IDLE_MARGIN_S, f"an idle connection stayed open for {idle_s:.0f} s")
    check_upload(bed, received.result(), UPLOAD_S)
