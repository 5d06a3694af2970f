# SPDX-License-Identifier: Apache-2.0
# Merge this file last with host.yaml to move the address with a hook, and without VRRP.
services:
  keepalived:
    environment:
      FLOATING_MODE: hook
      FLOATING_HOOK: secrets/hook
      FLOATING_TRIALS: /run/conclave-floating-ip # Records the versions that have started on this host.
    secrets: [{source: hook, mode: 0500}] # It is a secret because a custom hook may contain a credential.

secrets:
  hook:
    file: ${FLOATING_HOOK_FILE:?set it to the path of the hook}
