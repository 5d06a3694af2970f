/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/backups/image_saves.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/log.h"
#include "scheduler/agents/images.h"
#include "scheduler/planner/prepulls.h"
#include "scheduler/state/backups/saved_images.h"
#include "scheduler/state/services/stacks.h"

#define NAME_PREFIX    "pulled/"
#define SLICE_SERVICES 50
#define SCAN_GAP_MS    250
#define REPORT_WAIT_MS 5000

struct failure {
    uint64_t run; /* as in the attempt */
    uint64_t retry_ms;
    uint32_t count;
    char error[PREPULL_MESSAGE_BYTES];
};

void image_saves_init(struct image_saves *saves, struct backup_context *context) {
    *saves = (struct image_saves){.context = context};
    slab_init(&saves->failures, sizeof(struct failure));
}

void image_saves_clear(struct image_saves *saves) {
    slab_done(&saves->failures);
    saves->context->policy.saves = (struct backup_saves){0};
    image_saves_init(saves, saves->context);
}

/* ---- one attempt ---- */

static void attempt_end(struct image_saves *saves, struct image_save *save, const char *error, uint64_t now_ms) {
    struct failure *failure = slab_get(&saves->failures, save->version);
    if (!failure) failure = slab_put(&saves->failures, save->version);
    failure->run = save->run;
    failure->retry_ms = now_ms + backup_retry_delay_ms(failure->count++);
    (void)snprintf(failure->error, sizeof failure->error, "%s", error);
    *save = (struct image_save){0};
}

/* Only `conclave image ls` uses the name, so it need not be unique. */
static char *name_make(const char *source, char ret[PUSHED_NAME_MAX + 1]) {
    char name[PUSHED_NAME_MAX + 1];
    if (!pushed_name_of(source, name) || strlen(NAME_PREFIX) + strlen(name) > PUSHED_NAME_MAX)
        (void)snprintf(name, sizeof name, "image:latest");
    memcpy(stpcpy(ret, NAME_PREFIX), name, strlen(name) + 1);
    return ret;
}

/* Returns the error that ends the attempt, or NULL. */
static const char *download_poll(struct image_saves *saves, struct image_save *save, const struct version *version,
                                 uint64_t now_ms, struct prepull *ret) {
    const struct state *state = saves->context->lead->state;
    const struct user_pull wanted = {.id = save->id,
                                     .role = version_role(state, version),
                                     .spec = version->parsed,
                                     .digest = spec_saved_digest(state, version->parsed, version_pin(version)),
                                     .service = state_service(state, version->service),
                                     .saves = true};
    agents_user_pull(saves->context->parts->agents, &wanted, ret);
    if (ret->state == PREPULL_PULLING) return NULL;
    if (ret->state != PREPULL_READY) return ret->message;
    save->agent = ret->agent;
    save->report_until_ms = now_ms + REPORT_WAIT_MS;
    memcpy(save->digest, ret->digest, sizeof save->digest);
    return NULL;
}

/* A proposal ends the attempt as a failure, which the next scan forgets if apply has accepted the image. */
static void attempt_poll(struct image_saves *saves, struct image_save *save, const struct version *version,
                         uint64_t now_ms) {
    struct backup_context *context = saves->context;
    char *role = (char *)version_role(context->lead->state, version), *source = version->parsed->image;
    char name[PUSHED_NAME_MAX + 1];
    struct prepull pull;
    uint64_t bytes;
    const char *error = save->agent ? NULL : download_poll(saves, save, version, now_ms, &pull);
    if (save->agent && agents_image_held(context->parts->agents, save->agent, role, save->digest, &bytes)) {
        backups_propose(context, COMMAND(image_put, .role = role, .name = name_make(source, name),
                                         .digest = save->digest, .bytes = bytes, .source = source));
        attempt_end(saves, save, "the image was rejected: check the number of images with conclave image ls", now_ms);
        return;
    }
    if (save->agent && now_ms >= save->report_until_ms) error = "the agent has not stored the image: upgrade the agent";
    if (!error) return;
    log_event(LOG_WARN, "image_save_failed", "image=%s role=%s why=\"%s\"", source, role, error);
    attempt_end(saves, save, error, now_ms);
}

