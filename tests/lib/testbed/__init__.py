# SPDX-License-Identifier: Apache-2.0
"""The shared cluster fixture. See "The testbed" in docs/internals/TESTING.md."""

from run_cli import ANY

from testbed.backend import PATIENCE
from testbed.core import Response, Testbed, until
from testbed.isolation import isolate
from testbed.loopback import Loopback
from testbed.namespaces import Namespaces

__all__ = ["ANY", "PATIENCE", "Loopback", "Namespaces", "Response", "Testbed", "isolate", "until"]
