# SPDX-License-Identifier: Apache-2.0
"""Hosts with kernels of their own, under Debian's User-Mode Linux. It needs root.

kit.py fetches the kernel, lan.py is the network, host.py one guest, and site.py a cluster on several guests."""
