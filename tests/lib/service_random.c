/* SPDX-License-Identifier: Apache-2.0 */
#include "service_random.h"

#include <stdio.h>

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/planner/copy_launch.h"
#include "scheduler/state/command.h"
#include "scheduler/state/images.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/locks.h"
#include "scheduler/state/services/service_steps.h"
#include "wire/container_values.h"
#include "wire/task_labels.h"

#define MAKE(...)       make_packed(COMMAND(__VA_ARGS__)->message)
#define ONE_OF(choices) ((char *)(choices)[below(draw, sizeof(choices) / sizeof *(choices))])

static const char *const names[] = {"web", "db", "job"};

static uint32_t below(struct draw *draw, uint32_t n) {
    return draw->below(draw->ctx, n);
}

/* What the definitions of Marathon bring. It draws nothing, so the histories of other services stay as they are. */
static void app_keys_add(Conclave__Services__Spec *spec, Conclave__Services__App *app) {
    Conclave__Services__Rollout *update = spec->update;
    app->id = (char *)"/web";
    spec->app = app;
    spec->restart->has_unreachable_ms = true;
    spec->restart->unreachable_ms = spec->drain_ms;
    if (update->order || update->failure_action) return;
    update->has_parallelism = false;
    update->has_min_healthy_percent = true;
    update->min_healthy_percent = 50 * update->parallelism;
    if (update->monitor_ms > 10) update->failure_action = (char *)"retry";
}

static struct made random_edit(char *name, uint32_t number) {
    Conclave__Log__ServiceEdit edit = CONCLAVE__LOG__SERVICE_EDIT__INIT, *edits[] = {&edit};
    edit.name = name;
    edit.what = (Conclave__Log__ServiceEdit__What)(1 + number % 4);
    return MAKE(service_put_all, .n_edits = 1, .edits = edits);
}

/* As Marathon's kill with scale: one copy fewer, and that of any slot. */
static struct made random_surplus(struct draw *draw, const struct state *state, const struct service *service) {
    Conclave__Log__ServicePut put = CONCLAVE__LOG__SERVICE_PUT__INIT, *puts[] = {&put};
    Conclave__Log__ServiceEdit edit = CONCLAVE__LOG__SERVICE_EDIT__INIT, *edits[] = {&edit};
    const struct slot *slot = service_slot_after(service, NULL);
    for (uint32_t skip = below(draw, service->slot_count); skip > 0; skip--)
        slot = service_slot_after(service, slot);
    uint64_t slots[] = {slot->number, slot->number + below(draw, 3)};
    put.name = edit.name = service->name;
    put.spec = (Conclave__Services__Spec *)state_version(state, service->version)->parsed;
    put.has_count = true;
    put.count = service->count - 1;
    edit.what = CONCLAVE__LOG__SERVICE_EDIT__WHAT__CHOOSE_SURPLUS;
    edit.slots = slots;
    edit.n_slots = 2;
    return MAKE(service_put_all, .n_puts = 1, .puts = puts, .n_edits = 1, .edits = edits);
}

