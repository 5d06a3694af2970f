#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The last step of ./dev test: no secret of a principal, no join token and no key may be where it does not belong.

It judges what was found in the suite's clusters before they were removed, and searches all that the suite has left. Then it uses
secrets in a cluster of its own, and searches its files, logs, command lines, events, answers, a back-up and a bundle."""
import base64
import getpass
import json
import pathlib
import re
import shutil
import sys
import tarfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import leaks  # noqa: E402
from claims import check, equal  # noqa: E402
from cluster import TOP, Endpoint, request  # noqa: E402
from framework import Framework  # noqa: E402
from secured import SecuredCluster, basic, run_directory  # noqa: E402

BUILD = TOP / "build"
WHERE = run_directory()
IMPORTED = "planted-secret-of-a-framework"
SHOWN = ("events --json", "audit", "join-token ls", "user ls --json", "status --json", "state show tasks --json", "state show principals --json", "log grep position -o jsonl")


def use_secrets(c: SecuredCluster) -> list:
    """Sends secrets along every path, also wrongly. Returns them."""
    run = f"run * as {getpass.getuser()}"
    ada = c.user("ada", "operate", run)
    (WHERE / "credentials").write_text(f"spark {IMPORTED}\n")
    c.must("user", "import", str(WHERE / "credentials"), run)
    (WHERE / "credentials").unlink()
    c.must("login", secret="", stdin=ada)
    c.must("run", "--name", "web", "env; sleep 600", secret=ada)
    c.must("logs", "web", secret="")
    with Framework(Endpoint(c.leading().host, None, basic("spark", IMPORTED)), user=getpass.getuser()) as framework:
        framework.run("task", "env; sleep 600")
    for node in c.masters + c.agents:
        for header in basic(ada, "ada"), f"Bearer {ada}x", f"Token {ada}", f"Bearer {ada}":
            request(Endpoint(c.at(node), c.context, header), "GET", f"/metrics?token={ada}")
        request(c.at(node, ada), "PUT", "/conclave/v1/config", '{"history_tasks": 500}')
    token = json.loads(request(c.masters[0].host, "POST", "/conclave/v1/join-tokens", '{"agent": true}', timeout=60)[2])["token"]
    request(c.leading().host, "POST", "/conclave/v1/join", json.dumps({"token": token, "host_secret": f"h.{'0' * 32}"}))
    return [c.admin, ada, token, c.must("user", "token", "ada").strip()]


def search_cluster(c: SecuredCluster) -> leaks.Search:
    used = use_secrets(c)
    keys = [key for path in c.certificates.directory.iterdir() for key in re.findall(rb"BEGIN PRIVATE KEY-+([^-]+)", path.read_bytes())]
    for secret in *keys, IMPORTED.encode(), *(one.encode() for one in used):
        control = leaks.Search()
        control.text("the control", secret)
        check(control.found, "the search does not know one kind of secret")
    digits = [[part for part in one.split("_") if len(part) == 32][-1] for one in used]
    scalars = [base64.b64decode(key)[len(leaks.KEY_DER):][:32] for key in keys]
    search = leaks.Search(*(one.encode() for one in digits), *map(bytes.fromhex, digits), *scalars)
    for words in SHOWN:
        search.text(words, c.conclave(*words.split()).stdout.encode() or sys.exit(f"conclave {words} printed nothing"))
    for node in c.masters + c.agents:
        search.text(f"answers of {node.name}", *(request(c.at(node, c.admin), "GET", path)[2] for path in ("/state", "/flags", "/metrics")))
    c.must("snapshot", "save", str(WHERE / "backup"))
    c.must("bundle", str(WHERE / "bundle.tar.gz"))
    with tarfile.open(WHERE / "bundle.tar.gz") as bundle:
        equal(any(name.endswith("events.jsonl") for name in bundle.getnames()), True, "the bundle has the events")
        for member in filter(tarfile.TarInfo.isfile, bundle):
            search.text(member.name, bundle.extractfile(member).read())
    search.processes()
    search.tree(WHERE)
    return search


def main() -> int:
    earlier = [json.loads(line) for line in pathlib.Path(leaks.LEDGER).read_text().splitlines()] if leaks.LEDGER else []
    left = leaks.Search()
    for pattern in "test-logs", "*-run", "run-dir", "campaigns", "jepsen", "*/Testing":
        for directory in BUILD.glob(pattern):
            left.tree(directory)
    cluster = SecuredCluster(WHERE, agents=1)
    cluster.hold_ca_key()
    for node in cluster.masters + cluster.agents:
        node.arguments += ["--log-level", "debug"]
    try:
        cluster.start()
        cluster.ready()
        own = search_cluster(cluster)
    finally:
        cluster.stop()
    results = {f"{len(earlier)} clusters of the suite": (sum(one["places"] for one in earlier), [leak for one in earlier for leak in one["found"]]),
               "what the suite has left": (left.places, left.found), "a cluster with its events and bundle": (own.places, own.found)}
    for name, (places, found) in results.items():
        print(f"{'FAIL' if found else 'ok  '} {name}: {len(found)} secrets in {places} places", *found, sep="\n")
    failed = sum(bool(found) for _, found in results.values())
    if not own.found:
        shutil.rmtree(WHERE)
    print(f"{len(results) - failed} passed, {failed} failed, 0 skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
