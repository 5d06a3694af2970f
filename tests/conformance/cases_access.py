# SPDX-License-Identifier: Apache-2.0
"""The scheduler API of a cluster that has principals."""
import functools

from scheduler_api import SCHEDULER, subscribe_call, task_info
from secured import SecuredCluster, basic
from shapes import BY_MASTER, accept, launch, refused_subscription, roles, shown, update_framework
from table import case, expect, says
from world import MASTER_FLAGS

RIGHTS = {"spark": "run batch as nobody", "other": "run batch as nobody", "viewer": "view"}


@functools.cache
def _secured(w) -> tuple:
    cluster = w.start_cluster("secured", SecuredCluster, agents=1, master_flags=MASTER_FLAGS)
    return cluster, {name: cluster.user(name, right) for name, right in RIGHTS.items()}


def enter(w) -> dict:
    """Moves the case to the secured cluster, as the principal spark. Returns the secrets by name."""
    cluster, secrets = _secured(w)
    w.undo.callback(w.use, w.cluster)
    w.use(cluster)
    w.undo.callback(w.headers.clear)
    w.headers["Authorization"] = basic("spark", secrets["spark"])
    return secrets


@case("A2.0", "A2.0b", "A8.open", "A8.basic", "A8.bearer", "A8.body")
def credentials_are_checked_first(w):
    secrets = enter(w)
    call = subscribe_call("n", principal="spark")
    for host in (str(w.leader), str(w.follower)):      # a plain string has no credentials of its own
        for wrong in (None, basic("spark", "wrong"), "Bearer wrong"):
            expect(w.post(SCHEDULER, "scheduler", call, 401, {"Authorization": wrong}, host).headers,
                   {"www-authenticate": says('Basic realm="')})
        for path, status in (("/health", 200), ("/version", 200), ("/redirect", 307), ("/metrics/snapshot", 401)):
            w.http("GET", path, status, headers={"Authorization": None}, host=host)
    expect(w.post(SCHEDULER, "scheduler", call, 403, {"Authorization": f"Bearer {secrets['viewer']}"}, w.leader).text, says("viewer"))


@case("A2.9", "A8.basic", "A8.principal")
def a_framework_belongs_to_its_principal(w):
    other = basic("other", enter(w)["other"])
    f = w.framework(user="nobody", role="batch")
    expect(shown(w, f), {"principal": "spark"})
    expect(f.must("REVIVE", want=400, Authorization=other).decode(), says("principal"))
    for call in (subscribe_call("n", principal="spark"), subscribe_call("n", f.id)):
        expect(w.post(SCHEDULER, "scheduler", call, 400, {"Authorization": other}).text, says("principal"))


@case("A2.error", "A2.13", "B1.SUBSCRIBE", "B1.UPDATE_FRAMEWORK", "B2.unauthorized")
def a_principal_gains_no_role_and_no_user(w):
    enter(w)
    refused_subscription(w, "web", user="nobody", role="web")
    f = w.framework(user="nobody", **roles("batch"))
    expect(update_framework(f, 403, roles=["batch", "web"]), says("web"))
    expect(update_framework(f, 400, user="root"), says("user"))
    update_framework(f, name="renamed")
    expect(shown(w, f), {"name": "renamed", "roles": ["batch"], "user": "nobody", "principal": "spark"})
    offer = f.offer()
    accept(f, [offer], launch(task_info(offer, "t", more={"command": {"value": "true", "user": "root"}})))
    expect(f.update("t"), {**BY_MASTER, "state": "TASK_ERROR", "reason": "REASON_TASK_UNAUTHORIZED"})
