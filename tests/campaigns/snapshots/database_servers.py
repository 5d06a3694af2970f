# SPDX-License-Identifier: Apache-2.0
"""Database servers as snapshot workloads. Their clients run outside the task, and use only Unix sockets."""

import contextlib
import itertools
import os
import random
import signal
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

from snapshot_workloads import (
    AS_NOBODY,
    MOUNT,
    POSTGRES,
    TOTALS,
    Workload,
    last_transaction,
    mounted,
    require,
    volume_directory,
)
from snapshot_writer import ACCOUNTS, schema, transaction
from testbed import until


def shell(line: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
    return subprocess.run(line, shell=True, input=stdin, capture_output=True, text=True, cwd="/", check=False)


def passes(line: str, stdin: str = "") -> str:
    done = shell(line, stdin)
    require(done.returncode == 0, f"`{line}` failed: {done.stdout[-500:]}{done.stderr[-500:]}")
    return done.stdout


class Server(Workload):
    """`server` and `client` are shell commands, in which {run} is the directory of the socket."""

    setup = "true"
    server = client = ""
    ping = "select 'done';"
    stop_signal = signal.SIGTERM

    def command(self) -> str:
        return f"{self.setup} && exec {self.server.format(run=self.shared)}"

    def statements(self, number: int) -> str:
        return (schema() if number == 1 else "") + transaction(number)

    def responds(self, run: Path) -> bool:
        return shell(self.client.format(run=run), self.ping).stdout.strip() == "done"

    def start(self, *flags: str) -> None:
        super().start("--set", f"stop_signal={self.stop_signal.name}", *flags)
        until(f"{self.name} accepts connections", lambda: self.responds(self.shared), 600, 0.5)
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.stopping.set()
        self.thread.join()
        super().stop()

    def write(self) -> None:
        line, pipe = self.client.format(run=self.shared), subprocess.PIPE
        with subprocess.Popen(line, shell=True, stdin=pipe, stdout=pipe, text=True) as client:
            assert client.stdout
            for number in itertools.count(1):
                print(f"{self.statements(number)}\n{self.ping}", file=client.stdin, flush=True)
                assert "done\n" in client.stdout, "the client has failed"
                with self.acknowledgments.open("ab") as file:
                    file.write(b".")
                if self.stopping.wait(0.002):
                    return

    @contextlib.contextmanager
    def second_server(self) -> Iterator[Path]:
        """Recovers the data at MOUNT, yields the directory of the socket, and then shuts down cleanly."""
        run = self.shared / "check"
        run.mkdir(exist_ok=True)
        run.chmod(0o777)
        with subprocess.Popen(f"exec {self.server.format(run=run)} >{run}/log 2>&1", shell=True, cwd="/") as server:
            try:
                until("recovery has ended", lambda: server.poll() is not None or self.responds(run), pause=0.3)
                require(server.poll() is None, f"the server did not start: {(run / 'log').read_text()[-800:]}")
                yield run
            finally:
                server.send_signal(self.stop_signal)

    def totals(self, run: Path, query: str = TOTALS) -> int:
        return last_transaction(*map(int, passes(self.client.format(run=run), query).split()))

    def check(self, directory: Path) -> int:
        with mounted(Path(MOUNT), "--bind", directory):
            return self.check_mounted()

    def check_mounted(self) -> int:
        raise NotImplementedError


class Postgres(Server):
    kind = "postgres"
    setup = f"chown nobody {MOUNT} && {AS_NOBODY} {POSTGRES}/initdb -N --data-checksums --wal-segsize 1 -D {MOUNT}"
    server = f"{AS_NOBODY} {POSTGRES}/postgres -D {MOUNT} -k {{run}} -h '' -B 4MB -c recovery_init_sync_method=syncfs"
    client = f"{POSTGRES}/psql -h {{run}} -U nobody -qAtX -F ' ' -v ON_ERROR_STOP=1 postgres"
    stop_signal = signal.SIGINT

    def statements(self, number: int) -> str:
        return super().statements(number) + ("checkpoint;" if number % 3 == 0 else "")

    def check_mounted(self) -> int:
        Path(MOUNT, "postmaster.pid").unlink()  # It names a process in another PID namespace.
        with self.second_server() as run:
            passes(f"{POSTGRES}/pg_amcheck -h {run} -U nobody --install-missing --heapallindexed -s public postgres")
            last = self.totals(run)
        passes(f"{POSTGRES}/pg_checksums --check -D {MOUNT}")
        return last


class SlowPostgres(Postgres):
    """WAL replay repairs an unfrozen copy, unless a whole checkpoint passes between the tables and pg_control. Here a
    changing file sorts between those two, and delays the copier as a large table would."""

    kind = "slowpostgres"

    def statements(self, number: int) -> str:
        filler = volume_directory(self.bed, self.name) / "filler"
        if number == 1:
            with filler.open("wb") as file:
                for megabyte in range(256):
                    os.pwrite(file.fileno(), b"x", megabyte << 20)
        filler.touch()
        return Server.statements(self, number) + "checkpoint;"


class Mariadb(Server):
    kind = "mariadb"
    setup = f"mkdir {MOUNT}/shop"
    server = (
        f"/usr/sbin/mariadbd --no-defaults --user=root --datadir={MOUNT} --socket={{run}}/socket --skip-networking "
        "--skip-grant-tables --innodb-use-native-aio --innodb-flush-method=O_DIRECT --innodb-log-file-size=4M "
        "--innodb-buffer-pool-size=16M --innodb-max-dirty-pages-pct=1 --innodb-max-dirty-pages-pct-lwm=0.1"
    )
    client = "mariadb --no-defaults --socket={run}/socket --batch --skip-column-names --unbuffered shop"

    def start(self, *flags: str) -> None:
        super().start(*flags)
        native = passes(self.client.format(run=self.shared), "select @@innodb_use_native_aio")
        assert native == "1\n", "MariaDB cannot use asynchronous I/O on this host"

    def check_mounted(self) -> int:
        with self.second_server() as run:
            report = passes(self.client.format(run=run), "check table accounts, ledger extended")
            require([line.split()[-1] for line in report.splitlines()] == ["OK", "OK"], report)
            last = self.totals(run)
        passes(f"innochecksum {MOUNT}/shop/accounts.ibd && innochecksum {MOUNT}/shop/ledger.ibd")
        return last


class Redis(Server):
    kind = "redis"
    server = (
        f"redis-server --port 0 --unixsocket {{run}}/socket --dir {MOUNT} --appendonly yes --appendfsync always "
        "--auto-aof-rewrite-min-size 16kb --auto-aof-rewrite-percentage 20"
    )
    client = "redis-cli -s {run}/socket"
    ping = "echo done"
    SUM = "local sum = 0 for _, one in ipairs(redis.call('hvals', 'accounts')) do sum = sum + one end return sum"

    def statements(self, number: int) -> str:
        return f"multi\nhincrby accounts {random.randrange(ACCOUNTS)} {2 * number}\nrpush ledger {number}\nexec"

    def check_mounted(self) -> int:
        passes(f"redis-check-aof {MOUNT}/appendonlydir/appendonly.aof.manifest")
        with self.second_server() as run:
            return self.totals(run, f'llen ledger\nlindex ledger -1\neval "{self.SUM}" 0\n')
