# SPDX-License-Identifier: Apache-2.0
"""Runs `conclave init --restore` on a simulated empty host.

The host is a mount namespace with its own /etc and /var/lib. Its systemctl always fails, so the command stops once it
has written the master's directory. tests/containers/site_recovery.py covers the remaining steps on real hosts."""

import os
import pathlib

from claims import check
from run_cli import ANY, BINARY, run_cli

ENTER = """
mkdir -p /run/systemd
mount -t tmpfs systemd /run/systemd
mkdir /run/systemd/system
mount --bind "$HOST/etc" /etc
mount --bind "$HOST/lib" /var/lib
exec "$@"
"""


def master_restore(
    host: pathlib.Path, target: pathlib.Path, key_file: pathlib.Path, address: str, *flags: str
) -> pathlib.Path:
    """Returns the restored data directory, which is below `host`. The caller has a private /run."""
    for name in "etc/conclave", "lib", "bin":
        (host / name).mkdir(parents=True)
    (host / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\nconclave:x:0:0::/:/bin/sh\n")
    for name in "systemctl", "journalctl":
        (host / "bin" / name).symlink_to("/bin/false")
    init = BINARY, "init", "--restore", target, "--key-file", key_file, "--advertise", address, *flags
    variables = {"HOST": str(host), "PATH": f"{host / 'bin'}:{os.environ['PATH']}"}
    done = run_cli("--mount", "sh", "-euc", ENTER, "sh", *init, program="unshare", status=ANY, variables=variables)
    check("Restored the cluster state" in done.stdout and "conclave-master failed to start" in done.stderr, f"{done}")
    for name in "ca.pem", "ca.key":
        check((host / "lib/conclave-tls/master" / name).exists(), f"the backup has no {name}")
    return host / "lib/conclave"
