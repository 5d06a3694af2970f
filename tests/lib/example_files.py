# SPDX-License-Identifier: Apache-2.0
"""The Compose files of the examples, for tests that need local volumes or have no DRBD."""

import re

from cluster import TOP


def without_failover(text: str) -> str:
    stripped, count = re.subn(r"(?m)^x-failover:.*\n", "", text)
    assert count == 1
    return stripped


def shop_without_failover() -> str:
    return without_failover((TOP / "examples/shop/compose.yaml").read_text())
