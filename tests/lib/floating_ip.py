# SPDX-License-Identifier: Apache-2.0
"""examples/floating-ip without a builder or a network: its image is assembled from this machine's Debian packages."""

import pathlib
import re
import shutil

import unpacked
from cluster import TOP
from images import entry, tar, tool
from testbed.isolation import is_isolated

EXAMPLE = TOP / "examples/floating-ip"
PROGRAMS = "bash", "ip", "keepalived", "socat", "timeout"
HOOK_PROGRAMS = "curl", "jq"
SETTINGS = "cmd=floating-ip", "env=PATH=/usr/sbin:/usr/bin:/sbin:/bin"


def image_entries(programs: tuple[str, ...] = PROGRAMS) -> list:
    """The files that the example's Dockerfile adds, for a layer on top of BusyBox."""
    files = {"usr/bin/floating-ip": EXAMPLE / "floating-ip.sh", "hooks/openstack.sh": EXAMPLE / "hooks/openstack.sh"}
    for name in programs:
        path = shutil.which(name, path=f"{unpacked.root('keepalived')}/usr/sbin:/usr/sbin:/usr/bin")
        assert path, f"{name} is not installed: run ./dev deps failover"
        files["bin/bash" if name == "bash" else f"usr/bin/{name}"] = pathlib.Path(path)
        files |= {library[1:]: pathlib.Path(library) for library in re.findall(r"(/\S+) \(0x", tool("ldd", path))}
    accounts = entry("etc/passwd", b"root:x:0:0::/:/bin/sh\n"), entry("etc/group", b"root:x:0:\n")
    return [*accounts, *(entry(name, source.read_bytes()) for name, source in files.items())]


def add_image(busybox: str) -> str:
    """Adds the example's image to the OCI layout of the testbed's BusyBox image, and returns its reference."""
    base = busybox.removeprefix("oci:")
    image = base.replace(":base", ":keepalived")
    layer = pathlib.Path(base).with_name("keepalived.tar")
    layer.write_bytes(tar(*image_entries(PROGRAMS + HOOK_PROGRAMS)))
    tool("umoci", "raw", "add-layer", "--image", base, "--tag", "keepalived", layer)
    tool("umoci", "config", "--image", image, *(f"--config.{setting}" for setting in SETTINGS))
    return f"oci:{image}"


def host_programs_install() -> None:
    """Adds keepalived to the PATH of tasks without an image, in the test's own mount namespace."""
    assert is_isolated()
    tool("mount", "--bind", unpacked.root("keepalived") / "usr/sbin", "/usr/local/sbin")


def compose_file(image: str) -> str:
    text = (EXAMPLE / "compose.yaml").read_text()
    assert text.count("build: .") == 1
    return text.replace("build: .", f"image: {image}")
