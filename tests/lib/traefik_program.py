# SPDX-License-Identifier: Apache-2.0
"""Traefik is fetched from conda-forge with micromamba, unless CONCLAVE_TRAEFIK names the program."""

import pathlib

from conda_forge import fetched

VERSION = "3.7.1"


def program() -> pathlib.Path:
    return fetched("traefik", VERSION)
