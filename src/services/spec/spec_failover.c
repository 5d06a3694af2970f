/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_failover.h"

#include "base/check.h"
#include "services/spec/spec_replicas.h"

static const char *size_of(const Conclave__Services__Failover *failover) {
    return failover->volume_size ? failover->volume_size : FAILOVER_VOLUME_SIZE;
}

int spec_failover_check(const Conclave__Services__Spec *spec, struct err *err) {
    uint64_t bytes;
    if (!spec->failover) return 0;
    if (!spec->stack) return err_set(err, ERR_INVALID, "x-failover: this key is only supported in stacks");
    if (replica_size_read_stored(size_of(spec->failover), &bytes)) return 0;
    return err_set(err, ERR_INVALID,
                   "x-failover.volume-size: invalid size '%.40s'; must be " REPLICA_SIZE_RANGE ", such as 20G",
                   size_of(spec->failover));
}

uint64_t spec_failover_volume_bytes(const Conclave__Services__Spec *spec) {
    uint64_t bytes = 0;
    if (spec->failover) CHECK(replica_size_read_stored(size_of(spec->failover), &bytes));
    return bytes;
}
