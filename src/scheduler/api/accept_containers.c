/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/accept_containers.h"

#include <string.h>

#include "scheduler/agents/secret_payload.h"
#include "scheduler/api/confinement.h"
#include "scheduler/api/volumes/volume_rights.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/frameworks/validate.h"
#include "scheduler/pool/offer.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/executors.h"
#include "scheduler/state/quota.h"
#include "scheduler/state/stock.h"
#include "wire/executor_info.h"
#include "wire/resources_operation.h"
#include "wire/resources_task.h"
#include "wire/task_container.h"
#include "wire/task_labels.h"
#include "wire/task_view.h"
#include "wire/utf8.h"

#define OPERATION(name) MESOS__V1__OFFER__OPERATION__TYPE__##name

struct new_executor {
    const char *id;
    const struct new_executor *next;
};

struct draft { /* of one container; functions on it leave a lack of memory in arena->error */
    struct accept *accept;
    struct arena *arena;
    Mesos__V1__ExecutorInfo *executor; /* NULL: it has one command task */
    Mesos__V1__TaskInfo **tasks;
    struct task_group group;
    Conclave__Log__Container *container;
    struct err refusal; /* of all its tasks; code 0: none */
    bool revocable;     /* its one task is */
    size_t task_n;
    struct resources pool_before; /* with an executor: what a refusal puts back */
    const struct new_executor *executors_before;
};

bool accept_offer_add(struct accept *accept, const struct offer *offer) {
    struct resources borrowed = {0};
    if (resources_add(&accept->pool, &offer->resources)) return false;
    if (!offer->revocable) return true;
    resources_copy(&borrowed, &offer->resources);
    resources_keep_for(&borrowed, "*");
    int rc = resources_add(&accept->revocable, &borrowed);
    resources_done(&borrowed);
    return rc == 0;
}

void accept_done(struct accept *accept) {
    resources_done(&accept->pool);
    resources_done(&accept->revocable);
    if (accept->draft) resources_done(&accept->draft->pool_before);
}

static ProtobufCBinaryData packed(const ProtobufCMessage *message, struct arena *arena) {
    uint8_t *data = arena_alloc(arena, protobuf_c_message_get_packed_size(message));
    return (ProtobufCBinaryData){.len = data ? protobuf_c_message_pack(message, data) : 0, .data = data};
}

static int refuse(struct draft *d, const char *why) {
    return err_set(&d->refusal, ERR_INVALID, "%s", why);
}

static int rights_check(struct draft *d, Mesos__V1__TaskInfo *t) {
    const struct accept *a = d->accept;
    if (!a->role) return 0;
    int rc = confinement_of_task(a->caller, a->role, a->framework->user, t, d->arena, &d->refusal);
    return rc ? rc : volume_container_check(a->caller, a->state, a->role, t->container, &d->refusal);
}

static int executor_rights_check(struct draft *d, const Mesos__V1__TaskInfo *as_task) {
    const struct accept *a = d->accept;
    if (task_is_confined(as_task)) return refuse(d, "An executor cannot be confined: remove the label " LABEL_CONFINED);
    if (!a->role) return 0;
    int rc = run_rights_task(a->caller, a->role, a->framework->user, as_task, &d->refusal);
    return rc ? rc : volume_container_check(a->caller, a->state, a->role, as_task->container, &d->refusal);
}

static int secrets_check(struct draft *d, const Mesos__V1__TaskInfo *t) {
    return d->accept->role ? secret_payload_check(d->accept->state, d->accept->role, t, &d->refusal) : 0;
}

/* One revocable resource makes the whole task revocable. The marks come off, because only the leader needs them.
 * Below BATCH_LEVEL they stay, and the resources are refused for it. */
static int revocable_check(struct draft *d, const Mesos__V1__TaskInfo *t) {
    const struct accept *a = d->accept;
    if (state_config(a->state)->level < BATCH_LEVEL) return 0;
    for (size_t i = 0; i < t->n_resources; i++) {
        d->revocable |= t->resources[i]->revocable != NULL;
        t->resources[i]->revocable = NULL;
    }
    if (!d->revocable) return 0;
    if (d->executor)
        return refuse(d,
                      "Tasks with an executor cannot use revocable resources: set 'command' instead, and use LAUNCH");
    if (a->valid && resources_empty(&a->revocable))
        return refuse(d, "Task uses revocable resources, but the offers have none left: remove 'revocable'");
    const Mesos__V1__DurationInfo *grace = t->kill_policy ? t->kill_policy->grace_period : NULL;
    if (!grace || grace->nanoseconds / 1000000 <= EVICTION_GRACE_MAX_MS) return 0;
    return err_set(&d->refusal, ERR_INVALID, "The 'grace_period' of a revocable task must not exceed %d s",
                   EVICTION_GRACE_MAX_MS / 1000);
}

