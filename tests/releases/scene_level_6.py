# SPDX-License-Identifier: Apache-2.0
"""What feature level 6 adds to the scene: site certificates, job identities, a schedule of rolls, rotated keys with
their backups, the usage history, and an unfinished deployment and rotation. Import `scene` first, which sets the path.

Only keep_files.py stores these. Nothing here depends on the date on which the files are opened."""

import json
import pathlib
import time
from typing import Any

from claims import check, equal
from cluster import request, wait_until
from images import BUSYBOX
from scene_level_2 import QUICK
from scene_level_5 import RARELY, TARGET, WAIT, note_write, notes, target_mount
from secured import SecuredCluster
from site_fixtures import PATIENCE, PREFIX, certificate_make, service_put, site_put

SERVICES = ["door", "kiosk-web", "proxy-traefik"]
SITE = "kiosk.test"
CENTURY_DAYS = 36500
TOKEN_COPY = pathlib.Path("/run/badge-token")  # A task's output would put the token into the cluster state.
CHALLENGE = "/.well-known/acme-challenge/token"
ROLL_COMMAND = "echo patched"
DOOR_COMMAND = "echo second; exec sleep 100000"
PIN = "year-end"
SAMPLE_DELAY_S = 30  # after which the agent has stored a sample


def ask(cluster: SecuredCluster, *arguments: str) -> Any:
    return json.loads(cluster.must(*arguments, "--json"))


def api(cluster: SecuredCluster, method: str, path: str, body: object = None) -> Any:
    text = None if body is None else json.dumps(body)
    status, _, response = request(cluster.leading().host, method, f"{PREFIX}/{path}", text, timeout=PATIENCE)
    equal(status, 200, f"{method} {path}: {response!r}")
    return json.loads(response)


def keys_directory(cluster: SecuredCluster) -> pathlib.Path:
    """It has the site's certificate and key, and the recovery key from before the rotation."""
    return cluster.where / "keys"


def operation_of(cluster: SecuredCluster, status: str) -> str:
    operations = api(cluster, "GET", "operations")["operations"]
    numbers = [one["number"] for one in operations if one["status"] == status]
    equal(len(numbers), 1, f"the operations that are {status} among {operations}")
    return str(numbers[0])


def challenge_response(cluster: SecuredCluster) -> str:
    """It contains the thumbprint of the ACME account's key, and is empty until there is an account."""
    status, _, body = request(cluster.leading().host, "GET", CHALLENGE)
    return body.decode() if status == 200 else ""


# ---- storing ----


def sites_fill(cluster: SecuredCluster) -> None:
    """A copy of this proxy never becomes healthy, so no site is checked and no certificate is ordered."""
    host = cluster.leading().host
    proxy = {
        "image": "images.conclave/tool:latest",
        "command": ["/bin/busybox", "sleep", "100000"],
        "volumes": [f"{BUSYBOX}:/bin/busybox:ro"],
        "healthcheck": {"test": ["CMD", "/bin/busybox", "false"], "start_period": "1h"},
        "environment": {
            "TRAEFIK_ENTRYPOINTS_WEBSECURE_ADDRESS": ":443",
            "TRAEFIK_ENTRYPOINTS_WEBSECURE_HTTP_TLS": "true",
        },
        "stop_signal": "SIGKILL",
        "x-host": True,
        "x-all-networks": True,
        "x-proxy": "certificates",
    }
    service_put(host, "proxy-traefik", proxy)
    site_put(host, "kiosk-web", "kiosk", SITE)
    chain, key = certificate_make(keys_directory(cluster), SITE, days=CENTURY_DAYS)
    cluster.must("site", "set-cert", SITE, "--cert", str(chain), "--key", str(key))
    cluster.must("site", "set-cert", f"*.{SITE}", "--dns-hook", "-", "--detach", stdin="#!/bin/sh\nexit 1\n")
    wait_until("the ACME account", PATIENCE, lambda: challenge_response(cluster), pause=0.1)


