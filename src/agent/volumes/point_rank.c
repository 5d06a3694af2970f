/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/point_rank.h"

enum point_rank point_rank(const struct point_facts *point) {
    if (point->is_spare) return RANK_SPARE;
    if (point->is_duplicate) return RANK_DUPLICATE;
    if (point->awaits_upload) return point->is_young ? RANK_RECENT : RANK_ONLY_COPY;
    if (point->is_scheduled) return point->has_successor ? RANK_SUPERSEDED : RANK_ONLY_COPY;
    if (point->is_manual || (point->is_deployment && point->has_successor)) return RANK_ONLY_COPY;
    return point->is_young ? RANK_RECENT : RANK_ONLY_COPY;
}

unsigned point_eviction_order(const struct point_facts *point) {
    const enum point_rank rank = point_rank(point);
    if (rank < RANK_ONLY_COPY) return 2 * rank + !point->is_of_role;
    const unsigned within_role = point->is_mirrored && !point->awaits_upload ? 0 : 1 + (rank == RANK_RECENT);
    return 2 * RANK_ONLY_COPY + 3 * !point->is_of_role + within_role;
}

bool point_yields_to(const struct point_facts *point, enum disk_purpose purpose) {
    const enum point_rank rank = point_rank(point);
    const bool is_own = point->is_of_role && !point->is_manual && !point->awaits_upload;
    if (rank == RANK_SPARE) return true;
    if (rank == RANK_DUPLICATE) return purpose != DISK_FOR_OTHER; /* Mirrors would displace each other forever. */
    switch (purpose) {
    case DISK_FOR_OTHER:
        return false;
    case DISK_FOR_SNAPSHOT:
        if (point->is_scheduled && point->is_being_replaced) return point->is_of_role;
        return rank == RANK_SUPERSEDED && point->is_of_role && point->is_being_captured;
    case DISK_FOR_RESTORE:
        return is_own && (rank == RANK_SUPERSEDED || !point->is_young);
    case DISK_FOR_NEW_DATA:
        return is_own;
    case DISK_FOR_TASK:
        return is_own || rank != RANK_RECENT;
    }
    return false;
}
