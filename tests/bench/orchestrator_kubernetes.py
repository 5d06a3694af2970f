# SPDX-License-Identifier: Apache-2.0
"""Kubernetes in the swarm benchmark: etcd, the control plane, containerd and a kubelet on each host.

The programs come from conda-forge, except containerd, which is the one that Swarm uses. A stack is a Deployment. Pods
join a bridge on their host, and there is no kube-proxy, DNS server or overlay network. One certificate serves all
components, so no request is subject to RBAC or to API priority and fairness. The workload's image doubles as the
sandbox image.

A kubelet normally changes sysctls and cgroups of the whole machine. kubernetes_host.sh hides both from it."""

import contextlib
import json
import pathlib
import shlex
import subprocess
import sys

from bridged_hosts import NET, Host, boot
from machine import CannotMeasure
from orchestrators import READY_S, Orchestrator, Version, layout_write

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import docker_engine
import enclosed
from cluster import Timeout, wait_until
from conda_forge import fetched
from images import tool

KUBERNETES, ETCD = "1.34.3", "3.4.16"
ADDRESSES = {f"host{number}": f"{NET}.{200 + number}" for number in (1, 2, 3)}
HOST_SCRIPT = pathlib.Path(__file__).resolve().with_name("kubernetes_host.sh")
KUBELET_SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "protectKernelDefaults": True,  # It exits instead of changing a sysctl.
    "failSwapOn": False,
    "oomScoreAdj": 0,  # A negative value needs CAP_SYS_RESOURCE.
    "volumePluginDir": "/var/lib/plugins",
    "resolvConf": "",  # Pods do not learn the machine's name servers.
    # The disk is shared with the machine, and a deleted image cannot be pulled again.
    "imageGCHighThresholdPercent": 100,
    "evictionHard": {"nodefs.available": "0%"},
}
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{image}"
restrict_oom_score_adj = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{networks}"}}
"""


def programs() -> tuple[pathlib.Path, pathlib.Path]:
    """The paths of kubectl and etcd. The first call on a machine downloads them, which needs its network."""
    return fetched("kubernetes", KUBERNETES, "kubectl"), fetched("etcd", ETCD)


def machine_sysctls() -> dict[str, str]:
    return {name: pathlib.Path("/proc/sys", name).read_text().strip() for name in KUBELET_SYSCTLS}


def sysctls_compare(before: dict[str, str]) -> None:
    if (after := machine_sysctls()) != before:
        raise CannotMeasure(f"the machine's sysctls changed while Kubernetes ran, from {before} to {after}")


def credentials_write(directory: pathlib.Path) -> None:
    """Writes a kubeconfig for the local API server, and a certificate that is its own CA."""
    certificate, key = directory / "cluster.crt", directory / "cluster.key"
    names = ",".join(f"IP:{address}" for address in ("127.0.0.1", *ADDRESSES.values()))
    request = f"req -x509 -subj /O=system:masters/CN=bench -addext subjectAltName={names}"
    tool("openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    tool("openssl", *request.split(), "-key", key, "-out", certificate)
    server = {"server": "https://127.0.0.1:6443", "certificate-authority": str(certificate)}
    config = {
        "clusters": [{"name": "bench", "cluster": server}],
        "users": [{"name": "bench", "user": {"client-certificate": str(certificate), "client-key": str(key)}}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
        "current-context": "bench",
    }
    (directory / "kubeconfig").write_text(json.dumps(config))


class Kubernetes(Orchestrator):
    name = "kubernetes"
    image = "localhost/sleep:sleep"

    def start(self, directory: pathlib.Path, cleanup: contextlib.ExitStack) -> None:
        self._directory = directory
        cleanup.callback(sysctls_compare, machine_sysctls())
        credentials_write(directory)
        layout = layout_write(directory)
        tool("umoci", "config", "--image", f"{layout}:sleep", "--config.cmd=/bin/sleep", "--config.cmd=1000000")
        tool("tar", "-C", layout, "-cf", directory / "image.tar", ".")
        self.hosts = []
        for number, name in enumerate(ADDRESSES, 1):
            self._configure(directory / name, pod_subnet=f"10.78.{number}.0/24")
            self.hosts.append(self._boot(name, cleanup))
        try:
            wait_until("three Kubernetes nodes", 2 * READY_S, self._is_ready, 0.5)
        except Timeout as error:
            ends = {log.name: log.read_text().splitlines()[-3:] for log in (directory / "host1").glob("*.log")}
            raise CannotMeasure(f"{error}; the first host's logs end with {json.dumps(ends, indent=2)}") from error
        self.version = self._get("nodes")["items"][0]["status"]["nodeInfo"]["kubeletVersion"].removeprefix("v")

    def _configure(self, home: pathlib.Path, pod_subnet: str) -> None:
        bridge = {"type": "bridge", "isGateway": True, "ipam": {"type": "host-local", "subnet": pod_subnet}}
        files = {
            "kubelet.json": json.dumps(KUBELET),
            "containerd.toml": CONTAINERD.format(image=self.image, networks=home / "networks"),
            "networks/pods.conflist": json.dumps({"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]}),
            **{f"sysctls/{name}": f"{value}\n" for name, value in KUBELET_SYSCTLS.items()},
        }
        for name, text in files.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text)

    def _boot(self, name: str, cleanup: contextlib.ExitStack) -> Host:
        script = ""
        for parent in enclosed.groups():
            enclosed.make_group(parent / name)
            cleanup.callback(enclosed.remove_group, parent / name)
            script += f"echo $$ >{shlex.quote(str(parent / name))}/cgroup.procs\n"
        path = [*(program.parent for program in programs()), docker_engine.packages() / "usr/bin"]
        environment = ["env", "-i", f"PATH={':'.join(map(str, path))}:/usr/sbin:/usr/bin:/sbin:/bin"]
        members = ",".join(f"{member}=https://{address}:2380" for member, address in ADDRESSES.items())
        command = ["unshare", "--cgroup", "--uts", "--ipc", "bash", str(HOST_SCRIPT), name, ADDRESSES[name], members]
        script += f"exec {shlex.join([*environment, *command])}"
        return boot(self._directory / name, ADDRESSES[name], script, cleanup)

    def _kubectl(self, *words: object) -> subprocess.CompletedProcess[str]:
        server = f"--server=https://{ADDRESSES['host1']}:6443"
        files = "--kubeconfig", self._directory / "kubeconfig", "--cache-dir", self._directory / "cache"
        command = [str(word) for word in (programs()[0], server, *files, *words)]
        return subprocess.run(command, env={}, capture_output=True, text=True, timeout=READY_S, check=False)

    def _run(self, *words: object) -> str:
        done = self._kubectl(*words)
        if done.returncode:
            raise CannotMeasure(f"kubectl {' '.join(map(str, words))}: {done.stdout}{done.stderr}")
        return done.stdout

    def _get(self, *words: str) -> dict:
        return dict(json.loads(self._run("get", *words, "--output=json")))

    def _is_ready(self) -> bool:
        """A node has a taint until it is ready, and no pod is admitted without the default service account."""
        if self._kubectl("get", "serviceaccount", "default").returncode:
            return False
        return sum(not node["spec"].get("taints") for node in self._get("nodes")["items"]) == len(ADDRESSES)

    def manifest(self, version: Version, seconds: int) -> str:
        labels = {"app": version.stack}
        container = {"name": "app", "image": self.image, "imagePullPolicy": "Never", "command": ["sleep", str(seconds)]}
        pod = {"metadata": {"labels": labels}, "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]}}
        spec = {"replicas": version.replicas, "selector": {"matchLabels": labels}, "template": pod}
        head = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": version.stack}}
        return json.dumps({**head, "spec": spec})

    def deploy(self, stack: str, file: pathlib.Path) -> None:
        self._run("apply", "--filename", file)

    def is_settled(self, stack: str, replicas: int) -> bool:
        status = self._get("deployment", stack)["status"]
        return all(status.get(count) == replicas for count in ("replicas", "updatedReplicas", "availableReplicas"))

    def remove(self, stack: str, file: pathlib.Path) -> None:
        self._run("delete", "--wait=false", "deployment", stack)

    def leader(self) -> Host:
        """The controller manager's leader, which is the component that replaces lost pods."""
        holder = self._get("lease", "kube-controller-manager", "--namespace=kube-system")["spec"]["holderIdentity"]
        return self.hosts[list(ADDRESSES).index(holder.partition("_")[0])]
