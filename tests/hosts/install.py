# SPDX-License-Identifier: Apache-2.0
"""The life of the package on a host: the README, tasks on the bridge, restarts of the agent, an upgrade, removal."""
import pathlib
import re

import pytest
from operating_manual import TOKEN, Readme
from releases import NEWEST_LEVEL
from rig.guest import Guest
from rig.system import SUITES

UNITS = "conclave-master conclave-agent"
SERVICES = "web", "pages"
PAGE = "a page from the bridge"


def type_readme(lines: list, guests: dict) -> str:
    """Types each line on its host, with the words filled in that earlier lines have printed. Returns all output."""
    printed = ""
    for number, line in lines:
        guest = guests[number]
        if "TOKEN" in line:
            line = line.replace("TOKEN", TOKEN.findall(printed)[int(number) - 2])
            assert line in printed
        if "ADDRESS" in line:
            address = re.findall(r"10[\d.]+:3\d+", printed)[0]
            guest.until(f"curl -sf {address}")      # a copy without a health check is up before its server listens
            line = line.replace("ADDRESS", address)
        printed += guest.run(f"exec 2>&1; {line}", timeout=600).out
    return printed


def use_as_readme_says(guest: Guest) -> str:
    """What the README types once its hosts have joined."""
    lines = [("1", line) for number, line in Readme().on_hosts if number != "1" and "TOKEN" not in line]
    return type_readme(lines, {"1": guest})


def start_on_bridge(guest: Guest) -> None:
    """Starts the service `pages`: an image whose port 80 is forwarded."""
    guest.run(f"conclave run --name pages --image {guest.busybox_image()} --set x-host=true --port 80 --wait 2m "
              f"'echo {PAGE} >/tmp/index.html; exec httpd -f -p 80 -h /tmp'", timeout=300)
    guest.until(f"curl -sf {address_of(guest, 'pages')}")


def copies(guest: Guest, service: str) -> list:
    return guest.json(f"conclave ps {service} -o json")["copies"]


def address_of(guest: Guest, service: str) -> str:
    return re.search(r"10[\d.]+:3\d+", guest.out(f"conclave ps {service}"))[0]


def from_neighbour(guest: Guest, address: str, status: int = 0) -> str:
    return guest.out(f"ip netns exec neighbour curl -sS --max-time 60 {address}", status=status)


def running(guest: Guest) -> dict:
    """What must not change while tasks run on: their ids, and their servers' process ids, groups and limits."""
    servers = guest.out("""for pid in $(pgrep -f '^(python3 -m http.server|httpd -f)'); do
        group=/sys/fs/cgroup$(cut -d : -f 3 /proc/$pid/cgroup)
        echo $pid $group $(cat $group/memory.max $group/cpu.weight $group/pids.max)
    done""").splitlines()
    tasks = sorted((copy["task"], copy["state"]) for service in SERVICES for copy in copies(guest, service))
    assert len(servers) == len(tasks) == 4, (servers, tasks)
    return {"servers": servers, "tasks": tasks}


def wait_for_all_servers(guest: Guest) -> None:
    for address in re.findall(r"10[\d.]+:3\d+", guest.out("conclave ps web")):
        guest.until(f"curl -sf {address}")


def wait_for_agent(guest: Guest) -> None:
    guest.until("conclave run true", timeout=300)


def main_pid(guest: Guest, unit: str) -> str:
    return guest.out(f"systemctl show --value --property=MainPID {unit}")


def exec_in(guest: Guest, service: str, line: str, status: int = 0) -> str:
    task = copies(guest, service)[0]["task"]
    return guest.out(f"echo from outside | conclave task exec {task} -- sh -c '{line}'", status=status)


@pytest.fixture(scope="module")
def printed_by_readme(host) -> str:
    return use_as_readme_says(host)


@pytest.fixture(scope="module")
def busy(host, printed_by_readme) -> Guest:
    """The host with the README's three copies, and one of an image."""
    start_on_bridge(host)
    wait_for_all_servers(host)
    return host


@pytest.mark.short
def test_the_host_has_debians_kernel_and_only_version_2_of_control_groups(host, debian):
    assert host.read("/etc/debian_version").startswith((f"{debian}.", f"{SUITES[debian]}/"))
    assert "debian-kernel@lists.debian.org" in host.read("/proc/version")
    assert host.out("stat -f -c %T /sys/fs/cgroup") == "cgroup2fs"
    assert host.out("systemctl is-system-running", status=None) == "running", host.out("systemctl --failed")
    assert host.out(f"systemctl is-active {UNITS}; systemctl is-enabled {UNITS}").split() == [
        "active", "active", "enabled", "enabled"]
    assert "cgroup_version=2" in host.journal("-u conclave-agent")


@pytest.mark.short
def test_the_readme_gives_a_service_on_one_host(printed_by_readme):
    assert "web: 3 of 3 copies are up" in printed_by_readme
    assert "Directory listing" in printed_by_readme


@pytest.mark.short
def test_a_forwarded_port_answers_a_neighbour(busy):
    assert from_neighbour(busy, address_of(busy, "pages")) == PAGE
    assert len(busy.json("ip -json link show master conclave0")) == 1
    from_neighbour(busy, f"{busy.address}:80", status=7)        # refused: port 80 is the copy's own