static struct made random_put(struct draw *draw, char *name, uint32_t level) {
    bool newest = level >= 2;
    static const char *const conditions[] = {NULL, NULL, NULL, "on-failure", "none"};
    static const char *const overlaps[] = {"skip", "queue", "replace"}, *const roles[] = {NULL, NULL, "a/b", "-"};
    Conclave__Services__Spec spec = CONCLAVE__SERVICES__SPEC__INIT;
    Conclave__Services__Restart restart = CONCLAVE__SERVICES__RESTART__INIT;
    Conclave__Services__Rollout update = CONCLAVE__SERVICES__ROLLOUT__INIT;
    Conclave__Services__Schedule schedule = CONCLAVE__SERVICES__SCHEDULE__INIT;
    Conclave__Services__Health health = CONCLAVE__SERVICES__HEALTH__INIT;
    Conclave__Services__App app = CONCLAVE__SERVICES__APP__INIT;
    spec.has_drain_ms = spec.has_max_per_machine = restart.has_delay_ms = schedule.has_keep = true;
    update.has_monitor_ms = update.has_deadline_ms = update.has_parallelism = true;
    spec.command = (char *)"sleep 1";
    spec.drain_ms = 300 * below(draw, 3);
    spec.max_per_machine = below(draw, 3);
    restart.condition = ONE_OF(conditions);
    restart.delay_ms = 100;
    update.monitor_ms = 10 * below(draw, 3);
    update.deadline_ms = 3000;
    update.parallelism = below(draw, 3);
    update.order = below(draw, 4) ? NULL : (char *)"stop-first";
    update.failure_action = below(draw, 4) ? NULL : (char *)"pause";
    schedule.cron = below(draw, 4) ? (char *)"* * * * *" : NULL;
    schedule.overlap = ONE_OF(overlaps);
    schedule.keep = 1 + below(draw, 3);
    spec.restart = &restart;
    spec.update = &update;
    spec.schedule = *name == 'j' ? &schedule : NULL;
    uint32_t count = below(draw, 4);
    health.command = (char *)"true";
    if (newest && *name == 'w' && count > 1) spec.health = &health;
    if (newest && *name == 'd' && count > 1) spec.image = (char *)"app:1";
    if (newest && *name == 'w' && update.monitor_ms > 0) app_keys_add(&spec, &app);
    if (level >= LOCKS_LEVEL && *name != 'w' && update.parallelism == 2) { /* It draws nothing, as app_keys_add. */
        spec.has_exclusive = spec.exclusive = spec.has_lease_ms = true;
        spec.lease_ms = 2000 + spec.drain_ms;
    }
    if (newest && count == 1) {
        Conclave__Log__ServicePut one = CONCLAVE__LOG__SERVICE_PUT__INIT, other = one, *puts[] = {&one, &other};
        one.name = name;
        other.name = ONE_OF(names);
        one.spec = other.spec = &spec;
        other.role = ONE_OF(roles);
        return MAKE(service_put_all, .n_puts = 2, .puts = puts);
    }
    return MAKE(service_put, .name = name, .spec = &spec, .role = ONE_OF(roles), .source = count == 3 ? name : NULL,
                .has_count = count > 1, .count = count);
}

static struct made random_wish(struct draw *draw, const struct state *state, char *name) {
    const struct service *service = state_service_by_name(state, name);
    const struct version *version = service ? state_version(state, service->version) : NULL;
    uint32_t kind = below(draw, 16), number = below(draw, 5);
    if (kind >= 9 && number > 1 && version && *version->digest)
        return MAKE(service_put, .name = name, .spec = (Conclave__Services__Spec *)version->parsed, .has_pull = true,
                    .pull = true);
    if (kind >= 6 && service && service->removed && version->parsed->app) /* it is made anew */
        return MAKE(service_put, .name = name, .spec = (Conclave__Services__Spec *)version->parsed,
                    .has_if_revision = true);
    if (kind == 5 && *name == 'w' && state_config(state)->level >= 2) return random_edit(name, number);
    if (kind == 8 && service && service->count > 1 && service->slot_count > 1 && state_config(state)->level >= 3)
        return random_surplus(draw, state, service);
    if (kind == 0) return MAKE(service_remove, .name = name);
    if (kind == 1) return MAKE(service_stop, .name = name);
    if (kind < 4) return MAKE(service_restart, .name = name, .has_if_revision = number == 1, .if_revision = 1);
    if (kind < 6) return MAKE(service_rollback, .name = name, .has_version = number > 2, .version = number);
    if (kind < 9) return MAKE(service_scale, .name = name, .count = number);
    return kind == 9 ? MAKE(job_trigger, .name = name) : random_put(draw, name, state_config(state)->level);
}

static struct made random_run(struct draw *draw, const struct service *job, uint32_t level) {
    char label[SLOT_LABEL_MAX + 1];
    if (level >= JOB_REWIND_LEVEL && job->due_after && below(draw, 4) == 0)
        return MAKE(job_rewind, .name = job->name, .revision = job->revision, .if_due_after = job->due_after,
                    .due_after = job->due_after - below(draw, 2), .next_due = job->due_after);
    uint64_t missed = below(draw, 3), due = (job->next_due ? job->next_due : job->due_after) + missed;
    (void)snprintf(label, sizeof label, "%u", (unsigned)due);
    return MAKE(job_run, .name = job->name, .revision = job->revision, .due = job->next_due, .due_after = due,
                .next_due = due + below(draw, 8), .label = job->next_due ? label : NULL, .has_late = true,
                .late = missed > 0, .has_missed = true, .missed = missed);
}

