# SPDX-License-Identifier: Apache-2.0
"""Every command in a block of a user's guide is typed on `conclave dev`. Each guide gets a new cluster.

A new line in one of these guides is typed without a change here, and must exit with 0. The operator's guides are typed
by tests/integration/operating.py. test_guide_coverage.py lists the tests of the remaining guides."""

import gzip
import json
import os
import pathlib
import re
import shutil
import sys
from unittest import mock

import pytest
from cluster import TOP, wait_until
from guide import PATIENCE, User, commands_of, text_of
from images import tool
from run_cli import BINARY
from webhook_receiver import receiving

sys.path.insert(0, str(TOP / "tests/containers"))
import stand_ins
from apart import enter, needs_root
from build_projects import base_context
from buildah_store import builder_set_up
from rig import WHERE

DEV = ".local/state/conclave/dev"
SHARED = pathlib.Path("/srv/shared")
RESOURCES = "cpus:16;mem:32768;disk:10000;ports:[31000-32000]"
VARIABLES = {
    "PATH": f"{WHERE}/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "LANG": "C.UTF-8",
    "CONCLAVE_RUN_DIR": str(WHERE / "run"),
    "CONCLAVE_ELECTION_MS": "3000",
}
GUIDES: dict[str, tuple] = {}  # by page: its text, and the function that types it


def guide(page: str):
    return lambda story: GUIDES.setdefault(page, (text_of(page), story))


def start(user: User) -> None:
    user.run(f"conclave dev up --resources '{RESOURCES}'")


def copies(user: User, service: str) -> list[dict]:
    return json.loads(user.run(f"conclave ps {service} -o json"))["copies"]


@guide("DEV-CLUSTER.md")
def dev_cluster(user: User) -> None:
    user.type("dev status", "m3", "a3")
    user.type("run --name web", "3 of 3 copies are up")
    user.type("dev kill leader", "3 before, lost: 0, doubled: 0, restarted: 0")
    user.type("dev stop leader", "lost: 0, doubled: 0, restarted: 0")
    user.type("task exec", "^slot 1$", stdin="echo slot $CONCLAVE_SLOT\n")
    user.type("http.sever", "No module named", "roll", status=1)
    user.type("dev kill a1")
    user.follow("events -f", "unreachable")
    user.follow("log tail -f", "(?i)accept", meanwhile="conclave run true")
    user.type("state diff", r"\S")
    user.type("conclave hash", "^AGREE")
    user.type("dev down")
    user.run("conclave ps", status=3)
    user.type("dev clean")
    assert not (user.home / DEV).exists()


@guide("CONCEPTS.md")
def concepts(user: User) -> None:
    start(user)
    user.type("--name web", "3 of 3 copies are up")
    user.type("job run", "the next run")
    user.type("batch run", "100 of 100 tasks succeeded")
    user.type("echo hello", "^hello$")


@guide("SERVICES.md")
def services(user: User) -> None:
    start(user)
    user.type("run --name web", "3 of 3 copies are up")
    address = re.search(r"127\.0\.0\.2\d:\d+", user.type("ps web"))
    assert address
    user.follow("logs web -f", "GET /seen", meanwhile=f"curl -s {address[0]}/seen >/dev/null")
    user.type("inspect web", "replicas: 3")
    user.type("events web", "web")
    user.type("scale web 5", "5 of 5 copies are up")
    user.type("update web --mem", "version 2")
    user.run("conclave task exec web.1 -- printenv LANG", r"^C\.UTF-8$")
    user.type("history web", "environment.LANG")
    user.type("rollback web")
    assert "LANG" not in user.run("conclave inspect web", "python3 -m")
    user.type("--health-http")
    user.type("why web --machine", "127.0.0.21")
    user.type("logs web.1", "GET / ")
    user.type("stop web", "stopped")
    user.type("restart web", "1 of 1")
    user.type("down web", "removed")


