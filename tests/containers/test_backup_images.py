# SPDX-License-Identifier: Apache-2.0
"""Registry images in backups. The tests share a cluster, in this order, and the last one destroys it."""

import json
import os
import pathlib
import shutil
from collections.abc import Iterator

import pytest
from backup_site import BackupSite
from fake_registry import FakeRegistry
from images import Registry
from marks import needs_root
from testbed import ANY, Testbed, isolate, until

pytestmark = needs_root
ROLE = "--role", "shop"
RARELY = {"cron": "0 0 29 2 *"}
SLEEPER = {"command": ["sleep", "900"], "network_mode": "none", "stop_signal": "SIGKILL", "restart": "always"}
SLEEPER["deploy"] = {"update_config": {"monitor": "0s"}}


class Site(BackupSite):
    """`public` is a real registry. `private` requires a login, and has a manifest list in Docker's format."""

    def __init__(self, where: pathlib.Path):
        super().__init__(where)
        self.public, self.private = Registry(where / "registry"), FakeRegistry("user:password")
        self.db, self.report = self.public.push("db"), self.public.push("report")
        self.app = f"{self.private.address}/app"
        self.app_digest = self.private.push_index("app", "private", docker=True)["digest"]

    def deploy(self) -> None:
        login = {"auths": {self.private.address: {"auth": self.private.authorization}}}
        self.cli("secret", "set", *ROLE, "login", "-", stdin=json.dumps(login))
        report = {"image": self.report, "command": ["cp", "/name", "/data/report"], "volumes": ["rows:/data"]}
        services = {
            "db": SLEEPER | {"image": self.db, "volumes": ["rows:/data"]},
            "app": SLEEPER | {"image": self.app, "x-pull-secret": "login"},
            "report": report | {"network_mode": "none", "x-schedule": RARELY},
        }
        self.up("shop", {"services": services, "volumes": {"rows": {}}}, *ROLE)

    def dependencies(self) -> set[str]:
        return {row["name"] for row in self.get("backups/status")["dependencies"]}


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    made = Site(isolate("test_backup_images"))
    try:
        with made:
            made.deploy()
            yield made
    finally:
        made.public.stop()
        made.private.close()


def test_registry_images_are_not_backed_up_by_default(site: Site) -> None:
    site.cli("backup", "run")
    assert site.dependencies() == {site.db, site.app, site.report}
    assert not site.get("images").get("images")


def test_an_image_is_a_dependency_until_a_backup_has_it(site: Site) -> None:
    with site.failing_restic('case "$*" in backup*image=*) exit 1; esac'):
        site.cli("backup", "setup", "--pulled-images", "--no-run")
        until("the images are saved", lambda: len(site.get("images").get("images", [])) == 3)
        assert site.dependencies() == {site.db, site.app, site.report}
    site.cli("backup", "run")
    assert not site.dependencies()
    assert site.db not in site.must("backup", "status") + site.text("doctor", status=ANY)
    output = site.text("backup", "test", "shop", *ROLE)
    assert f"does not fetch image {site.db} from the backups" in output and "needs its registry" not in output


def test_a_saved_image_that_a_service_needs_cannot_be_removed(site: Site) -> None:
    refusal = site.text("image", "rm", *ROLE, f"pulled/app@{site.app_digest}", status=1)
    assert "shop-app references it" in refusal


def test_a_run_names_the_image_that_it_cannot_save(site: Site) -> None:
    gone = f"{site.public.address}/gone"
    job = {"image": gone, "command": ["true"], "network_mode": "none", "x-schedule": RARELY}
    site.up("stale", {"services": {"job": job}}, *ROLE, "-d")
    assert f"image {gone}: " in site.text("backup", "run", status=1)
    assert site.dependencies() == {gone}
    site.down("stale", *ROLE)


def restore_site(site: Site) -> Testbed:
    """Returns new hosts with nothing but the latest backup."""
    where = site.where.parent
    restored = Testbed(where / "new")
    master = restored.masters[0]
    site.target.restic(site.key, None, "restore", "latest", "--target", where / "backup")
    state, key = where / "backup/state", where / "backup/secret.key"
    site.cli("snapshot", "restore", state, "--peers", f"1={master.host}", f"1={master.dir}", "--secret-key", key)
    master.arguments[master.arguments.index("--cluster-id") + 1] = site.cluster.cluster_id
    for node in master, restored.agents[0]:
        node.arguments[:0] = ["env", f"PATH={where / 'bin'}:{os.environ['PATH']}"]
    for service in "shop-db", "shop-app":
        site.cli("stop", service)
    site.stop()
    shutil.rmtree(site.agents[0].dir)
    return restored


def test_the_services_start_after_the_loss_of_the_site_and_the_registries(site: Site) -> None:
    site.shell("shop-db", "echo paid >/data/order")
    site.cli("backup", "run")
    site.public.stop()
    site.private.close()
    with restore_site(site) as bed:
        bed.cli("backup", "restore", "--missing", "--yes")
        until("both services run", lambda: bed.copies("shop-db") and bed.copies("shop-app"))
        assert bed.shell("shop-db", "cat /name /data/order").stdout == "dbpaid\n"
        assert bed.shell("shop-app", "cat /build").stdout == "private\n"
        bed.cli("job", "run", "shop-report")
        until("the job has run", lambda: bed.shell("shop-db", "cat /data/report", status=ANY).stdout == "report")

        # Another role gets neither the saved image nor what was unpacked from it.
        for name, image in ("direct", site.app), ("stored", "images.conclave/pulled/app"):
            service = SLEEPER | {"image": f"{image}@{site.app_digest}"}
            bed.up(name, {"services": {"app": service}}, "--role", "blog", "-d", status=ANY)
        until("the pull fails", lambda: "pinging container registry" in bed.text("why", "direct-app", status=ANY))
        until("the lookup fails", lambda: "not found in role blog" in bed.text("why", "stored-app", status=ANY))
        assert not bed.copies("direct-app") and not bed.copies("stored-app")
