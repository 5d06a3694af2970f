/* SPDX-License-Identifier: Apache-2.0
 * The bytes of records (scheduler/state/records.h): one form for each record, and nothing else is read. */
#include "../lib/cmocka_all.h"
#include "../lib/resources_of.h"

#include <stdlib.h>
#include <string.h>

#include "backup_random.h"
#include "certificate_random.h"
#include "key_random.h"
#include "cluster_op_random.h"
#include "deployment_random.h"
#include "drill_random.h"
#include "base/rng.h"
#include "batch_random.h"
#include "network_random.h"
#include "point_random.h"
#include "secret_random.h"
#include "scheduler/state/services/stack_change.h"
#include "stack_random.h"
#include "stock_random.h"
#include "volume_random.h"
#include "scheduler/state/services/service_change.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/volumes.h"
#include "state_world.h"
#include "wire/canonical.h"
#include "wire/rights.h"

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

#define FIELDS_MAX 96

static bool once(void *ctx, enum record_kind kind, uint64_t number, const uint8_t *data, size_t len) {
    unsigned(*met)[FIELDS_MAX] = ctx;
    const struct record_field *fields = record_fields(kind);
    struct canonical c = {.p = data, .end = data + len};
    (void)number;
    for (unsigned i = 0; fields[i].number; i++) { /* in the order of the rows, each once */
        struct record_value value;
        if (!record_value(data, len, fields[i].number, &value)) continue;
        assert_true(i < FIELDS_MAX && canonical_varint(&c) >> 3 == fields[i].number);
        uint64_t of = canonical_varint(&c);
        if (value.data) c.p += of;
        met[kind][i]++;
    }
    assert_true(canonical_done(&c));
    return true;
}

static void networks_write(unsigned (*met)[FIELDS_MAX]) {
    struct rng rng;
    struct world w;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    rng_seed(&rng, 7);
    for (int history = 0; history < 16; history++) {
        world_open(&w);
        w.checked = false;
        for (int step = 0; step < 1000; step++) {
            assert_int_equal(world_try(&w, network_random(&draw, w.state)), 0);
            if (step % 20 == 0) state_records(w.state, once, met);
        }
        world_close(&w);
    }
}

static void histories_meet(struct made (*next)(struct draw *, const struct state *), unsigned (*met)[FIELDS_MAX]) {
    struct rng rng;
    struct world w;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    rng_seed(&rng, 7);
    for (int history = 0; history < 8; history++) {
        world_open(&w);
        w.checked = false;
        for (int step = 0; step < 3000; step++) {
            assert_int_equal(world_try(&w, next(&draw, w.state)), 0);
            if (step % 50 == 0) state_records(w.state, once, met);
        }
        world_close(&w);
    }
}

static void batches_meet(unsigned (*met)[FIELDS_MAX]) {
    struct rng rng;
    struct world w;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    rng_seed(&rng, 7);
    for (int history = 0; history < 8; history++) {
        world_open(&w);
        w.checked = false;
        for (int step = 0; step < 2000; step++) {
            assert_int_equal(world_try(&w, batch_random(&draw, w.state)), 0);
            if (step % 10 == 0) state_records(w.state, once, met);
        }
        struct batch *batch = (struct batch *)(uintptr_t)state_batch_next(w.state, 0);
        struct task *task = (struct task *)(uintptr_t)state_task_next(w.state, 0);
        if (batch) batch->retry_next = 1; /* The random commands set neither. */
        if (batch) batch->parent = batch->parent_task = batch->identity = JOB_IDENTITY_JOB; /* They rarely set these. */
        if (task) task->revocable = true;
        state_records(w.state, once, met);
        world_close(&w);
    }
}

static void assert_all_met(unsigned (*met)[FIELDS_MAX]) {
    for (enum record_kind kind = RECORD_GLOBALS; kind <= RECORD_LAST; kind++) {
        const struct record_field *fields = record_fields(kind);
        for (unsigned i = 0; kind != RECORD_END && fields[i].number; i++)
            if (met[kind][i] == 0) fail_msg("%s of a %s was never written", fields[i].name, record_kind_name(kind));
    }
}

