/* SPDX-License-Identifier: Apache-2.0 */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>

#include "backup_model.h"
#include "backup_random.h"
#include "scheduler/state/points/protections.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/volumes/replicas.h"

struct model m;

const struct backup_target *target(void) {
    return state_backup_target(m.w.state);
}

const struct volume *data(void) {
    return state_volume_next(m.w.state, 0);
}

uint64_t wall_ms(void) {
    return RIG_WALL_S * UINT64_C(1000) + m.now_ms;
}

const Conclave__Backup__Manifest *latest(void) {
    return m.manifests[m.manifest_count - 1];
}

struct volume_backup_status status_after(uint64_t ms) {
    struct volume_backup_status status;
    volume_backup_status(m.w.state, data(), wall_ms() + ms, &status);
    return status;
}

/* ---- the policy's callbacks ---- */

static void propose(void *ctx, const struct command *command) {
    (void)ctx;
    if (world_apply(&m.w, make_packed(command->message)) > OUTCOME_NO_CHANGE) fail_msg("%s", m.w.outcome->reason);
}

static uint64_t id_next(void *ctx) {
    (void)ctx;
    return ++m.last_id;
}

static bool is_connected(void *ctx, const struct agent *agent) {
    (void)ctx;
    return !m.cut[agent->number];
}

static const struct agent *image_holder(void *ctx, const struct image *image, uint32_t attempt) {
    (void)ctx;
    (void)image;
    return backup_agent_after(&m.policy, m.w.state, attempt % AGENTS);
}

static bool image_is_lost(void *ctx, const struct image *image) {
    return !image_holder(ctx, image, 0);
}

/* ---- agents' disks ---- */

static void volume_report(const struct volume *v) {
    Conclave__Log__VolumeFound found = CONCLAVE__LOG__VOLUME_FOUND__INIT, *list = &found;
    const struct agent *agent = volume_agent(m.w.state, v);
    found.role = v->role;
    found.name = v->name;
    found.condition = FOUND(KEPT);
    found.has_mark = found.has_generation = true;
    found.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)v->mark};
    (void)DO(agent_inventory, .agent = agent->number, .registered = agent->registered,
             .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS, .found = &list, .n_found = 1);
}

void agents_report(void) {
    for (const struct agent *a = NULL; (a = state_agent_next(m.w.state, a ? a->number : 0));)
        (void)DO(agent_inventory, .agent = a->number, .registered = a->registered,
                 .capabilities = CAPABILITY_KEEPS_VOLUMES | CAPABILITY_KEEPS_POINTS);
    for (const struct volume *v = NULL; (v = state_volume_next(m.w.state, v ? v->number : 0));)
        if (volume_agent(m.w.state, v)) volume_report(v);
}

static void snapshot_report(const struct volume_job *job, const struct volume_job_item *item) {
    Conclave__Points__Point p = CONCLAVE__POINTS__POINT__INIT, *list = &p;
    const struct agent *agent = state_agent_by_uuid(m.w.state, item->home);
    p.id = item->point;
    p.cause = POINT_CAUSE(SCHEDULE);
    p.role = job->role;
    p.volume = item->name;
    p.has_mark = p.has_job = true;
    p.mark = (ProtobufCBinaryData){16, (uint8_t *)(uintptr_t)item->mark};
    p.job = job->id;
    p.wall_ms = wall_ms();
    (void)DO(point_inventory, .agent = agent->number, .registered = agent->registered, .found = &list, .n_found = 1);
}

/* ---- workers ---- */

Conclave__Backup__Manifest *manifest_copy(void) {
    static uint8_t packed[1 << 16];
    size_t len = conclave__backup__manifest__pack(backup_manifest_make(m.w.state, wall_ms(), &m.arena), packed);
    return conclave__backup__manifest__unpack(&m.arena.allocator, len, packed);
}