@guide("COMPOSE.md")
def compose(user: User) -> None:
    start(user)
    user.write("compose.yaml", user.block("command: shop migrate"))
    user.type("up --dry-run", "stack", "compose-db", "compose-migrate", "compose-web")
    user.type("up --wait")
    user.type("compose ps", "compose-db-1", "compose-web-2")
    user.type("logs web", "serving the shop")
    user.type("exec db")
    user.run("conclave logs migrate", "migrate found rows")
    user.until("curl -s http://127.0.0.23/", "^the shop$")
    user.type("stack show", "db", "migrate", "80")
    user.type("down", "compose-web: removed")
    user.run("conclave stack rollback", "rolled back to revision 1")
    user.until("curl -s http://127.0.0.23/", "^the shop$")
    user.write("compose.yaml", user.block("command: shop migrate").replace("replicas: 2", "replicas: 3"))
    user.type("--atomic", "revision 3 is deployed")
    user.type("stack history", "Add a copy")
    user.type("stack rollback", "rolled back to revision 2")


@guide("JOBS.md")
def jobs(user: User) -> None:
    start(user)
    user.write("compose.yaml", user.block("x-schedule"))
    user.type("job history cleanup")
    user.run("conclave job run cleanup")
    user.until("conclave logs cleanup", "cleaning up")
    user.type("job run nightly")
    user.until("conclave job history nightly", "finished")
    user.type("job ls", "nightly")
    user.type("logs nightly", "backing up")
    user.type("update nightly")
    user.run("conclave inspect nightly", r"30 4 \* \* \*", "Europe/Berlin")
    user.type("logs nightly.run-1", "backing up")
    user.type("down nightly", "removed")
    name = user.type("run -d").split()[-1]
    user.run(f"conclave down {name}", "removed")


@guide("BATCHES.md")
def batches(user: User) -> None:
    start(user)
    user.write(f"{SHARED}/logs/a b.log", "text")
    user.type("--array 1-100", "100 of 100 tasks succeeded")
    user.type("gzip")
    assert os.listdir(SHARED / "logs") == ["a b.log.gz"]
    user.type("--name fit", "^3$")
    user.until("conclave batch ls", r"^3 .*running")
    user.type("batch show", "fit")
    user.type("batch logs", "^7$")
    user.type("batch hold")
    user.run("conclave batch show fit", "held")
    user.type("batch cancel")
    user.run("conclave batch wait fit", "cancelled", status=1)
    user.type("batch retry")
    user.run("conclave batch cancel fit")  # Its 500 containers would take minutes.
    user.type("batch wait", "cancelled", status=1)
    user.type("batch rm")
    assert "fit" not in user.run("conclave batch ls")

    (SHARED / "in").mkdir()
    whole, cut = gzip.compress(b"text"), [SHARED / f"in/a{index}.gz" for index in (17, 18, 24)]
    for file in (SHARED / f"in/a{index:02}.gz" for index in range(1, 25)):
        file.write_bytes(whole[:12] if file in cut else whole)
    shown = re.escape(user.block("3 failed")).replace("node3", r"\S+").split("\\\n")[:-1]
    user.type("--name unpack", *(f"^{line}$" for line in shown), status=1)
    for file in cut:
        file.write_bytes(whole)
    user.type("--lines failed", "3 of 3 tasks succeeded")

    user.write(f"{SHARED}/fetch", f"#!/bin/sh\necho $1 >{SHARED}/fetched-$1")
    user.write(f"{SHARED}/convert", f"#!/bin/sh\nmv {SHARED}/fetched-$1 {SHARED}/converted-$1")
    user.write(f"{SHARED}/report", f"#!/bin/sh\nls {SHARED}/converted-* | wc -l >{SHARED}/count")
    user.type("--after $b")
    assert (SHARED / "count").read_text() == "100\n"


@guide("TASKS.md")
def tasks(user: User) -> None:
    start(user)
    user.write("compose.yaml", "services:\n  db: {image: 'postgres:17', networks: [back]}\nnetworks: {back: }\n")
    user.write("dump.sql", "the dump")
    user.run("conclave up && conclave run --name web 'echo serving; sleep 600'")
    user.stands_for["TASK"] = copies(user, "web")[0]["task"]
    user.type("hello from", r"^hello from \S")
    user.type("task ls", "(?i)finished", "(?i)running")
    user.type("task show", "(?i)running")
    user.type("task logs", "^serving$")
    user.type("task stats", "(?i)mem")
    user.type("compose exec", "^rows$")
    user.type("compose run", "^CONCLAVE_ONE_OFF=1$")
    user.type("exec web.1", "^in web$", stdin="echo in $CONCLAVE_SERVICE\n")
    user.type("exec db.1", "^shop got the dump$")