static void version_fields_set(struct version *version) {
    version->pins = version->if_new = version->same_build = version->root_right = version->rebalance = true;
    version->scout = version->volumes_index = version->wrote_index = version->origin = 1;
    version->succeeded = version->knows_paths = version->stays_with_paths = version->holds_secrets = true;
    version->keeps_image_volumes = true;
    text_set(&version->image_volumes, "/data");
    version->follows_guests = true;
    text_set(&version->remote_paths, "/mnt/media");
    version->keeps_files = true;
    text_set(&version->written_files, "shop_local_acme.json");
    text_set(&version->digest, "sha256:0");
    if (!version_is_saved(version)) text_set(&version->author, "ada");
}

static void volume_fields_set(struct volume *volume) {
    text_set(&volume->failure, "The target is full");
    volume->copied = volume->failover_ms = 1;
    volume->arrived = volume->syncing = volume->waits = volume->unconfirmed = volume->initial_sync = true;
    volume->usable_size = volume->converted_bytes = volume->growth_wait = 1;
    volume->growth = volume->synced_percent = 1;
    volume->verify = volume->verified = volume->differing = volume->chosen = volume->restored = 1;
    volume->verified_ms = volume->previous_wall_ms = volume->repair = volume->repaired = volume->verify_mode = 1;
    volume->incomplete = volume->follows_drain = true;
    volume->retired_wall_ms = volume->discard_epoch = volume->primary_image = volume->secondary_image = 1;
    volume->unusable = 1;
    text_set(&volume->subpaths, "public:");
    bytes_set(&volume->primaries, (const uint8_t[24]){1}, 24);
    volume->previous[0] = volume->rolled_back[0] = 1;
    text_set(&volume->repair_error, "e2fsck failed");
    text_set(&volume->trouble, "The disk is full");
}

static void request_fields_set(struct state *state) {
    name_retire(state, (struct object_name){RECORD_RETIRED_SERVICE, "*", "web"}, 1, 1);
    name_retire(state, (struct object_name){RECORD_RETIRED_STACK, "*", "shop"}, 1, 0);
    struct idempotency_key *key = record_put(state, RECORD_IDEMPOTENCY_KEY, ++state->idempotency_key_last);
    key->complete_ms = state->idempotency_complete_ms = state->idempotency_evictions = 1;
    state->service_revision_floor = state->stack_revision_floor = 1;
}

static void staging_fields_set(struct state *state) {
    struct image *image = record_put(state, RECORD_IMAGE, ++state->image_last);
    struct secret *secret = secret_put(state, ++state->secret_last);
    image->ticket = secret->ticket = 1;
    image->untagged = true;
    text_set(&image->source, "nginx:1");
    state->tenant_left_wall_ms = state->has_had_proxy = true;
}

static void job_fields_set(struct state *state) {
    struct volume_job *job = record_put(state, RECORD_VOLUME_JOB, ++state->volume_job_last);
    struct revision *revision = record_put(state, RECORD_REVISION, ++state->revision_last);
    job->stale = job->evicts = revision->data_restored = true;
    job->undo_to = 1;
    job->copied_bytes = 1;
    ((struct deployment_record *)record_put(state, RECORD_DEPLOYMENT, ++state->deployment_last))->job = 1;
    bytes_set(&job->skipped_machines, (const uint8_t[16]){1}, 16);
}

