#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Volumes as people meet them: in files, in single tasks and jobs, in drains, and with rights. One master, three agents."""
import json
import sys

from rig import PATIENCE, WHERE, enter
from claims import check, equal, run_on
from cluster import request, wait_until
from images import Registry, entry
from own_api import ask
from secured import SecuredCluster

ROWS = """
name: {name}
services:
  {name}-db:
    image: {image}
    command: [sh, -c, "echo $$(cat /data/rows 2>/dev/null) ${{V:-1}} >/data/rows; cat /data/rows; exec sleep 999"]
    volumes: ["{volume}:/data"]
    stop_grace_period: 1s
    deploy: {{update_config: {{monitor: 0s}}{deploy}}}
volumes:
  {volume}: {declared}
"""
PAIR = """
x-database: &database
  image: {image}
  command: [sh, -c, "echo row >>/data/rows; exec sleep 999"]
  stop_grace_period: 1s
services:
  left: {{<<: *database, volumes: ["left:/data"]}}
  right: {{<<: *database, volumes: ["right:/data"]}}
  report:
    image: {image}
    command: [cat, /left/rows, /right/rows]
    volumes: ["left:/left:ro", "right:/right:ro"]
    x-schedule: {{cron: "0 3 29 2 *"}}
volumes: {{left: {{}}, right: {{}}}}
"""
QUICK = ("--set", "stop_grace_period=1s", "--set", "deploy.update_config.monitor=0s", "--wait", "2m")


