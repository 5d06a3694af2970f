# SPDX-License-Identifier: Apache-2.0
"""A new VM becomes an agent through Debian's cloud-init, which reads the user data from an OpenStack config drive.

No other data source is on. The master and the server of the package run beside the test."""
import datetime
import hashlib
import http.server
import json
import pathlib
import re
import subprocess
import threading

import pytest
from cluster import request, wait_until
from secured import SecuredCluster

NET = "10.0.0"
NOTE = "it's \"$HOME\"#1: \u00fc"
PATIENCE = 1800      # in seconds outside, where a guest may be many times slower


@pytest.fixture
def cluster(network, tmp_path):
    subprocess.run(["ip", "address", "replace", f"{NET}.11/32", "dev", "lo"], check=True)
    made = SecuredCluster(tmp_path / "cluster", masters=1, agents=0, net=NET)
    made.hold_ca_key()
    made.start()
    try:
        made.ready(PATIENCE)
        made.must("config", "set", "agent_timeout_ms", 86400000)       # so only a power-off makes the agent leave
        yield made
    finally:
        print(made.tails(30))
        made.stop()


@pytest.fixture
def package_url(network, package):
    """The first download fails."""
    asked = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            self.send_response(200 if len(asked) > 1 else 503)
            self.end_headers()
            self.wfile.write(package.read_bytes() if len(asked) > 1 else b"")

    with http.server.HTTPServer((network, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{network}:{server.server_port}/conclave.deb"
        server.shutdown()


def config_drive(directory: pathlib.Path, user_data: str) -> pathlib.Path:
    """An image with the files and the label that Nova gives it."""
    meta = {"uuid": "83679162-1378-4288-a2d4-70e13ec132aa", "name": "vm1", "hostname": "vm1", "launch_index": 0,
            "availability_zone": "az-2"}
    files = {"openstack/latest/meta_data.json": json.dumps(meta), "openstack/latest/user_data": user_data,
             "ec2/latest/meta-data.json": json.dumps({"instance-id": "i-00000001", "instance-type": "m1.small"})}
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    image = directory.with_suffix(".iso")
    subprocess.run(["genisoimage", "-quiet", "-J", "-r", "-V", "config-2", "-o", image, directory], check=True)
    return image


def test_a_vm_joins_runs_a_copy_and_leaves(cluster, package, package_url, new_guest, debian, tmp_path):
    def agents() -> list:
        return json.loads(request(cluster.masters[0].host, "GET", "/conclave/v1/agents")[2]).get("agents", [])

    def serving() -> bool:
        groups = json.loads(request(cluster.masters[0].host, "GET", "/conclave/v1/http_sd")[2])
        targets = [target for group in groups for target in group["targets"]]
        return any(request(target, "GET", "/hostname")[2] == b"vm1\n" for target in targets)

    made = json.loads(cluster.must(
        "join-token", "create", "--cloud-init", "--json", "--ephemeral", "--attributes", f"note:{NOTE}",
        "--package-url", package_url, "--package-sha256", hashlib.sha256(package.read_bytes()).hexdigest()))
    cluster.must("run", "--name", "web", "--count", 1, "--detach", "--user", "nobody",
                 "--constraint", "node.attributes.zone==az-2", "busybox httpd -f -p $PORT -h /etc")
    wait_until("the copy waits", 60, lambda: "web" in cluster.must("agent", "demand"), pause=0.2)

    vm = new_guest("vm1", tap=True, cloud_init=True, drive=config_drive(tmp_path / "drive", made["user_data"]))
    # A guest's clock falls behind the master's, and an agent would wait for its certificate to begin.
    vm.boot(clock=datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=3), wait=False)
    result = json.loads(vm.until("cat /run/cloud-init/result.json", timeout=900))["v1"]
    assert result["datasource"].startswith("DataSourceConfigDrive")
    # Other modules fail, because the guest lacks SSH, locales and resize2fs.
    assert not re.search("bootcmd|write.files|scripts", str(result["errors"]))
    assert "download has failed" in vm.read("/var/log/cloud-init-output.log")
    (agent,) = agents()
    assert agent["attributes"] == f"note:{NOTE};zone:az-2;instance_type:m1.small" and agent["ephemeral"]
    wait_until("the copy answers", PATIENCE, serving, pause=0.5)

    vm.run("cloud-init schema --config-file /var/lib/cloud/instance/user-data.txt", timeout=300)
    assert vm.out("ls /var/lib/cloud/scripts/per-boot") == ""
    holders = vm.out(f"grep -rlsF -D skip {made['token']} /etc/conclave /run /var/lib/cloud /var/log /var/tmp || :")
    assert "user-data.txt" in holders and "/var/log" not in holders
    for file in *holders.split(), "/dev/vdb":
        vm.run(f"setpriv --reuid nobody --regid nogroup --clear-groups head -c 1 {file}", status=1)

    if debian == 12:        # a boot with cloud-init is costly
        vm.reboot(wait=False)
        wait_until("a copy answers again", PATIENCE, serving, pause=0.5)
        assert [(one["id"], one["attributes"]) for one in agents()] == [(agent["id"], agent["attributes"])]

    vm.poweroff()
    wait_until("the agent has left", 60, lambda: agents() == [])
    assert "vm1 has left the cluster: its machine was shut down" in cluster.must("events", "--type", "agent_left")