static void backup_fields_set(struct state *state) {
    struct backup_target *target = record_put(state, RECORD_BACKUP_TARGET, ++state->backup_target_last);
    struct backup_repository *r = record_put(state, RECORD_BACKUP_REPOSITORY, ++state->backup_repository_last);
    struct image_backup *image = record_put(state, RECORD_IMAGE_BACKUP, ++state->image_backup_last);
    struct volume_job_item *item = record_put(state, RECORD_VOLUME_JOB_ITEM, ++state->volume_job_item_last);
    struct volume *volume = (struct volume *)(uintptr_t)state_volume_next(state, 0);
    state->rehearsal = target->restore_pending = target->unclaimed = r->revoked = image->damaged = true;
    text_set(&target->generation, "AAAA");
    item->recovers = volume->restored_from = volume->backup_retry_ms = r->point = 1;
    struct point *point = record_put(state, RECORD_POINT, ++state->point_last);
    r->verified_run = r->verify_ms = r->intact_upload = 1;
    r->damaged = r->verifies = point->staged = volume->cache = true;
    volume->staged_backup = volume->backup_job = r->reserved_key_id[0] = 1;
    bytes_set(&r->reserved, r->reserved_key_id, sizeof r->reserved_key_id);
    struct stack_record *stack = record_put(state, RECORD_STACK, ++state->stack_last);
    stack->tested_wall_ms = stack->test_duration_ms = 1;
    text_set(&stack->test_error, "db is unhealthy");
    text_set(&volume->backup_error, "The target is full");
    struct protection *protection = record_put(state, RECORD_PROTECTION, ++state->protection_last);
    struct version *version = record_put(state, RECORD_VERSION, ++state->version_last);
    protection->lease_ms = target->shared_until_ms = target->last_old_agent = target->incarnation = 1;
    volume->recovered = version->repeats = point->pinned = true;
    point->held_until_ms = point->volume_backup = item->inherits = volume->inherited_backup = volume->inherited_at = 1;
    text_set(&point->label, "year-end");
    struct mirror *mirror = record_put(state, RECORD_MIRROR, ++state->mirror_last);
    struct evicted_point *evicted = record_put(state, RECORD_EVICTED_POINT, ++state->evicted_point_last);
    point->leaving = true;
    mirror->point = evicted->id = evicted->evicted_ms = mirror->phase = evicted->kind = 1;
    mirror->home[0] = point->moved_from[0] = 1;
    text_set(&mirror->machine, "a2");
    text_set(&mirror->error, "The disk is full");
    text_set(&evicted->role, "shop");
    text_set(&evicted->name, "rows");
    text_set(&evicted->machine, "a1");
    target->recovery_evicts = target->adopts_pins = target->pulled_images = true;
    target->pins_upload = 1;
    text_set(&r->slowness, "a sparse file");
    struct earlier_backups *earlier = record_put(state, RECORD_EARLIER_BACKUPS, ++state->earlier_backups_last);
    earlier->append_only = earlier->pinned = true;
    text_set(&earlier->error, "Access denied");
}

static void stocks_meet(unsigned met[][FIELDS_MAX], struct draw *draw) {
    struct world w;
    rng_seed(draw->ctx, 1);
    world_open(&w);
    w.checked = false;
    for (int step = 0; step < 2000; step++) {
        assert_int_equal(world_try(&w, stock_random(draw, w.state)), 0);
        if (step % 4 == 0) state_records(w.state, once, met);
    }
    world_close(&w);
}

static void config_fields_set(struct state *state) {
    (void)stpcpy(state->config.network_pool, "10.64.0.0/16");
    (void)stpcpy(state->config.service_pool, "10.9.0.0/24");
    (void)stpcpy(state->config.tunnel_port, "8472");
    (void)stpcpy(state->config.public_ports, "443");
    (void)stpcpy(state->config.public_addresses, "192.0.2.7");
    (void)stpcpy(state->config.public_ipv6_addresses, "2001:db8::7");
    state->config.webhook_grouping = state->config.webhook_grouping_chosen = true;
    state->config.encryption = state->config.key_generation = 1;
    state->config.image_keep_ms = state->config.volume_verify_ms = state->config.voter_replace_ms = 1;
}

