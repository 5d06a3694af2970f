# SPDX-License-Identifier: Apache-2.0
"""What the guides take from the outside world: registries and their images, a GPU, and a running Marathon.
The caller has a network and mounts of its own (apart.enter), so nothing outside is reached or changed."""

import contextlib
import functools
import http.server
import json
import os
import pathlib
import stat
import tarfile
import threading

from images import Registry, entry, tool
from rig import WHERE

GPU = "GPU-00000000-0000-0000-0000-000000000007"


def script(name: str, text: str) -> tuple:
    return entry(f"bin/{name}", f"#!/bin/sh\n{text}\n".encode())


def server(port: int, text: str) -> list:
    page = [entry("www", type=tarfile.DIRTYPE), entry("www/index.html", f"{text}\n".encode())]
    return [*page, script("serve", f"echo serving {text}; exec httpd -f -p 0.0.0.0:{port} -h /www")]


# Each is BusyBox with these files, and runs /bin/serve by default.
IMAGES = {
    "library/debian:12": [entry("etc/os-release", b"ID=debian\n")],
    "library/nginx:1.27": server(80, "Welcome to nginx"),
    "library/postgres:17": [
        *server(5432, "rows"),
        script("pg_isready", "wget -qO- 127.0.0.1:5432"),
        script("pg_dump", "cat /var/lib/postgresql/data/table"),
        script("psql", 'echo "$1 got $(cat)"'),
    ],
    "acme/shop:7": [*server(8000, "the shop"), script("shop", "echo $1 found $(wget -qO- db:5432) | grep rows")],
    "acme/web:3": server(8000, "private"),
    "example/fit:latest": [script("serve", "until test -e /tmp/done; do sleep 1; done")],
}


@contextlib.contextmanager
def registries():
    """One registry on loopback takes the place of Docker Hub and of ghcr.io."""
    registry = Registry(WHERE / "registry")
    try:
        for number, (name, files) in enumerate(IMAGES.items()):
            pushed = registry.push(f"image{number}", *files, config=("cmd=/bin/serve",))
            plain = ("--src-tls-verify=false", "--dest-tls-verify=false")
            tool("skopeo", "copy", "-q", *plain, f"docker://{pushed}", f"docker://{registry.address}/{name}")
        mirror = '[[registry]]\nprefix = "{}"\nlocation = "{}"\ninsecure = true\n'
        settings = WHERE / "registries.conf"
        settings.write_text("".join(mirror.format(host, registry.address) for host in ("docker.io", "ghcr.io")))
        tool("mount", "--bind", settings, "/etc/containers/registries.conf")
        yield
    finally:
        registry.stop()


def gpu_driver() -> dict[str, str]:
    """Imitates the driver of one card, whose device is a /dev/zero. Returns the variables for an agent."""
    root = pathlib.Path("/run/driver")
    card = root / "proc/driver/nvidia/gpus/0000:08:00.0"
    card.mkdir(parents=True)
    (card / "information").write_text(f"GPU UUID: \t {GPU}\nDevice Minor: \t 0\n")
    (root / "dev").mkdir()
    for name in "0", "ctl", "-uvm":
        os.mknod(root / f"dev/nvidia{name}", stat.S_IFCHR | 0o666, os.makedev(1, 5))
    return {"CONCLAVE_GPU_DEVICES": "all", "CONCLAVE_GPU_ROOT": str(root)}


@contextlib.contextmanager
def marathon(app: dict):
    """Answers /v2/groups with this app. Yields the line for .curlrc by which marathon.example leads to it."""
    files = WHERE / "marathon"
    (files / "v2").mkdir(parents=True)
    (files / "v2/groups").write_text(json.dumps({"id": "/", "apps": [app], "groups": []}))
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=files)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as old:
        threading.Thread(target=old.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"connect-to = marathon.example:8080:127.0.0.1:{old.server_port}\n"
        finally:
            old.shutdown()
