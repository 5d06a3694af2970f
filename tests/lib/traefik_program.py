# SPDX-License-Identifier: Apache-2.0
"""Traefik is fetched from conda-forge with micromamba, unless CONCLAVE_TRAEFIK names the program.

conda-forge lacks the version that examples/proxy pins. CONCLAVE_TRAEFIK=pinned builds it from the Go module proxy,
which takes several minutes, and keeps it below ~/.cache."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from conda_forge import fetched

VERSION = "3.7.1"
PINNED_VERSION, TOOLCHAIN = "3.8.3", "go1.27.5"
MODULE = "github.com/traefik/traefik"
# A module's archive omits the modules that are nested in it.
NESTED_MODULE = {
    "go.mod": f"module {MODULE}/dynamic/ext\n\ngo 1.24\n",
    "ext.go": "package ext\n\ntype HTTP struct{}\n\ntype Router struct{}\n",
}


def go(directory: pathlib.Path, *words: str) -> bytes:
    variables = os.environ | {"GOTOOLCHAIN": TOOLCHAIN, "CGO_ENABLED": "0"}
    return subprocess.run(["go", *words], cwd=directory, env=variables, stdout=subprocess.PIPE, check=True).stdout


def source_prepare(work: pathlib.Path) -> pathlib.Path:
    module = json.loads(go(work, "mod", "download", "-json", f"{MODULE}/v3@v{PINNED_VERSION}"))
    source = work / "source"
    subprocess.run(["cp", "-r", "--no-preserve=mode", module["Dir"], source], check=True)
    nested = source / "pkg/config/dynamic/ext"
    nested.mkdir(exist_ok=True)
    for name, text in NESTED_MODULE.items():
        (nested / name).write_text(text)
    return source


def pinned_program() -> pathlib.Path:
    path = pathlib.Path.home() / ".cache" / "conclave" / f"traefik-{PINNED_VERSION}" / "traefik"
    if not path.exists():
        assert shutil.which("go"), "go is not on PATH: install it, or set CONCLAVE_TRAEFIK to a program"
        path.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=path.parent) as work:
            source = source_prepare(pathlib.Path(work))
            flags = f"-ldflags=-s -X {MODULE}/v3/pkg/version.Version={PINNED_VERSION}"
            go(source, "build", flags, "-o", "traefik", "./cmd/traefik")
            (source / "traefik").rename(path)
    return path


def program() -> pathlib.Path:
    return pinned_program() if os.environ.get("CONCLAVE_TRAEFIK") == "pinned" else fetched("traefik", VERSION)