class Homes:
    def __init__(self, cluster: SecuredCluster):
        self.cluster = cluster
        self.image = Registry(WHERE / "registry").push("app", entry("seeded/file", b"of the image"))

    def _typed(self, *words, status: int = 0, secret: str = "", **variables) -> str:
        done = self.cluster.cli(secret or self.cluster.admin, *words, timeout=PATIENCE, status=status, **variables)
        return done.stdout + done.stderr

    def _says(self, part: str, *words, **more) -> None:
        said = self._typed(*words, **more)
        check(part in said, f"{words} does not say {part!r}: {said}")

    def _volumes(self, name: str) -> list:
        return [one for one in json.loads(self._typed("volume", "ls", "-o", "json")).get("volumes", []) if one["name"] == name]

    def _home(self, name: str) -> str:
        (current,) = (one["machine"] for one in self._volumes(name) if one["current"])
        return current

    def _runs_on(self, service: str) -> str:
        copies = json.loads(self._typed("ps", service, "-o", "json")).get("copies", [])
        return next((copy["host"] for copy in copies if copy["ready"]), "")

    def _file(self, name: str, volume: str, declared: str = "", deploy: str = ""):
        path = WHERE / f"{name}.yaml"
        path.write_text(ROWS.format(name=name, image=self.image, volume=volume, declared=declared, deploy=deploy))
        return path

    def _prints(self, service: str, line: str) -> None:
        wait_until(line, PATIENCE, lambda: self._typed("logs", service, status=None).strip().endswith(line))

    def _remove(self, name: str) -> None:
        """An agent's report may add or drop a directory meanwhile."""
        def removed() -> bool:
            for one in self._volumes(name):
                self.cluster.cli(self.cluster.admin, "volume", "rm", name, "--machine", one["machine"], timeout=PATIENCE)
            return not self._volumes(name)
        wait_until(f"{name} is removed", PATIENCE, removed)

    def a_drain_keeps_the_volumes_of_a_job_together(self):
        (WHERE / "pair.yaml").write_text(PAIR.format(image=self.image))
        self._typed("up", "-p", "pair", WHERE / "pair.yaml")
        home = self._home("pair_left")
        self._typed("agent", "drain", home, "--move-volumes", "--wait")
        check(self._home("pair_left") == self._home("pair_right") != home, "the drain has separated the volumes")
        self._typed("job", "run", "pair-report")
        self._prints("pair-report", "row")
        self._typed("agent", "undrain", home)
        self._typed("down", "-p", "pair", WHERE / "pair.yaml")
        for name in "pair_left", "pair_right":
            self._remove(name)

    def each_version_sees_all_earlier_rows(self):
        shop = self._file("shop", "rows")
        for version in "123":
            self._typed("up", shop, "--wait", "2m", V=version)
        self._prints("shop-db", "1 2 3")
        self._says("to delete it, run conclave volume rm", "down", shop)
        self._typed("up", shop, "--wait", "2m", V="4")
        self._prints("shop-db", "1 2 3 4")
        (volume,) = self._volumes("rows")
        equal((volume["state"], [user["service"] for user in volume["users"]]), ("kept", ["shop-db"]))
        self._says("does not have the volume rows", "why", "shop-db")
        metrics = ask(self.cluster.masters[0], "GET", "/metrics/services")[2].decode()
        check(f'conclave_volume_trouble{{volume="rows",role="*",machine="{volume["machine"]}"' in metrics, metrics)

    def single_tasks_and_jobs_go_to_the_volume(self):
        for _ in range(3):
            self._says("1 2 3 4", "run", "--image", self.image, "-v", "rows:/data:ro", "cat /data/rows")
        self._says("and this task; add :ro", "run", "--image", self.image, "-v", "rows:/data", "grep '1 2 3 4' /data/rows")
        self._typed("job", "run", "--name", "backup", "--image", self.image, "-v", "rows:/data:ro", "cat /data/rows;")
        self._prints("backup", "1 2 3 4")
        for count in "123":
            self._says(count, "run", "--image", self.image, "-v", "notes:/n", "echo >>/n/lines; wc -l </n/lines")

    def another_file_does_not_share_the_volume_by_accident(self):
        self._says('"blog_rows:/data"', "up", self._file("blog", "rows"), "--plan")  # A new file becomes a stack.
        self._typed("up", self._file("news", "own"), "--wait", "2m")
        self._says("rename your volume", "up", self._file("news", "rows"), status=1)
        self._typed("down", "news-db")
        self._typed("volume", "rm", "own")
        pinned = self._file("blog", "rows", deploy=f', placement: {{constraints: ["node.hostname == {self._home("rows")}"]}}')
        self._says("the services share one directory", "up", pinned, "--plan")

    def a_cache_has_no_home(self):
        self._says("x-keep: invalid value 'never'; must be true or false", "up", self._file("thumbs", "small", "{x-keep: never}"), status=1)
        thumbs = self._file("thumbs", "small", "{x-keep: false}")
        self._typed("up", thumbs, "--wait", "2m")
        self._says("unchanged", "up", thumbs)
        first = self._runs_on("thumbs-db")
        self._typed("agent", "drain", first)
        wait_until("the copy leaves", PATIENCE, lambda: self._runs_on("thumbs-db") not in ("", first))
        self._typed("agent", "undrain", first)
        self._typed("down", thumbs)
        self._remove("small")

    def risky_wishes_get_a_note(self):
        self._says("its own volume many", "run", "--name", "many", "--count", "2", "-v", "many:/mnt", *QUICK, "sleep 999")
        self._says("both write to volume many", "update", "many", "-d", "--set", "deploy.update_config.order=start-first")
        self._typed("down", "many")
        self._says("select one with --machine", "volume", "rm", "many", status=1)
        self._says("conclave volume choose many", "run", "--name", "one", "-v", "many:/mnt", "--wait", "1s", "sleep 999", status=1)
        chosen = self._volumes("many")[1]["machine"]
        self._typed("volume", "choose", "many", chosen)
        wait_until("the chosen machine", PATIENCE, lambda: self._runs_on("one") == chosen)
        self._typed("down", "one")
        for machine in [one["machine"] for one in self._volumes("many")]:
            self._says("deleted", "volume", "rm", "many", "--machine", machine)

    def a_renamed_service_does_not_write_beside_its_old_self(self):
        path = self._file("wiki", "pages")
        self._typed("up", path, "--wait", "2m")
        path.write_text(path.read_text().replace("wiki-db", "wiki-store"))
        self._says("keep the volume, run conclave down wiki-db", "up", path, status=1)
        self._typed("down", "wiki-db")
        self._typed("up", path, "--wait", "2m", V="2")
        self._prints("wiki-store", "1 2")

    def a_version_that_leaves_its_data_says_so(self):
        path = WHERE / "wiki.yaml"
        kept = path.read_text()
        for changed, note in ((kept.replace("pages", "pagse"), "no longer mounts volume pages"),
                              (kept.replace("pages: \n", "pages: {x-keep: false}\n"), "pages will become a cache")):
            path.write_text(changed)
            self._says(note, "up", path, "--plan")
        self._says("rename your cache volume", "run", "--name", "thumbs", "-v", "pages:/mnt", "--set", "x-caches=pages", "true", status=1)
        self._says("volume pagse does not exist", "job", "run", "--name", "typo", "-v", "pagse:/mnt:ro", "true")
        self._says("volume pagse does not exist", "run", "--image", self.image, "-v", "pagse:/mnt:ro", "true")
        self._typed("down", "typo", "wiki-store")

    def several_writers_get_a_note(self):
        self._typed("run", "--name", "first", "-v", "both:/mnt", *QUICK, "sleep 999")
        said = self._typed("run", "--name", "second", "-v", "both:/mnt", *QUICK, "sleep 999")
        check(any(f"first also writes to {volume} both" in said for volume in ("volume", "a volume named")), said)
        self._says("copies on the same machine write to the same directory", "scale", "first=2", "-d")
        self._typed("down", "first", "second")
        self._remove("both")

    def a_directory_that_only_readers_have_had_is_in_nobodys_way(self):
        self._typed("run", "--image", self.image, "--host", "a1", "-v", "plans:/seeded", "echo written >/seeded/file")
        wait_until("the volume", PATIENCE, lambda: self._volumes("plans"))
        for host in "a2", "a3":
            self._says("is not on the selected host", "run", "--image", self.image, "--host", host, "-v", "plans:/seeded:ro", "grep image /seeded/file")
        self._typed("volume", "move", "plans", "a2")
        self._typed("volume", "save", "plans", WHERE / "plans.tar")
        self._typed("volume", "load", "plans", WHERE / "plans.tar", "--machine", "a3")
        for host in "a2", "a3":
            self._says("written", "run", "--image", self.image, "--host", host, "-v", "plans:/seeded:ro", "cat /seeded/file")

    def a_replaced_directory_is_not_saved_by_accident(self):
        (directory,) = WHERE.glob("c/a2*/**/volumes/%2A/plans")
        directory.rename(WHERE / "plans")
        directory.mkdir()
        self._typed("volume", "rm", "plans", "--machine", "a3")
        self._typed("run", "--image", self.image, "--host", "a2", "-v", "plans:/seeded:ro", "true", status=125)
        wait_until("the report", PATIENCE, lambda: [one["state"] for one in self._volumes("plans") if one["current"]] == ["replaced"])
        self._says("the directory of volume plans has been replaced", "volume", "save", "plans", WHERE / "other.tar", status=1)
        self._remove("plans")

    def changes_need_the_right_of_the_role(self):
        stranger, viewer, operator = (self.cluster.user(name, right) for name, right in
                                      (("stranger", "run other as nobody"), ("viewer", "view"), ("operator", "operate")))
        number = self._volumes("rows")[0]["number"]
        equal(json.loads(self._typed("volume", "ls", "-o", "json", secret=stranger)).get("volumes", []), [])
        check("rows" not in self._typed("events", secret=stranger), "a stranger sees the events of a volume")
        for secret, verb, status in ((stranger, "cancel", 404), (viewer, "cancel", 403), (operator, "cancel", 200),
                                     (operator, "choose", 403), (operator, "abandon", 403)):
            host, path = self.cluster.at(self.cluster.masters[0], secret), f"/conclave/v1/volumes/{number}/{verb}"
            equal(request(host, "POST", path, "{}", {"Content-Type": "application/json"})[0], status, verb)
        self._says("the 'run *' permission", "volume", "rm", "rows", secret=operator, status=1)

    def a_drain_names_the_copy_that_stays_or_takes_it_along(self):
        home = self._home("rows")
        self._says("is pinned to its volume", "agent", "drain", home, "--wait", status=1)
        equal(self._runs_on("shop-db"), home)
        self._says("it is drain", "restart", "shop-db", status=1)
        self._says("it can be taken away", "agent", "drain", home, "--move-volumes", "--wait")
        self._prints("shop-db", "1 2 3 4 4")
        check(self._runs_on("shop-db") == self._home("rows") != home, "the copy is not with its volume")
        self._typed("agent", "undrain", home)
        self._says("already has volume rows", "volume", "move", "rows", home, status=1)

    def a_copy_waits_for_a_machine_that_was_given_up(self):
        home = self._home("rows")
        self._says("the volume rows", "agent", "gone", home, "--force")
        wait_until("the reason", PATIENCE, lambda: f"waits for {home}, which has rows" in self._typed("ps", "shop-db"))
        self._says("uses this volume", "volume", "rm", "rows", "--machine", home, status=1)
        (spare,) = {"a1", "a2", "a3"} - {one["machine"] for one in self._volumes("rows")}
        self._typed("volume", "load", "rows", WHERE / "plans.tar", "--machine", spare)
        wait_until("the advice", PATIENCE, lambda: f"conclave volume choose rows {spare}" in self._typed("why", "shop-db"))
        self._typed("volume", "rm", "rows", "--machine", spare)
        self._typed("volume", "abandon", "rows")
        self._prints("shop-db", "| 4")


def main() -> int:
    enter("volume_homes")
    return run_on(SecuredCluster(WHERE / "c", masters=1, agents=3), Homes)


if __name__ == "__main__":
    sys.exit(main())
