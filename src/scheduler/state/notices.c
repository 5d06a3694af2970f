/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/notices.h"

#include <string.h>

#include "scheduler/state/state_private.h"

bool is_cluster_url(const char *name) {
    return !strcmp(name, WEBHOOK_URL) || !strcmp(name, HEARTBEAT_URL);
}

bool notice_fields_valid(const char *kind, const char *name, const char *text) {
    return *kind && strlen(kind) <= NOTICE_KIND_MAX && strlen(name) <= NOTICE_NAME_MAX &&
           strlen(text) <= NOTICE_TEXT_MAX;
}

const struct notice *state_notice_after(const struct state *state, const struct notice *notice) {
    uint64_t number;
    return slab_next(&state->notices, notice ? notice->number + 1 : 0, &number);
}

const struct notice *state_notice_open(const struct state *state, const char *kind, const char *name) {
    const struct notice *n = NULL;
    while ((n = state_notice_after(state, n)) && (n->end || strcmp(n->name, name) != 0 || strcmp(n->kind, kind) != 0))
        continue;
    return n;
}

const struct notice *state_notice_due(const struct state *state) {
    const struct notice *due = NULL;
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));)
        if (notice_message(n) && (!due || notice_message(n) < notice_message(due))) due = n;
    return due;
}

const char *notices_fault(const struct state *state) {
    uint64_t count = slab_count(&state->notices);
    if (count > NOTICES_MAX) return "too many notices";
    if (count && !state_secret(state, SECRET_OF_CLUSTER, WEBHOOK_URL, 0)) return "a notice without a webhook";
    for (const struct notice *n = NULL; (n = state_notice_after(state, n));) {
        if (!notice_fields_valid(n->kind, n->name, n->text)) return "the texts of a notice";
        if (n->end && (n->end < n->number || n->end > state->message_last)) return "the end of a notice";
        if (!n->end && state_notice_open(state, n->kind, n->name) != n) return "two notices of one trouble";
    }
    return NULL;
}
