#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Images as people use them: `conclave run --image`, and Compose files."""
import re

from rig import PATIENCE, WHERE, main
from claims import check, equal
from cluster import request
from images import Registry

COMPOSE = """
services:
  web:
    image: {image}
    entrypoint: httpd -f
    command: -p 80
    user: "1234"
    read_only: true
    tmpfs: [/scratch]
    ports: ["31080:80", "31053:53/udp"]
    volumes: ["pages:/pages:ro"]
    healthcheck: {{x-http: /name, interval: 500ms, start_period: 2m}}
    x-drain: 0s
    deploy:
      update_config: {{monitor: 0s}}
      resources:
        limits: {{cpus: "0.5", memory: 64M}}
volumes:
  pages:
"""


class ImageServices:
    def __init__(self, cluster):
        self.cluster = cluster
        self.image = Registry(WHERE / "registry").push("app", config=("entrypoint=echo", "cmd=usual", "user=app"))

    def _typed(self, *words, status: int = 0) -> str:
        done = self.cluster.conclave(*words, timeout=PATIENCE, status=status)
        return (done.stderr if status else done.stdout).strip()

    def run_takes_an_image(self):
        run = ("run", "--image", self.image)
        equal([self._typed(*run, *words) for words in ((), ("--", "a", "b"), ("one",), ("id -u",), ("-u", "nobody", "id -u"), ("-u", "7", "id -u"))],
              ["usual", "a b", "one", "1234", "65534", "7"])
        self._typed(*run, "-v", "pages:/p", "echo hello >/p/index.html; exit 3", status=3)
        check("manifest unknown" in self._typed("run", "--image", f"{self.image}:no", status=127), "the reason")
        check("--image" in self._typed("run", "nginx:1", status=64), "the way to name an image")

    def a_compose_file_brings_image_ports_volumes_and_limits(self):
        (WHERE / "web.yaml").write_text(COMPOSE.format(image=self.image))
        self._typed("up", WHERE / "web.yaml")
        equal(request("127.0.0.1:31080", "GET", "/pages/")[2], b"hello\n")
        check("unchanged" in self._typed("up", WHERE / "web.yaml"), "the file is read back as it was given")
        spec = next(self.cluster.agents[0].dir.glob("containers/*/*/tasks/web*")).parents[1] / "spec"
        check({b"memory=67108864", b"cpu-quota=500"} <= set(spec.read_bytes().split(b"\0")), "its limits reach the shim")
        check(":31080" in self._typed("ps", "web"), "its address")

    def an_update_hands_a_fixed_port_over(self):
        self._typed("update", "--env", "A=1", "web")
        equal(request("127.0.0.1:31080", "GET", "/pages/")[2], b"hello\n")
        self._typed("down", WHERE / "web.yaml")

    def copies_on_one_machine_listen_on_the_same_port_inside(self):
        self._typed("run", "--name", "two", "--count", "2", "--image", self.image, "--port", "80", "--health-http", "/name", "httpd -f -p $PORT")
        addresses = set(re.findall(r"[\d.]+:31\d{3}", self._typed("ps", "two")))
        equal([request(address, "GET", "/name")[2] for address in addresses], [b"app"] * 2)

    def the_last_word_is_the_value_of_its_flag_and_not_a_command(self):
        for name, words, wanted in (("port", ("-p", "80"), 'ports: ["80"]'), ("when", ("--restart", "on-failure"), "on-failure"),
                                    ("line", ("--port", "httpd -f"), "httpd")):
            self._typed("run", "-d", "--name", name, "--count", "0", "--image", self.image, *words)
            settings = self._typed("inspect", name)
            check(wanted in settings and ("command:" in settings) == (name == "line"), settings)


if __name__ == "__main__":
    main(ImageServices)
