# SPDX-License-Identifier: Apache-2.0
"""A scheduler over avmesos, unmodified (../drivers.md). Its tasks run in IMAGE and reach their ledgers through the volume VOLUME.
Every tenth is on the bridge, and fails unless its own server answers at the mapped port of the host."""
import itertools
import json
import os

import requests
from avmesos.client import MesosClient

WANTED, CPUS, MEM = int(os.environ["TASKS"]), 0.25, 32
LIVE = ("TASK_STAGING", "TASK_STARTING", "TASK_RUNNING")
PORT_CHECK = "echo $MESOS_TASK_ID >/id; httpd; test $(wget -qO- 10.213.0.1:$PORT/id) = $MESOS_TASK_ID || exit; "
tasks, used_ports, numbers, post = {}, set(), itertools.count(1), requests.post


def say(*words) -> None:
    os.write(3, (" ".join(map(str, words)) + "\n").encode())


def tapped_post(url, body, **options):
    """Tells every call of the library before it is sent, and its answer."""
    number, call = next(numbers), json.loads(body)
    say("call", number, call["type"], *(task["name"] for one in call.get("accept", {}).get("operations", []) for task in one["launch"]["task_infos"]))
    try:
        answer = post(url, body, **options)
    except requests.RequestException as error:
        say("failed", number, type(error).__name__)
        raise
    say("answer", number, answer.status_code)
    return answer


def count(*states) -> int:
    return sum(state in states for state in tasks.values())


def task_of(offer: dict, has: dict) -> dict:
    name, command, docker = f"{os.environ['NAME']}-{len(tasks)}", os.environ["COMMAND"], {"image": os.environ["IMAGE"]}
    resources = [{"name": kind, "type": "SCALAR", "scalar": {"value": value}} for kind, value in (("cpus", CPUS), ("mem", MEM))]
    offered = {port for span in has.get("ports", {}).get("ranges", {}).get("range", []) for port in range(span["begin"], span["end"] + 1)}
    if len(used_ports) * 10 <= len(tasks) and offered - used_ports:     # The agents share one host, so no port is used twice.
        port, command = min(offered - used_ports), PORT_CHECK + command
        used_ports.add(port)
        resources.append({"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": port, "end": port}]}})
        docker.update(network="BRIDGE", port_mappings=[{"host_port": port, "container_port": 80, "protocol": "tcp"}])
    tasks[name] = "TASK_STAGING"
    volume = {"host_path": os.environ["VOLUME"], "container_path": os.environ["VOLUME"], "mode": "RW"}
    return {"name": name, "task_id": {"value": name}, "agent_id": offer["agent_id"], "resources": resources,
            "command": {"shell": "true", "value": command}, "container": {"type": "DOCKER", "docker": docker, "volumes": [volume]}}


def on_subscribed(driver) -> None:
    say("subscribed", driver.frameworkId)
    driver.reconcile([{"task_id": {"value": name}} for name, state in tasks.items() if state in LIVE])


def on_offers(offers: list) -> None:
    for offer in offers:
        has, options = {one["name"]: one for one in offer.get_offer()["resources"]}, {"filters": {"refuse_seconds": 0.5}}
        fit = int(min(has[kind]["scalar"]["value"] / need if kind in has else 0 for kind, need in (("cpus", CPUS), ("mem", MEM))))
        infos = [task_of(offer.get_offer(), has) for _ in range(min(fit, WANTED - count(*LIVE, "TASK_FINISHED")))]
        if infos:
            offer.accept(infos, options)
        else:
            offer.decline(options)


def on_update(update: dict) -> None:
    status = update["status"]
    say("update", status["state"], status.get("reason", "-"), status["task_id"]["value"])
    tasks[status["task_id"]["value"]] = status["state"]
    if count("TASK_FINISHED") >= WANTED:
        client.tearDown()


requests.post = tapped_post
client = MesosClient([f"http://{master}" for master in os.environ["MASTERS"].split(",")], frameworkName=os.environ["NAME"], max_reconnect=100)
client.set_failover_timeout(3600)
client.on(MesosClient.SUBSCRIBED, on_subscribed)
client.on(MesosClient.OFFERS, on_offers)
client.on(MesosClient.UPDATE, on_update)
client.register()
