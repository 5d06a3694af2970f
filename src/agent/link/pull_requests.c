/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/pull_requests.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/engine/engine.h"
#include "agent/images/transfer.h"
#include "base/clock.h"
#include "base/hash.h"
#include "conclave/secrets.pb-c.h"
#include "wire/container_values.h"
#include "wire/names.h"
#include "wire/protobuf.h"

#define EXPIRY_MS         60000 /* long enough for a leader election */
#define RETRY_FIRST_MS    5000
#define RECHECK_FIRST_MS  500
#define RETRY_DOUBLINGS   6
#define INTERRUPTIONS_MAX 2
#define ARENA_BYTES       (4u << 20)

/* A role that is over its own limit waits. If the agent is full, the pull is skipped: no role can block another. */
#define REQUESTS_MAX     256
#define RUNNING_MAX      32
#define ROLE_RUNNING_MAX 8

#define STATUS(name) CONCLAVE__IMAGES__PULL_STATUS__STATE__##name

struct request {
    struct pull_requests *owner;
    struct queue in_all;
    uint64_t id, role_hash, image_hash;
    Conclave__Images__PullStatus__State state;
    struct pull_process *process; /* while it runs, and while the image is ready */
    unsigned failures;
    bool is_check, saves;
    bool is_importing; /* `import` is in use, and frees the request if it is canceled */
    struct image_transfer import;
    uint64_t requested_ms, retry_ms;
    char digest[IMAGE_DIGEST_TEXT], message[PULL_MESSAGE_BYTES];
    char role[];
};

static uint64_t text_hash(const char *text) {
    return text ? hash64_of(text, strlen(text)) : 0;
}

static void request_free(struct request *request) {
    if (!request->import.cancelled) queue_remove(&request->in_all);
    request->import.cancelled = true;
    if (request->is_importing) return;
    pull_process_free(request->process);
    free(request);
}

static void status_send(struct request *request) {
    Conclave__Images__PullStatus status = CONCLAVE__IMAGES__PULL_STATUS__INIT;
    if (request->state == STATUS(PULLING) && request->process)
        pull_process_progress(request->process, request->message);
    status.id = request->id;
    status.state = request->state;
    status.digest = request->digest;
    status.message = request->message;
    (void)master_link_send(request->owner->masters, LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__PULL_STATUS, &status.base);
}

static void state_set(struct request *request, Conclave__Images__PullStatus__State state, const char *message) {
    request->state = state;
    (void)snprintf(request->message, sizeof request->message, "%s", message);
}

static void result_take(struct request *request, enum pull_result result, const char *text) {
    if (result == PULL_DONE) {
        state_set(request, STATUS(READY), "");
        (void)snprintf(request->digest, sizeof request->digest, "%s", text);
        status_send(request);
        return;
    }
    pull_process_free(request->process);
    request->process = NULL;
    unsigned doublings = request->failures < RETRY_DOUBLINGS ? request->failures : RETRY_DOUBLINGS;
    request->retry_ms =
        clock_mono_ms() + ((uint64_t)(request->is_check ? RECHECK_FIRST_MS : RETRY_FIRST_MS) << doublings);
    request->failures++;
    if (result == PULL_INVALID || result == PULL_UNFIT)
        state_set(request, result == PULL_INVALID ? STATUS(INVALID) : STATUS(UNFIT), text);
    else if (request->is_check)
        state_set(request, STATUS(SKIPPED), text);
    else if (result == PULL_NO_SPACE && request->saves)
        state_set(request, STATUS(FAILED), text);
    else if (result == PULL_NO_SPACE)
        state_set(request, STATUS(SKIPPED), "the machine does not have enough space for both images");
    else if (result == PULL_FAILED || request->failures > INTERRUPTIONS_MAX)
        state_set(request, STATUS(FAILED), text);
    status_send(request);
}

static void on_imported(void *ctx, const struct err *err) {
    struct request *request = ctx;
    char digest[IMAGE_DIGEST_TEXT];
    request->is_importing = false;
    memcpy(digest, request->digest, sizeof digest);
    if (request->import.cancelled)
        request_free(request);
    else
        result_take(request, err->code ? PULL_FAILED : PULL_DONE, err->code ? err->text : digest);
}

