/* SPDX-License-Identifier: Apache-2.0
 * Searches the leader's current orders. */
#include <openssl/crypto.h>

#include "agent/volumes/points_private.h"

const struct order *order_find(const struct volumes *v, const struct volume *volume, int what) {
    for (size_t i = 0; i < v->order_n; i++)
        if (v->orders[i].volume == volume && (int)v->orders[i].is->what == what) return &v->orders[i];
    return NULL;
}

const struct order *order_of_token(const struct volumes *v, const uint8_t token[16]) {
    const struct order *found = NULL;
    for (const struct order *o = v->orders; v->order_n && o < v->orders + v->order_n; o++)
        if (o->is->what == ORDER(SERVE) && CRYPTO_memcmp(o->is->token.data, token, 16) == 0) found = o;
    return found;
}

static const Conclave__PointLink__Source *source_find(Conclave__PointLink__Source *const *sources, size_t count,
                                                      uint64_t id) {
    for (size_t i = 0; i < count; i++)
        if (sources[i]->point == id) return sources[i];
    return NULL;
}

bool order_grants_point(const struct volumes *v, const uint8_t token[16], uint64_t id) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    if (!orders) return false;
    const Conclave__PointLink__Source *source = source_find(orders->sources, orders->n_sources, id);
    if (!source) source = source_find(orders->mirror_sources, orders->n_mirror_sources, id);
    return source && CRYPTO_memcmp(source->token.data, token, 16) == 0;
}

bool order_mirrors_point(const struct volumes *v, uint64_t id) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    return orders && source_find(orders->mirror_sources, orders->n_mirror_sources, id) &&
           !source_find(orders->sources, orders->n_sources, id);
}

struct volume_precondition order_precondition(const struct order *o) {
    return (struct volume_precondition){o->is->has_expect ? (int)o->is->expect : EXPECT(MARK), o->is->mark.data,
                                        o->is->generation};
}

bool volume_in_transfer(const struct volumes *v, const struct volume *volume, bool writes) {
    return order_find(v, volume, ORDER(SERVE)) || volume_arrives(volume) || volume->load ||
           volume->restore_unfinished || (writes && volume->write_blockers);
}
