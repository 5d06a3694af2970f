#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The package, conclave init and conclave join on hosts with a real systemd: as README says, interrupted, and misused. Needs root."""
import concurrent.futures
import json
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
from claims import check, equal, need_root, run  # noqa: E402
from cluster import TOP, request, wait_until  # noqa: E402
from enclosed import cpu_weight_set, enclose  # noqa: E402
from operating_manual import ENVIRONMENT, TOKEN, Readme  # noqa: E402
from systemd_host import SystemdHost, bridge, debian_root, package  # noqa: E402

WHERE = TOP / "build" / "setting-up-run"
UNITS = "conclave-master conclave-agent"


def sh(host: SystemdHost, line: str, status: int = 0, says: str = "") -> str:
    done = host.run(*ENVIRONMENT, "bash", "-c", f"cd; exec 2>&1; {line}", timeout=200)
    check(done.returncode == status and says in done.stdout, f"{host.name}# {line}\nended with {done.returncode}: {done.stdout}")
    return done.stdout


def interrupted(host: SystemdHost, *words: str) -> str:
    """Kills the command before its first rename, then before its second, and so on. Returns the output of the run that gets through."""
    for count in range(1, 30):
        done = subprocess.run(["strace", "-f", "-o", "/dev/null", "-e", f"inject=/^rename:signal=KILL:when={count}",
                               *host.enter(*ENVIRONMENT, "conclave", *words)], capture_output=True, text=True, timeout=200, check=False)
        if done.returncode != -9:
            break
    check(done.returncode == 0 and count > 3, f"run {count} ended with {done.returncode}: {done.stderr}")
    return done.stdout


