# SPDX-License-Identifier: Apache-2.0
"""An empty directory on a FUSE file system. The caller must have entered namespaces of its own (apart.enter)."""

import contextlib
import ctypes
import errno
import os
import pathlib
import struct
import threading

LOOKUP, FORGET, GETATTR, STATFS, INIT, BATCH_FORGET = 1, 2, 3, 17, 26, 42  # of linux/fuse.h
MNT_FORCE, MNT_DETACH = 1, 2
ANSWERS = {
    INIT: struct.pack("<IIIIHHI", 7, 22, 0, 0, 0, 0, 4096),
    GETATTR: struct.pack("<QII6Q10I", 60, 0, 0, 1, *[0] * 8, 0o40755, 2, *[0] * 5),
    STATFS: bytes(80),
}


def serve(device: int) -> None:
    with contextlib.suppress(OSError):  # it is unmounted
        while True:
            _, opcode, unique = struct.unpack_from("<IIQ", os.read(device, 1 << 17))
            body = ANSWERS.get(opcode, b"")
            error = 0 if body else errno.ENOENT if opcode == LOOKUP else errno.ENOSYS
            if opcode not in (FORGET, BATCH_FORGET):
                os.write(device, struct.pack("<IiQ", 16 + len(body), -error, unique) + body)


@contextlib.contextmanager
def fuse_directory(path: pathlib.Path):
    libc, device = ctypes.CDLL(None, use_errno=True), os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    path.mkdir()
    assert libc.mount(b"empty", bytes(path), b"fuse", 0, options.encode()) == 0, os.strerror(ctypes.get_errno())
    threading.Thread(target=serve, args=(device,), daemon=True).start()
    try:
        yield path
    finally:
        libc.umount2(bytes(path), MNT_FORCE | MNT_DETACH)
        os.close(device)
