# SPDX-License-Identifier: Apache-2.0
"""Runs the same seeds on two programs, and compares what their users see. See docs/internals/CAMPAIGNS.md."""
