# SPDX-License-Identifier: Apache-2.0
"""A registry and a web server in one, which counts its requests and fails on demand. Images are made in memory."""

import base64
import collections
import dataclasses
import functools
import gzip
import hashlib
import http.server
import json
import pathlib
import platform
import subprocess
import tarfile
import threading

from images import BUSYBOX, entry, link, tar

OCI, DOCKER = "application/vnd.oci.image", "application/vnd.docker"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
PAGE = b"<!DOCTYPE html>\n<html><body>We are back soon.</body></html>\n"


def digest_of(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


@functools.cache
def packed(data: bytes, how: str) -> bytes:
    if how == "gzip":
        return gzip.compress(data, 1, mtime=0)
    return subprocess.run([how], input=data, stdout=subprocess.PIPE, check=True).stdout if how else data


@functools.cache
def base_layer() -> bytes:
    return tar(
        *(entry(name, type=tarfile.DIRTYPE) for name in ("bin", "etc")),
        entry("bin/busybox", pathlib.Path(BUSYBOX).read_bytes()),
        *(link(f"bin/{name}", "busybox") for name in ("sh", "cat", "id", "sleep", "grep", "true")),
        entry("etc/passwd", b"root:x:0:0::/root:/bin/sh\napp:x:1234:1235::/home/app:/bin/sh\n"),
        entry("etc/group", b"root:x:0:\napp:x:1235:\nextra:x:77:app\n"),
    )


@dataclasses.dataclass
class Answer:
    body: bytes = b""
    status: int = 200
    headers: dict = dataclasses.field(default_factory=dict)


MAINTENANCE = Answer(PAGE, headers={"Content-Type": "text/html"})
BUSY = Answer(status=503)


class FakeRegistry:
    def __init__(self, login: str = ""):
        """With a `login` of USER:PASSWORD it serves nobody else."""
        self.files: dict[str, Answer] = {}
        self.faults: dict[str, list[Answer]] = collections.defaultdict(list)  # by path: they are given first
        self.asked: list[str] = []
        self.before = lambda path: None  # is called for each request, and may return an answer
        self.authorization = base64.b64encode(login.encode()).decode()
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                answer = owner.answer(self.path, self.headers.get("Authorization"))
                self.send_response(answer.status)
                for key, value in {"Content-Length": len(answer.body), **answer.headers}.items():
                    self.send_header(key, value)
                self.end_headers()
                self.wfile.write(answer.body)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()

    def answer(self, path: str, authorization: str | None) -> Answer:
        if self.authorization and authorization != f"Basic {self.authorization}":
            return Answer(status=401, headers={"WWW-Authenticate": 'Basic realm="test"'})
        self.asked.append(path)
        if given := self.before(path):
            return given
        unknown = Answer(b'{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}', 404)
        usual = Answer(b"{}") if path == "/v2/" else self.files.get(path, unknown)
        return self.faults[path].pop(0) if self.faults[path] else usual

    def count(self, part: str) -> int:
        return sum(part in path for path in self.asked)

    def _add(self, name: str, kind: str, data: bytes, media_type: str) -> dict:
        self.files[f"/v2/{name}/{kind}/{digest_of(data)}"] = Answer(data, headers={"Content-Type": media_type})
        return {"mediaType": media_type, "digest": digest_of(data), "size": len(data)}

    def _manifest(self, name: str, media_type: str, **fields) -> dict:
        data = json.dumps({"schemaVersion": 2, "mediaType": media_type, **fields}).encode()
        described = self._add(name, "manifests", data, media_type)
        self.files[f"/v2/{name}/manifests/latest"] = self.files[f"/v2/{name}/manifests/{described['digest']}"]
        return described

    def push(self, name: str, build: str, *entries, packing: str = "gzip", docker: bool = False, **config) -> dict:
        """Makes NAME:latest an image of two layers whose file /build has that text. Returns its descriptor."""
        tars = [base_layer(), tar(entry("build", f"{build}\n".encode()), *entries)]
        return self.push_layers(name, tars, packing, docker, **config)

    def push_layers(self, name: str, tars: list, packing: str = "gzip", docker: bool = False, **config) -> dict:
        rootfs = {"type": "layers", "diff_ids": [digest_of(one) for one in tars]}
        whole = json.dumps({"os": "linux", "architecture": ARCHITECTURE, "config": config, "rootfs": rootfs}).encode()
        layer_type = f"{DOCKER}.image.rootfs.diff.tar.gzip" if docker else f"{OCI}.layer.v1.tar+{packing}".rstrip("+")
        config_type = f"{DOCKER}.container.image.v1+json" if docker else f"{OCI}.config.v1+json"
        return self._manifest(
            name,
            f"{DOCKER}.distribution.manifest.v2+json" if docker else f"{OCI}.manifest.v1+json",
            config=self._add(name, "blobs", whole, config_type),
            layers=[self._add(name, "blobs", packed(one, packing), layer_type) for one in tars],
        )

    def push_index(self, name: str, build: str, docker: bool = False) -> dict:
        """The same for two processors, of which ours is the second."""
        images = [
            {**self.push(name, text, docker=docker), "platform": {"os": "linux", "architecture": processor}}
            for text, processor in (("foreign", "s390x"), (build, ARCHITECTURE))
        ]
        media_type = f"{DOCKER}.distribution.manifest.list.v2+json" if docker else f"{OCI}.index.v1+json"
        return self._manifest(name, media_type, manifests=images)