static struct made make_step(const struct service *service, const struct slot *slot, enum step what) {
    Conclave__Log__Step step = CONCLAVE__LOG__STEP__INIT, *steps[] = {&step, &step};
    char digest[IMAGE_DIGEST_TEXT];
    (void)snprintf(digest, sizeof digest, "sha256:%064d", 0);
    step.what = (char *)step_name(what);
    step.has_slot = slot != NULL;
    step.slot = slot ? slot->number : 0;
    if (what == STEP_resolve || what == STEP_pull_failed) step.detail = digest;
    return MAKE(service_step, .name = service->name, .revision = service->revision, .n_steps = slot ? 2 : 1,
                .steps = steps);
}

static struct made random_launch(struct draw *draw, const struct state *state, const struct slot *slot) {
    const struct agent *chosen = NULL;
    struct arena arena;
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));)
        if (!chosen || (agent->status == AGENT_ACTIVE && below(draw, 2))) chosen = agent;
    if (!chosen) return command_random(draw, state);
    arena_init(&arena, COPY_LAUNCH_ARENA_BYTES);
    const struct resources *taken = &state_version(state, slot->version)->policy.need.amounts;
    struct made made = make_packed(COMMAND_OF(accept, copy_launch(state, slot, chosen, taken, &arena))->message);
    arena_done(&arena);
    return made;
}

/* The task runs, and its status has this label. */
static struct made report_labelled(const struct state *state, const struct task *task, const char *key,
                                   const char *value, uint8_t number) {
    Mesos__V1__Label label = MESOS__V1__LABEL__INIT, *list[] = {&label};
    Mesos__V1__Labels labels = MESOS__V1__LABELS__INIT;
    Mesos__V1__TaskID id = MESOS__V1__TASK_ID__INIT;
    Mesos__V1__TaskStatus status = MESOS__V1__TASK_STATUS__INIT;
    Conclave__Log__LaunchId launch = CONCLAVE__LOG__LAUNCH_ID__INIT;
    uint8_t uuid[16] = {number}, packed[256];
    label.key = (char *)key;
    label.value = (char *)value;
    labels.labels = list;
    labels.n_labels = 1;
    id.value = task->id;
    status.task_id = &id;
    status.state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    status.labels = &labels;
    launch.index = task->launch.index, launch.n = task->launch.n, launch.k = task->launch.k;
    return MAKE(task_report, .agent = task->agent, .framework_id = state_framework(state, task->framework)->id,
                .task_id = task->id, .launch = &launch, .state = TASK_RUNNING, .latest_state = TASK_RUNNING,
                .uuid = {sizeof uuid, uuid}, .status = {mesos__v1__task_status__pack(&status, packed), packed});
}

static struct made random_report(struct draw *draw, const struct state *state, const struct task *task,
                                 const struct version *version) {
    static const uint32_t ends[] = {TASK_FAILED, TASK_FINISHED, TASK_LOST, TASK_KILLING, TASK_GONE};
    uint32_t kind = below(draw, 48), now = task->kill_wanted ? TASK_KILLED : kind < 5 ? ends[kind] : TASK_RUNNING;
    uint8_t number = (uint8_t)below(draw, 200);
    char digest[IMAGE_DIGEST_TEXT];
    (void)snprintf(digest, sizeof digest, "sha256:%064d", kind > 42);
    if (version->pins && now == TASK_RUNNING && kind > 8)
        return report_labelled(state, task, IMAGE_DIGEST_LABEL, digest, number);
    if (version->knows_paths && now == TASK_RUNNING && kind > 8)
        return report_labelled(state, task, LABEL_HOST_PATHS, kind > 36 ? "/srv/db:/srv/web" : "", number);
    return make_report(task->agent, state_framework(state, task->framework)->id, task->id, task->launch, now, now,
                       number);
}

