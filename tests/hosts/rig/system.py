# SPDX-License-Identifier: Apache-2.0
"""What a guest boots from: Debian's kernel, a disk with a Debian root, and an initramfs with what is its own."""
import io
import lzma
import os
import pathlib
import secrets
import shutil
import struct
import subprocess
import tarfile

from rig.cache import TOP, kept

FILES = pathlib.Path(__file__).parent / "files"
NEIGHBOUR = "10.0.0.254"

SUITES = {12: "bookworm", 13: "trixie", 14: "forky"}
UNRELEASED = 14  # It changes daily, so it runs only on request.
PACKAGES = """linux-image-amd64 systemd systemd-sysv udev kmod dbus dbus-user-session libpam-systemd tzdata
    ca-certificates procps iproute2 curl python3 busybox-static crun runc skopeo umoci containernetworking-plugins
    iptables nftables libjansson4 default-jre-headless nodejs cloud-init drbd-utils e2fsprogs""".split()
# A guest has no mirror, so it has every library beforehand. On Debian 12 those of the second release are among them.
LIBRARIES = {
    12: "libarchive13 libuv1 libraft2 liblz4-1 libprotobuf-c1 libyaml-0-2 libtre5".split(),
    13: ["libarchive13t64"],
    14: ["libarchive13t64"],
}
DRIVERS = "virtio_pci virtio_blk virtio_console virtio_net virtio-rng crc32c_generic ext4".split()

# Nothing of Conclave depends on these, and under emulation each costs up to seconds.
IDLE_UNITS = """getty.target timers.target ldconfig.service systemd-journal-catalog-update.service e2scrub_reap.service
    systemd-hwdb-update.service systemd-binfmt.service systemd-pstore.service modprobe@.service systemd-networkd.service
    systemd-networkd.socket systemd-networkd-wait-online.service systemd-firstboot.service dev-hugepages.mount
    sys-kernel-debug.mount sys-kernel-tracing.mount sys-kernel-config.mount sys-fs-fuse-connections.mount""".split()
IDLE_GENERATORS = "netplan systemd-getty-generator systemd-gpt-auto-generator systemd-ssh-generator".split()
UDEV_UNITS = """systemd-udevd.service systemd-udev-trigger.service systemd-udevd-control.socket
    systemd-udevd-kernel.socket""".split()
# No other data source is tried, so cloud-init asks no metadata address.
CLOUD_CONFIG = "datasource_list: [ ConfigDrive ]\nnetwork: {config: disabled}\n"


def _unpacked_kernel(image: bytes) -> bytes:
    """The ELF file in a bzImage. QEMU starts it directly, and the emulated processor need not unpack it."""
    offset, length = struct.unpack_from("<II", image, 0x248)
    start = (image[0x1F1] + 1) * 512 + offset
    packed = image[start:start + length - 4]        # the last four bytes are the unpacked size
    if packed.startswith(b"\xfd7zXZ"):
        return lzma.decompress(packed)
    return subprocess.run(["zstd", "-dc"], input=packed, stdout=subprocess.PIPE, check=True).stdout


def shop_images() -> str:
    """The directory of the images of examples/shop. Making them for the first time needs the mirror."""
    made = subprocess.run(["bash", "tools/dev/shop.sh", "--images"], cwd=TOP, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, "CONCLAVE_TOP": str(TOP)}, check=True)
    return made.stdout.strip()