static int import_start(struct request *request, const char *digest, struct err *err) {
    struct images *images = request->owner->images;
    if (!images || !image_digest_valid(digest)) return err_set(err, ERR_INVALID, "the agent cannot store this image");
    memcpy(request->digest, digest, sizeof request->digest);
    request->import = (struct image_transfer){
        .images = images, .role = request->role, .digest = request->digest, .on_done = on_imported, .ctx = request};
    int rc = image_import_start(&request->import, pull_process_directory(request->process), err);
    request->is_importing = rc == 0;
    return rc;
}

static void on_pulled(void *ctx, enum pull_result result, const char *text) {
    struct request *request = ctx;
    struct err err = {0};
    if (result != PULL_DONE || !request->saves)
        result_take(request, result, text);
    else if (import_start(request, text, &err) != 0)
        result_take(request, PULL_FAILED, err.text);
}

static void pull_start(struct request *request, const Conclave__Images__PullRequest *wanted) {
    const struct pull_requests *r = request->owner;
    unsigned running = 0, of_role = 0;
    struct err err = {0};
    for (const struct queue *q = r->all.next; q != &r->all; q = q->next) {
        const struct request *other = QUEUE_ENTRY(q, struct request, in_all);
        if (!other->process || other->state == STATUS(READY) || other->is_check != request->is_check) continue;
        running++;
        of_role += other->role_hash == request->role_hash;
    }
    bool is_retry = request->state != STATUS(PULLING); /* The failure stands until a pull succeeds. */
    if (of_role >= ROLE_RUNNING_MAX) {
        if (!is_retry) state_set(request, STATUS(PULLING), "Waiting for other pulls to finish");
        return;
    }
    int rc = running >= RUNNING_MAX ? err_set(&err, ERR_BUSY, "the agent has too many pulls in progress")
                                    : pull_process_start(&r->host, wanted, on_pulled, request, &request->process, &err);
    if (rc == ERR_INCOMPATIBLE && request->is_check)
        on_pulled(request, PULL_UNFIT, err.text);
    else if (rc && !is_retry)
        state_set(request, STATUS(SKIPPED), err.text);
}

static bool is_release(const Conclave__Images__PullRequest *wanted) {
    return !wanted->image && !wanted->check;
}

/* A restored cluster may reuse an ID, and a version may be pinned to another digest than this agent has found. */
static bool is_current(const struct request *request, const Conclave__Images__PullRequest *wanted) {
    if (is_release(wanted) || request->image_hash != text_hash(wanted->image) ||
        request->role_hash != text_hash(wanted->role))
        return false;
    return request->state != STATUS(READY) || !wanted->digest || !*wanted->digest ||
           !strcmp(wanted->digest, request->digest);
}

void pull_requests_tick(struct pull_requests *r) {
    for (struct queue *q = r->all.next, *next; q != &r->all; q = next) {
        struct request *request = QUEUE_ENTRY(q, struct request, in_all);
        next = q->next;
        if (clock_mono_ms() >= request->requested_ms + EXPIRY_MS) request_free(request);
    }
}

static struct request *request_new(struct pull_requests *r, const Conclave__Images__PullRequest *wanted) {
    struct request *request = malloc(sizeof *request + strlen(wanted->role) + 1);
    if (!request) return NULL;
    *request = (struct request){.owner = r,
                                .id = wanted->id,
                                .is_check = wanted->check != NULL,
                                .saves = wanted->saves && !wanted->check,
                                .role_hash = text_hash(wanted->role),
                                .image_hash = text_hash(wanted->image),
                                .state = STATUS(PULLING)};
    memcpy(request->role, wanted->role, strlen(wanted->role) + 1);
    queue_push(&r->all, &request->in_all);
    return request;
}

