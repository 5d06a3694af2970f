# SPDX-License-Identifier: Apache-2.0
"""Compares the cluster with the model. clients.py judges single requests, and remedies.py judges advice."""

import json
import re
import time

from testbed import ANY

from product.clients import ask
from product.model import Guarantee, Stack, Violation
from product.trial import Trial

OUTAGE_SECONDS = 60 + 30  # The rule's minute, and an allowance for a busy test machine.
PROPAGATION_SECONDS = 30
AT_REST = ("running", "finished", "scheduled")
FLAPPING_PAUSE_MAX = 600  # Seconds.
# docs/reference/CONTAINER-RUNTIME.md: the bridge network belongs to the agent, which creates it on first use.
AGENT_BRIDGE = re.compile(
    r"""\w+: (link conclave0|# Warning.*|rule (}|table ip (nat|mangle) {|chain (PRE|POST)ROUTING {|type .* accept;"""
    r"""|oifname != "conclave0" .* masquerade|iifname != "lo" ip daddr 127.0.0.0/8 counter drop))"""
)


def describe(trial: Trial, stack: Stack) -> str:
    return "".join(f"\n{one['name']}: {one['status']}: {one['reason']}" for one in trial.services(stack).values())


def ask_site(trial: Trial, stack: Stack, address: str, request: str) -> str:
    try:
        return ask(address, stack.app.port, request)
    except OSError as error:
        details = f"'{request}' to {address}: {error}{describe(trial, stack)}"
        if re.search(r"\bwait", details):
            raise Violation("remedies", "a site waits for something that does not happen", details) from None
        raise Violation("availability", "a deployed site does not work", details) from None


def check_serving(trial: Trial, stack: Stack) -> None:
    for address in trial.addresses():
        for request in [f"{name} info" for name in stack.app.databases] or ["info"]:
            ask_site(trial, stack, address, request)
    if trial.proxy:
        trial.proxy.check_serving(stack)


def check_release(trial: Trial, stack: Stack) -> None:
    for address in trial.addresses():
        release, build, secret, _ = ask_site(trial, stack, address, "info").split(",")
        stack.release.check("release", release)
        stack.build.check("build", build)
        stack.secret.check("secret", secret)
        if stack.clean and stack.app.has("secret", "external-secret") and secret not in stack.stored_secret.allowed:
            table = trial.bed.cli("secret", "ls", "--role", stack.app.role, status=ANY).stdout
            if re.search(rf"^token .* {stack.app.name}-web *$", table, re.M):
                raise Violation("truth", "secret ls shows a version as used that the service does not have", table)


def check_rows(trial: Trial, stack: Stack) -> None:
    for database, rows in trial.clients[stack.app.name].rows.items():
        acknowledged = set(rows)
        stored = ask_site(trial, stack, trial.addresses()[0], f"{database} rows").split()
        if lost := sorted(acknowledged.difference(stored), key=int):
            details = f"{stack.app.volume(database)} lacks {len(lost)} of {len(acknowledged)}: {lost[0]} to {lost[-1]}"
            trial.report(Violation("data", "acknowledged rows are lost", details))
            trial.clients[stack.app.name].release_rows(database)


def check_at_rest(trial: Trial, stack: Stack) -> None:
    for one in trial.services(stack).values():
        # A failed run stays a problem until the next run. A risk is a problem of a site that works.
        if one["job"] or one.get("reason_code") == "FAILOVER_AT_RISK" and one["phase"] == "steady":
            continue
        if one.get("reason_code") == "ROLLED_BACK" and one["phase"] == "steady" and stack.was_rolled_back:
            continue  # docs/reference/ALERT-RULES.md: only `up` or a change clears it; a rollback may change nothing.
        if one["stack_service"] == "setup" and "The host was restarted" in one["reason"]:
            continue  # A power cut has interrupted it, and it has restart: "no".
        if one["trouble"] or one["status"] not in AT_REST:
            summary = f"a working site stays {one['status']} with {one.get('reason_code')}"
            raise Violation("truth", summary, describe(trial, stack))


def settle(trial: Trial, stack: Stack) -> None:
    """Waits until a stack without faults keeps its promises. From then on, its requests must succeed."""
    if not stack.promised:
        return
    trial.eventually(lambda: check_serving(trial, stack))
    if stack.clean:
        trial.eventually(lambda: check_at_rest(trial, stack))
    trial.eventually(lambda: check_rows(trial, stack))
    trial.eventually(lambda: check_release(trial, stack), PROPAGATION_SECONDS if stack.clean else 0)
    if stack.clean:
        trial.eventually(lambda: check_serving(trial, stack))
        if proxy := trial.proxy:
            trial.eventually(lambda: proxy.check_shares(stack), PROPAGATION_SECONDS if proxy.kind else 0)
        stack.guarantee, stack.fingerprint = Guarantee.ALL, trial.fingerprint(stack)
    else:
        stack.disrupt(Guarantee.WEB)


def check_completed(trial: Trial, stack: Stack, allowed: tuple[str, ...]) -> None:
    """A deployment is finished or undone without its client."""
    if phases := {one.get("stack_phase") for one in trial.services(stack).values()} - {None, *allowed}:
        raise Violation("completion", f"a deployment stays in the phase {min(phases)}", describe(trial, stack))


def check_untouched(trial: Trial, stack: Stack) -> None:
    if stack.fingerprint and (now := trial.fingerprint(stack)) != stack.fingerprint:
        raise Violation("separation", "a stack changed without its users", f"from {stack.fingerprint} to {now}")


def check_facts(trial: Trial, lane: str | None = None) -> None:
    for (owner, subject), fact in list(trial.facts.items()):
        if lane in (None, owner):
            try:
                trial.eventually(lambda fact=fact, what=subject: fact.check(what, fact.read()), PROPAGATION_SECONDS)
            except Violation as violation:
                trial.report(violation)
                fact.permit(fact.read())