@guide("CONTAINERS.md")
def containers(user: User) -> None:
    start(user)
    user.write("apt.conf", 'APT::Get::Simulate "true";')
    user.variables["APT_CONFIG"] = str(user.home / "apt.conf")
    user.type("os-release", "^ID=debian$")
    address = re.search(r"127\.0\.0\.2\d:\d+", user.type("--image nginx", "3 of 3 copies are up"))
    assert address
    user.until(f"curl -s {address[0]}", "Welcome to nginx")
    user.type("apt install", r"^\d+ upgraded")
    user.run("conclave run --host a1 --image debian:12 true && conclave run --host a1 --image acme/web:3 true")
    stored = f"find {DEV}/a1/cache/images -name "
    user.run(stored + "index.html | xargs cat", "private")
    user.type("PRUNE_IMAGES")
    assert "private" not in user.run(stored + "index.html | xargs -r cat")
    user.run(stored + "os-release", "os-release")


@guide("NETWORKS.md")
def networks(user: User) -> None:
    start(user)
    user.write("compose.yaml", user.block("networks: [front, back]"))
    user.type("compose up")
    assert len(copies(user, "web")) == 3
    user.type("curl http://127.0.0.21/", "^the shop$")
    user.run("conclave task exec networks-web.1 -- wget -qO- db:5432", "^rows$")
    user.write("proxied/compose.yaml", user.block("traefik.http.routers.shop.rule"))
    user.run("conclave down && conclave up proxied/compose.yaml")
    user.run("curl -s 127.0.0.11:5050/conclave/v1/traefik", r"Host\(`shop.example.com`\)", ":8000")
    ports = re.findall(r"127\.0\.0\.2\d:(\d+)", user.type("run --name web"))
    assert len(ports) == 2
    user.type("+short web.conclave", r"^127\.0\.0\.2\d$")
    for part in "_web._tcp", "_http._tcp", "endpoints":
        user.type(part, *ports)


@guide("VOLUMES.md")
def volumes(user: User) -> None:
    start(user)
    file = "/var/lib/postgresql/data/table"
    user.run("conclave agent drain a2")  # The guide moves the volume there.
    user.write("compose.yaml", user.block("name: shop"))
    user.type("compose up")
    user.run(f"conclave agent undrain a2 && conclave task exec db.1 'echo row >{file}'")
    user.type("volume ls", "shop_rows")
    user.type("volume move")
    user.until("conclave ps db", r"healthy.*127\.0\.0\.22")
    user.run(f"conclave task exec db.1 cat {file}", "^row$")
    user.type("volume load")
    user.run("tar -xOf db.tar", "^row$")
    user.run("conclave run --image debian:12 -v restored:/data:ro cat /data/table", "^row$")
    user.type("volume rm")
    assert "restored" not in user.run("conclave volume ls")
    user.type("psql", "got row$")


@guide("SNAPSHOTS.md")
def snapshots(user: User) -> None:
    start(user)
    file = "/var/lib/postgresql/data/table"
    user.write("compose.yaml", user.block("x-backup: true"))
    user.type("compose up", "enable snapshots")
    user.run(f"conclave task exec shop-db.1 'echo row >{file}'")
    user.type("SCHEMA=2", r"snapshot \w+ taken")
    user.run(f"conclave task exec shop-db.1 rm {file}")
    user.type("--with-data", "restored to", "rolled back to revision 1")
    user.type("volume history", "manual", "replaced", "deployment")
    user.type("volume save")
    user.run("tar -xOf orders.tar", "^row$")
    user.type("stack rollback", "restored to")
    user.run(f"conclave task exec shop-db.1 cat {file}", "^row$")
    user.type("--purge")
    assert "old_orders" not in user.run("conclave volume ls && conclave volume history")


