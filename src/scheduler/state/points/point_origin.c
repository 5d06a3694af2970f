/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/point_origin.h"

#include <stdio.h>
#include <string.h>

#include "base/number.h"
#include "scheduler/state/services/stacks.h"
#include "services/spec/spec_one_off.h"

static bool is_temporary(const struct claim *claim) {
    return strstr(claim->service, ONE_OFF_INFIX) != NULL;
}

/* Claims are not ordered, and every master must get the same result. */
static const struct claim *claim_next(const struct volume *volume, const struct claim *previous) {
    const struct claim *next = NULL;
    for (const struct claim *c = NULL; (c = volume_claim_after(volume, c));)
        if (!is_temporary(c) && (!previous || c->number > previous->number) && (!next || c->number < next->number))
            next = c;
    return next;
}

/* A claim that a slot holds counts before a dormant one, and then the oldest. */
static bool claim_precedes(const struct claim *a, const struct claim *b) {
    if ((a->slot != 0) != (b->slot != 0)) return a->slot != 0;
    return a->number < b->number;
}

const char *volume_stack_name(const struct volume *volume) {
    const struct claim *best = NULL;
    for (const struct claim *c = NULL; (c = volume_claim_after(volume, c));)
        if (*c->source && !is_temporary(c) && (!best || claim_precedes(c, best))) best = c;
    return best ? best->source : volume->last_stack;
}

void volume_origin(const struct state *state, const struct volume *volume, struct point_origin *ret) {
    ret->stack = volume_stack_name(volume);
    ret->revision = volume->last_revision;
    (void)snprintf(ret->writers, sizeof ret->writers, "%s", volume->last_writers);
    if (volume->phase == VOLUME_REMOVING) return;
    const struct stack_record *stack = state_stack(state, volume->role, ret->stack);
    const struct claim *claim = NULL;
    if (stack) ret->revision = stack_latest(stack)->ordinal;
    for (unsigned n = 0; n < ORIGIN_WRITERS_MAX && (claim = claim_next(volume, claim)); n++)
        point_writer_append(ret->writers, claim->service, claim->index);
}

void point_writer_append(char writers[ORIGIN_WRITERS_BYTES], const char *service, uint64_t index) {
    size_t len = strlen(writers), room = ORIGIN_WRITERS_BYTES - len;
    if (service_name_check(service, NULL)) return;
    if ((size_t)snprintf(writers + len, room, "%s:%" PRIu64 ",", service, index) >= room) writers[len] = '\0';
}

bool point_writer_next(const char **at, struct point_writer *ret) {
    const char *colon = strchr(*at, ':'), *comma = colon ? strchr(colon, ',') : NULL;
    if (!comma || colon - *at > SERVICE_NAME_MAX) return false;
    memcpy(ret->service, *at, (size_t)(colon - *at));
    ret->service[colon - *at] = '\0';
    *at = comma + 1;
    return number_parse(colon + 1, (size_t)(comma - colon - 1), UINT64_MAX, &ret->index);
}

enum writers_relation point_writers_compare(const char *a, const char *b) {
    enum writers_relation relation = WRITERS_UNRELATED;
    struct point_writer first, second;
    while (point_writer_next(&a, &first))
        for (const char *at = b; point_writer_next(&at, &second);) {
            if (strcmp(first.service, second.service) != 0) continue;
            if (first.index == second.index) return WRITERS_OVERLAP;
            relation = WRITERS_SIBLINGS;
        }
    return relation;
}
