# SPDX-License-Identifier: Apache-2.0
"""Container runtimes that are newer than Debian 12's."""

import pathlib

from conda_forge import fetched


def runtimes() -> dict[str, pathlib.Path]:
    return {"crun": fetched("crun", "1.27"), "runc": fetched("runc", "1.4.1")}