static bool is_firm(const struct accept *a, const struct resources *wanted) {
    return resources_empty(&a->revocable) || resources_fit(&a->pool, &a->revocable, wanted);
}

/* A shared volume stays for the next task. */
static int pool_sub(struct resources *pool, const struct resources *wanted) {
    int rc = resources_sub(pool, wanted);
    for (uint32_t i = 0; rc == 0 && i < resources_count(wanted); i++) {
        const struct resources_part part = resources_part(wanted, i);
        if (part.shared) rc = resources_add(pool, &part.alone);
    }
    return rc;
}

/* Checks the container as its agent will get it, with the persistent volumes. `parent` is the executor of a group. */
static int mounts_check(struct draft *d, const Mesos__V1__TaskInfo *t, const Mesos__V1__ExecutorInfo *parent) {
    Mesos__V1__TaskInfo sent = *t;
    int rc = persistent_mounts_add(t->n_resources, t->resources, parent, &sent.container, d->arena, &d->refusal);
    return rc || sent.container == t->container ? rc : task_container_check(&sent, &d->refusal);
}

/* Takes resources out of what is left of the offers. `who` is the subject of a refusal. */
static int pool_take(struct draft *d, const char *who, const Mesos__V1__TaskInfo *t, const struct resources *wanted) {
    struct accept *a = d->accept;
    for (size_t i = 0; a->role && i < t->n_resources; i++) {
        const Mesos__V1__Resource__AllocationInfo *allocation = t->resources[i]->allocation_info;
        if (allocation && allocation->role && strcmp(allocation->role, a->role) != 0)
            return err_set(
                &d->refusal, ERR_INVALID,
                "%s's resources have a different role than the offers: copy the offered 'allocation_info', or omit it",
                who);
    }
    if (!a->valid) return 0;
    const char *missing = resources_short(&a->pool, wanted);
    if (missing &&
        (resources_have_reserved(wanted) || resources_amount(&a->pool, missing) >= resources_amount(wanted, missing)) &&
        (resources_have_reserved(wanted) || resources_have_reserved(&a->pool)))
        return err_set(&d->refusal, ERR_INVALID,
                       "%s uses %s that does not match the remaining offered resources: copy the reservations and the "
                       "'disk' of the offered resources",
                       who, missing);
    if (missing)
        return err_set(&d->refusal, ERR_INVALID, "%s uses more %s than remains in the offers after the preceding tasks",
                       who, missing);
    if (!d->revocable && !is_firm(a, wanted))
        return err_set(&d->refusal, ERR_INVALID,
                       "%s uses resources that were offered as revocable: copy the 'revocable' field from the offer, "
                       "or decline the offer",
                       who);
    if (pool_sub(&a->pool, wanted))
        return err_set(&d->refusal, ERR_INVALID, "%s would split the offered ranges into too many intervals", who);
    if (d->revocable) resources_remain(&a->revocable, wanted);
    return 0;
}

static int executor_check(struct draft *d, const Mesos__V1__TaskInfo *as_task, struct resources *ret) {
    const Mesos__V1__FrameworkID *owner = d->executor->framework_id;
    if (!d->group.size && d->tasks[0]->command) return refuse(d, "Task sets both 'command' and 'executor'");
    if (!d->group.size && executor_is_default(d->executor))
        return refuse(d, "The default executor runs only task groups: use LAUNCH_GROUP");
    if (owner && strcmp(owner->value, d->accept->framework->id) != 0)
        return refuse(d, "Executor's 'framework_id' does not match the framework: omit the field");
    int rc = executor_rights_check(d, as_task);
    if (rc == 0) rc = revocable_check(d, as_task);
    if (rc == 0) rc = validate_executor(d->executor, as_task, state_reserves(d->accept->state), ret, &d->refusal);
    if (rc) return rc;
    rc = secrets_check(d, as_task);
    if (rc == 0) rc = mounts_check(d, as_task, NULL);
    if (rc) resources_done(ret);
    return rc;
}

