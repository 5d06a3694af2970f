# SPDX-License-Identifier: Apache-2.0
"""Lets the guests take part in `conclave maintenance roll --reboot`.

The guests have no systemd, so two scripts replace the commands that a host step runs. The reboot itself is real: the
tasks and the agent stop as their units would stop them, the kernel shuts down, and a new one boots from the disk."""

import contextlib
import threading
from collections.abc import Iterator

from .host import DISK
from .site import WORK, Machine, Site

SYSTEMD_RUN = """#!/bin/sh
while [ "${1#--}" != "$1" ]; do shift; done
setsid "$@" </dev/null >/dev/null 2>&1 &
"""
SYSTEMCTL = """#!/bin/sh
case $* in
reboot) touch /run/stopping; setsid sh /usr/bin/shutdown-steps </dev/null >/dev/console 2>&1 9>&- & ;;
*is-system-running) if [ -e /run/stopping ]; then echo stopping; else echo running; fi ;;
*list-jobs*reboot.target*) [ ! -e /run/stopping ] || echo '1 reboot.target start waiting' ;;
*) exit 1 ;;
esac
"""
SHUTDOWN_STEPS = """{program} stop-tasks --work-dir {work}
agent=$(cat /run/agent.pid)
kill -KILL $(cat /run/supervisor.pid)
kill -TERM $agent
while [ -e /proc/$agent ]; do sleep 0.1; done
sync
mount -o remount,ro {disk}
busybox poweroff -f
"""


def _boot_script(site: Site) -> str:
    steps = SHUTDOWN_STEPS.format(program=site.where / "conclave", work=WORK, disk=DISK)
    tools = site.where / "systemd-tools"
    tools.mkdir()
    for name, text in ("systemd-run", SYSTEMD_RUN), ("systemctl", SYSTEMCTL), ("shutdown-steps", steps):
        (tools / name).write_text(text)
    return f"""install {tools}/* /usr/bin
               mkdir -p /run/systemd/system {DISK}/host /var/lib/conclave-host
               mount --bind {DISK}/host /var/lib/conclave-host"""


def allow_reboots(site: Site) -> None:
    """Call this before the guests boot."""
    script = _boot_script(site)
    for machine in site.machines:
        machine.at_boot.append(script)
        machine.agent_variables["NOTIFY_SOCKET"] = "/run/notify"


@contextlib.contextmanager
def firmware(site: Site) -> Iterator[list[Machine]]:
    """Boots each guest that shuts down. Yields the list of those guests, in order."""
    rebooted: list[Machine] = []
    done = threading.Event()

    def watch() -> None:
        while not done.wait(0.2):
            for machine in site.machines:
                if not machine.powered:
                    rebooted.append(machine)
                    machine.power_off()
                    machine.boot()

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield rebooted
    finally:
        done.set()
        thread.join()