class SettingUp:
    def __init__(self, root: str):
        self._hosts = self._one, self._two, self._three = [SystemdHost(WHERE, root, f"host{n}", address=f"10.0.0.{n}") for n in (1, 2, 3)]
        bridge(self._one.address)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            built = pool.submit(package, WHERE / "conclave.deb")
            list(pool.map(SystemdHost.start, self._hosts))
        for host in self._hosts:
            shutil.copy(built.result(), host.path("/root"))

    def _roles(self) -> list:
        return [(one["id"], one["role"]) for one in json.loads(self._two.run(*ENVIRONMENT, "conclave", "status", "--json").stdout)["members"]]

    def _reset(self) -> None:
        for host in self._hosts:
            sh(host, f"systemctl stop {UNITS}; systemctl stop 'conclave-tasks-*'; rm -rf /var/lib/conclave* /etc/conclave/*")

    def the_commands_of_readme_give_a_service(self) -> None:
        lines, printed, begun = Readme().on_hosts, "", time.monotonic()
        for number, line in lines:
            if "TOKEN" in line:
                line = line.replace("TOKEN", TOKEN.findall(printed)[int(number) - 2])
                check(line in printed, f"init has not printed: {line}")
            if "ADDRESS" in line:
                address = re.findall(r"10[\d.]+:3\d+", printed)[0]
                wait_until("the server listens", 60, lambda address=address: request(address, "GET", "/"))
                line = line.replace("ADDRESS", address)
            printed += sh(self._hosts[int(number) - 1], line)
        print(f"{len(lines)} commands and {time.monotonic() - begun:.1f} s until a service answers")
        check(len(lines) <= 6 and "Directory listing" in printed, printed)
        equal(printed.count("require UDP port 4789 to be open between all hosts."), 3, "the hosts that have named the tunnel's port")
        wait_until("three voters", 30, lambda: self._roles() == [(1, "voter"), (2, "voter"), (3, "voter")])
        sh(self._two, "conclave status || true", says="its key is on 3 of 3 masters")

    def the_package_has_its_parts_and_restarts_nothing(self) -> None:
        sh(self._one, "cd /usr/share; ls man/man1/conclave-init.1.gz bash-completion/completions/conclave zsh/vendor-completions/_conclave")
        sh(self._one, "cd /usr/share/doc/conclave; ls copyright LICENSE README.md INSTALL.md TROUBLESHOOTING.md alerts.yml")
        pids = sh(self._one, f"systemctl show --value --property=MainPID {UNITS}")
        equal(sh(self._one, f"stat -c %U /proc/{pids.split()[0]}"), "conclave\n", "the master's user")
        sh(self._one, "apt-get install -y --reinstall ./conclave.deb && conclave config check", says="was not restarted")
        equal(sh(self._one, f"systemctl show --value --property=MainPID {UNITS}"), pids, "the processes")

    def master_and_agent_have_priority_over_tasks(self) -> None:
        def shown(key: str, units: str) -> list:
            return sh(self._one, f"systemctl show --value --property={key} {units}").split()
        equal(shown("Slice", f"{UNITS} 'conclave-tasks-*.scope'"), ["system.slice"] * 3, "the slices")
        equal(shown("CPUWeight,IOWeight", UNITS), ["1000"] * 4, "the weights")
        equal(shown("OOMPolicy", UNITS), ["continue"] * 2, "the reaction to an OOM kill of restic")
        *protected, parent = map(int, shown("MemoryLow", f"{UNITS} system.slice"))
        check(all(protected) and sum(protected) == parent, f"MemoryLow is {protected}, but {parent} for the slice")

    def other_users_of_a_host_get_nothing(self) -> None:
        sh(self._one, "runuser -u nobody conclave status", 1, "conclave login")
        sh(self._one, "runuser -u nobody conclave init", 1, "as root")
        equal(sh(self._one, "find /var/lib/conclave-tls -type f -perm /077 ! -name ca.pem"), "", "secrets that others can read")

    def config_check_reads_with_the_rights_of_the_master(self) -> None:
        for file in "/etc/conclave/conclave.conf", "/var/lib/conclave-tls/master/ca.key", "/var/lib/conclave/identity":
            sh(self._one, f"cp -a {file} before; chown root: {file}; chmod 640 {file}; conclave config check", 1, "Permission denied")
            sh(self._one, f"chown --reference before {file}; chmod --reference before {file}; conclave config check")

    def no_agent_is_not_promised_on_a_host_that_has_one(self) -> None:
        sh(self._one, "conclave init --no-agent", 1, "this host's existing agent")

    def the_watchdog_is_fed_and_ends_a_process_that_hangs(self) -> None:
        def shown(key: str) -> list:
            return sh(self._three, f"systemctl show --value --property={key} {UNITS}").split()
        fed = set(shown("WatchdogTimestampMonotonic"))
        wait_until("both have fed it again", 30, lambda: not fed & set(shown("WatchdogTimestampMonotonic")), 0.3)
        sh(self._three, f"sed -i 's/^WatchdogSec=.*/WatchdogSec=2/' /lib/systemd/system/conclave-*; systemctl daemon-reload; systemctl restart {UNITS}")
        sh(self._three, f"systemctl kill --signal=STOP {UNITS}")
        wait_until("both were started again", 60, lambda: "0" not in shown("NRestarts"), 0.3)

    def a_purged_host_goes_on_with_its_data(self) -> None:
        sh(self._three, "dpkg --remove conclave && dpkg --install conclave.deb", says=f"systemctl enable --now {UNITS}")
        sh(self._three, "apt-get purge -y conclave && apt-get install -y ./conclave.deb && conclave init", says="is master 3 and an agent")

    def a_master_that_has_lost_its_ca_makes_no_other(self) -> None:
        token, keys = TOKEN.search(sh(self._two, "conclave join-token create"))[1], "/var/lib/conclave-tls/master"
        sh(self._three, f"systemctl stop conclave-master; mv {keys} lost; conclave init", 1, "CA is missing")
        sh(self._three, f"conclave join 10.0.0.1 {token}", 1, "CA is missing")
        sh(self._three, f"cp lost/ca.* {keys} && conclave init", says="is master 3")
        sh(self._three, "sed -i.good 's,^tls-ca = .*/master/,tls-ca = /own/,' /etc/conclave/conclave.conf; conclave init", 1, "a custom CA")
        sh(self._three, "mv /etc/conclave/conclave.conf{.good,}")

    def the_first_master_begins_no_second_cluster_on_an_empty_disk(self) -> None:
        sh(self._one, "systemctl stop conclave-master; rm -r /var/lib/conclave/*; conclave init", 1, "belongs to cluster")
        token = TOKEN.search(sh(self._two, "conclave join-token create"))[1]
        sh(self._one, f"conclave join 10.0.0.2 {token}", 1, "conclave members remove 1")
        sh(self._one, "ip link set eth0 down; systemctl start conclave-master")
        wait_until("it waits", 60, lambda: "waiting_to_be_added" in sh(self._one, "journalctl -u conclave-master"), 0.3)
        sh(self._one, "ip link set eth0 up")

    def init_and_join_go_on_wherever_they_are_killed(self) -> None:
        self._reset()
        first, _ = TOKEN.findall(interrupted(self._one, "init"))
        sh(self._one, "cd /var/lib/conclave-tls/master; mv ca.pem away; conclave init; mv away ca.pem", says="CA is missing")
        sh(self._two, f"conclave join 10.0.0.1 {first} --advertise 127.0.1.1", 64, "not reachable from other hosts")
        interrupted(self._two, "join", "10.0.0.1", first)
        sh(self._three, f"conclave join 10.0.0.1 {first}", 1, "Another host has used this token")
        interrupted(self._three, "join", "10.0.0.2", TOKEN.search(sh(self._two, "conclave join-token create --agent"))[1], "--agent")
        equal(self._roles(), [(1, "voter"), (2, "learner")], "the members")
        equal(len(sh(self._one, "conclave agent ls -o jsonl").splitlines()), 3, "agents")

    def a_revoked_host_comes_back_as_a_new_agent(self) -> None:
        token = TOKEN.search(sh(self._one, "conclave join-token create --agent"))[1]
        sh(self._one, "conclave agent revoke host2", says="kills its tasks")
        wait_until("the agent has ended", 30, lambda: "failed" in sh(self._two, "systemctl is-active conclave-agent || true"), 0.2)
        sh(self._two, f"rm -r /var/lib/conclave-agent /var/lib/conclave-tls/host-secret; conclave join 10.0.0.1 {token} --agent")
        equal(self._roles(), [(1, "voter"), (2, "learner")], "the members")

    def the_commands_of_the_manual_adopt_a_clone_and_make_it_a_new_machine(self) -> None:
        """host2 gets the disk of host3. The agent exits there, because the machine ID differs."""
        section = (TOP / "docs/reference/HOST-CHANGES.md").read_text().split("\n## Cloned and moved machines\n")[1]
        create, reset, adopt = re.findall(r"^(conclave .*?) +#", section.partition("\n## ")[0], re.M)
        reset = reset.replace("TOKEN", TOKEN.search(sh(self._one, create))[1])
        sh(self._one, reset, 1, "a host that runs a master")
        sh(self._three, reset, 1, "may be the original")
        files, identity = "/var/lib/conclave* /etc/conclave/*", "cat /var/lib/conclave-agent/meta/agent.id"
        sh(self._three, f"systemctl stop conclave-agent; tar -cf disk.tar {files} && {adopt}")
        shutil.copy(self._three.path("/root/disk.tar"), self._two.path("/root"))
        sh(self._two, f"systemctl stop {UNITS}; rm -r {files}; tar -C / -xf disk.tar; systemctl start conclave-agent", 1)
        sh(self._two, reset, says="This host, 10.0.0.2, is an agent")
        for secret in identity, "cat /var/lib/conclave-tls/host-secret":
            check(sh(self._two, secret) != sh(self._three, secret), f"both hosts have the same: {secret}")
        sh(self._two, "cat /var/lib/conclave-agent/before-reset-*/meta/agent.id", says=sh(self._three, identity))
        wait_until("the adopted host is accepted", 60, lambda: not self._three.path("/var/lib/conclave-agent/meta/adopted").exists())

    def a_token_is_shown_to_nobody_else(self) -> None:
        token = f"cvj_agent_{'1' * 32}_{'2' * 32}"
        sh(self._three, f"conclave join 10.0.0.1 {token}", 1, "no credentials were sent")
        with socket.create_server(("10.0.0.254", 5050)) as silent, concurrent.futures.ThreadPoolExecutor() as pool:
            silent.settimeout(60)
            joining = pool.submit(sh, self._three, f"exec conclave join 10.0.0.254 {token}", 3)
            with silent.accept()[0]:
                check(token not in sh(self._three, "cat /proc/[0-9]*/cmdline || true", says="10.0.0.254"), "it is on a command line")
            joining.result()

    def hosts_join_an_open_cluster_which_can_be_closed(self) -> None:
        self._reset()
        sh(self._two, f"conclave join 10.0.0.1 {TOKEN.search(sh(self._one, 'conclave init --open'))[1]}")
        sh(self._two, "conclave status || true", says="anyone who can reach port 5050 has root access to every agent")
        sh(self._one, "conclave snapshot save backup && sed -i '/^open = true/d' /etc/conclave/conclave.conf")
        for host in self._two, self._one:
            sh(host, "systemctl stop conclave-master; rm -r /var/lib/conclave/*")
        printed = sh(self._one, "conclave snapshot restore backup --peers 1=10.0.0.1 1=/var/lib/conclave && conclave init")
        sh(self._two, f"conclave join 10.0.0.1 {TOKEN.search(printed)[1]}")
        equal(request(self._two.address, "GET", "/state")[0], 403, "a stranger")

    def init_names_the_port_of_the_tunnel_and_join_checks_the_host(self) -> None:
        """The hosts have no wireguard-go, so they can encrypt only if this machine's kernel does."""
        self._reset()
        printed = sh(self._one, "systemctl disable conclave-agent; conclave init --no-agent", says="require UDP port 4789")
        has_module = pathlib.Path("/sys/module/wireguard").exists()
        equal("is encrypted with WireGuard" in printed, has_module, "whether init has turned encryption on")
        sh(self._one, "conclave config set encryption on && conclave config set tunnel_port 4790")
        token = TOKEN.search(sh(self._one, "conclave join-token create --agent"))[1]
        holder = "import socket, subprocess, sys; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('', 4790))"
        join = f'python3 -c "{holder}; sys.exit(subprocess.call(sys.argv[1:]))" conclave join 10.0.0.1 {token} --agent'
        printed = sh(self._two, join, says="UDP port 4790 is required for stack networks but is already in use")
        equal("unavailable on this host because the kernel lacks WireGuard" in printed, not has_module, "whether join warns")


def main() -> int:
    need_root("setting_up", "hosts of its own")
    root = debian_root()
    enclose()
    cpu_weight_set()
    shutil.rmtree(WHERE, ignore_errors=True)
    WHERE.mkdir(parents=True)
    test = SettingUp(root)
    return run([(name, getattr(test, name)) for name in vars(SettingUp) if name[0] != "_"], story=True)


if __name__ == "__main__":
    sys.exit(main())
