# SPDX-License-Identifier: Apache-2.0
"""Services that use up a resource of their host, and the alarms about them."""

from typing import Any

from cluster import wait_until
from testbed import Testbed
from testbed.backend import PATIENCE

PRELUDE = """import contextlib, ctypes, os, signal, socket, threading
libc, kept = ctypes.CDLL(None), []
threading.stack_size(1 << 16)
def take(count, make):
    with contextlib.suppress(OSError, RuntimeError):
        for _ in range(count):
            kept.append(make())
def watches(count):
    fd = libc.inotify_init()
    for n in range(count):
        os.mkdir(str(n))
        libc.inotify_add_watch(fd, b"%d" % n, 2)
def udp_port():
    made = socket.socket(type=socket.SOCK_DGRAM)
    made.bind(("127.0.0.1", 0))
    return made
def thread():
    threading.Thread(target=threading.Event().wait).start()
"""


def hog(site: Testbed, name: str, code: str) -> None:
    """Starts a service without an image that runs this Python code, and keeps what the code has taken."""
    site.cli("run", "--name", name, "--mem", "256", "--", "/usr/bin/python3", "-Sc", f"{PRELUDE}{code}\nsignal.pause()")


def alarms(site: Testbed) -> list[dict[str, Any]]:
    return list(site.get("status").get("alarms", []))


def await_alarm(site: Testbed, code: str, *phrases: str) -> str:
    """Returns the text and the advice of an alarm that has all of the phrases."""

    def find() -> str:
        texts = (f"{alarm['text']}\n{alarm['next']}" for alarm in alarms(site) if alarm["code"] == code)
        return next((text for text in texts if all(phrase in text for phrase in phrases)), "")

    try:
        return str(wait_until(f"{code} with {phrases}", PATIENCE, find, 0.5))
    finally:
        print(alarms(site))


def await_no_alarm(site: Testbed, prefix: str) -> None:
    wait_until(f"no {prefix}", PATIENCE, lambda: not any(one["code"].startswith(prefix) for one in alarms(site)), 0.5)
