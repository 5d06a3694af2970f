# SPDX-License-Identifier: Apache-2.0
"""The routes of a master. Lint keeps openapi.json in step with the table of operations."""

import json
import pathlib
import re

TOP = pathlib.Path(__file__).resolve().parents[2]
PREFIX = "/conclave/v1"
PATHS = json.loads((TOP / "docs/reference/openapi.json").read_text())["paths"]
OPERATIONS = [(method.upper(), path, operation)
              for path, methods in PATHS.items() for method, operation in methods.items()]


def matches(pattern, path):
    return re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", pattern), path) is not None


def route_prefixes():
    """Returns the paths below /conclave/v1, with a collection such as /services in place of all its operations."""
    source = (TOP / "src/scheduler/api/routes.c").read_text()
    collections = [PREFIX + name for name in re.findall(r'\{API_PREFIX "([^"]+)"', source)]
    below = tuple(f"{name}/" for name in collections)
    single = {path.partition("/{")[0] for path in PATHS if not path.startswith(below)}
    return {*collections, *single, f"{PREFIX}/volumes/archive"}
