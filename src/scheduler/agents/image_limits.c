/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/image_limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/hash.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/principals.h"
#include "scheduler/state/quota.h"
#include "wire/protobuf.h"
#include "wire/rights.h"

#define ALARM_PERCENT 90
#define ROLES_MAX     1000 /* with a row of usage */
#define BYTES_MAX     (UINT64_C(1) << 56)

struct image_limits {
    struct arena arena; /* holds what `message` points to */
    Conclave__Images__Limits message;
    Conclave__Images__Limits__Role *configured[QUOTA_ROLES_MAX], *oversized[PUSHED_USAGE_MAX];
    char only_role[STATE_ID_MAX + 1];
    uint64_t hash;             /* of the message */
    struct image_usage *usage; /* sorted by role */
    size_t usage_count;
};

/* ---- reports ---- */

void image_usage_take(struct agents *a, struct agent_link *l, const Conclave__Images__Held *report) {
    size_t count = report->n_usage < PUSHED_USAGE_MAX ? report->n_usage : PUSHED_USAGE_MAX;
    free(l->images.usage);
    l->images.usage = count ? calloc(count, sizeof *l->images.usage) : NULL;
    l->images.usage_count = 0;
    for (size_t i = 0; l->images.usage && i < count; i++) {
        const Conclave__Images__Usage *from = report->usage[i];
        if (!role_valid(from->role) || from->bytes > BYTES_MAX || from->limit_bytes > BYTES_MAX) continue;
        struct image_usage *to = &l->images.usage[l->images.usage_count++];
        *to = (struct image_usage){.agent = l->agent,
                                   .bytes = from->bytes,
                                   .limit_bytes = from->limit_bytes,
                                   .push_rejected = from->push_rejected,
                                   .fetch_rejected = from->fetch_rejected,
                                   .oversized = from->oversized};
        (void)snprintf(to->role, sizeof to->role, "%s", from->role);
        a->images.usage_changed = true;
    }
}

bool image_usage_is_full(const struct agent_link *l, const char *role) {
    for (size_t i = 0; i < l->images.usage_count; i++)
        if (l->images.usage[i].fetch_rejected && role_within(role, l->images.usage[i].role)) return true;
    return l->images.full;
}

/* ---- limits ---- */

static void role_note(struct image_limits *limits, const char *role) {
    if (!limits->message.only_role) limits->message.only_role = (char *)role_top_level(role, limits->only_role);
    if (!role_within(role, limits->only_role)) limits->message.has_shared = limits->message.shared = true;
}

static void list_append(struct arena *arena, Conclave__Images__Limits__Role **list, size_t *count, const char *role,
                        uint64_t bytes) {
    Conclave__Images__Limits__Role *row = arena_alloc(arena, sizeof *row);
    CHECK(row);
    conclave__images__limits__role__init(row);
    row->role = arena_strndup(arena, role, strlen(role));
    row->bytes = bytes;
    list[(*count)++] = row;
}

/* A role shares the store if it has images, a user who may push some, or an image limit. Weights and other settings do
 * not indicate that it will ever push. */
static void roles_read(const struct state *state, struct image_limits *limits) {
    Conclave__Images__Limits *m = &limits->message;
    char granted[RIGHTS_BYTES];
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));) {
        if (r->max_image_mb && strcmp(r->name, "*") != 0) role_note(limits, r->name);
        if (r->max_image_mb && m->n_configured < QUOTA_ROLES_MAX)
            list_append(&limits->arena, m->configured, &m->n_configured, r->name, (uint64_t)r->max_image_mb << 20);
    }
    for (const struct image *i = NULL; !m->shared && (i = state_image_next(state, i ? i->number : 0));)
        role_note(limits, i->role);
    for (const struct principal *p = NULL; !m->shared && (p = state_principal_after(state, p));)
        for (const char *rights = p->rights; rights_next_run_role(&rights, granted);)
            role_note(limits, granted);
    if (m->shared) m->only_role = NULL;
}

/* ---- usage ---- */

static bool is_rejected(const struct image_usage *usage) {
    return usage->push_rejected || usage->fetch_rejected;
}

static uint64_t percent_of(const struct image_usage *usage) {
    return usage->bytes * 100 / (usage->limit_bytes + 1);
}

static int usage_order(const void *role, const void *row) {
    return strcmp(role, ((const struct image_usage *)row)->role);
}

static void usage_merge(struct image_limits *limits, const struct image_usage *usage) {
    struct image_usage *row = bsearch(usage->role, limits->usage, limits->usage_count, sizeof *row, usage_order);
    if (row) {
        if (is_rejected(usage) == is_rejected(row) ? percent_of(usage) > percent_of(row) : is_rejected(usage))
            *row = *usage;
        return;
    }
    if (limits->usage_count == ROLES_MAX) return;
    size_t at = limits->usage_count++;
    for (; at > 0 && usage_order(usage->role, &limits->usage[at - 1]) < 0; at--)
        limits->usage[at] = limits->usage[at - 1];
    limits->usage[at] = *usage;
}

