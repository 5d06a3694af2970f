# SPDX-License-Identifier: Apache-2.0
"""Which stack the real Traefik sends requests to when several define one route. test_up_guards.py has --take-route."""

import concurrent.futures
import json

import pytest
import releases
from apart import enter, needs_root
from proxy_rig import ROUTER, SERVICES, Proxied, backends, body_of
from rig import WHERE
from traefik_program import program

pytestmark = needs_root


@pytest.fixture(scope="module")
def network():
    program()
    released = releases.program("bd81eba4")
    enter("duplicate_routes")
    with backends():
        yield str(released)


def put(proxied, name: str, rule: str, query: str = "", role: str = "red", **settings: str) -> tuple[int, str]:
    labels = {f"{ROUTER}r.{key}": value for key, value in {"rule": rule, **settings}.items()}
    body = body_of(name, role, labels) | {"deploy": {"replicas": 1}}
    return proxied.ask("admin", "PUT", f"{SERVICES}/{name}{query}", body)


def change(proxied, name: str, verb: str, **body: int) -> tuple[int, str]:
    return proxied.ask("admin", "POST", f"{SERVICES}/{name}/{verb}", body)


def served(proxied, host: str) -> dict[str, list[str]]:
    """The entry points of each service whose router for that host Traefik has loaded."""
    routers = proxied.loaded()["routers"].items()
    return {name.split(":")[0]: router["using"] for name, router in routers if host in router["rule"]}


def receiver(proxied, host: str) -> str:
    proxied.loaded()
    address = proxied.get(host)[1]
    return next(name for name, row in proxied.rows().items() if row["virtual_address"] == address)


