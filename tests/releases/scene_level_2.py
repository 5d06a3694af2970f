# SPDX-License-Identifier: Apache-2.0
"""What feature level 2 adds to the scene: a stack with an image, a network and secrets, batches, an app of Marathon,
roles, reservations and a window of maintenance. Import `scene` first, which sets the path."""

import json
import pathlib
import tarfile

from claims import equal
from cluster import request, wait_until
from fake_registry import ARCHITECTURE, OCI, FakeRegistry, digest_of, packed
from framework import Framework
from images import BUSYBOX, entry, tar
from scheduler_api import scalar
from secured import SecuredCluster

LINES = ["first line", "zweite Zeile, größer", "$third; line"]
# What a copy of shop-till prints as it starts. It comes from the image, a secret and a config.
GREETING = "from the image, from the secret, from the config"
QUICK = {"stop_grace_period": "0s", "x-drain": "0s", "deploy": {"update_config": {"monitor": "0s"}}}


class SmallRegistry(FakeRegistry):
    """Its image has no program, so that an agent's directory with it is small enough to keep."""

    def __init__(self):
        super().__init__()
        layer = tar(entry("bin", type=tarfile.DIRTYPE), entry("bin/busybox"), entry("origin", b"from the image, "))
        rootfs = {"type": "layers", "diff_ids": [digest_of(layer)]}
        config = json.dumps({"os": "linux", "architecture": ARCHITECTURE, "config": {}, "rootfs": rootfs}).encode()
        self._manifest(
            "small",
            f"{OCI}.manifest.v1+json",
            config=self._add("small", "blobs", config, f"{OCI}.config.v1+json"),
            layers=[self._add("small", "blobs", packed(layer, "gzip"), f"{OCI}.layer.v1.tar+gzip")],
        )
        self.image = f"{self.address}/small"


def stack_file(cluster: SecuredCluster) -> pathlib.Path:
    return cluster.where / "shop/compose.json"


def greetings(cluster: SecuredCluster) -> int:
    """How many copies of shop-till have printed GREETING so far."""
    outputs = cluster.where.glob("a*/containers/*/*/tasks/shop-till.*/sandbox/stdout")
    return sum(output.read_text() == f"{GREETING}\n" for output in outputs)


def stack_start(cluster: SecuredCluster) -> None:
    """The stack `shop`, whose `front` awaits its `till`. The registry is gone afterwards."""

    def service(script: str, *volumes: str, **keys) -> dict:
        command = ["/bin/busybox", "sh", "-c", f"{script}; exec /bin/busybox sleep 100000"]
        mounts = [f"{BUSYBOX}:/bin/busybox:ro", *volumes]
        return {"image": registry.image, "command": command, "volumes": mounts, "x-host": True, **QUICK, **keys}

    registry, file = SmallRegistry(), stack_file(cluster)
    greet = "/bin/busybox cat /origin /run/secrets/password /motd"
    stack = {
        "name": "shop",
        "services": {
            "till": service(greet, "coins:/coins", secrets=["password"], configs=["motd"]),
            "front": service("env", depends_on=["till"], ports=["8080:80"]),
        },
        "volumes": {"coins": {}},
        "secrets": {"password": {"file": "./password"}},
        "configs": {"motd": {"content": "from the config\n"}},
    }
    file.parent.mkdir()
    file.write_text(json.dumps(stack, indent=1))
    (file.parent / "password").write_text("from the secret, ")
    try:
        cluster.must("up", "--wait", "90s", "-f", str(file), timeout=120)
    finally:
        registry.close()


def batches_start(cluster: SecuredCluster) -> None:
    """Batch 1, `sums`, has ended with one failure. Batch 2, `later`, is held, and has LINES to print."""
    sums = "env; echo why >&2; test $CONCLAVE_INDEX != 2"
    cluster.cli(cluster.admin, "batch", "run", "--name", "sums", "--array", "1-3", sums, status=1)
    later = ["--name", "later", "--hold", "--lines", "-", 'echo "$CONCLAVE_LINE"']
    cluster.must("batch", "run", "-d", *later, stdin="".join(f"{line}\n" for line in LINES))


def app_start(cluster: SecuredCluster) -> None:
    """The app /team/app of Marathon, which is the service team-app."""
    app = {"id": "/team/app", "cmd": "env; exec sleep 100000", "cpus": 0.1, "mem": 32, "user": "root"}
    app |= {"labels": {"tier": "back"}, "env": {"COLOUR": "green"}, "constraints": [["hostname", "UNIQUE"]]}
    host = cluster.leading().host
    status, _, text = request(host, "POST", "/v2/apps", json.dumps(app), timeout=30)
    equal(status, 201, f"the app {text!r}")

    def runs() -> bool:
        return json.loads(request(host, "GET", "/v2/apps/team/app", timeout=30)[2])["app"]["tasksRunning"] == 1

    wait_until("the app runs", 60, runs, pause=0.1)


def persistent_volume_make(cluster: SecuredCluster) -> None:
    """A framework reserves disk and makes a volume. It leaves without acknowledging that, so the operation stays."""
    capabilities = [{"type": "MULTI_ROLE"}, {"type": "RESERVATION_REFINEMENT"}]
    framework = Framework(
        cluster.leading().host, "store", roles=["data"], capabilities=capabilities, failover_timeout=1e9
    )
    offer = framework.offer(timeout=60)
    disk = {**scalar("disk", 64), "reservations": [{"type": "DYNAMIC", "role": "data", "principal": "admin"}]}
    persistence = {"id": "pages", "principal": "admin"}
    volume = {**disk, "disk": {"persistence": persistence, "volume": {"container_path": "pages", "mode": "RW"}}}
    operations = [
        {"type": "RESERVE", "reserve": {"resources": [disk]}},
        {"type": "CREATE", "id": {"value": "create"}, "create": {"volumes": [volume]}},
    ]
    framework.must("ACCEPT", {"offer_ids": [offer["id"]], "operations": operations})
    status = framework.next("UPDATE_OPERATION_STATUS", 60)["status"]
    equal(status["state"], "OPERATION_FINISHED", f"the operation {status}")
    framework.close()


def level_2_fill(cluster: SecuredCluster) -> None:
    """Leaves three more tasks running: shop-till, shop-front and team-app."""
    cluster.must("role", "set", "team", "--weight", "2", "--guarantee", "cpus:0.5", "--limit", "cpus:4;mem:1G")
    cluster.must("reservation", "add", "a1", "team", "cpus:0.5;mem:64M")
    cluster.must("maintenance", "add", "spare", "--at", "2099-01-15T22:00", "--for", "2h")
    persistent_volume_make(cluster)
    stack_start(cluster)
    batches_start(cluster)
    app_start(cluster)
