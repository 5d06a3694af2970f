# SPDX-License-Identifier: Apache-2.0
"""What doctor says about the DRBD of Linux 7.2, and about a DRBD 9 that presents itself as 8.4."""
from marks import needs_root
from stage import drbd, until
from uml.site import Site, running

pytestmark = needs_root
DRBD_9 = "version: 8.4.11 (api:1/proto:86-124) (compat 8.4) core: 9.3.1"


def test_only_drbd_9_is_reported_as_untested(tmp_path):
    with running(Site(tmp_path / "site", masters=1, machines=1, linux="7.2")) as site:
        [machine] = site.machines
        assert machine.run("uname -r").startswith("7.2.")
        until("the agent has loaded DRBD", lambda: "version: 8.4" in drbd(machine))
        before = site.conclave("doctor")
        assert "DRBD" not in before.stdout

        # No released kernel has that module, so the guest gets its first line.
        machine.run(f"echo '{DRBD_9}' >/run/drbd9; mount --bind /run/drbd9 /proc/drbd")
        after = site.conclave("doctor")
        assert "has DRBD 9.3 in its 8.4 compatibility mode, which is untested" in after.stdout
        assert after.returncode == before.returncode
