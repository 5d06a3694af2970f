# SPDX-License-Identifier: Apache-2.0
"""The hooks of examples/floating-ip name the real cause of each failure of their cloud, which is a local mock."""

import subprocess

import pytest
from floating_ip import EXAMPLE
from hetzner_mock import Hetzner
from marks import needs_root
from openstack_mock import CREDENTIAL, OpenStack
from rig import PATIENCE, WHERE
from testbed import isolate

pytestmark = needs_root
ADDRESS, HOST = "203.0.113.10", "127.0.0.2"
INVALID, PAGE = "empty or invalid response", "<html>Bad Gateway</html>"


@pytest.fixture(scope="module", autouse=True)
def isolated():
    isolate("test_cloud_hooks")
    (WHERE / "sleep").write_text(f"#!/bin/sh\necho $1 >>{WHERE}/pauses\n")
    (WHERE / "sleep").chmod(0o755)


def call(name: str, cloud: Hetzner | OpenStack, secret: str, *options: str) -> str:
    """Returns the line that an alarm would quote, or "" after a success."""
    (WHERE / name).write_text(secret)
    (WHERE / "pauses").write_text("")
    variables = cloud.variables | {"PATH": f"{WHERE}:/usr/sbin:/usr/bin", "FLOATING_SECRETS": str(WHERE)}
    command = [EXAMPLE / f"hooks/{name}.sh", *options, ADDRESS, HOST, "lo"]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=PATIENCE, check=False)
    assert secret not in done.stdout + done.stderr
    return done.stderr.splitlines()[-1] if done.returncode else ""


@pytest.mark.parametrize(
    ("request_part", "status", "body", "cause"),
    [
        ("floating_ips?", 200, "", INVALID),
        ("floating_ips?", 200, PAGE, INVALID),
        ("floating_ips?", 200, {}, INVALID),
        ("floating_ips?", 200, {"floating_ips": [{"id": 1}], "meta": {"pagination": {"next_page": 1}}}, INVALID),
        ("floating_ips?", 200, {"floating_ips": []}, "not among the floating IPs"),
        ("floating_ips?", 0, "", "no response from the API"),
        ("floating_ips?", 401, "", "rejected the token"),
        ("floating_ips?", 403, PAGE, "returned HTTP 403"),
        ("floating_ips?", 429, "", "rate limit"),
        ("servers?", 502, PAGE, "unavailable (HTTP 502"),
        ("assign", 201, "", INVALID),
        ("assign", 423, {"error": {"code": "locked", "message": "is locked"}}, "HTTP 423: is locked"),
        ("actions/8", 200, "", INVALID),
        ("actions/8", 200, {"action": {"id": 8, "status": "error", "error": {"message": "no route"}}}, "no route"),
    ],
)
def test_hetzner_reports_the_cause_and_pauses(request_part, status, body, cause):
    with Hetzner("127.0.0.1", ADDRESS, [HOST]) as cloud:
        cloud.assign = lambda _: None
        cloud.faults[request_part] = status, body
        assert cause in call("hetzner", cloud, cloud.token)
        assert sum(request_part in line for line in cloud.requests) == 1
        assert (WHERE / "pauses").read_text().split()[-1] == "2"


@pytest.mark.parametrize(
    ("request_part", "status", "body", "cause"),
    [
        ("tokens", 429, "", "rate limit of the Identity API"),
        ("tokens", 502, PAGE, "Identity API is unavailable (HTTP 502)"),
        ("tokens", 201, "", INVALID),
        ("tokens", 0, "", "no response from the Identity API: curl"),
        ("ports", 429, "", "rate limit of the Networking API"),
        ("ports", 200, PAGE, INVALID),
        ("floatingips?", 503, "", "Networking API is unavailable (HTTP 503)"),
        ("floatingips?", 200, "", INVALID),
        ("PUT", 200, "", INVALID),
        ("PUT", 409, {"NeutronError": {"message": "already has\na floating IP"}}, "409: already has a floating IP"),
    ],
)
def test_openstack_does_not_blame_the_credential(request_part, status, body, cause):
    with OpenStack("127.0.0.1", ADDRESS, {"port": "00:00:00:00:00:00"}) as cloud:
        cloud.faults[request_part] = status, body
        line = call("openstack", cloud, CREDENTIAL["secret"])
        assert cause in line and "credential" not in line


def test_the_openstack_check_rejects_a_wrong_or_read_only_credential():
    with OpenStack("127.0.0.1", ADDRESS, {"port": "00:00:00:00:00:00"}) as cloud:
        assert call("openstack", cloud, CREDENTIAL["secret"], "--check") == ""
        assert "rejected the application credential" in call("openstack", cloud, "wrong", "--check")
        cloud.roles = ["reader"]
        assert "only the reader role" in call("openstack", cloud, CREDENTIAL["secret"], "--check")
