# SPDX-License-Identifier: Apache-2.0
"""Container images for tests. They are made offline from busybox-static and served by docker-registry on loopback."""
import ctypes
import io
import json
import pathlib
import platform
import subprocess
import tarfile

import unpacked
from cluster import Node, request, wait_until

BUSYBOX = "/bin/busybox"
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def tool(*words) -> str:
    return subprocess.run([str(word) for word in words], check=True, stdout=subprocess.PIPE, text=True, timeout=120).stdout


def entry(name: str, data: bytes = b"", **fields) -> tuple:
    """One entry for tar(); `fields` are those of tarfile.TarInfo."""
    info = tarfile.TarInfo(name)
    for field, value in {"size": len(data), "mode": 0o755, **fields}.items():
        setattr(info, field, value)
    return info, data


def link(name: str, target) -> tuple:
    return entry(name, type=tarfile.SYMTYPE, linkname=str(target))


def tar(*entries: tuple, compression: str = "") -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode=f"w:{compression}") as archive:
        for info, data in entries:
            archive.addfile(info, io.BytesIO(data))
    return packed.getvalue()


def empty_image(where: pathlib.Path) -> pathlib.Path:
    """Writes the archive of an image without layers, for this machine's processor."""
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    config = json.dumps({"architecture": architecture, "os": "linux"}).encode()
    (where / "empty.tar").write_bytes(tar(entry("config", config), entry("manifest.json", b'[{"Config": "config"}]')))
    return where / "empty.tar"


def private_run_directory() -> None:
    """Keeps the leases of the bridge off the machine. The caller has a mount namespace of its own."""
    tool("mount", "-t", "tmpfs", "-o", "mode=755", "run", "/run")


def own_network() -> None:
    """Moves this process into a new network and mount namespace, where agents may make their bridge."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
        raise PermissionError("containers need root")
    tool("mount", "--make-rslave", "/")
    tool("ip", "link", "set", "lo", "up")
    private_run_directory()


class Registry:
    """It starts with the image `base`: busybox, and the user app with the number 1234."""

    def __init__(self, where: pathlib.Path, address: str = "127.0.0.1:5000", **settings):
        where.mkdir(parents=True)
        self.where, self.address, self.layout = where, address, where / "layout"
        config = {"version": "0.1", "log": {"level": "error"}, "storage": {"filesystem": {"rootdirectory": str(where / "blobs")}},
                  "http": {"addr": address}, **settings}
        (where / "config.yml").write_text(json.dumps(config))
        self.node = Node("registry", address, where, [unpacked.program("docker-registry"), "serve", str(where / "config.yml")])
        self.node.start()
        tool("umoci", "init", "--layout", self.layout)
        tool("umoci", "new", "--image", f"{self.layout}:base")
        applets = [link(f"bin/{name}", "busybox") for name in tool(BUSYBOX, "--list").split() if name != "busybox"]
        self._layer("base", [*(entry(name, type=tarfile.DIRTYPE) for name in ("bin", "etc")), entry("tmp", type=tarfile.DIRTYPE, mode=0o1777),
                             entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()), *applets,
                             entry("etc/passwd", b"root:x:0:0::/root:/bin/sh\napp:x:1234:1235::/home/app:/bin/sh\n"),
                             entry("etc/group", b"root:x:0:\napp:x:1235:\nextra:x:77:app\n")])
        wait_until("the registry answers", 60, lambda: request(address, "GET", "/v2/"))

    def _layer(self, tag: str, entries) -> None:
        (self.where / "layer.tar").write_bytes(tar(*entries))
        tool("umoci", "raw", "add-layer", "--image", f"{self.layout}:base", "--tag", tag, self.where / "layer.tar")

    def push(self, name: str, *entries: tuple, config: tuple = (), flags: tuple = ()) -> str:
        """Pushes `base` with these files and these settings of `umoci config`. Returns the image's full name."""
        self._layer(name, [entry("name", name.encode()), *entries])
        if config:
            tool("umoci", "config", "--image", f"{self.layout}:{name}", *(f"--config.{one}" for one in config))
        tool("skopeo", "copy", "-q", "--dest-tls-verify=false", *flags, f"oci:{self.layout}:{name}", f"docker://{self.address}/{name}")
        return f"{self.address}/{name}"

    def pulls(self, name: str) -> int:
        """How often the busybox layer of this image was downloaded, by the registry's own log."""
        sizes = [line.split('"')[2].split()[1] for line in self.node.log.read_text().splitlines() if f'"GET /v2/{name}/blobs/' in line]
        return sum(int(size) > 500_000 for size in sizes)

    def stop(self) -> None:
        self.node.kill()
        self.node.reap()
