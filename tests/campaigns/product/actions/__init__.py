# SPDX-License-Identifier: Apache-2.0
"""What users do. See "An action of the product campaign" in docs/internals/RECIPES.md."""

from product.actions import (
    backups,
    deployments,
    machines,
    records,
    restore_points,
    services,
    sites,
    tenants,
    volumes,
    workloads,
)

__all__ = [
    "backups",
    "deployments",
    "machines",
    "records",
    "restore_points",
    "services",
    "sites",
    "tenants",
    "volumes",
    "workloads",
]
