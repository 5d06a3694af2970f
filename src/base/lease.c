/* SPDX-License-Identifier: Apache-2.0 */
#include "base/lease.h"

uint64_t lease_until_ms(uint64_t asked_ms, uint64_t now_ms, uint64_t lease_ms) {
    return asked_ms <= now_ms ? asked_ms + lease_ms : 0;
}

uint64_t lease_wait_ms(uint64_t lease_ms) {
    return (lease_ms * 10 + 8) / 9 + LEASE_KILL_MS;
}