static void every_field_of_every_record_is_written_sometime(void **unused) {
    (void)unused;
    static unsigned met[RECORD_LAST + 1][FIELDS_MAX];
    struct rng rng;
    struct world w;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    networks_write(met);
    batches_meet(met);
    stocks_meet(met, &draw);
    draw.cluster_ms = 1000;
    rng_seed(&rng, 7);
    world_open(&w);
    w.checked = false;
    for (int step = 0; step < 160000; step++) {
        if (step > 0 && step % 8000 == 0) { /* in a long history all agents are given up sooner or later */
            world_close(&w);
            world_open(&w);
            w.checked = false;
        }
        assert_int_equal(world_try(&w, (step / 8000 % 2 ? volume_random : service_random)(&draw, w.state)), 0);
        if (step % 1000 == 999) state_begin_incarnation(w.state, state_incarnation(w.state) + 1, w.index);
        if (step % 20 == 0) state_records(w.state, once, met);
    }
    /* What the random commands never set, or so seldom that it depends on the seed. */
    struct agent *agent = agent_get(w.state, state_agent_next(w.state, 0)->number);
    struct framework *framework = framework_get(w.state, state_framework_next(w.state, 0)->number);
    w.state->applied_n = w.state->incarnation = w.state->config.changed_n = w.state->config.open = 1;
    config_fields_set(w.state);
    w.state->goal_standby = w.state->goal_voters = w.state->goal_masters = w.state->goal_spread = 1;
    framework->sweep_next = framework->sweep_last = 1;
    text_set(&agent->boot_id, "boot");
    text_set(&agent->certificate, "conclave://30313233343536373839616263646566/agent");
    agent->revoked = true;
    agent->scheduled = agent->has_duration = agent->down = agent->vacating = true;
    agent->start_ns = agent->duration_ns = agent->lead_ms = 1;
    text_set(&agent->machine_id, "machine");
    text_set(&framework->principal, "somebody");
    struct version *version = version_change(w.state, state_service_next(w.state, 0)->version);
    version_fields_set(version);
    version_fields_set(record_put(w.state, RECORD_SAVED_VERSION, ++w.state->version_last));
    text_set(&service_change(w.state, version->service)->changes, "1:0:1:1:ada");
    const struct slot *any = NULL;
    for (uint64_t number = w.state->slot_last; !any && number > 0; number--)
        any = state_slot(w.state, number);
    assert_non_null(any);
    struct slot *slot = (struct slot *)(uintptr_t)any;
    struct service *service = (struct service *)(uintptr_t)state_service(w.state, slot->service);
    slot->spent_ms = slot->move_for = slot->room_for = service->turn = service->calm_ms = 1;
    slot->unhealthy = slot->recovering = slot->rested = service->cycles = service->restricts_sockets = true;
    slot->checked = slot->old_checked = slot->switched = true;
    slot->lost_task = slot->lost_version = slot->position = service->former_count = 1;
    agent->silent = w.state->config.agent_timeout_chosen = true;
    volume_fields_set((struct volume *)(uintptr_t)state_volume_next(w.state, 0));
    struct role *role = role_get(w.state, state_role_next(w.state, 0)->number);
    role->weight_milli = role->max_services = role->max_copies = role->max_volumes = role->max_image_mb = 1;
    role->cpu_binding = role->multi_node = true;
    role->identity = JOB_IDENTITY_JOB;
    ((struct principal *)record_put(w.state, RECORD_PRINCIPAL, ++w.state->principal_last))->batches_revoked = 1;
    role->elastic = true;
    text_set(&role->guarantee, "cpus:1");
    text_set(&role->limit, "cpus:2");
    text_set(&role->mounts, "nfs:files");
    ((struct notice *)record_put(w.state, RECORD_NOTICE, ++w.state->message_last))->dropped = 1;
    request_fields_set(w.state);
    staging_fields_set(w.state);
    job_fields_set(w.state);
    backup_fields_set(w.state);
    state_records(w.state, once, met);
    histories_meet(secret_random, met);
    histories_meet(stack_random, met);
    histories_meet(point_random, met);
    histories_meet(backup_random, met);
    histories_meet(drill_random, met);
    histories_meet(deployment_random, met);
    histories_meet(certificate_random, met);
    histories_meet(key_random, met);
    histories_meet(cluster_op_random, met);
    assert_all_met(met);
    world_close(&w);
}