class System:
    """One version of Debian. Making it for the first time needs the mirror; nothing else here does."""

    def __init__(self, debian: int):
        self.debian = debian
        command = ["bash", "tools/dev/root.sh", "--suite", SUITES[debian], *PACKAGES, *LIBRARIES[debian]]
        environment = {**os.environ, "CONCLAVE_TOP": str(TOP), "INITRD": "No"}
        made = subprocess.run(command, cwd=TOP, env=environment, stdout=subprocess.PIPE, text=True, check=True)
        self.root = pathlib.Path(made.stdout.strip())
        self.directory = kept("system", [self.root, self.root.stat().st_mtime_ns, DRIVERS], self._make)
        self.kernel, self.disk = self.directory / "kernel", self.directory / "disk"

    def _make(self, directory: pathlib.Path) -> None:
        [image] = self.root.glob("boot/vmlinuz-*")
        (directory / "kernel").write_bytes(_unpacked_kernel(image.read_bytes()))
        (directory / "modules").mkdir()
        for number, module in enumerate(self._modules()):
            content = lzma.decompress(module.read_bytes()) if module.suffix == ".xz" else module.read_bytes()
            (directory / "modules" / f"{number:02}-{module.name.removesuffix('.xz')}").write_bytes(content)
        subprocess.run(["mke2fs", "-q", "-t", "ext4", "-E", "lazy_itable_init=0", "-d", self.root, directory / "disk",
                        "16G"], stdout=subprocess.DEVNULL, check=True)

    def _modules(self) -> list:
        """The files of the drivers that are not built in, each after those that it needs."""
        [directory] = self.root.glob("usr/lib/modules/*")
        files = []
        for line in (directory / "modules.dep").read_text().splitlines():
            module, *needed = line.replace(":", "").split()
            if pathlib.Path(module).name.split(".")[0] in DRIVERS:
                files += [*reversed(needed), module]
        return [directory / file for file in dict.fromkeys(files)]

    def write_initramfs(self, file: pathlib.Path, name: str, address: str, cloud_init: bool) -> None:
        tree = file.with_suffix(".tree")
        shutil.copytree(self.directory / "modules", tree / "modules")
        (tree / "dev").mkdir()
        (tree / "disk").mkdir()
        shutil.copy(self.root / "bin/busybox", tree / "busybox")
        shutil.copy(FILES / "init.sh", tree / "init")
        (tree / "init").chmod(0o755)
        (tree / "guest.tar").write_bytes(_own_files(name, address, cloud_init))
        names = "".join(f"{path.relative_to(tree)}\n" for path in sorted(tree.rglob("*")))
        with file.open("wb") as archive:
            subprocess.run([tree / "busybox", "cpio", "-o", "-H", "newc"], cwd=tree, input=names.encode(),
                           stdout=archive, check=True)
        shutil.rmtree(tree)


def _own_files(name: str, address: str, cloud_init: bool) -> bytes:
    """A tar archive of the files that the guest has beyond Debian's."""
    files = {
        "etc/hostname": f"{name}\n",
        "etc/hosts": f"127.0.0.1 localhost\n{address} {name}\n",
        "etc/machine-id": f"{secrets.token_hex(16)}\n",
        "etc/resolv.conf": "",
        "etc/apt/sources.list": "",
        "etc/cloud/cloud.cfg.d/99_test.cfg": CLOUD_CONFIG,
        "usr/local/lib/guest/address": f"ADDRESS={address}\nNEIGHBOUR={NEIGHBOUR}\n",
    }
    links = {f"etc/systemd/system/{unit}": "/dev/null" for unit in IDLE_UNITS}
    links |= {f"etc/systemd/system-generators/{generator}": "/dev/null" for generator in IDLE_GENERATORS}
    for service in "channel", "network":
        files[f"usr/local/lib/guest/{service}.sh"] = (FILES / f"{service}.sh").read_text()
        files[f"etc/systemd/system/{service}.service"] = (FILES / f"{service}.service").read_text()
        links[f"etc/systemd/system/sysinit.target.wants/{service}.service"] = f"../{service}.service"
    if not cloud_init:
        files["etc/cloud/cloud-init.disabled"] = ""
        links["etc/systemd/system-generators/cloud-init-generator"] = "/dev/null"
        links |= {f"etc/systemd/system/{unit}": "/dev/null" for unit in UDEV_UNITS}

    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path, text in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
        for path, target in links.items():
            entry = tarfile.TarInfo(path)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            archive.addfile(entry)
    return packed.getvalue()
