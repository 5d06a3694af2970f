# SPDX-License-Identifier: Apache-2.0
"""The seeds with tight disks, in both profiles. See "Tight disks" in docs/internals/CAMPAIGNS.md."""
