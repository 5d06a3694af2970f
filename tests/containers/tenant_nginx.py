#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A user who may only run images runs Debian's nginx. It starts as root, binds port 80, and changes the user of its
workers. test_confined.py has what such a user cannot do. The arguments are pytest's."""

import pathlib
import re
import sys

import pytest
from rig import PATIENCE

from application_images import PACKAGES, tool
from images import entry
from tenant import tenant_of

CONFIG = b"""user app app; daemon off; pid /nginx.pid; error_log stderr; events {}
http { access_log /dev/stdout; server { listen 80; root /www; } }"""


def nginx_files() -> list:
    root = tool("bash", "tools/dev/root.sh", *PACKAGES)
    paths = ["/usr/sbin/nginx", *re.findall(r"(/\S+) \(0x", tool("chroot", root, "ldd", "/usr/sbin/nginx"))]
    real = tool("chroot", root, "realpath", *paths).split()
    return [entry(path[1:], pathlib.Path(root + one).read_bytes()) for path, one in zip(paths, real, strict=True)]


def test_a_tenant_runs_nginx():
    files = [*nginx_files(), entry("etc/nginx/nginx.conf", CONFIG), entry("www/index.html", b"hello")]
    with tenant_of("tenant-nginx") as ada:
        image = ada.push("nginx", *files, entry("var/lib/nginx/.keep"), Cmd=["/usr/sbin/nginx"])
        ada.cli("run", "--name", "web", "--role", "shop", "--image", image, "--port", "80", "--wait", f"{PATIENCE}s")
        assert ada.page("web") == b"hello"
        processes = ada.cli("task", "exec", "web.1.1", "ps", "-o", "user,args")
        assert re.search(r"root +nginx: master", processes)
        assert re.search(r"app +nginx: worker", processes)


if __name__ == "__main__":
    sys.exit(pytest.main(["-v", "-p", "no:cacheprovider", __file__, *sys.argv[1:]]))
