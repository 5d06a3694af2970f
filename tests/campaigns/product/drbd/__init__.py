# SPDX-License-Identifier: Apache-2.0
"""The product campaign's profile for replicated volumes, on guests with real DRBD.

The guests' kernels cannot run stack networks, so this profile has its own applications, which use the host network."""
