# SPDX-License-Identifier: Apache-2.0
"""A cluster with the services of a small shop, for the page to show."""
from claims import equal
from cluster import Cluster
from own_api import ask, get_when

SERVE = 'echo "listening on $PORT"; while :; do echo "$(date +%T) GET /cart 200 $((600 / DB_POOL)) ms"; sleep 2; done'


def spec(command: str, copies: int = 1, cpus: float = 0.5, memory: str = "512M", **more) -> dict:
    quick = {"parallelism": 0, "monitor": "100ms"}
    return {"command": command, "x-drain": "0s", **more,
            "deploy": {"replicas": copies, "resources": {"reservations": {"cpus": str(cpus), "memory": memory}},
                       "update_config": quick, "rollback_config": quick}}


def shop_spec(copies: int, pool: int) -> dict:
    return spec(SERVE, copies, 1, "1G", ports=["http"], environment={"DB_POOL": str(pool)})


class Shop(Cluster):
    def leader(self):
        """For a moment after a kill, the other masters still name the dead one."""
        node = super().leader()
        return node if node and node.alive() else None

    def start_masters(self) -> None:
        agents, self.agents = self.agents, []
        self.start()
        self.ready()
        self.agents = agents

    def start_agents(self) -> None:
        for node in self.agents:
            node.start()
        self.ready()

    def change(self, method: str, path: str, body: dict) -> None:
        status, _, text = ask(self.leading(), method, path, body)
        equal(status, 200, f"{path}: {text}")

    def put(self, name: str, body: dict) -> None:
        self.change("PUT", f"services/{name}", body)

    def service(self, name: str, **wanted) -> dict:
        """All about a service, once it has these values."""
        return get_when(self.leading(), f"services/{name}", lambda told: wanted.items() <= told["services"][0].items())

    def add_trouble(self) -> None:
        self.put("trainer", spec("python3 train.py", cpus=16))
        self.put("mailer", spec("echo starting; echo 'smtp.example.com: connection refused' >&2; exit 1"))
        self.service("trainer", trouble=True)
        self.service("mailer", trouble=True)

    def crash(self, node) -> None:
        node.kill()
        node.reap()