@guide("IMAGES.md")
def images(user: User) -> None:
    start(user)
    with mock.patch.dict(os.environ, user.variables, clear=True):
        builder_set_up(user.home)
        user.variables = dict(os.environ)
    user.run(f"buildah build -q -t app:1.2 {base_context()}")
    user.write("compose.yaml", user.block("build: ."))
    user.write("index.html", "built here\n")
    user.write("Dockerfile", "FROM localhost/app:1.2\nCOPY index.html /www/\nCMD httpd -f -p 0.0.0.0:8000 -h /www\n")
    user.type("compose up")
    user.until("curl -s http://127.0.0.21:8000/", "^built here$")
    user.type("image push", r"images\.conclave/app:1\.2@sha256:")
    user.type("image ls", r"app\b.*3/3")
    user.type("image rm")
    assert "app" not in user.run("conclave image ls", "web")


@guide("LOGS.md")
def logs(user: User) -> None:
    start(user)
    user.run("conclave run --name db --image postgres:17")
    user.write("compose.yaml", "services: {site: {image: 'nginx:1.27'}}")
    user.run("conclave compose up --wait")
    user.until("conclave logs site", "serving")
    user.type("compose logs", "^site-1 .*serving")
    command = "echo $AGE-$CONCLAVE_SLOT; sleep 600"
    user.run(f"conclave run --name web --count 2 --image debian:12 -e AGE=old '{command}'")
    user.run("conclave update web -e AGE=new")
    user.until("conclave logs web --previous | grep -c old-", "^2$")
    assert "old-" not in user.type("logs web", "new-1", "new-2")
    user.follow("logs web -f", "new-1")
    user.type("logs web db", "new-1", "serving rows")
    assert "new-1" not in user.type("logs web.2", "new-2")
    assert "new-" not in user.type("logs web.2.1", "old-2")
    assert "new-" not in user.type("--previous", "old-1", "old-2")
    user.type("--all", "old-1", "new-1")
    user.type("--timestamps", r"\d\d:\d\d:\d\d.*new-1")


@guide("FAILOVER.md")
def failover(user: User) -> None:
    start(user)
    user.write("compose.yaml", user.block("x-failover: true"))
    user.type("--dry-run", "failover-db")
    user.type("--wait")
    user.run("conclave compose exec web wget -qO- db:5432", "^rows$")
    user.type("--survives", "failover-db, indefinitely", status=2)  # Agents that share a kernel cannot replicate.


@guide("ALERTS.md")
def alerts(user: User) -> None:
    start(user)
    with receiving() as receiver:
        user.stands_for["https://ntfy.sh/YOUR-TOPIC"] = receiver.url("alerts")
        user.write("heartbeat-url", receiver.url("heartbeat") + "\n")
        user.type("YOUR-TOPIC")
        messages = wait_until("the test message arrives", PATIENCE, lambda: receiver.tried(200))
        assert (messages[0]["event"], messages[0]["kind"]) == ("test", "webhook")
        user.type("heartbeat_url")
        wait_until("a heartbeat arrives", PATIENCE, lambda: receiver.beats_of("heartbeat"))
        user.run("conclave config get webhook_url", "sealed")
        user.type("webhook_url ''")
        assert "sealed" not in user.run("conclave config get webhook_url")


@guide("INCIDENTS.md")
def incidents(user: User) -> None:
    start(user)
    user.run("conclave dev kill leader")
    user.type("--since", "SUMMARY")
    listed = json.loads(user.run("conclave incidents --search election --json"))
    user.stands_for["incidents 7"] = f"incidents {listed[0]['id']}"
    user.type("incidents 7", "without a leader")


@guide("SECRETS.md")
def secrets(user: User) -> None:
    start(user)
    user.write("compose.yaml", user.block("POSTGRES_PASSWORD_FILE"))
    for name in "password.txt", "token", "motd":
        user.write(name, f"text of {name}")
    user.type("compose up")
    user.run("conclave task exec secrets-db.1 'cat $POSTGRES_PASSWORD_FILE'", "text of password.txt")
    user.type("secret ls", "api-token", "motd", "secrets_password")
    user.type("secret show", "text of motd")
    user.type("secret rm")
    assert "api-token" not in user.run("conclave secret ls")
    user.write(".docker/config.json", '{"auths": {"ghcr.io": {"auth": "YTpi"}}}')
    user.type("secret set ghcr")
    user.write("private/compose.yaml", user.block("x-pull-secret"))
    user.run("conclave up private/compose.yaml", "1 of 1")