static void the_longest_record_is_written_and_read(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    uint32_t framework = world_framework(&w, 0, 0), agent = world_agent(&w, 1);
    struct task t = *world_running(&w, framework, agent, "t"), back = {0};
    t.number = t.launch.index = t.created_wall_ms = t.changed_wall_ms = t.started_wall_ms = UINT64_MAX;
    t.grace_or_seq = UINT64_MAX - 1;
    t.framework = t.agent = t.launch.n = t.launch.k = UINT32_MAX;
    t.state = t.latest_state = TASK_STATES - 1;
    t.mesos_reason = INT16_MAX;
    struct buf text;
    buf_init(&text, 1 << 20);
    (void)buf_append_str(&text, "cpus:1000000000000000;racks:{a,b};ports:[1-1");
    for (uint32_t i = 1; i < RESOURCES_RANGES_MAX; i++)
        (void)buf_printf(&text, ",%u-%u", 60000 - 2 * i, 60000 - 2 * i);
    assert_int_equal(buf_append(&text, "]", 2), 0);
    struct resources most = resources_of((const char *)text.data);
    buf_done(&text);
    t.id = NULL;
    task_launch_set(w.state, &t, "t", UINT32_MAX, (struct bytes){(uint8_t *)"name", 4}, &most);
    size_t len = record_bytes(w.state, RECORD_TASK, &t, false);
    uint8_t *bytes = malloc(len);
    assert_non_null(bytes);
    memcpy(bytes, w.state->scratch->data, len);
    back.mesos_reason = MESOS_REASON_NONE;
    back.grace_or_seq = STATE_GRACE_DEFAULT;
    if (record_read(w.state, RECORD_TASK, &back, bytes, len, &w.err)) fail_msg("%s", w.err.text);
    assert_int_equal(record_bytes(w.state, RECORD_TASK, &back, false), len);
    assert_memory_equal(w.state->scratch->data, bytes, len);
    struct resources taken = task_resources(&back);
    assert_true(resources_equal(&taken, &most));
    resources_done(&taken);
    resources_done(&most);
    struct task owned = {.id = t.id, .name = t.name};
    task_done(w.state, &owned);
    task_done(w.state, &back);
    free(bytes);
    world_close(&w);
}

/* ---- bytes that are no record ---- */

static int read_member(struct world *w, const char *bytes, size_t len) {
    struct member_record member = {0};
    record_begin(w->state, RECORD_MEMBER, &member);
    int rc = record_read(w->state, RECORD_MEMBER, &member, (const uint8_t *)bytes, len, &w->err);
    member_record_done(&member);
    return rc;
}

#define READ(text) read_member(&w, text, sizeof(text) - 1)

static void only_the_form_that_is_written_is_read(void **unused) {
    (void)unused;
    struct world w;
    world_start(&w);
    assert_int_equal(READ("\x08\x05\x12\x01p\x1a\x01h"), 0);
    assert_int_equal(READ("\x08\x05"), 0);
    assert_int_equal(READ("\x08\x00"), ERR_CORRUPT);              /* a 0 is left out */
    assert_int_equal(READ("\x08\x85\x00"), ERR_CORRUPT);          /* a number could be shorter */
    assert_int_equal(READ("\x08"), ERR_CORRUPT);                  /* cut off */
    assert_int_equal(READ("\x12\x00"), ERR_CORRUPT);              /* an empty text is left out */
    assert_int_equal(READ("\x12\x02p"), ERR_CORRUPT);             /* longer than the record */
    assert_int_equal(READ("\x12\x03p\0q"), ERR_CORRUPT);          /* a text with a NUL */
    assert_int_equal(READ("\x12\x01p\x08\x05"), ERR_CORRUPT);     /* another order */
    assert_int_equal(READ("\x08\x05\x08\x05"), ERR_CORRUPT);      /* twice */
    assert_int_equal(READ("\x0a\x01p"), ERR_CORRUPT);             /* bytes where a number belongs */
    assert_int_equal(READ("\x08\x05\x38\x01"), ERR_INCOMPATIBLE); /* a field 7 is not known */
    assert_non_null(strstr(w.err.text, "field 7 of a member is not supported"));
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_field_of_every_record_is_written_sometime),
        cmocka_unit_test(the_longest_record_is_written_and_read),
        cmocka_unit_test(only_the_form_that_is_written_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