def check_views(trial: Trial, stack: Stack) -> None:
    """The API, the list of stacks, the metrics and `compose ps` must agree."""
    trial.forget_leader()
    app, services = stack.app, trial.services(stack)
    listing = trial.bed.cli("compose", "-p", app.name, "--role", app.role, "ps", "--format", "json", status=ANY)
    rows = [json.loads(line) for line in listing.stdout.splitlines()]
    try:
        metrics = trial.bed.api("GET", "/metrics/services").body.decode()
    except OSError as error:
        raise Violation("truth", "the metrics are unavailable", error) from None
    for name, one in services.items():
        shown = [row["Status"] for row in rows if row["Service"] == name and row["Status"].startswith("Up")]
        if one["phase"] == "steady" and bool(shown) != (one["running"] > one.get("unconfirmed", 0)):
            raise Violation("truth", "ps and compose ps disagree", f"{shown} {listing.stderr} {one}")
        metric = re.search(rf'^conclave_service_trouble{{[^}}]*"{one["name"]}"[^}}]*}} (\d)', metrics, re.M)
        if metric and int(metric[1]) != one["trouble"]:
            raise Violation("truth", "ps and the metrics disagree", f"{metric[0]} {one}")
    troubled = [one["name"] for one in trial.get("stacks").get("stacks", []) if one["trouble"]]
    if any(one["trouble"] for one in services.values()) and app.name not in troubled:
        raise Violation("truth", "ps and stack ls disagree", describe(trial, stack))


def names_as_affected(alert: str, service: str) -> bool:
    """docs/reference/ALERT-RULES.md#alert-grouping: the alert for a cause covers the services that it lists."""
    return bool(re.search(rf"Affected: .* {re.escape(service)}[ ,]", alert))


def watch_outage(trial: Trial, stack: Stack) -> None:
    """Returns once the site works, or has a problem and an alert."""
    client, began, web = trial.clients[stack.app.name], time.monotonic(), f"{stack.app.name}-web"

    def check() -> None:
        if time.monotonic() > began + 8 and not client.failure_rate(time.monotonic() - 8):
            return
        trial.forget_leader()
        if not trial.services(stack).get("web", {}).get("trouble"):
            raise Violation("truth", "a site fails its clients and has no problem", describe(trial, stack))
        alerts = trial.alerts()
        if ("service", web) not in alerts and not any(names_as_affected(text, web) for text in alerts.values()):
            rule = "separation" if ("cluster", "") in alerts else "truth"
            raise Violation(rule, "a site fails its clients and has no alert", f"{describe(trial, stack)}\n{alerts}")

    try:
        trial.eventually(check, OUTAGE_SECONDS)
    except Violation:
        if client.failure_rate(began) > 0.5 and client.failure_rate(time.monotonic() - 20) > 0.5:
            raise
    trial.eventually(lambda: check_views(trial, stack), PROPAGATION_SECONDS)


def alarms(trial: Trial) -> dict[str, str]:
    """The text of each alarm that makes the cluster unhealthy, by code."""
    done = trial.bed.cli("status", "-o", "json", status=ANY)
    if done.returncode == 0:
        return {}
    listed = json.loads(done.stdout or "{}").get("alarms", [])
    found = {one["code"]: f"{one['text']}; {one['next']}" for one in listed}
    trial.advice.update(found.values())
    return found or {"NO_STATUS": done.stdout + done.stderr}


def check_members(trial: Trial) -> None:
    status = json.loads(trial.bed.cli("status", "-o", "json", status=ANY).stdout or "{}")
    masters = [one for one in status.get("members", []) if one.get("health") == "working"]
    if len(masters) < len(trial.hosts.masters) or status["agents"]["active"] < len(trial.hosts.machines):
        raise Violation("availability", "a master or an agent does not recover", alarms(trial))


def check_healthy(trial: Trial) -> None:
    found = alarms(trial)
    if codes := sorted(found.keys() - trial.tolerated_alarms):
        raise Violation("truth", f"{', '.join(codes)} stays after healing", found)


def check_alerts_resolved(trial: Trial) -> None:
    troubled = {one["name"] for one in trial.get("services").get("services", []) if one["trouble"]}
    if stale := [alert for alert in trial.alerts() if alert[1] not in troubled | trial.tolerated_alarms]:
        raise Violation("truth", "an alert stays open after its problem has cleared", stale)


def await_alerts_resolved(trial: Trial) -> None:
    """A flapping problem stays active for twice its longest pause (docs/reference/ALERT-RULES.md#entries)."""
    entries = [entry for one in trial.get("incidents").get("incidents", []) for entry in one["timeline"]]
    flapping = [one for one in entries if one["count"] > 1 and one["kind"] != "machines" and "ended_wall_ms" not in one]
    longest_pause = min(max((one["duration_ms"] / 1000 for one in flapping), default=0), FLAPPING_PAUSE_MAX)
    if flapping:
        trial.note(f"# Flapping: {[(one['kind'], one['name'], one['count']) for one in flapping]}")
    trial.eventually(lambda: check_alerts_resolved(trial), trial.patience + 2 * longest_pause)


def check_no_crashes(trial: Trial) -> None:
    if crashes := [one for machine in trial.hosts.all_machines for one in machine.crashes()]:
        raise Violation("cleanup", "a process crashed", "\n".join(crashes))


def check_no_leftovers(trial: Trial) -> None:
    found = [one for machine in trial.hosts.machines for one in machine.leftovers()]
    if left := [one for one in found if not AGENT_BRIDGE.fullmatch(one)]:
        raise Violation("cleanup", "something is left after everything was removed", "\n".join(left[:30]))
