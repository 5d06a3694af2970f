/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/backups.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/images.h"
#include "scheduler/backups/cluster_work.h"
#include "scheduler/backups/earlier_work.h"
#include "scheduler/backups/follower_probe.h"
#include "scheduler/backups/image_restores.h"
#include "scheduler/backups/image_saves.h"
#include "scheduler/backups/recovery_work.h"
#include "scheduler/backups/role_work.h"
#include "scheduler/backups/takeover_watch.h"
#include "scheduler/backups/target_check.h"
#include "wire/protobuf.h"

#define POLICY_GAP_MS 250 /* between two passes */

struct backups {
    struct backup_context context;
    struct agent_orders orders;
    struct cluster_work cluster;
    struct earlier_work earlier;
    struct image_restores images;
    struct image_saves saves;
    struct recovery_work recovery;
    struct target_check check;
    struct follower_probe probe;
    struct takeover_watch watch;
};

/* ---- what the policy asks ---- */

static uint64_t lease_id(void *ctx) {
    (void)ctx;
    return backups_random_id();
}

static bool is_connected(void *ctx, const struct agent *agent) {
    const struct backup_context *context = ctx;
    return agents_can_back_up(context->parts->agents, agent->number);
}

static uint64_t silence_ms(void *ctx, const struct agent *agent) {
    const struct backup_context *context = ctx;
    return agents_silence_ms(context->parts->agents, agent->number);
}

static const struct agent *image_holder(void *ctx, const struct image *image, uint32_t attempt) {
    const struct backup_context *context = ctx;
    const struct image_copies copies = agents_image_copies(context->parts->agents, image);
    for (unsigned i = 0; i < copies.count; i++) {
        const struct agent *agent = copies.agents[(attempt + i) % copies.count];
        if (is_connected(ctx, agent)) return agent;
    }
    return NULL;
}

/* An image that only agents of an earlier release store is just as unavailable for a backup. */
static bool image_is_lost(void *ctx, const struct image *image) {
    const struct backup_context *context = ctx;
    const struct image_copies copies = agents_image_copies(context->parts->agents, image);
    for (unsigned i = 0; i < copies.count; i++)
        if (!copies.agents[i]->capabilities || agent_keeps_points(copies.agents[i])) return false;
    return copies.count > 0 || agents_image_is_lost(context->parts->agents, image);
}

/* ---- events ---- */

static void on_report(void *ctx, uint32_t agent, const Conclave__BackupLink__Report *report) {
    struct backups *b = ctx;
    agent_orders_reported(&b->orders, agent, report, clock_mono_ms());
    for (size_t i = 0; i < report->n_orders; i++) {
        role_work_status(&b->context, agent, report->orders[i], report->asked_ms);
        image_restores_status(&b->images, agent, report->orders[i]);
        earlier_work_status(&b->earlier, agent, report->orders[i]);
        target_check_status(&b->check, agent, 0, report->orders[i]);
    }
}

bool backups_note_take(struct backups *b, uint64_t master, const uint8_t *data, size_t len) {
    struct arena arena;
    if (len == 0 || (data[0] != PROBE_ORDER_MARK && data[0] != PROBE_STATUS_MARK)) return false;
    arena_init(&arena, BACKUPS_ARENA_MAX);
    if (data[0] == PROBE_STATUS_MARK) {
        const Conclave__BackupLink__Status *status =
            protobuf_load(&conclave__backup_link__status__descriptor, data + 1, len - 1, &arena);
        if (status) target_check_status(&b->check, 0, master, status);
    } else if (master == b->context.lead->leader_id) {
        const Conclave__BackupLink__Order *order =
            protobuf_load(&conclave__backup_link__order__descriptor, data + 1, len - 1, &arena);
        if (order) follower_probe_serve(&b->probe, order);
    }
    arena_done(&arena);
    return true;
}

