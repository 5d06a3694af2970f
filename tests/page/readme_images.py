# SPDX-License-Identifier: Apache-2.0
"""readme_images.py DIRECTORY: takes the README's screenshots of a three-host cluster in namespaces. Requires root."""

import pathlib
import sys

from backup_targets import Directory
from chromium import DESKTOP, open_tab
from screenshots import stage_processors
from testbed import Namespaces, Testbed, isolate

ROLES = {
    "analytics": {"limit": "cpus:6;mem:16G"},
    "data": {"guarantee": "cpus:9;mem:12G"},
    "data/cassandra": {"guarantee": "cpus:6;mem:6G", "weight": 2},
    "web": {"guarantee": "cpus:6;mem:4G", "limit": "cpus:16;mem:12G", "weight": 2},
}


def service(copies: int = 1, cpus: float = 0.5, **keys) -> dict:
    deploy = {"replicas": copies, "update_config": {"parallelism": 0, "monitor": "0s"},
              "resources": {"reservations": {"cpus": str(cpus), "memory": f"{cpus * 1024:.0f}M"}}}
    return {"image": "IMAGE", "command": "sleep 3000", "stop_signal": "SIGKILL", "restart": "always", "x-drain": "0s",
            "deploy": deploy, **keys}


def site(name: str, copies: int, **keys) -> dict:
    router = f"traefik.http.routers.{name}"
    labels = {"traefik.enable": "true", f"{router}.rule": f"Host(`{name}.example.com`)", f"{router}.tls": "true",
              f"traefik.http.services.{name}.loadbalancer.server.port": "80"}
    return service(copies, command="httpd -f", labels=labels, **keys)


def deploy_applications(bed: Testbed) -> None:
    for pool in "20", "50":
        bed.up("shop", {"services": {"web": site("shop", 3, environment={"DB_POOL": pool}), "worker": service()}})
    bed.up("docs", {"services": {"web": site("docs", 2)}})
    bed.up("wiki", {"services": {"web": site("wiki", 2), "db": service(volumes=["pages:/data"])},
                    "volumes": {"pages": {}}})
    bed.cli("backup", "setup", Directory(bed.where / "storage").url)
    bed.cli("backup", "run")


def deploy_teams(bed: Testbed) -> None:
    bed.api("POST", "roles", {"roles": [{"role": role, **terms} for role, terms in ROLES.items()]}, status=200)
    for name, role, cpus in ("reports", "analytics", 2), ("ring", "data/cassandra", 2), ("api", "web", 1):
        bed.up(name, {"services": {"node": service(3, cpus)}}, "--role", role)


def main(directory: pathlib.Path) -> None:
    where = isolate("readme_images")
    bed = Testbed(where / "c", masters=3, agents=3, resources="cpus:12;mem:24576", images=True, hosts=Namespaces)
    for agent in bed.agents:
        stage_processors(agent, 20)
    with bed, open_tab() as tab:

        def take(name: str, screen: str, text: str, theme: str = "light") -> None:
            tab.look(theme, DESKTOP)
            tab.go(screen)
            tab.sees(text)
            tab.page.screenshot(path=directory / f"{name}.png")

        deploy_applications(bed)
        leader = bed.leading()
        tab.load(next(master for master in bed.masters if master is not leader).host)
        take("overview", "overview", "https://wiki.example.com")
        take("service", "service?id=shop-web", "DB_POOL", "dark")
        deploy_teams(bed)
        take("roles", "roles", "cassandra")
        leader.kill()
        leader.reap()
        take("masters", "masters", "is not responding")
        assert tab.errors == []


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve())