static struct made random_for_slot(struct draw *draw, const struct state *state, const struct service *service) {
    const struct slot *slot = service_slot_after(service, NULL);
    for (uint32_t skip = below(draw, service->slot_count); skip > 0; skip--)
        slot = service_slot_after(service, slot);
    enum step step =
        below(draw, 8) ? slot_step(state, slot, state_cluster_ms(state)) : (enum step)below(draw, STEP_forget + 1);
    const struct task *task = state_task(state, slot->old_task && below(draw, 2) ? slot->old_task : slot->task);
    /* Steps of the whole service do nothing for a slot, so two of them stand for the results of a pre-pull. */
    if (state_config(state)->level >= PREPULL_LEVEL && step >= STEP_expire)
        step = step == STEP_expire ? STEP_resolve : STEP_pull_failed;
    if (step == STEP_launch) return random_launch(draw, state, slot);
    if (step != STEP_none || !task) return make_step(service, slot, step);
    return random_report(draw, state, task, state_version(state, service->version));
}

static struct made signed_by(const char *principal, const struct command *command) {
    command->message->principal = (char *)principal;
    return make_packed(command->message);
}

static struct made random_principal(struct draw *draw, const struct state *state) {
    static const char *const who[] = {"ada", "bob", "a b"}, *const rights[] = {"admin", "view a", "run * as x,y",
                                                                               "run a", "fly"};
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    char *name = ONE_OF(who), *right = ONE_OF(rights);
    uint8_t bytes[16] = {(uint8_t)below(draw, 9)};
    const ProtobufCBinaryData hash = {below(draw, 9) ? 16 : 3, bytes};
    switch (below(draw, 7)) {
    case 0:
        return signed_by("ada", COMMAND(principal_add, .name = name, .kind = (char *)"person", .rights = right,
                                        .secret_hash = hash));
    case 1:
        return signed_by("ada", COMMAND(principal_rights, .name = name, .grant = right));
    case 2:
        return signed_by("ada", COMMAND(principal_rights, .name = name, .revoke = right));
    case 3:
        return signed_by("bob", COMMAND(principal_secret, .name = name, .secret_hash = hash, .has_lifetime_ms = 1,
                                        .lifetime_ms = 900, .has_keep_old_ms = 1, .keep_old_ms = 50));
    case 4:
        return signed_by("bob", COMMAND(principal_remove, .name = name));
    case 5:
        return signed_by("bob", COMMAND(principals_confirm, .incarnation = state_incarnation(state)));
    default:
        config.plain_http = (char *)(below(draw, 2) ? "10.0.0.0/8" : "10.0.0.0/80");
        return signed_by("bob", COMMAND(config_set, .config = &config));
    }
}

static struct made random_image(struct draw *draw, const struct state *state) {
    char digest[] = "sha256:0000000000000000000000000000000000000000000000000000000000000000";
    const struct image *image = state_image_next(state, 0);
    uint64_t number = image ? image->number + below(draw, 3) : 0;
    digest[sizeof digest - 2] = "01x"[below(draw, 3)];
    if (!image || below(draw, 3) == 0)
        return signed_by(number % 2 ? "ada" : "local:root",
                         COMMAND(image_put, .role = (char *)(below(draw, 2) ? "*" : "shop"),
                                 .name = (char *)"app:latest", .digest = digest, .bytes = 1));
    if (below(draw, 2)) return MAKE(image_use, .image = number, .used = below(draw, 3) == 0);
    if (state_config(state)->level >= IMAGE_LIMITS_LEVEL && number % 2)
        return MAKE(image_remove, .image = number, .has_force = true, .force = true);
    return MAKE(image_remove, .image = number, .has_if_unused_wall_ms = below(draw, 2),
                .if_unused_wall_ms = image->unused_wall_ms);
}

struct made service_random(struct draw *draw, const struct state *state) {
    uint32_t rare = below(draw, 64);
    if (rare == 0) return random_principal(draw, state);
    if (rare == 1 && state_config(state)->level >= PUSHED_LEVEL) return random_image(draw, state);
    if (below(draw, 2) == 0 || !state_leader(state)->index) return command_random(draw, state);
    const struct lock *lock = state_lock_next(state, 0);
    if (lock && below(draw, 24) == 0) return MAKE(lease_end, .task = lock->number + below(draw, 2));
    char *name = ONE_OF(names);
    const struct service *service = state_service_by_name(state, name);
    if (!service || below(draw, 24) == 0) return random_wish(draw, state, name);
    if (service->job && below(draw, 10) == 0) return random_run(draw, service, state_config(state)->level);
    enum step step = service_step(state, service, state_cluster_ms(state));
    if (service->slot_count == 0 || (step != STEP_none && below(draw, 2))) return make_step(service, NULL, step);
    return random_for_slot(draw, state, service);
}
