# SPDX-License-Identifier: Apache-2.0
"""The clients of several releases take turns at one stack in today's cluster."""

import json

import pytest
import releases
from cluster import request
from marks import needs_root
from run_cli import BINARY
from testbed import Testbed, isolate

pytestmark = needs_root
CLIENTS = "bd81eba4", "9409f4fe", "791b927b", "current"
SERVER = {"image": "IMAGE", "command": "sleep 900", "network_mode": "none"}
DATABASE = SERVER | {"healthcheck": {"test": "true"}}
SERVICES = {
    "db": DATABASE,
    "cache": DATABASE | {"expose": [6379]},
    "shell": SERVER | {"tty": True, "stdin_open": True, "environment": ["UNSET_IN_THIS_TEST"], "configs": ["script"]},
    "web": SERVER | {"depends_on": {name: {"condition": "service_healthy"} for name in ("db", "cache")}},
}
FILE = {"services": SERVICES, "configs": {"script": {"file": "../../../script"}}}


@pytest.fixture(scope="module")
def programs():
    return {client: BINARY if client == "current" else releases.program(client) for client in CLIENTS}


@pytest.fixture(scope="module")
def where(programs):
    made = isolate("mixed_clients")
    (made / "script").write_text("#!/bin/sh\n")
    (made / "script").chmod(0o755)
    return made


@pytest.fixture(scope="module", params=[5, 6], ids="level{}".format)
def bed(where, request):
    """It has no agent, because only a new version or revision of a service replaces its copies."""
    flags = "--feature-level", str(request.param)
    with Testbed(where / f"c{len(list(where.iterdir()))}", agents=0, images=True, master_flags=flags) as made:
        yield made


def revisions(bed: Testbed, stack: str) -> dict:
    rows = bed.get("services")["services"]
    return {row["name"]: (row["version"], row["revision"]) for row in rows if row["stack"] == stack}


@pytest.mark.parametrize("first", CLIENTS)
def test_an_unchanged_file_changes_nothing_whichever_client_sends_it(bed, programs, first):
    stack = f"by{first}"
    services = dict(SERVICES)
    if first == "bd81eba4":  # This client ignores keys that "shell" states, and a later one rightly applies them.
        del services["shell"]
    file = FILE | {"services": services}
    bed.up(stack, file, "-d", program=programs[first])
    deployed = revisions(bed, stack)
    assert len(deployed) == len(services)
    for client in CLIENTS:
        output = bed.up(stack, file, "-d", program=programs[client]).stdout
        assert revisions(bed, stack) == deployed, f"{client}: {output}"


@pytest.mark.parametrize("client", CLIENTS)
def test_a_stated_restart_policy_is_a_change(bed, programs, client):
    stack = f"stated{client}"
    bed.up(stack, FILE, "-d")
    for version, keys in enumerate(({"restart": "always"}, {}), 2):
        bed.up(stack, FILE | {"services": SERVICES | {"db": DATABASE | keys}}, "-d", program=programs[client])
        assert revisions(bed, stack)[f"{stack}-db"][0] == version


@pytest.mark.parametrize("bed", [6], indirect=True, ids=["level6"])
@pytest.mark.parametrize("client", CLIENTS[1:])
def test_a_purged_stack_begins_at_revision_1_and_rejects_a_resent_rollback(bed, programs, client):
    stack, program = f"purged{client}", programs[client]
    resent = json.dumps({"to": 1, "if_revision": 2})  # The client of 0.4.0 sends neither a key nor a ticket.
    headers = {"Content-Type": "application/json", "Accept": "*/*"}
    for is_recreated in False, True:
        for release in "12":
            bed.up(stack, {"services": {"web": SERVER | {"command": release, "scale": 0}}}, program=program)
        if is_recreated:
            assert request(bed.leader(), "POST", f"/conclave/v1/stacks/{stack}/rollback", resent, headers)[0] == 412
            bed.api("POST", f"stacks/{stack}/rollback", resent, status=412)  # The same from another program.
        bed.cli("stack", "rollback", stack, "--to", 1, program=program)
        assert [one["revision"] for one in bed.get(f"stacks/{stack}/history")["revisions"]] == [3, 2, 1]
        bed.down(stack, "--purge", program=program)
