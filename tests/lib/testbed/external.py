# SPDX-License-Identifier: Apache-2.0
"""A backend for a cluster that the test starts and stops itself, for example with `conclave dev up`."""

from testbed.backend import Backend, Layout


class External(Backend):
    machines = ()

    def __init__(self, layout: Layout, variables: dict[str, str]):
        """The CLI finds the cluster through `variables`."""
        super().__init__(layout)
        self._variables = variables

    def start(self) -> None:
        """The test owns the processes."""

    def stop(self) -> None:
        """The test owns the processes."""

    def environment(self) -> dict[str, str]:
        return self._variables

    def logs(self) -> str:
        return ""