@guide("PLACEMENT.md")
def placement(user: User) -> None:
    user.variables |= stand_ins.gpu_driver()
    start(user)
    user.type("agent ls", "rack:r3")
    placed = user.type("--name cache", "127.0.0.21", "127.0.0.22")
    assert "127.0.0.23" not in placed
    user.write("compose.yaml", user.block("max_replicas_per_node"))
    user.type("compose up")
    assert sorted(copy["host"] for copy in copies(user, "web")) == ["127.0.0.21", "127.0.0.22"]
    user.type("--gpus 1", f"^{stand_ins.GPU}$")


@guide("ROLES.md")
def roles(user: User) -> None:
    start(user)
    user.type("role ls", "^shop .*40", "^ *(shop/)?db .*8")
    user.type("role show", "db")
    user.type("role reset")
    assert "db" not in user.run("conclave role ls")
    user.write(f"{SHARED}/simulate", "#!/bin/sh\nexec sleep 600")
    user.type("batch run")
    user.until("conclave batch show 1", "(?s)48 running.*48 started")
    user.run("conclave run --name web --cpus 4 --wait 1m 'sleep 600'")
    user.until("conclave batch show 1", "(?s)44 running.* 0 failed, 4 evicted")
    user.type("--role lab")
    user.run("conclave batch show 2", "^elastic ")


@guide("RESERVATIONS.md")
def reservations(user: User) -> None:
    start(user)
    user.stands_for["h1"] = "a1"
    user.type("reservation ls", "shop .*cpus:3", "shop/db .*cpus:1")
    user.finish()
    assert "shop/db" not in user.run("conclave reservation ls", "shop .*cpus:2")


@guide("MARATHON.md")
def marathon(user: User) -> None:
    start(user)
    user.type("/v2/apps", '"deployments"')
    user.until("conclave ps", "shop-web +3/3")
    user.type("ps shop-web", r"^shop-web\.3\.1 +running")
    with stand_ins.marathon({"id": "/old", "cmd": "sleep 600", "cpus": 0.1, "mem": 32, "instances": 2}) as curlrc:
        user.write(".curlrc", curlrc)
        user.type("marathon.example")
    user.type("--plan", "old: create")
    user.type("conclave up", "old: 2 of 2 copies are up")


@guide("FROM-SLURM.md")
def from_slurm(user: User) -> None:
    start(user)
    user.write("align.sh", user.block("#SBATCH --job-name=align"))
    user.write("align", '#!/bin/sh\necho "$@"')
    _, note, _ = user.block("$ conclave batch run").splitlines()
    user.type("batch run", f"^{re.escape(note)}\n1$")
    user.run("conclave batch wait 1", "500 of 500 tasks succeeded")
    assert (user.home / "logs/align-500.out").read_text() == "sample-500 reference.fa\n"


@pytest.fixture(scope="module")
def outside():
    enter("test_guides")
    (WHERE / "bin").mkdir()
    shutil.copy(BINARY, WHERE / "bin/conclave")
    with stand_ins.registries():
        yield


@needs_root
@pytest.mark.parametrize("page", GUIDES)
@pytest.mark.usefixtures("outside")
def test_the_commands_of_a_guide_work_as_they_stand(page):
    text, story = GUIDES[page]
    user = User(text, WHERE / page.removesuffix(".md").lower(), VARIABLES)
    assert user.left, "the guide has no commands"
    tool("mount", "-t", "tmpfs", "shared", SHARED.parent)
    try:
        story(user)
        user.finish()
    finally:
        user.run(f"test ! -e {DEV} || conclave dev clean")
        tool("umount", SHARED.parent)


def test_a_block_is_split_into_its_commands():
    text = "```\na 'b\n c'   # it's d\ne \\\n f\n```\n```yaml\ng: h\n```\n```\n$ i\nj\n```\n```sh\n#!/bin/sh\nk\n```\n"
    assert commands_of(text) == ["a 'b\n c'", "e \\\n f", "i"]