/* Only the first task of a new executor pays for it. */
static void executor_charge(struct draft *d, const Mesos__V1__TaskInfo *as_task, const struct resources *wanted) {
    struct accept *a = d->accept;
    Conclave__Log__ExecutorLaunch *e = d->container->executor;
    if (state_executor(a->state, a->framework->number, a->agent, e->executor_id)) return;
    e->resources = resources_to_log(wanted, &d->arena->allocator);
    for (const struct new_executor *paid = a->executors; paid; paid = paid->next)
        if (!strcmp(paid->id, e->executor_id)) return;
    const struct new_executor first = {e->executor_id, a->executors};
    if (pool_take(d, "Executor", as_task, wanted) == 0) a->executors = arena_message(d->arena, sizeof first, &first);
}

static void executor_make(struct draft *d) {
    const Mesos__V1__TaskInfo *as_task = executor_as_task(d->executor, d->arena);
    Conclave__Log__ExecutorLaunch *e =
        ARENA_MESSAGE(d->arena, Conclave__Log__ExecutorLaunch, CONCLAVE__LOG__EXECUTOR_LAUNCH__INIT);
    struct resources wanted = {0};
    if (!as_task || !e || executor_check(d, as_task, &wanted)) return;
    d->executor->framework_id = event_framework_id(d->accept->framework->id, d->arena);
    e->executor_id = d->executor->executor_id->value;
    e->info = packed(&d->executor->base, d->arena);
    d->container->executor = e;
    executor_charge(d, as_task, &wanted);
    resources_done(&wanted);
}

static int group_join(struct draft *d, Mesos__V1__TaskInfo *t) {
    if (t->executor && d->container->executor) {
        if (!t->executor->framework_id) t->executor->framework_id = d->executor->framework_id;
        ProtobufCBinaryData own = packed(&t->executor->base, d->arena), common = d->container->executor->info;
        if (!own.data || !common.data || own.len != common.len || memcmp(own.data, common.data, own.len) != 0)
            return refuse(d, "Task's 'executor' differs from that of its group: omit the field");
    }
    t->executor = d->executor;
    return 0;
}

/* Apply sees what a task reserves, but not that its `limits` let it take any amount of memory. */
static int memory_check(struct draft *d, const Mesos__V1__TaskInfo *t) {
    const struct accept *a = d->accept;
    struct task_limits limits;
    struct err err;
    if (!a->role || state_quota_roles(a->state) == 0 || task_limits_read(t, &limits, &err)) return 0;
    bool unstated = limits.mem_bytes == UINT64_MAX && quota_limits_memory(a->state, role_nearest(a->state, a->role));
    return unstated ? refuse(d, QUOTA_MEMORY_UNSTATED) : 0;
}

static int task_check(struct draft *d, Mesos__V1__TaskInfo *t, struct resources *ret) {
    bool custom = executor_is_custom(d->executor); /* Then only the executor runs anything, with its own rights. */
    if (d->group.size && group_join(d, t)) return ERR_INVALID;
    if (protobuf_c_message_get_packed_size(&t->base) > STATE_TASK_BYTES_MAX)
        return refuse(d, "Task is larger than 64 KiB");
    int rc = custom ? 0 : rights_check(d, t);
    Mesos__V1__TaskInfo checked = *t;
    if (custom) checked.command = NULL;
    if (rc == 0) rc = memory_check(d, t);
    if (rc == 0) rc = revocable_check(d, t);
    if (rc == 0)
        rc = validate_task(&checked, d->accept->valid ? d->accept->agent_id : NULL, state_reserves(d->accept->state),
                           ret, &d->refusal);
    if (rc == 0 && custom && resources_have_volumes(ret))
        rc = refuse(d, "A task with a custom executor cannot have a persistent volume: add the volume to the "
                       "executor's resources");
    if (rc == 0 && !custom) rc = mounts_check(d, t, d->executor);
    if (rc == 0 && !custom) rc = secrets_check(d, t);
    return rc ? rc : pool_take(d, "Task", t, ret);
}

static Conclave__Log__TaskLaunch *launch_make(struct draft *d, Mesos__V1__TaskInfo *t) {
    Conclave__Log__TaskLaunch *l = ARENA_MESSAGE(d->arena, Conclave__Log__TaskLaunch, CONCLAVE__LOG__TASK_LAUNCH__INIT);
    struct task_view_message view;
    struct resources wanted = {0};
    if (!l) return NULL;
    if (!d->refusal.code && task_check(d, t, &wanted) && d->group.size)
        (void)err_wrap(&d->refusal, "In the group's task '%.40s'", t->task_id->value);
    l->task_id = t->task_id->value;
    l->name = t->name;
    l->has_revocable = l->revocable = d->revocable;
    if (d->refusal.code) resources_done(&wanted); /* Apply does not read those of a refused task. */
    l->resources = resources_to_log(&wanted, &d->arena->allocator);
    resources_done(&wanted);
    l->has_view = !d->refusal.code && task_view_of(t, &view);
    if (l->has_view) l->view = packed(&view.task.base, d->arena);
    if (d->group.size && !task_group_mark(t, d->group, d->arena)) return NULL;
    l->info.data = (uint8_t *)"";
    if (!d->refusal.code || protobuf_c_message_get_packed_size(&t->base) <= STATE_TASK_BYTES_MAX)
        l->info = packed(&t->base, d->arena);
    return l;
}