struct worker *worker_find(uint64_t lease) {
    for (struct worker *w = m.workers; w < m.workers + WORKERS_MAX; w++)
        if (w->lease == lease) return w;
    return NULL;
}

static void worker_forget(struct worker *w) {
    bits_clear(&w->keep);
    *w = (struct worker){0};
}

static struct worker *worker_start(const struct backup_repository *r) {
    struct worker *w = worker_find(0);
    assert_non_null(w);
    *w = (struct worker){.lease = r->lease,
                         .work = r->work,
                         .agent = r->agent,
                         .seconds_left = 1 + (unsigned)rng_below(&m.rng, m.slowness_s),
                         .prunes = backup_target_is_claimed(target()) && !target()->append_only};
    if (r->work == BACKUP_WORK(WRITE)) w->manifest = manifest_copy();
    if (r->work != BACKUP_WORK(MAINTAIN)) return w;
    char **keep = backup_keep_list(m.w.state, r, &m.arena);
    for (size_t i = 0; i < r->snapshots; i++)
        (void)bits_add(&w->keep, backup_point_id(keep[i]));
    return w;
}

static void storage_change(struct worker *w) {
    w->snapshot = arena_alloc(&m.arena, 65);
    (void)snprintf(w->snapshot, 65, "%012x%052d", (unsigned)++m.last_snapshot, 0);
    if (w->work == BACKUP_WORK(WRITE)) {
        assert_true(m.manifest_count < MANIFESTS_MAX);
        m.manifests[m.manifest_count++] = w->manifest;
    } else if (w->work == BACKUP_WORK(RETAIN)) {
        while (w->prunes && m.manifest_count > KEEP)
            memmove(m.manifests, m.manifests + 1, --m.manifest_count * sizeof(void *));
    } else if (w->work == BACKUP_WORK(MAINTAIN)) {
        for (uint64_t id = 0; w->prunes && (id = bits_next_except(&m.stored, &w->keep, id));)
            m.pruned += bits_drop(&m.stored, id);
    } else {
        (void)bits_add(&m.stored, m.last_snapshot);
    }
}

/* A worker knows nothing of leaders or the log. Only its deadline stops it. */
static void worker_step(struct worker *w) {
    const struct backup_repository *r = state_backup_repository(m.w.state, w->agent ? ROLE : CLUSTER_REPOSITORY);
    if (!w->seconds_left) {
        if (!r || r->lease != w->lease) worker_forget(w);
        return;
    }
    w->failure = m.now_ms >= w->deadline_ms ? BACKUP_WORK_FAILURE(EXPIRED) : m.failure;
    w->seconds_left = w->failure ? 0 : w->seconds_left - 1;
    if (!w->failure && !w->seconds_left) storage_change(w);
}

/* ---- the leader ---- */

static void reconcile(void) {
    Conclave__Backup__Volume *volumes[KEEP * (VOLUMES + 1)];
    Conclave__Backup__Image *images[KEEP];
    Conclave__Backup__Result kept = {.volumes = volumes, .images = images};
    struct backup_reconciler reconciler = {0};
    Conclave__Log__BackupInventory inventory;
    for (size_t i = m.manifest_count > KEEP ? m.manifest_count - KEEP : 0; i < m.manifest_count; i++) {
        for (size_t k = 0; k < m.manifests[i]->n_volumes; k++)
            volumes[kept.n_volumes++] = m.manifests[i]->volumes[k];
        if (m.manifests[i]->n_images) images[kept.n_images++] = m.manifests[i]->images[0];
    }
    while (!reconciler.done)
        if (backup_reconciler_step(&reconciler, m.w.state, &kept, &m.arena, &inventory))
            propose(NULL, COMMAND_OF(backup_inventory, &inventory));
    assert_int_equal(reconciler.unrecorded, 0);
    backup_reconciler_clear(&reconciler);
}

