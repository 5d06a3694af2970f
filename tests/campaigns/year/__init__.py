# SPDX-License-Identifier: Apache-2.0
"""One cluster's life under a simulated calendar. See docs/internals/YEAR.md."""
