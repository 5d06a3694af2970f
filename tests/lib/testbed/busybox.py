# SPDX-License-Identifier: Apache-2.0
"""A BusyBox image with a small web site, built offline."""

import pathlib
import tarfile

from images import BUSYBOX, entry, link, tar, tool

# /cgi-bin/who responds with the task ID, the variable V and the client's address.
WHO = b"""#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n%s %s %s\\n' "$MESOS_TASK_ID" "$V" "$REMOTE_ADDR"
"""
SERVE = "[httpd, -f, -p, '0.0.0.0:8000', -h, /www]"


def busybox_image(where: pathlib.Path, *extra: tuple) -> str:
    """Writes an OCI layout to where/layout, with `extra` tar entries, and returns the image reference."""
    layout = where / "layout"
    folders = [entry(name, type=tarfile.DIRTYPE) for name in ("bin", "etc", "tmp", "www", "www/cgi-bin")]
    applets = [link(f"bin/{name}", "busybox") for name in tool(BUSYBOX, "--list").split() if name != "busybox"]
    files = [entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), entry("www/cgi-bin/who", WHO)]
    (where / "layer.tar").write_bytes(tar(*folders, *files, *applets, entry("www/large", bytes(200_000)), *extra))
    tool("umoci", "init", "--layout", layout)
    tool("umoci", "new", "--image", f"{layout}:base")
    tool("umoci", "raw", "add-layer", "--image", f"{layout}:base", where / "layer.tar")
    return f"oci:{layout}:base"
