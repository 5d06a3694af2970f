# SPDX-License-Identifier: Apache-2.0
"""A random test of the whole product. See "The whole product" in docs/internals/CAMPAIGNS.md."""
