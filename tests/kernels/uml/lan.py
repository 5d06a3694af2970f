# SPDX-License-Identifier: Apache-2.0
"""A bridge in a new network namespace. The test stands on the bridge, so cut() and isolate() do not affect it."""
import contextlib
import ctypes
import os
import subprocess
from collections.abc import Iterator

NET = "10.78.0"
OUTSIDE = f"{NET}.1"
CLONE_NEWNET = 0x40000000
RULES = """table bridge lan {
    set cut { type ifname . ifname; }
    set offline { type ifname; }
    chain forward {
        type filter hook forward priority 0
        iifname . oifname @cut drop; iifname @offline drop; oifname @offline drop
    }
    chain input { type filter hook input priority 0; iifname @offline tcp sport != 23 drop; }
    chain output { type filter hook output priority 0; oifname @offline tcp dport != 23 drop; }
}"""


def shell(script: str) -> None:
    subprocess.run(["sh", "-ec", script], check=True)


def _libc(function: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments):
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


class Lan:
    """The calling thread moves into the namespace until close(), and with it all that it starts. Ports have names."""

    def __init__(self) -> None:
        self.ports: list[str] = []
        self._holders: list[subprocess.Popen[bytes]] = []
        self._former = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        _libc("unshare", CLONE_NEWNET)
        shell(f"""ip link set lo up; ip link add lan address 02:00:00:00:00:01 up type bridge
                  ip address add {OUTSIDE}/24 dev lan; nft '{RULES}'""")

    def close(self) -> None:
        for holder in self._holders:
            holder.communicate()
        _libc("setns", self._former, CLONE_NEWNET)
        os.close(self._former)

    def add_tap(self, name: str) -> None:
        shell(f"ip tuntap add {name} mode tap; ip link set {name} master lan up")
        self.ports.append(name)

    def add_namespace(self, name: str, address: str) -> list[str]:
        """A host that shares this machine's kernel. Returns the words that run a command on it."""
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert holder.stdout and holder.stdout.readline(), f"{name} got no network namespace"
        self._holders.append(holder)
        enter = f"nsenter --net=/proc/{holder.pid}/ns/net"
        shell(f"""ip link add {name} up master lan type veth peer name eth0 netns {holder.pid}
                  {enter} sh -ec 'ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0'""")
        self.ports.append(name)
        return enter.split()

    def drop(self, source: str, target: str) -> None:
        """Drops what `source` sends to `target`, without a word to either."""
        shell(f"""nft 'add element bridge lan cut {{ "{source}" . "{target}" }}'""")

    def cut(self, one: str, other: str) -> None:
        self.drop(one, other)
        self.drop(other, one)

    def isolate(self, name: str, sends: bool = False, hears: bool = False) -> None:
        """Cuts it off from all other ports. With `sends` or `hears`, that direction stays."""
        others = [port for port in self.ports if port != name]
        pairs = [(name, port) for port in others if not sends] + [(port, name) for port in others if not hears]
        elements = ", ".join(f'"{source}" . "{target}"' for source, target in pairs)
        shell(f"nft 'add element bridge lan cut {{ {elements} }}'")

    def set_offline(self, name: str, is_offline: bool) -> None:
        """An offline port is cut off from all others and from the test, which can still use a guest's shell."""
        element = f'element bridge lan offline {{ "{name}" }}'
        shell(f"nft 'add {element}'" if is_offline else f"nft 'add {element}; delete {element}'")

    def unplug(self, name: str) -> None:
        """Takes the port off the bridge. A guest would not recover from a port that is set down."""
        shell(f"ip link set {name} nomaster")

    @contextlib.contextmanager
    def slow(self, name: str, rate: str) -> Iterator[None]:
        """Limits what the port receives, to a rate as tc(8) writes it."""
        shell(f"tc qdisc add dev {name} root tbf rate {rate} burst 128k latency 200ms")
        yield
        shell(f"tc qdisc delete dev {name} root")

    def heal(self) -> None:
        shell("nft flush set bridge lan cut" + "".join(f"; ip link set {port} master lan" for port in self.ports))
