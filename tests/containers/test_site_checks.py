# SPDX-License-Identifier: Apache-2.0
"""Sites that fail in ways that a single request does not show, with the real Traefik on two hosts."""

import pytest
from marks import needs_root
from site_rig import ANSWER, site_stack, sites, visit

pytestmark = needs_root


@pytest.fixture(scope="module")
def bed():
    with sites("test_site_checks") as made:
        first, second = made.hosts_of_proxy()
        (made.pebble.where / "hosts").write_text(f"{first} both.test\n{second} both.test\n{first} half.test\n")
        yield made


def test_a_site_with_one_failing_copy_is_a_problem(bed):
    stack = site_stack({"a.rule": "Host(`half.test`)"}, copies=2)
    status = "$$(case $$MESOS_TASK_ID in *.1.*) echo 503 ;; *) echo 200 ;; esac)"
    stack["configs"]["answer"]["content"] = ANSWER.replace("200 OK", "%s X").replace("$${#body}", status + " $${#body}")
    bed.up("half", stack)
    host = bed.hosts_of_proxy()[0]
    bed.until("both copies", lambda: {visit(host, "half.test")[0] for _ in range(4)} == {200, 503})

    def problem() -> dict | None:
        found = bed.site("half.test").get("problem", {})
        return found if "returns 503 for some requests" in found.get("text", "") else None

    assert not bed.until("the problem", problem, 240, pause=0.5).get("outage")
    bed.cli("down", "-d", "-p", "half")


def test_an_address_without_the_proxy_is_a_problem(bed):
    second = bed.hosts_of_proxy()[1]
    bed.up("both", site_stack({"a.rule": "Host(`both.test`)"}))
    bed.pebble.visit(second, "both.test", "/")
    assert "problem" not in bed.site("both.test")
    bed.cli("proxy", "up", "--hosts", bed.agents[0].name)
    assert f"also points to {second}" in bed.problem("both.test", "SITE_DNS_CHANGED")["text"]
    assert "SITE_DNS_CHANGED" in str(bed.get("status"))
    bed.cli("proxy", "up", "--hosts", "all")
    bed.until("the end of the problem", lambda: "problem" not in bed.site("both.test"), pause=0.3)


def test_an_election_does_not_end_the_alert_of_a_name_that_is_still_unreachable(bed):
    def entry() -> dict | None:
        return next((alarm for alarm in bed.get("status").get("warnings", []) if "both.test" in alarm["text"]), None)

    def is_recorded() -> bool:
        incidents = bed.get("incidents").get("incidents", [])
        return any("no longer answers" in bed.text("incidents", str(one["id"])) for one in incidents)

    (bed.pebble.where / "hosts").write_text(f"{bed.hosts_of_proxy()[0].rpartition('.')[0]}.99 both.test\n")
    assert "no longer answers" in bed.until("the warning", entry, pause=0.5)["text"]
    bed.until("the incident", is_recorded, pause=0.5)
    bed.masters[0].kill()
    bed.masters[0].reap()
    bed.masters[0].start()
    assert "no longer answers" in bed.until("the warning of the next term", entry, pause=0.5)["text"]


def test_a_removed_proxy_raises_a_warning(bed):
    bed.cli("down", "-d", "-p", "proxy")
    bed.until("the warning", lambda: "the proxy was removed" in str(bed.get("status")), pause=0.3)