static void request_handle(struct pull_requests *r, const Conclave__Images__PullRequest *wanted) {
    struct request *request = NULL;
    size_t count = 0;
    for (struct queue *q = r->all.next; q != &r->all; q = q->next, count++) {
        struct request *other = QUEUE_ENTRY(q, struct request, in_all);
        if (other->id == wanted->id) request = other;
    }
    if (request && !is_current(request, wanted)) {
        request_free(request);
        request = NULL;
    }
    if (is_release(wanted)) return;
    if (!request && r->host.containers && count < REQUESTS_MAX) request = request_new(r, wanted);
    if (!request) {
        status_send(&(struct request){.owner = r,
                                      .id = wanted->id,
                                      .state = STATUS(SKIPPED),
                                      .message = "the agent cannot accept more pull requests"});
        return;
    }
    request->requested_ms = clock_mono_ms();
    if (!request->process && request->state != STATUS(SKIPPED) && request->requested_ms >= request->retry_ms)
        pull_start(request, wanted);
    status_send(request);
}

int pull_requests_take(struct pull_requests *r, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const Conclave__Images__PullRequest *wanted =
        protobuf_load(&conclave__images__pull_request__descriptor, payload, len, &arena);
    bool valid = wanted && (is_release(wanted) || (wanted->role && role_valid(wanted->role))) &&
                 (!wanted->image || !image_name_fault(wanted->image));
    if (valid) request_handle(r, wanted);
    if (wanted && wanted->credentials.len) explicit_bzero(wanted->credentials.data, wanted->credentials.len);
    arena_done(&arena);
    return valid ? 0 : err_set(err, ERR_PARSE, "the pull request is malformed");
}

/* The parcel of a check may only describe mounts. */
static bool has_registry_credentials(const Conclave__Images__PullRequest *request, struct arena *arena) {
    if (!request->has_credentials) return false;
    const Conclave__Secrets__Parcel *parcel = protobuf_load(&conclave__secrets__parcel__descriptor,
                                                            request->credentials.data, request->credentials.len, arena);
    bool found = !parcel;
    for (size_t i = 0; parcel && i < parcel->n_items; i++) {
        const Conclave__Secrets__Item *item = parcel->items[i];
        found |= item->use == CONCLAVE__SECRETS__ITEM__USE__PULL;
        if (item->value.len) explicit_bzero(item->value.data, item->value.len);
    }
    return found;
}

int pull_requests_check_order(void *engine, const Conclave__Images__PullRequest *request, struct buf *ret,
                              struct err *err) {
    const Conclave__Images__StartCheck *check = request->check;
    Conclave__Link__Launch order = CONCLAVE__LINK__LAUNCH__INIT;
    struct launch_task task = {.key = {.framework_id = "check", .task_id = "check"},
                               .role = request->role,
                               .framework_user = check->user,
                               .copy = true,
                               .lease_ms = check->exclusive ? 1 : 0};
    struct launch launch = {.order = &order,
                            .role = request->role,
                            .host_right = request->host_right,
                            .user = check->user,
                            .tasks = &task,
                            .task_n = 1};
    order.image_digest = request->digest;
    order.saved_image = request->saved_image;
    arena_init(&launch.arena, ARENA_BYTES);
    task.info = protobuf_load(&mesos__v1__task_info__descriptor, check->task.data, check->task.len, &launch.arena);
    bool role_pulls = has_registry_credentials(request, &launch.arena);
    int rc = task.info ? engine_launch_preview(engine, &launch, role_pulls, ret, err)
                       : err_set(err, ERR_PARSE, "the task of the start check is malformed");
    arena_done(&launch.arena);
    return rc;
}

void pull_requests_open(struct pull_requests *r, const struct pull_host *host, int work_fd, struct images *images,
                        struct master_link *masters) {
    r->host = *host;
    r->images = images;
    r->masters = masters;
    queue_init(&r->all);
    if (host->containers) pull_processes_clean(work_fd);
}

void pull_requests_close(struct pull_requests *r) {
    for (struct queue *q = r->all.next, *next; q != &r->all; q = next) {
        next = q->next;
        request_free(QUEUE_ENTRY(q, struct request, in_all));
    }
}