static void release(const struct backup_repository *r, uint32_t failure, char *snapshot) {
    Conclave__Log__ClusterBackup backup = CONCLAVE__LOG__CLUSTER_BACKUP__INIT, *list = &backup;
    struct backup_end end;
    if (!failure && r->work == BACKUP_WORK(RETAIN) && !r->revoked) reconcile();
    backup_end_make(m.w.state, r, failure, "the model failed it", &end);
    end.command.snapshot = backup.snapshot = snapshot;
    end.command.has_bytes = m.volume_bytes != 0;
    end.command.bytes = m.volume_bytes;
    end.command.backups = &list;
    end.command.n_backups = !failure && r->work == BACKUP_WORK(WRITE);
    if (r->agent && !r->revoked && !failure) {
        char **keep = end.command.absent = backup_keep_list(m.w.state, r, &m.arena);
        for (size_t i = 0; i < r->snapshots; i++)
            if (!bits_has(&m.stored, backup_point_id(keep[i]))) keep[end.command.n_absent++] = keep[i];
    }
    propose(NULL, COMMAND_OF(backup_end, &end.command));
}

static void lease_serve(const struct backup_repository *r) {
    struct worker *w = worker_find(r->lease);
    bool is_heard = r->agent ? !m.cut[r->agent] : r->term == state_leader(m.w.state)->term;
    if (backup_lease_has_expired(&m.leases, r, m.now_ms)) {
        release(r, BACKUP_WORK_FAILURE(EXPIRED), NULL);
    } else if (is_heard && w && !w->seconds_left) {
        release(r, w->failure, w->snapshot);
    } else if (is_heard && backup_lease_renew(&m.leases, m.w.state, r, m.now_ms)) {
        if (!w) w = worker_start(r);
        w->deadline_ms = m.now_ms + BACKUP_LEASE_MS * 11 / 10; /* its clock is slow */
    }
}

void leader_change(void) {
    assert_int_equal(world_apply(&m.w, make_leader(++m.last_id, WORLD_CLUSTER)), OUTCOME_OK);
    backup_leases_clear(&m.leases);
    m.policy.pass = (struct backup_pass){0};
}

/* Returns 0 if the manifest does not name the volume. */
uint64_t instant_of(const Conclave__Backup__Manifest *manifest, const char *volume) {
    for (size_t i = 0; i < manifest->n_volumes; i++)
        if (!strcmp(manifest->volumes[i]->point->volume, volume)) return manifest->volumes[i]->point->wall_ms;
    return 0;
}

static void invariants_check(void) {
    unsigned writers[2] = {0};
    for (const struct worker *w = m.workers; w < m.workers + WORKERS_MAX; w++)
        if (w->seconds_left && writers[w->agent != 0]++) fail_msg("a repository has two writers");
    for (size_t i = 0; i < m.manifest_count; i++) {
        for (size_t k = 0; k < m.manifests[i]->n_volumes; k++)
            assert_true(bits_has(&m.stored, m.manifests[i]->volumes[k]->point->id));
        for (size_t k = 0; k < m.manifests[i]->n_images; k++)
            assert_true(bits_has(&m.stored, backup_point_id(m.manifests[i]->images[k]->snapshot)));
    }
}

void pass_seconds(unsigned seconds) {
    while (seconds-- > 0) {
        m.now_ms += 1000;
        make_time(m.now_ms, wall_ms());
        for (struct worker *w = m.workers; w < m.workers + WORKERS_MAX; w++)
            if (w->lease) worker_step(w);
        for (const struct volume_job *job = NULL; (job = active_volume_job_after(m.w.state, job));)
            for (uint32_t i = 0; i < job->item_count && !volume_job_restores(job); i++)
                snapshot_report(job, volume_job_item(m.w.state, job, i));
        (void)point_policy_run(&m.points, m.w.state, m.now_ms, wall_ms());
        (void)backup_policy_run(&m.policy, m.w.state, m.now_ms, wall_ms());
        for (const struct backup_repository *r = NULL; (r = backup_repository_after(m.w.state, r));)
            if (r->lease) lease_serve(r);
        invariants_check();
    }
}