/* Returns the version's running attempt, or a new one if it `may_begin` and has its turn; otherwise NULL. */
static struct image_save *attempt_get(struct image_saves *saves, const struct version *version, bool may_begin) {
    const struct state *state = saves->context->lead->state;
    const char *role = version_role(state, version);
    const uint64_t role_hash = hash64_of(role, strlen(role));
    struct image_save *unused = NULL;
    for (struct image_save *save = saves->running; save < saves->running + IMAGE_SAVES_MAX; save++) {
        if (save->version == version->number) return save;
        if (!save->version) unused = save;
        if (save->version && save->role_hash == role_hash) may_begin = false;
    }
    if (!may_begin || !unused) return NULL;
    *unused = (struct image_save){.version = version->number,
                                  .id = backups_random_id(),
                                  .role_hash = role_hash,
                                  .run = state_backup_target(state)->run};
    return unused;
}

/* ---- scans ---- */

static bool needs_save(const struct backup_context *context, const struct version *version) {
    const struct state *state = context->lead->state;
    if (version->parsed->one_off || !spec_saved_digest(state, version->parsed, version_pin(version))) return false;
    const struct image *image = version_saved_image(state, version);
    if (!image || image_backup(state, image)) return !image;
    agents_image_tend(context->parts->agents, image); /* It may just have been saved again. */
    return agents_image_is_lost(context->parts->agents, image);
}

/* Each backup run tries again at once, and waits for the result. */
static void version_scan(struct image_saves *saves, const struct version *version, uint64_t now_ms) {
    struct backup_saves *counted = &saves->counted;
    const struct failure *failure = slab_get(&saves->failures, version->number);
    if (!needs_save(saves->context, version)) {
        if (failure) slab_drop(&saves->failures, version->number);
        return;
    }
    const bool has_failed = failure && failure->run >= counted->run;
    counted->pending += !has_failed;
    if (has_failed && !counted->failed++)
        (void)snprintf(counted->first_error, sizeof counted->first_error, "image %.100s: %.340s",
                       version->parsed->image, failure->error);
    struct image_save *save = attempt_get(saves, version, !has_failed || now_ms >= failure->retry_ms);
    if (!save) return;
    save->is_wanted = true;
    attempt_poll(saves, save, version, now_ms);
}

/* An agent cancels a download that is no longer requested. */
static void scan_finish(struct image_saves *saves, uint64_t now_ms) {
    saves->context->policy.saves = saves->counted;
    saves->scan_ms = now_ms + SCAN_GAP_MS;
    for (struct image_save *save = saves->running; save < saves->running + IMAGE_SAVES_MAX; save++) {
        if (!save->is_wanted) *save = (struct image_save){0};
        save->is_wanted = false;
    }
    for (uint64_t number = 0; slab_next(&saves->failures, number, &number); number++)
        if (!state_version(saves->context->lead->state, number)) slab_drop(&saves->failures, number);
}

void image_saves_tick(struct image_saves *saves, uint64_t now_ms) {
    const struct state *state = saves->context->lead->state;
    const struct backup_target *target = state_backup_target(state);
    if (!target || !target->pulled_images || backups_suspension(state)) {
        if (saves->scan_ms || saves->cursor) image_saves_clear(saves);
        return;
    }
    if (now_ms < saves->scan_ms) return;
    if (!saves->cursor) saves->counted = (struct backup_saves){.run = target->run};
    for (unsigned n = 0; n < SLICE_SERVICES && !saves->context->proposals; n++) {
        const struct service *service = state_service_next(state, saves->cursor);
        saves->cursor = service ? service->number : 0;
        if (!service) {
            scan_finish(saves, now_ms);
            return;
        }
        if (!service->removed) version_scan(saves, state_version(state, service->version), now_ms);
    }
}