class TestAtTheNewestLevel:
    @pytest.fixture(scope="class")
    def proxied(self, network):
        with Proxied(WHERE / "new") as made:
            yield made

    def test_only_equal_routers_are_duplicates(self, proxied):
        rule = "Host(`a.example`)"
        assert put(proxied, "a-web", rule, entrypoints="web,db")[0] == 200
        same = {"entrypoints": "db, web"}
        for text, settings in (
            (rule, same),
            ('Host( "A.example" )', same),
            (rule, {"entrypoints": "web"}),
            (rule, same | {"priority": "0"}),
            (rule, same | {"priority": str(len(rule))}),
        ):
            status, answer = put(proxied, "b-web", text, "?dry_run=1", **settings)
            assert status == 200 and "stack a also defines" in answer, (text, settings)
        for text, settings in (
            (rule, {"entrypoints": "secure"}),
            (rule, same | {"priority": "5"}),
            (rule, same | {"tls": "true"}),
            (rule + " && Path(`/b`)", same),
        ):
            status, answer = put(proxied, "b-web", text, "?dry_run=1", **settings)
            assert status == 200 and "stack a also serves a.example" in answer, (text, settings)
        assert not json.loads(put(proxied, "a-renamed", rule, "?dry_run=1", **same)[1]).get("warnings")

    def test_no_flag_takes_a_route_of_another_role(self, proxied):
        assert put(proxied, "c-web", "Path(`/c`)")[0] == 200
        status, answer = put(proxied, "d-web", "Path(`/c`)", "?take_route=1", role="blue")
        assert status == 409 and "stack c in role red" in answer
        assert put(proxied, "hidden-web", "Host(`c.example`)")[0] == 200
        status, answer = proxied.put("blue", "d-web", {ROUTER + "r.rule": "Host(`c.example`)"})
        assert status == 409 and "hidden" not in answer

    def test_starting_or_rolling_back_takes_no_route(self, proxied):
        rule = "Host(`e.example`)"
        assert put(proxied, "e-web", rule, entrypoints="web,db")[0] == change(proxied, "e-web", "stop")[0] == 200
        assert "that stack is stopped" in put(proxied, "f-web", rule, entrypoints="web")[1]
        assert "that stack owns the route" in change(proxied, "e-web", "restart")[1]
        assert served(proxied, "e.example") == {"e-web": ["db"], "f-web": ["web"]}
        assert receiver(proxied, "e.example") == "f-web"
        assert change(proxied, "e-web", "stop")[0] == put(proxied, "e-web", "Host(`other.example`)")[0] == 200
        status, answer = change(proxied, "e-web", "rollback", version=1)
        assert status == 200 and "the running stack keeps the route" in answer
        assert change(proxied, "e-web", "restart")[0] == 200
        assert receiver(proxied, "e.example") == "f-web"

    def test_the_running_owner_keeps_a_route_until_it_stops(self, proxied):
        rule = "Host(`h.example`)"
        assert put(proxied, "blue-web", rule)[0] == 200
        for name in "green-web", "amber-web":
            status, answer = put(proxied, name, rule)
            assert status == 200 and "stack blue also defines" in answer and "--take-route" in answer
        assert receiver(proxied, "h.example") == "blue-web"
        for verb, expected in ("stop", "green-web"), ("restart", "blue-web"):
            assert change(proxied, "blue-web", verb)[0] == 200
            assert set(served(proxied, "h.example")) == {expected}
        assert proxied.ask("admin", "DELETE", f"{SERVICES}/blue-web", None)[0] == 200
        assert receiver(proxied, "h.example") == "green-web"

    def test_a_stopped_owner_does_not_return_a_route_to_a_previous_owner(self, proxied):
        rule = "Host(`i.example`)"
        assert put(proxied, "i-web", rule)[0] == change(proxied, "i-web", "stop")[0] == 200
        assert put(proxied, "j-web", rule)[0] == change(proxied, "i-web", "restart")[0] == 200
        assert change(proxied, "j-web", "stop")[0] == 200
        assert set(served(proxied, "i.example")) == {"j-web"}

    def test_two_sites_share_a_redirect(self, proxied):
        for site in "k", "l":
            labels = {
                ROUTER + "redirect.rule": "HostRegexp(`.+[.]sites[.]example`)",
                ROUTER + "redirect.middlewares": "https",
                "traefik.http.middlewares.https.redirectscheme.scheme": "https",
                ROUTER + "site.rule": f"Host(`{site}.example`)",
            }
            body = body_of(f"{site}-web", "red", labels) | {"deploy": {"replicas": 1}}
            assert proxied.ask("admin", "PUT", f"{SERVICES}/{site}-web", body)[0] == 200
            assert receiver(proxied, f"{site}.example") == f"{site}-web"
        assert proxied.get("l.sites.example")[0] == 302
        assert proxied.ask("admin", "DELETE", f"{SERVICES}/k-web", None)[0] == 200
        assert set(served(proxied, "sites")) == {"l-web"} and proxied.get("l.sites.example")[0] == 302

    def test_simultaneous_deployments_leave_one_router(self, proxied):
        with concurrent.futures.ThreadPoolExecutor(6) as threads:
            list(threads.map(lambda n: put(proxied, f"g{n}-web", "Host(`g.example`)"), range(6)))
        assert len(served(proxied, "g.example")) == 1


def test_duplicates_of_an_earlier_release_stay_deployable(network):
    rule = "Host(`a.example`)"
    with Proxied(WHERE / "old", network) as proxied:
        assert put(proxied, "a-web", rule)[0] == put(proxied, "b-web", rule)[0] == 200
        proxied.upgrade()
        status, answer = put(proxied, "b-web", rule, middlewares="stamp@file")
        assert status == 200 and "stack a also defines" in answer
        assert set(served(proxied, "a.example")) == {"a-web", "b-web"}
        status, answer = put(proxied, "c-web", rule)
        assert status == 200 and "Traefik sends all requests to only one of them" in answer
        assert change(proxied, "c-web", "stop")[0] == 200
        assert "requires feature level 4" in put(proxied, "c-web", rule, "?take_route=1")[1]
        assert change(proxied, "b-web", "stop")[0] == 200
        assert set(served(proxied, "a.example")) == {"a-web"}
