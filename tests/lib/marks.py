# SPDX-License-Identifier: Apache-2.0
"""Shared pytest marks."""

import os

import pytest

# A script that uses this mark also gets the ctest label `root` (cmake/RootLabel.cmake).
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