static void container_refuse(struct draft *d) {
    char *text = arena_strndup(d->arena, d->refusal.text, strlen(d->refusal.text));
    d->container->executor = NULL;
    for (size_t i = 0; !d->arena->error && i < d->container->n_tasks; i++) {
        Conclave__Log__TaskLaunch *l = d->container->tasks[i];
        l->refusal = utf8_repair(text);
        l->has_unauthorized = l->unauthorized = d->refusal.code == ERR_FORBIDDEN;
    }
}

static void container_begin(struct draft *d) {
    Conclave__Log__Container *c = ARENA_MESSAGE(d->arena, Conclave__Log__Container, CONCLAVE__LOG__CONTAINER__INIT);
    if (!c || !(c->tasks = arena_alloc(d->arena, d->task_n * sizeof *c->tasks))) return;
    d->container = c;
    d->executors_before = d->accept->executors;
    if (d->executor) resources_copy(&d->pool_before, &d->accept->pool);
    if (d->executor && !d->refusal.code) executor_make(d);
}

/* What is refused takes nothing of the offers. */
static void container_end(struct draft *d) {
    if (d->refusal.code) container_refuse(d);
    if (d->refusal.code && d->executor) {
        resources_copy(&d->accept->pool, &d->pool_before);
        d->accept->executors = d->executors_before;
    }
    resources_done(&d->pool_before);
    d->container = NULL;
}

/* The tasks of one operation; its type says what it is, whatever other members are set. */
static size_t operation_tasks(const Mesos__V1__Offer__Operation *op, Mesos__V1__TaskInfo ***ret) {
    *ret = NULL;
    if (op->type == OPERATION(LAUNCH) && op->launch) {
        *ret = op->launch->task_infos;
        return op->launch->n_task_infos;
    }
    if (op->type != OPERATION(LAUNCH_GROUP) || !op->launch_group || !op->launch_group->task_group) return 0;
    *ret = op->launch_group->task_group->tasks;
    return op->launch_group->task_group->n_tasks;
}

size_t accept_size(const Mesos__V1__Scheduler__Call__Accept *a) {
    size_t n = 0;
    for (size_t i = 0; i < a->n_operations; i++) {
        Mesos__V1__TaskInfo **tasks;
        const Mesos__V1__Offer__Operation *op = a->operations[i];
        bool launches = op->type == OPERATION(LAUNCH) || op->type == OPERATION(LAUNCH_GROUP);
        n += launches ? operation_tasks(op, &tasks) : 1;
    }
    return n;
}

/* ---- operations that launch nothing ---- */

/* A role may be offered what is reserved for one above it. To give that back is for those who may run there. */
static int release_check(const struct accept *a, const struct resources *from, struct err *err) {
    for (uint32_t i = 0; i < resources_count(from); i++) {
        const char *role = resources_part(from, i).role;
        if (!caller_runs(a->caller, role, NULL))
            return err_set(err, ERR_FORBIDDEN,
                           "User '%s' needs the 'run %.50s' permission to unreserve these resources", a->caller->name,
                           role);
    }
    return 0;
}

static int conversion_draw(struct accept *a, uint32_t type, const struct resources *from, const struct resources *to,
                           struct err *err) {
    const char *missing = resources_short(&a->pool, from);
    if (missing)
        return err_set(err, ERR_INVALID, "The offers do not have enough %s left with these exact reservations",
                       missing);
    if (!is_firm(a, from)) return err_set(err, ERR_INVALID, "Revocable resources cannot be reserved");
    if (type == CONVERSION_UNRESERVE && release_check(a, from, err)) return ERR_FORBIDDEN;
    if (type == CONVERSION_CREATE && !a->keeps_volumes)
        return err_set(err, ERR_INVALID,
                       "The agent is too old to support persistent volumes: upgrade it, or choose another agent");
    for (uint32_t i = 0; i < resources_count(to); i++) {
        const struct resources_part part = resources_part(to, i);
        if (part.shared && !framework_can(a->framework, CAP_SHARED_RESOURCES))
            return err_set(err, ERR_INVALID, "A shared volume needs the capability SHARED_RESOURCES");
        if (part.refined_from && !framework_can(a->framework, CAP_RESERVATION_REFINEMENT))
            return err_set(err, ERR_INVALID, "A refined reservation needs the capability RESERVATION_REFINEMENT");
    }
    if (resources_sub(&a->pool, from))
        return err_set(err, ERR_LIMIT, "The operation would split the ranges into too many intervals");
    (void)resources_add(&a->pool, to);
    return 0;
}