@pytest.mark.short
@pytest.mark.parametrize("service", SERVICES)
def test_exec_has_input_output_and_status_and_is_held_by_the_tasks_limits(busy, service):
    assert exec_in(busy, service, "cat; exit 3", status=3) == "from outside"

    task = copies(busy, service)[0]["task"]
    busy.run(f"conclave task exec {task} -- sleep 1234 &")
    pid = busy.until("pgrep -fx 'sleep 1234'")
    group = "/sys/fs/cgroup" + busy.read(f"/proc/{pid}/cgroup").strip().removeprefix("0::")
    busy.run(f"kill {pid}")
    assert [server for server in running(busy)["servers"] if pathlib.PurePath(group).is_relative_to(server.split()[1])]


@pytest.mark.short
def test_exec_enters_the_image_and_its_network(busy):
    assert exec_in(busy, "pages", "test ! -e /etc/debian_version && wget -q -O - 127.0.0.1:80") == PAGE


@pytest.mark.parametrize("how", [
    pytest.param("systemctl daemon-reload && systemctl restart conclave-agent", id="restart", marks=pytest.mark.short),
    pytest.param("kill -9 {pid}", id="kill", marks=pytest.mark.short),
    pytest.param("systemctl daemon-reexec && systemctl restart conclave-master conclave-agent", id="all"),
])
def test_tasks_run_on_with_their_limits_when_the_agent_starts_again(busy, how):
    before, pid = running(busy), main_pid(busy, "conclave-agent")
    busy.run(how.format(pid=pid))
    busy.wait_for(lambda: main_pid(busy, "conclave-agent") not in ("0", pid), "systemd starts the agent again")
    wait_for_agent(busy)
    assert running(busy) == before
    assert from_neighbour(busy, address_of(busy, "pages")) == PAGE
    assert exec_in(busy, "pages", "cat") == "from outside"


def remove_and_look(guest: Guest) -> None:
    """Removes and purges the package from a host that runs both services."""
    address = address_of(guest, "pages")
    port = address.split(":")[1]
    assert port in guest.out("iptables-save")
    guest.run("dpkg -L conclave >/root/files")

    guest.run("apt-get remove -y conclave", timeout=600)
    guest.until("! pgrep -a 'conclave|python3|httpd'")
    guest.until("! systemctl list-units --all --plain --no-legend 'conclave*' | grep .")
    guest.until("! find /sys/fs/cgroup -name '*conclave*' | grep .")
    assert "conclave" not in guest.read("/proc/1/mountinfo")
    assert guest.json("ip -json link show master conclave0") == []
    assert port not in guest.out("iptables-save")
    from_neighbour(guest, address, status=7)
    assert guest.out("find /etc/systemd -name '*conclave*'") == ""
    assert "cluster-id" in guest.read("/etc/conclave/conclave.conf")

    assert "data and keys are kept" in guest.out("apt-get purge -y conclave", timeout=600)
    assert guest.out('while read -r file; do [ ! -f "$file" ] || echo "$file"; done </root/files') == ""
    assert guest.out("find /etc /usr/lib /usr/share /var/lib -maxdepth 2 -name '*conclave*' | sort").split() == [
        "/var/lib/conclave", "/var/lib/conclave-agent", "/var/lib/conclave-tls"]
    guest.run("rm -rf /var/lib/conclave /var/lib/conclave-agent /var/lib/conclave-host /var/lib/conclave-tls")


@pytest.mark.short
def test_removal_ends_all_tasks_and_leaves_only_the_data(busy):
    """The last test that uses the shared host."""
    remove_and_look(busy)


@pytest.mark.debian(12)
def test_an_upgrade_from_the_second_release_restarts_no_task(bare_host, package, released_package):
    guest = bare_host
    guest.install(released_package)
    assert guest.out("conclave --version").startswith("conclave 0.1.0")
    guest.run("conclave init", timeout=600)
    use_as_readme_says(guest)
    start_on_bridge(guest)
    wait_for_all_servers(guest)
    before, daemons = running(guest), main_pid(guest, UNITS)

    assert "was not restarted" in guest.install(package).out
    assert main_pid(guest, UNITS) == daemons
    guest.run("dpkg --remove libraft2", timeout=600)        # the new program has it built in
    guest.run("conclave config check && systemctl restart conclave-master", timeout=600)
    guest.until("conclave upgrade check")
    guest.run("systemctl restart conclave-agent", timeout=600)
    wait_for_agent(guest)
    guest.run(f"conclave upgrade check && conclave config set level {NEWEST_LEVEL}")

    for pid in main_pid(guest, UNITS).split():
        guest.run(f"cmp /proc/{pid}/exe /usr/bin/conclave")
    assert running(guest) == before
    assert from_neighbour(guest, address_of(guest, "pages")) == PAGE
    assert exec_in(guest, "pages", "cat") == "from outside"
    remove_and_look(guest)      # the new program also ends the tasks that the old one has started


def test_the_readme_gives_a_cluster_that_survives_the_loss_of_a_host(new_guest, package):
    guests = {number: new_guest(f"host{number}", f"10.0.0.{number}", tap=True) for number in "123"}
    for guest in guests.values():
        guest.boot()
        guest.put("conclave.deb", package)
    printed = type_readme(Readme().on_hosts, guests)
    assert "web: 3 of 3 copies are up" in printed
    assert "Directory listing" in printed

    last = guests["3"]
    assert sorted(copy["host"] for copy in copies(last, "web")) == ["host1", "host2", "host3"]
    last.wait_for(lambda: [member["role"] for member in last.json("conclave status --json", status=None)["members"]]
                  == ["voter"] * 3, "three masters vote")
    guests["1"].cut_power()
    assert last.until("conclave run --host host2 hostname", timeout=300) == "host2"
