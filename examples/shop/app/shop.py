#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The shop's own program: shop web | worker | migrate. It knows nothing of the cluster, and never repeats a write."""

import contextlib
import hmac
import html
import json
import os
import queue
import signal
import socket
import socketserver
import string
import sys
import threading
import time
import urllib.parse
from collections.abc import Iterator
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any

import psycopg2  # type: ignore[import-untyped]
import redis  # type: ignore[import-not-found]

GOODS = {"tea": ("Green tea", "🍵", 4), "coffee": ("Coffee", "☕", 6), "honey": ("Honey", "🍯", 7)}
RELEASE = os.environ["RELEASE"]
MIGRATIONS = """
create table if not exists orders (
    id bigserial primary key, item text not null, customer text not null, placed timestamptz not null default now());
alter table orders add column if not exists shipped timestamptz;
"""


def secret(name: str) -> str:
    return Path("/run/secrets", name).read_text().strip()


class Database:
    """Keeps idle connections, and tries each before it is used again."""

    def __init__(self) -> None:
        self._idle: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def _connection(self) -> Any:
        with contextlib.suppress(queue.Empty):
            while True:
                connection = self._idle.get_nowait()
                try:
                    connection.cursor().execute("select 1")
                    return connection
                except psycopg2.Error:
                    connection.close()
        connection = psycopg2.connect(
            os.environ["DATABASE"], password=secret("db_password"), connect_timeout=20, tcp_user_timeout=20_000
        )
        connection.autocommit = True
        return connection

    def ask(self, statement: str, *values: object) -> list[tuple[Any, ...]]:
        """The statement is committed when this returns."""
        connection = self._connection()
        cursor = connection.cursor()
        cursor.execute(statement, values)
        rows = list(cursor) if cursor.description else []
        self._idle.put(connection)
        return rows


database = Database()


@contextlib.contextmanager
def order_queue() -> Iterator[Any]:
    client = redis.Redis.from_url(os.environ["QUEUE"], socket_timeout=20)
    try:
        yield client
    finally:
        client.connection_pool.disconnect()


def order_place(item: str, customer: str) -> dict[str, object]:
    [(number,)] = database.ask("insert into orders (item, customer) values (%s, %s) returning id", item, customer)
    with order_queue() as orders:
        orders.lpush("orders", number)
    receipt = hmac.new(secret("receipt_key").encode(), str(number).encode(), "sha256").hexdigest()[:12]
    return {"order": number, "receipt": receipt, "release": RELEASE, "copy": socket.gethostname()}


def page(query: dict[str, str]) -> str:
    goods = "".join(
        f'<button name="item" value="{item}"><span aria-hidden="true">{picture}</span>{title}'
        f"<small>Order for {price} €</small></button>"
        for item, (title, picture, price) in GOODS.items()
    )
    rows = "".join(
        f"<tr><td>{number}<td>{GOODS[item][0]}<td>{html.escape(customer)}<td>{'shipped' if shipped else 'packing'}"
        for number, item, customer, shipped in database.ask(
            "select id, item, customer, shipped from orders order by id desc limit 8"
        )
    )
    thanks = html.escape(f"Thank you! Order {query.get('order')} has the receipt {query.get('receipt')}.")
    return string.Template(Path(__file__).resolve().with_name("page.html").read_text("utf-8")).substitute(
        goods=goods,
        rows=rows or '<tr><td colspan="4">Nobody has ordered yet.',
        thanks=f'<p role="status">{thanks}</p>' if "order" in query else "",
        copy=socket.gethostname(),
        release=RELEASE,
    )


class Handler(BaseHTTPRequestHandler):
    timeout = 20

    def answer(self, status: HTTPStatus, body: str, kind: str = "text/plain", location: str = "") -> None:
        content = f"{body}\n".encode()
        self.send_response_only(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(content)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(content)

    def handle(self) -> None:
        try:
            super().handle()
        except (psycopg2.Error, redis.RedisError) as error:
            print(f"{self.requestline}: {error}", flush=True)
            self.answer(HTTPStatus.SERVICE_UNAVAILABLE, "The shop is closed for a moment. Please try again later.")

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        if url.path == "/health":  # It does not ask the database, whose absence a new copy would not cure.
            self.answer(HTTPStatus.OK, "ok")
        elif url.path == "/":
            self.answer(HTTPStatus.OK, page(dict(urllib.parse.parse_qsl(url.query))), "text/html")
        else:
            self.answer(HTTPStatus.NOT_FOUND, "There is no such page.")

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode(errors="replace")
        form = dict(urllib.parse.parse_qsl(body))
        if self.path != "/orders" or form.get("item") not in GOODS:
            self.answer(HTTPStatus.BAD_REQUEST, f"POST /orders takes item={'|'.join(GOODS)} and customer=NAME.")
            return
        customer = "".join(filter(str.isprintable, form.get("customer", "")))[:40].strip()
        order = order_place(form["item"], customer or "a guest")
        print(f"order {order['order']}: {form['item']}", flush=True)
        if "text/html" in self.headers.get("Accept", ""):
            self.answer(HTTPStatus.SEE_OTHER, "", location=f"/?order={order['order']}&receipt={order['receipt']}")
        else:
            self.answer(HTTPStatus.CREATED, json.dumps(order), "application/json")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    request_queue_size = 128


def web() -> None:
    with Server(("", 8000), Handler) as server:  # Closing it waits for the requests that are under way.
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        print(f"release {RELEASE} serves at port 8000", flush=True)
        server.serve_forever()


def worker() -> None:
    """Ships what the queue names. Whenever that is empty, it looks for orders whose message was lost."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    ship = "update orders set shipped = now() where shipped is null and {} returning id"
    while True:
        try:
            with order_queue() as orders:
                while message := orders.brpop("orders", timeout=5):
                    for (number,) in database.ask(ship.format("id = %s"), int(message[1])):
                        print(f"order {number} is shipped", flush=True)
            for (number,) in database.ask(ship.format("placed < now() - interval '10 s'")):
                print(f"order {number} is shipped late", flush=True)
        except (psycopg2.Error, redis.RedisError) as error:
            print(f"waiting: {error}", flush=True)
            time.sleep(2)


def migrate() -> None:
    database.ask(MIGRATIONS)
    print(f"the tables are those of release {RELEASE}")


if __name__ == "__main__":
    commands = {"web": web, "worker": worker, "migrate": migrate}
    if len(sys.argv) != 2 or sys.argv[1] not in commands:
        sys.exit(__doc__)
    commands[sys.argv[1]]()