static void oversized_merge(struct image_limits *limits, const struct image_usage *usage) {
    Conclave__Images__Limits *m = &limits->message;
    for (size_t i = 0; i < m->n_oversized; i++) {
        if (strcmp(m->oversized[i]->role, usage->role) != 0) continue;
        if (usage->bytes > m->oversized[i]->bytes) m->oversized[i]->bytes = usage->bytes;
        return;
    }
    if (m->n_oversized < PUSHED_USAGE_MAX)
        list_append(&limits->arena, m->oversized, &m->n_oversized, usage->role, usage->bytes);
}

static void usage_read(struct agents *a, struct image_limits *limits) {
    if (!limits->usage_count && !a->images.usage_changed) return;
    if (!limits->usage) limits->usage = calloc(ROLES_MAX, sizeof *limits->usage);
    CHECK(limits->usage);
    a->images.usage_changed = false;
    limits->usage_count = 0;
    for (const struct agent *agent = NULL; (agent = state_agent_next(a->lead->state, agent ? agent->number : 0));) {
        const struct agent_link *l = agents_link_of(a, agent->number);
        for (size_t i = 0; l && i < l->images.usage_count; i++) {
            usage_merge(limits, &l->images.usage[i]);
            if (l->images.usage[i].oversized) oversized_merge(limits, &l->images.usage[i]);
        }
    }
}

bool image_limits_update(struct agents *a) {
    struct image_limits *limits = a->images.limits;
    struct buf bytes;
    if (!limits) return false; /* No agent has been told any. */
    arena_done(&limits->arena);
    arena_init(&limits->arena, AGENTS_ARENA_MAX);
    conclave__images__limits__init(&limits->message);
    limits->message.configured = limits->configured;
    limits->message.oversized = limits->oversized;
    roles_read(a->lead->state, limits);
    usage_read(a, limits);
    buf_init(&bytes, AGENTS_ARENA_MAX);
    CHECK(!limits->arena.error && protobuf_print(&limits->message.base, &bytes) == 0);
    uint64_t before = limits->hash;
    limits->hash = bytes.len ? hash64_of(bytes.data, bytes.len) : 0;
    buf_done(&bytes);
    return limits->hash != before;
}

Conclave__Images__Limits *image_limits_message(struct agents *a) {
    if (!a->images.limits) {
        a->images.limits = calloc(1, sizeof *a->images.limits);
        CHECK(a->images.limits);
        arena_init(&a->images.limits->arena, AGENTS_ARENA_MAX);
        (void)image_limits_update(a);
    }
    return &a->images.limits->message;
}

void image_limits_free(struct agents *a) {
    if (!a->images.limits) return;
    arena_done(&a->images.limits->arena);
    free(a->images.limits->usage);
    free(a->images.limits);
    a->images.limits = NULL;
}

const struct image_usage *agents_image_usage(struct agents *a, size_t *ret_count) {
    const struct image_limits *limits = a->lead->current ? a->images.limits : NULL;
    *ret_count = limits ? limits->usage_count : 0;
    return limits ? limits->usage : NULL;
}

bool agents_image_records_full(struct agents *a, const char *role, const char *name, const char *digest) {
    char top[STATE_ID_MAX + 1];
    uint64_t own = 0, all = 0;
    (void)role_top_level(role, top);
    for (const struct image *i = NULL; (i = state_image_next(a->lead->state, i ? i->number : 0)); all++) {
        if (!strcmp(i->role, role) && !strcmp(i->name, name) && !strcmp(i->digest, digest)) return false;
        own += role_within(i->role, top);
    }
    return image_limits_message(a)->shared && own > pushed_default_share(PUSHED_IMAGES_MAX, all - own);
}

/* A role at its limit does not make the cluster unhealthy, so the alarm is a warning. */
void image_limits_alarms(struct agents *a, struct alarms *ret) {
    size_t count;
    const struct image_usage *rows = agents_image_usage(a, &count);
    for (size_t i = 0; i < count; i++) {
        const struct image_usage *usage = &rows[i];
        const struct agent *agent = state_agent(a->lead->state, usage->agent);
        char next[sizeof ret->items->next], quoted[ROLE_QUOTED_BYTES];
        const char *consequence = usage->push_rejected ? "; a push was rejected" : "";
        if (!agent || (!is_rejected(usage) && percent_of(usage) < ALARM_PERCENT)) continue;
        if (usage->fetch_rejected) consequence = "; the agent had no space to replicate or run an image";
        (void)snprintf(next, sizeof next,
                       "remove the role's unused images and those of its old versions with `conclave image prune "
                       "--role %.600s`, or "
                       "raise the role's --max-image-mb or the agent's --image-store-mb%s",
                       role_quoted(usage->role, quoted),
                       usage->fetch_rejected ? "; also check the agent's free disk space" : "");
        alarms_add(ret, ALARM_IMAGE_STORE_FULL, 0, next,
                   "images of role %.50s use %" PRIu64 " of %" PRIu64 " MB on %.50s%s", usage->role, usage->bytes >> 20,
                   usage->limit_bytes >> 20, agent->hostname, consequence);
        alarms_last_about(ret, hash64_of(usage->role, strlen(usage->role)));
    }
}