static void leases_expire(struct backup_context *context) {
    for (const struct backup_repository *r = NULL; (r = backup_repository_after(context->lead->state, r));)
        if (r->lease && backup_lease_has_expired(&context->leases, r, clock_mono_ms()))
            backups_fail(context, r, BACKUP_WORK_FAILURE(EXPIRED),
                         "the machine stopped responding during the backup: see conclave status");
}

static void orders_sync(struct backups *b, uint64_t now_ms) {
    struct assignments wanted;
    wanted.count = 0;
    role_work_assign(&b->context, &wanted);
    image_restores_assign(&b->images, now_ms, &wanted);
    target_check_assign(&b->check, now_ms, &wanted);
    earlier_work_assign(&b->earlier, now_ms, &wanted);
    agent_orders_sync(&b->orders, b->context.parts->agents, &wanted, now_ms);
}

void backups_tick(struct backups *b, uint64_t now_ms) {
    struct backup_context *context = &b->context;
    if (!context->proposals) leases_expire(context);
    cluster_work_tick(&b->cluster, now_ms);
    orders_sync(b, now_ms);
    takeover_watch_tick(&b->watch, now_ms);
    if (!context->proposals) recovery_work_tick(&b->recovery, context, &b->images, now_ms);
    if (!context->proposals) image_saves_tick(&b->saves, now_ms);
    if (context->proposals || now_ms < context->policy_ms) return;
    context->policy.restores_images = b->images.running > 0;
    if (!backup_policy_run(&context->policy, context->lead->state, leader_cluster_ms(context->lead), clock_wall_ms()))
        context->policy_ms = now_ms + POLICY_GAP_MS;
}

int backups_check(struct backups *b, uint64_t id, const char *url, const Conclave__Log__BackupSecrets *secrets,
                  const struct backup_check **ret, struct err *err) {
    return target_check_poll(&b->check, id, url, secrets, ret, err);
}

int backups_check_new_key(struct backups *b, uint64_t id, const Conclave__Log__BackupSecrets *secrets,
                          const struct backup_check **ret, struct err *err) {
    return target_check_poll(&b->check, id, NULL, secrets, ret, err);
}

const char *backups_image_error(const struct backups *b, const struct image *image) {
    return image_restores_error(&b->images, image);
}

/* ---- life cycle ---- */

struct backups *backups_new(struct master_parts *parts) {
    struct backups *b = calloc(1, sizeof *b);
    CHECK(b);
    b->context.parts = parts;
    b->context.lead = parts->lead;
    b->context.policy = (struct backup_policy){.propose = backups_propose,
                                               .lease_id = lease_id,
                                               .is_connected = is_connected,
                                               .silence_ms = silence_ms,
                                               .image_holder = image_holder,
                                               .image_is_lost = image_is_lost,
                                               .ctx = &b->context};
    backup_leases_init(&b->context.leases);
    agent_orders_init(&b->orders);
    cluster_work_init(&b->cluster, &b->context);
    image_restores_init(&b->images, &b->context);
    image_saves_init(&b->saves, &b->context);
    target_check_init(&b->check, &b->context);
    b->watch.context = &b->context;
    b->earlier.context = &b->context;
    b->probe.context = &b->context;
    agents_on_backup_report(parts->agents, on_report, b);
    return b;
}

void backups_term_ended(struct backups *b) {
    b->context.policy.pass = (struct backup_pass){0};
    backup_leases_clear(&b->context.leases);
    agent_orders_clear(&b->orders);
    cluster_work_clear(&b->cluster);
    earlier_work_clear(&b->earlier);
    image_restores_clear(&b->images);
    image_saves_clear(&b->saves);
    b->recovery = (struct recovery_work){0};
    target_check_clear(&b->check);
    takeover_watch_clear(&b->watch);
}

void backups_free(struct backups *b) {
    if (!b) return;
    backups_term_ended(b);
    follower_probe_stop(&b->probe);
    free(b);
}
