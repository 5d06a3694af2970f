/* SPDX-License-Identifier: Apache-2.0
 * The fence says which leader may give orders. Fences of one cluster are ordered by (incarnation, term). An agent obeys
 * the highest that it has seen and nothing below, so a deposed or paused leader starts nothing (invariant
 * newest_leader_only).
 *
 * Masters that are started on empty directories begin another cluster under the same id. Its terms begin anew and would
 * pass those of the first. So the fence also has the time at which the cluster began. Pure. */
#ifndef CONCLAVE_AGENT_TASK_FENCE_H
#define CONCLAVE_AGENT_TASK_FENCE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct fence {
    bool set; /* false: no leader was ever obeyed; the rest is 0 */
    uint8_t cluster_id[16];
    uint32_t incarnation;
    uint64_t began_ms;
    uint64_t term;
};

enum fence_verdict {
    FENCE_SAME,         /* as high as ours: obey */
    FENCE_NEWER,        /* write it to disk, then obey */
    FENCE_OLDER,        /* a deposed leader: refuse */
    FENCE_OTHER_CLUSTER /* another cluster, perhaps under the same id: refuse */
};

/* What to do about an order that carries `offered` while `highest` is on disk. While `highest` is not set everything is
 * newer, unless `pinned` (16 bytes, the configured cluster id, or NULL) says otherwise. */
enum fence_verdict fence_judge(const struct fence *highest, const uint8_t *pinned, const struct fence *offered);

#define FENCE_BYTES 48 /* magic, version, cluster id, incarnation, time of the beginning, term, CRC-32C */
void fence_encode(const struct fence *fence, uint8_t ret[FENCE_BYTES]);
/* ERR_CORRUPT with the reason. */
int fence_decode(const uint8_t *data, size_t len, struct fence *ret, struct err *err);

#endif