/* ---- the user ---- */

void target_set(bool append_only) {
    static uint8_t bytes[32];
    APPLY(backup_target_set, .url = (char *)"/backups", .key_id = {16, bytes}, .sealed = {sizeof bytes, bytes},
          .has_append_only = true, .append_only = append_only);
}

/* Returns the run's error, after retention and pruning have had time to follow it. */
const char *run(void) {
    APPLY(backup_run, );
    for (unsigned s = 0; backup_run_is_active(target()); s++) {
        assert_true(s < 300);
        pass_seconds(1);
    }
    pass_seconds(15);
    return target()->run_error;
}

void runs_succeed(unsigned count) {
    while (count-- > 0)
        assert_string_equal(run(), "");
}

struct buf state_save(const struct state *state) {
    struct buf bytes;
    buf_init(&bytes, 64u << 20);
    assert_int_equal(state_snapshot(state, &bytes), 0);
    return bytes;
}

void state_load(struct world *w, struct buf bytes) {
    if (state_restore(w->state, bytes.data, bytes.len, &w->err)) fail_msg("%s", w->err.text);
    buf_done(&bytes);
}

void machine_lose(const struct agent *agent) {
    m.cut[agent->number] = true;
    APPLY(agent_unreachable, .agent = agent->number, .since = agent->since);
}

static int model_open(uint32_t db_copies, const char *web) {
    static struct rig rig;
    m = (struct model){.last_id = 1,
                       .slowness_s = 1,
                       .policy = {.propose = propose,
                                  .lease_id = id_next,
                                  .is_connected = is_connected,
                                  .image_holder = image_holder,
                                  .image_is_lost = image_is_lost},
                       .points = {.propose = propose, .job_id = id_next, .is_connected = is_connected}};
    rig_open(&rig, AGENTS, (struct make_amount){.cpus = 4, .mem = 4000});
    for (uint32_t n = 1; n <= AGENTS; n++)
        (void)RIG_DO(&rig, agent_inventory, .agent = n, .registered = state_agent(rig.w.state, n)->registered,
                     .capabilities = CAPABILITY_KEEPS_VOLUMES);
    assert_int_equal(rig_put(&rig, "db", db_copies, "{'command':'run','volumes':['data:/data']}"), OUTCOME_OK);
    assert_int_equal(rig_put(&rig, "web", 1, web), OUTCOME_OK);
    rig_run(&rig, 2000);
    world_open(&m.w);
    state_load(&m.w, state_save(rig.w.state));
    m.w.index = rig.w.index;
    m.now_ms = rig.now_ms;
    rig_close(&rig);
    assert_int_equal(state_volume_count(m.w.state), VOLUMES);
    make_time(m.now_ms, wall_ms());
    arena_init(&m.arena, 256u << 20);
    rng_seed(&m.rng, 1);
    backup_leases_init(&m.leases);
    agents_report();
    APPLY(image_put, .role = ROLE, .name = (char *)"web:1",
          .digest = (char *)"sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef");
    assert_null(volume_protection(m.w.state, data()));
    target_set(false);
    return 0;
}

int set_up(void **unused) {
    (void)unused;
    return model_open(2, "{'command':'run','volumes':['files:/files']}");
}

int set_up_group(void **unused) {
    (void)unused;
    return model_open(1, "{'command':'run','volumes':['files:/files','journal:/journal']}");
}

int tear_down(void **unused) {
    (void)unused;
    for (size_t i = 0; i < WORKERS_MAX; i++)
        worker_forget(&m.workers[i]);
    bits_clear(&m.stored);
    backup_leases_clear(&m.leases);
    arena_done(&m.arena);
    world_close(&m.w);
    return 0;
}
