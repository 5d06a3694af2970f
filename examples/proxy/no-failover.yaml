# SPDX-License-Identifier: Apache-2.0
# Merge this file with compose.yaml if fewer than two machines have DRBD. The proxy then stays on one machine.
x-failover: !override false
