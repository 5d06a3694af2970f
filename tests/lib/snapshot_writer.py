#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""snapshot_writer.py mmap|sqlite|aio ACKNOWLEDGED DIRECTORY...: a task that writes numbered transactions forever.

After each transaction it appends one byte to the file ACKNOWLEDGED. snapshot_workloads.py checks the data."""

import ctypes
import itertools
import mmap
import os
import platform
import random
import sqlite3
import struct
import sys
import time
from collections.abc import Callable

PAGE, PAGES, FILES, ACCOUNTS = 4096, 512, 4, 5000
AIO_WRITES = 32
Transaction = Callable[[int], object]


def schema() -> str:
    rows = ",".join(f"({i},0,'{i:0200}')" for i in range(ACCOUNTS))
    return (
        "create table accounts (id int primary key, balance bigint, filler text);"
        "create index by_balance on accounts (balance); create table ledger (n int primary key);"
        f"insert into accounts values {rows};"
    )


def transaction(number: int) -> str:
    """Adds twice the number to the balances, so that a lost update changes their sum."""
    update = f"update accounts set balance = balance + {number} where id ="
    first, second = random.sample(range(ACCOUNTS), 2)
    return f"begin; {update} {first}; insert into ledger values ({number}); {update} {second}; commit;"


def through_sqlite(directory: str) -> Transaction:
    database = sqlite3.connect(f"{directory}/db", isolation_level=None)
    assert database.execute("pragma journal_mode = wal").fetchone() == ("wal",)
    database.executescript(f"pragma wal_autocheckpoint = 50; {schema()}")
    return lambda number: database.executescript(transaction(number))


def through_mmap(*directories: str) -> Transaction:
    """Writes the number to the first and last page of each file in turn. The pages stay dirty, so no time changes."""
    maps = []
    for directory, index in itertools.product(directories, range(FILES)):
        with open(f"{directory}/{index}", "w+b") as file:
            file.write(bytes(PAGE * PAGES))
            file.flush()
            maps.append(memoryview(mmap.mmap(file.fileno(), 0)).cast("Q"))

    def write(number: int) -> None:
        for words in maps:
            words[0] = number
            words[-1] = number

    return write


def through_aio(directory: str) -> Transaction:
    """Submits direct writes of the number to every other page of a file in one call, and then waits for them."""
    setup, submit, get_events = {"x86_64": (206, 209, 208), "aarch64": (0, 2, 4)}[platform.machine()]
    libc, context = ctypes.CDLL(None), ctypes.c_ulong()

    def call(*arguments: int) -> int:
        return int(libc.syscall(*map(ctypes.c_long, arguments)))

    fd = os.open(f"{directory}/direct", os.O_RDWR | os.O_CREAT | os.O_DIRECT, 0o600)
    os.write(fd, mmap.mmap(-1, 2 * PAGE * AIO_WRITES))
    page = mmap.mmap(-1, PAGE)
    address = ctypes.addressof(ctypes.c_char.from_buffer(page))
    packed = [struct.pack("16xHhIQQq16x", 1, 0, fd, address, PAGE, 2 * PAGE * i) for i in range(AIO_WRITES)]
    requests = (ctypes.c_char_p * AIO_WRITES)(*packed)
    events = ctypes.create_string_buffer(32 * AIO_WRITES)
    assert call(setup, AIO_WRITES, ctypes.addressof(context)) == 0

    def write(number: int) -> None:
        struct.pack_into("Q", page, 0, number)
        pending = call(submit, context.value, AIO_WRITES, ctypes.addressof(requests))
        assert pending == AIO_WRITES
        while pending:  # A freeze interrupts the wait.
            pending -= max(0, call(get_events, context.value, pending, pending, ctypes.addressof(events), 0))

    return write


def main() -> None:
    kinds: dict[str, Callable[..., Transaction]] = {"mmap": through_mmap, "sqlite": through_sqlite, "aio": through_aio}
    write = kinds[sys.argv[1]](*sys.argv[3:])
    with open(sys.argv[2], "wb", buffering=0) as acknowledged:
        for number in itertools.count(1):
            write(number)
            acknowledged.write(b".")
            time.sleep(0.002)


if __name__ == "__main__":
    main()