static void conversion_make(struct accept *a, const Mesos__V1__Offer__Operation *op, struct arena *arena,
                            Conclave__Log__Operation *ret) {
    const struct conversion_asker asker = {a->role, a->framework->principal};
    struct resources from = {0}, to = {0};
    struct err err = {0};
    if (conversion_from_mesos(op, &asker, &from, &to, &err) || conversion_draw(a, op->type, &from, &to, &err)) {
        char *text = arena_strndup(arena, err.text, strlen(err.text));
        ret->refusal = text ? utf8_repair(text) : NULL;
    } else {
        ret->from = resources_to_log(&from, &arena->allocator);
        ret->to = resources_to_log(&to, &arena->allocator);
    }
    resources_done(&from);
    resources_done(&to);
}

/* ---- one step ---- */

static void operation_begin(struct accept *accept, const Mesos__V1__Offer__Operation *op, size_t task_n,
                            struct arena *arena, Conclave__Log__Accept *ret) {
    Conclave__Log__Operation *o = ARENA_MESSAGE(arena, Conclave__Log__Operation, CONCLAVE__LOG__OPERATION__INIT);
    if (!o) return;
    o->type = op->has_type ? (uint32_t)op->type : 0;
    o->id = op->id ? op->id->value : NULL;
    o->containers = arena_alloc(arena, (task_n + 1) * sizeof *o->containers);
    if (accept->role && conversion_name(op->type) && state_reserves(accept->state))
        conversion_make(accept, op, arena, o);
    ret->operations[ret->n_operations++] = o;
}

/* `tasks` are the `n` that the operation has left. */
static void task_step(struct accept *accept, const Mesos__V1__Offer__Operation *op, Mesos__V1__TaskInfo **tasks,
                      size_t n, struct arena *arena, Conclave__Log__Operation *ret) {
    bool group = op->type == OPERATION(LAUNCH_GROUP);
    struct draft *d = accept->draft;
    if (!d->container) {
        *d = (struct draft){.accept = accept,
                            .arena = arena,
                            .tasks = tasks,
                            .task_n = group ? n : 1,
                            .executor = group ? op->launch_group->executor : tasks[0]->executor};
        if (group) d->group = (struct task_group){accept->groups++, (unsigned)n};
        if (d->task_n > TASK_GROUP_MAX)
            (void)err_set(&d->refusal, ERR_INVALID, "A task group can have at most %d tasks", TASK_GROUP_MAX);
        if (op->id) (void)refuse(d, "An operation that launches tasks must not have an id");
        container_begin(d);
        if (!d->container) return;
        ret->containers[ret->n_containers++] = d->container;
    }
    Conclave__Log__Container *c = d->container;
    c->tasks[c->n_tasks] = launch_make(d, tasks[0]);
    if (++c->n_tasks == d->task_n) container_end(d);
}

int accept_step(struct accept *accept, const Mesos__V1__Scheduler__Call__Accept *a, struct arena *arena,
                Conclave__Log__Accept *ret) {
    static const struct draft none;
    const Mesos__V1__Offer__Operation *op = a->operations[accept->operation];
    Mesos__V1__TaskInfo **tasks;
    size_t n = operation_tasks(op, &tasks);
    if (!accept->draft) {
        accept->draft = arena_message(arena, sizeof none, &none);
        ret->operations = arena_alloc(arena, (a->n_operations + 1) * sizeof *ret->operations);
    }
    if (!accept->draft || !ret->operations) return ERR_LIMIT;
    if (accept->task == 0) operation_begin(accept, op, n, arena, ret);
    if (arena->error) return ERR_LIMIT;
    if (n) task_step(accept, op, tasks + accept->task, n - accept->task, arena, ret->operations[accept->operation]);
    if (++accept->task >= n) {
        accept->task = 0;
        accept->operation++;
    }
    return arena->error ? ERR_LIMIT : 0;
}