def level_6_fill(cluster: SecuredCluster) -> None:
    """Leaves one more task running, door. Batch 5, `badge`, is held."""
    keys_directory(cluster).mkdir()
    cluster.must("role", "set", "team", "--identity", "job", "--elastic", "on", "--multi-node", "on")
    badge = "--name", "badge", "--hold", "--identity", "submit", "--elastic", "--time", "1h"
    cluster.must("batch", "run", "-d", *badge, f'cat "$CONCLAVE_JOB_TOKEN_FILE" >{TOKEN_COPY}; exec sleep 100000')
    cluster.must("batch", "update", "badge", "--time", "2h", "--max-running", "1")
    cluster.must("maintenance", "roll", "--run", ROLL_COMMAND, "--schedule", RARELY, "--yes")
    cluster.must("operation", "pause", operation_of(cluster, "scheduled"))
    door = "echo first; trap '' TERM; while :; do sleep 1000; done"
    cluster.must("run", "--name", "door", *WAIT, "--set", "stop_grace_period=1h", "--drain", "0s", door)
    sites_fill(cluster)


def keys_rotate(cluster: SecuredCluster) -> None:
    """Leaves a backup of an earlier recovery key, whose note is `earlier`. Call it before backup_make."""
    target_mount(cluster)
    note_write(cluster, "earlier")
    cluster.must("backup", "setup", str(TARGET), "--no-run", "--schedule", RARELY, "--keep-last", "30")
    (keys_directory(cluster) / "earlier.key").touch(0o600)
    (keys_directory(cluster) / "earlier.key").write_text(cluster.must("backup", "key"))
    cluster.must("backup", "run", timeout=120)
    note_write(cluster, "backup")  # The rotation takes the first backup with the new key.
    cluster.must("key", "rotate", "--save-key", str(cluster.where / "rotated.key"), timeout=300)
    wait_until("the erasure", PATIENCE, lambda: any(cluster.masters[0].dir.glob("erased-*")), pause=0.1)


def rotation_begin(cluster: SecuredCluster) -> None:
    """Pins the newest backup, and leaves a second rotation at its question. Call it after backup_make."""
    cluster.must("backup", "pin", "vault_notes", "--name", PIN)
    cluster.conclave("key", "rotate", "--yes", status=1)
    operation_of(cluster, "needs-confirmation")


def deployment_begin(cluster: SecuredCluster) -> int:
    """The deployment waits for the copy of door, which ignores its stop signal."""
    definition = {"command": DOOR_COMMAND, "user": "root", **QUICK}
    intent = {"services": [{"name": "door", "stop": True, "definition": definition}]}
    number: int = api(cluster, "POST", "deployments/submit", intent)["number"]

    def is_stopping() -> bool:
        return bool(api(cluster, "GET", f"deployments/{number}")["phase"] == "stopping")

    wait_until("the deployment stops its service", PATIENCE, is_stopping, pause=0.1)
    return number


def mean_copies(cluster: SecuredCluster, since: str, until: str) -> float:
    report = cluster.conclave("stats", "web", "--since", since, "--until", until, "--json").stdout
    return json.loads(report or "{}").get("figures", {}).get("copies", {}).get("mean") or 0.0


def usage_await(cluster: SecuredCluster) -> dict[str, Any]:
    """Returns a range that has ended, and the mean number of copies of web in it."""

    def measured() -> dict[str, Any] | None:
        end_s = (int(time.time()) - SAMPLE_DELAY_S) // 60 * 60
        since, until = (time.strftime("%Y-%m-%dT%H:%M", time.gmtime(at)) for at in (end_s - 3600, end_s))
        mean = mean_copies(cluster, since, until)
        return {"since": since, "until": until, "mean": mean} if mean else None

    usage: dict[str, Any] = wait_until("a minute with samples", 3 * PATIENCE, measured, pause=1)
    return usage


def level_6_finish(cluster: SecuredCluster) -> dict[str, Any]:
    """Returns what the functions below need. The cluster must stop afterward."""
    told = {"usage": usage_await(cluster), "challenge": challenge_response(cluster)}
    return {**told, "next_key": cluster.must("key", "show"), "deployment": deployment_begin(cluster)}


