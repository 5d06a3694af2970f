# SPDX-License-Identifier: Apache-2.0
"""echo.py serve | echo.py ask ADDRESS: the two ends of a flow of UDP. The server prints each new text that it gets,
and the client the time of each answer."""
import contextlib
import socket
import sys
import time

SERVER, CLIENT = 7000, 7001

end = socket.socket(type=socket.SOCK_DGRAM)
end.bind(("", SERVER if sys.argv[1] == "serve" else CLIENT))
known = set()
while sys.argv[1] == "serve":
    text, sender = end.recvfrom(2000)
    if text not in known:
        known.add(text)
        print(text.decode(), flush=True)
    with contextlib.suppress(OSError):
        end.sendto(text, sender)
end.settimeout(0.2)
while True:
    with contextlib.suppress(OSError):
        end.sendto(b"genuine", (sys.argv[2], SERVER))
        end.recv(2000)
        print(time.monotonic(), flush=True)
    time.sleep(0.1)
