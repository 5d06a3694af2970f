# SPDX-License-Identifier: Apache-2.0
"""Undoes a bad migration and a `compose down -v` of examples/shop while it takes orders, on any testbed."""

import contextlib
import http.client
import itertools
import json
import re
import secrets
import shutil
import threading
import time
from collections.abc import Iterator
from typing import Any

import yaml
from cluster import TOP
from testbed import Testbed

PATIENCE = 900
DROP_COLUMN = (
    "import sys; sys.path.append('/opt/shop'); import shop; shop.database.ask('alter table orders drop customer')"
)


def shop_file(replicated: bool) -> dict[str, Any]:
    file = yaml.safe_load((TOP / "examples/shop/compose.yaml").read_text()) | {"x-backup": True}
    if not replicated:
        del file["x-failover"]
    return file


class Shop:
    """Customers order at `port` on the machine of the service `entry`. `images` is the directory of the images."""

    def __init__(self, bed: Testbed, file: dict[str, Any], images: str, entry: str = "proxy", port: int = 80):
        self.bed, self.file, self._entry, self._port = bed, file, entry, port
        self.acknowledged: list[str] = []
        self._numbers = itertools.count()
        self._directory = bed.stack_file("shop").parent
        shutil.copy(TOP / "examples/shop/nginx.conf", self._directory)
        (self._directory / ".env").write_text(f"IMAGES=oci:{images}\n")
        (self._directory / "secrets").mkdir()
        for name in "db_password", "receipt_key":
            (self._directory / "secrets" / name).write_text(secrets.token_urlsafe(18))

    def run(self, line: str, status: int = 0, **variables: str) -> str:
        self.bed.stack_file("shop").write_text(json.dumps(self.file))
        begun = time.monotonic()
        output = self.bed.text(*line.split(), cwd=self._directory, status=status, timeout=PATIENCE, **variables)
        print(f"$ conclave {line}  # {time.monotonic() - begun:.1f} s\n{output}", flush=True)
        return output

    def rows(self, query: str) -> set[str]:
        line = f'PGPASSWORD=$(cat /run/secrets/db_password) psql -U shop -Atc "{query}"'
        return set(self.bed.shell("shop-db", line).stdout.split())

    def orders(self) -> set[str]:
        return self.rows("select id, customer from orders")

    def schema_and_release(self) -> tuple[bool, set[str]]:
        """Returns whether the orders have their customers, and the releases that run."""
        columns = self.rows("select column_name from information_schema.columns where table_name = 'orders'")
        releases = {self.bed.shell(f"shop-{name}", "echo $RELEASE").stdout.strip() for name in ("web", "worker")}
        return "customer" in columns, releases

    def _order(self, host: str) -> None:
        customer = f"c{next(self._numbers)}"
        connection = http.client.HTTPConnection(host, self._port, timeout=30)
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("POST", "/orders", f"item=tea&customer={customer}")
            response = connection.getresponse()
            if response.status == 201:
                self.acknowledged.append(f"{json.load(response)['order']}|{customer}")

    @contextlib.contextmanager
    def customers(self) -> Iterator[None]:
        """Places orders until the block ends. The block begins once 20 of them have been acknowledged."""
        host = self.bed.until("a ready copy", lambda: self.bed.copies(f"shop-{self._entry}"), PATIENCE)[0]["address"]
        over, goal = threading.Event(), len(self.acknowledged) + 20

        def place_orders() -> None:
            while not over.wait(0.05):
                self._order(host)

        thread = threading.Thread(target=place_orders)
        thread.start()
        try:
            self.bed.until("20 more orders", lambda: len(self.acknowledged) >= goal, PATIENCE)
            yield
        finally:
            over.set()
            thread.join()


def undo_migration(shop: Shop) -> None:
    """The shop must be running. It runs release 1 again afterwards."""
    migrate = shop.file["services"]["migrate"]
    with shop.customers():
        before_deployment = set(shop.acknowledged)
        shop.file["services"]["migrate"] = migrate | {"command": ["python3", "-c", DROP_COLUMN]}
        assert re.search(r"shop_orders on \S+: snapshot \w+ taken", shop.run("up", RELEASE="2"))
        assert shop.schema_and_release() == (False, {"2"})
        migrated = shop.rows("select id from orders")
        assert migrated >= {order.split("|")[0] for order in shop.acknowledged}
        shop.acknowledged.clear()
        shop.run("stack rollback --with-data")
    assert shop.schema_and_release() == (True, {"1"})
    with shop.customers():
        pass
    restored = shop.orders()
    assert restored >= before_deployment | set(shop.acknowledged)
    print(f"all {len(before_deployment)} orders from before the deployment are back, of {len(migrated)} in total")

    undone = shop.run("stack rollback --with-data")
    assert shop.schema_and_release() == (False, {"2"})
    assert shop.rows("select id from orders") == migrated

    shop.run(re.findall(r"to undo this, run: conclave (.*)", undone)[0])
    assert shop.schema_and_release() == (True, {"1"})
    assert shop.orders() == restored
    shop.file["services"]["migrate"] = migrate


def undo_removal(shop: Shop) -> None:
    stored = shop.orders()
    with shop.customers():
        removed = shop.run("compose down -v --yes")
    assert "shop_orders" not in shop.run("volume ls")
    assert "conclave stack rollback shop --from-files" in removed
    shop.run("stack rollback shop --from-files")
    assert shop.schema_and_release() == (True, {"1"})
    with shop.customers():
        pass
    assert shop.orders() >= stored | set(shop.acknowledged)
    shop.run("volume history")