# ---- using ----


def deployment_use(cluster: SecuredCluster, told: dict[str, Any]) -> None:
    def report() -> Any:
        return api(cluster, "GET", f"deployments/{told['deployment']}")

    wait_until("the deployment ends", PATIENCE, lambda: report()["status"] != "running", pause=0.1)
    equal(report()["status"], "succeeded", f"the deployment {report()}")
    wait_until("the new definition", PATIENCE, lambda: "second" in cluster.conclave("logs", "door").stdout, pause=0.1)


def usage_use(cluster: SecuredCluster, told: dict[str, Any]) -> None:
    usage = told["usage"]
    equal(mean_copies(cluster, usage["since"], usage["until"]), usage["mean"], "the mean number of copies")


def sites_use(cluster: SecuredCluster, told: dict[str, Any]) -> None:
    equal(challenge_response(cluster), told["challenge"], "the response of the ACME account")
    equal(ask(cluster, "site", "show", SITE)["certificate"]["state"], "valid", "the certificate")
    cluster.must("scale", "proxy-traefik", "1", "--detach")
    [key] = keys_directory(cluster).glob("0.key")
    read = "exec -n proxy-traefik.1 -- /bin/busybox cat /run/conclave-proxy/certificates.yml".split()
    lines = key.read_text().splitlines()

    def has_key() -> bool:
        delivered = cluster.conclave(*read).stdout
        return all(line in delivered for line in lines)

    wait_until("the proxy gets the private key", PATIENCE, has_key, pause=0.2)
    cluster.must("scale", "proxy-traefik", "0", "--detach")


def identity_use(cluster: SecuredCluster) -> None:
    cluster.must("batch", "release", "badge")
    token = wait_until("the token", PATIENCE, lambda: TOKEN_COPY.exists() and TOKEN_COPY.read_text().strip(), pause=0.1)
    TOKEN_COPY.unlink()
    cluster.must("batch", "run", "-d", "--hold", "--name", "child", "true", secret=token)
    cluster.must("batch", "cancel", "badge")


def schedule_use(cluster: SecuredCluster) -> None:
    number = operation_of(cluster, "paused")
    check(ROLL_COMMAND in cluster.conclave("operation", "show", number).stdout, "the schedule has lost its command")
    cluster.must("operation", "resume", number, "--detach")
    equal(operation_of(cluster, "scheduled"), number, "the resumed schedule")
    cluster.conclave("operation", "cancel", number)


def backups_use(cluster: SecuredCluster) -> None:
    """Restores the pinned backup by its name, and the oldest backup with the earlier recovery key."""
    restore = "volume", "restore", "vault_notes", *WAIT
    cluster.must(*restore, "--from", PIN, "--as", "from_pin")
    equal(notes(cluster, "from_pin"), ["backup"], "the data of the pinned backup")
    points = ask(cluster, "volume", "history", "vault_notes")["points"]
    earlier = [one["id"] for one in points if "key_generation" in one][-1]
    key_file = keys_directory(cluster) / "earlier.key"
    cluster.must(*restore, "--from", earlier, "--as", "from_earlier", "--key-file", str(key_file))
    equal(notes(cluster, "from_earlier"), ["earlier"], "the data of the earlier key's backup")


def rotation_use(cluster: SecuredCluster, told: dict[str, Any]) -> None:
    """The rotation decrypts every stored value, and cannot retire the old key if one of them is unreadable."""
    number = operation_of(cluster, "needs-confirmation")
    equal(cluster.must("key", "show"), told["next_key"], "the recovery key that awaits its confirmation")
    cluster.must("operation", "resume", number, "--confirm", timeout=300)
    equal(cluster.must("backup", "key").strip(), told["next_key"].strip(), "the new recovery key")
    check("stay as they are" not in cluster.must("key", "rotate", "--plan"), "a value has not been encrypted again")
    equal(cluster.must("secret", "show", "shop_motd"), "from the config\n", "a value that the new key opens")
