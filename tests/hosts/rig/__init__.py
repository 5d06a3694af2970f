# SPDX-License-Identifier: Apache-2.0
"""Guests with Debian's own kernel under QEMU's software emulation, for the scenarios in the directory above.

system.py makes what a guest boots from, qemu.py runs the emulator, guest.py is what scenarios use, and saved.py keeps
running guests in files. conftest.py, above, makes fixtures of them."""
