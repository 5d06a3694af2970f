# SPDX-License-Identifier: Apache-2.0
"""Running guests that are kept in files. To resume a copy of one costs a tenth of a boot."""
import pathlib
import subprocess

from operating_manual import Readme

from rig import qemu
from rig.cache import kept
from rig.guest import KERNEL_ARGS, Guest
from rig.system import FILES, System

WAIT_FOR_AGENT = "conclave run --wait 2m true"


def booted(system: System) -> pathlib.Path:
    """A guest that has just booted."""
    def make(directory: pathlib.Path) -> None:
        guest = Guest(system, directory)
        guest.boot()
        guest.busybox_image()
        guest.suspend()

    version = subprocess.run([qemu.PROGRAM, "--version"], stdout=subprocess.PIPE, check=True).stdout
    files = [file.read_bytes() for file in [*sorted(FILES.iterdir()), FILES.parent / "system.py"]]
    return kept("booted", [system.directory, version, qemu.MACHINE, KERNEL_ARGS, *files], make)


def installed(system: System, package: pathlib.Path, program: pathlib.Path | None = None) -> pathlib.Path:
    """A guest on which the README's lines for host1 were typed. `program` then replaces the one of the package."""
    first_lines = [line for host, line in Readme().on_hosts if host == "1"]

    def begin(guest: Guest) -> None:
        guest.put("conclave.deb", package)
        for line in first_lines:
            guest.run(line, timeout=600)

    def changed(below: pathlib.Path, file: pathlib.Path, change) -> pathlib.Path:
        def make(directory: pathlib.Path) -> None:
            guest = Guest(system, directory)
            guest.resume(below)
            try:
                change(guest)
                guest.run(WAIT_FOR_AGENT, timeout=300)
            except AssertionError:
                print(guest.journal("-n 40") if guest.is_on else "")
                guest.cut_power()
                raise
            guest.suspend()

        # The time says which making of `below` the disk rests on.
        return kept("installed", [(below / "memory").stat().st_mtime_ns, first_lines, file.read_bytes()], make)

    begun = changed(booted(system), package, begin)
    return changed(begun, program, lambda guest: guest.program_replace(program)) if program else begun
