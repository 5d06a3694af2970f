/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/topic.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "cli/log/parts.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/command.h"
#include "scheduler/state/volumes/volumes.h"

#define MEMBERS_BYTES (256u << 20)
#define MEMBER_BYTES  (STATE_ID_MAX + 32)
#define BATCH_PREFIX  "batch-"

/* ---- members, written as the parts of commands are: "service=web", "volume=#3" ---- */

struct topic_member {
    bool present;
    char text[];
};

static bool member_equal(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp(((const struct topic_member *)(uintptr_t)value)->text, key);
}

static struct topic_member *member_find(const struct topic *t, const char *text) {
    uint64_t found = map_get(&t->members, hash128_of(text, strlen(text)).lo, member_equal, NULL, text);
    return (struct topic_member *)(uintptr_t)found;
}

static bool has_prefix_of(const struct topic *t, const char *key, const char *value, size_t len) {
    char text[MEMBER_BYTES];
    (void)snprintf(text, sizeof text, "%s=%.*s", key, (int)len, value);
    const struct topic_member *member = member_find(t, text);
    return member && member->present;
}

static bool has(const struct topic *t, const char *key, const char *value) {
    return has_prefix_of(t, key, value, strlen(value));
}

static void member_set(struct topic *t, const char *key, const char *value, bool present) {
    char text[MEMBER_BYTES];
    (void)snprintf(text, sizeof text, "%s=%s", key, value);
    size_t len = strlen(text);
    struct topic_member *member = member_find(t, text);
    if (!member && present && (member = arena_alloc(&t->arena, sizeof *member + len + 1))) {
        memcpy(member->text, text, len + 1);
        map_put(&t->members, hash128_of(text, len).lo, (uintptr_t)member);
    }
    if (member) member->present = present;
}

static const char *number_text(const char *prefix, uint64_t number, char ret[24]) {
    (void)snprintf(ret, 24, "%s%" PRIu64, prefix, number);
    return ret;
}

void topic_init(struct topic *t, enum topic_kind kind, const char *name, bool within_stack) {
    static const char *const keys[TOPIC_KINDS] = {"service", "stack", "batch", "volume"};
    *t = (struct topic){.kind = kind, .name = name, .within_stack = within_stack};
    arena_init(&t->arena, MEMBERS_BYTES);
    member_set(t, keys[kind], name, true);
}

/* A command has only the name, so now its members must tell. */
void topic_restrict(struct topic *t, const char *role) {
    if (t->kind != TOPIC_STACK && t->kind != TOPIC_VOLUME) return;
    t->role = role;
    member_set(t, t->kind == TOPIC_STACK ? "stack" : "volume", t->name, false);
}

void topic_done(struct topic *t) {
    map_done(&t->members);
    arena_done(&t->arena);
}

/* ---- learning ---- */

static bool is_named(const struct topic *t, const char *name) {
    return name && !strcmp(name, t->name);
}

static bool is_in_role(const struct topic *t, const char *role) {
    return !t->role || !strcmp(t->role, role ? role : "*");
}

/* The volumes and secrets of a stack's file get its name in front. */
static bool is_of_stack(const struct topic *t, const char *name) {
    size_t len = strlen(t->name);
    return t->kind == TOPIC_STACK && !strncmp(name, t->name, len) && name[len] == '_';
}

static bool spec_belongs(const struct topic *t, const struct state *state, const char *name,
                         const Conclave__Services__Spec *spec) {
    if (t->kind == TOPIC_STACK) return is_named(t, spec->stack);
    if (t->kind != TOPIC_SERVICE) return false;
    if (is_named(t, name) || (spec->app && is_named(t, spec->app->id))) return true;
    return is_named(t, spec->stack_service) && (t->within_stack || !state || !state_service_by_name(state, t->name));
}

/* The VOLUME of an image is in no specification, and has only a claim. */
static bool service_mounts(const struct topic *t, const struct state *state, const struct service *s) {
    for (const struct version *v = NULL; (v = service_version_after(s, v));)
        if ((v->number == s->version || v->slots || v->old_slots) && policy_mount(&v->policy, t->name)) return true;
    const struct slot *first = s->job ? NULL : service_slot_after(s, NULL);
    const struct claim *claim =
        first ? state_claim(state, service_role(state, s), t->name, s->name, first->index) : NULL;
    return claim && claim->slot;
}

static void service_learn(struct topic *t, const struct state *state, const struct service *s) {
    if (!s) return;
    member_set(t, "service", s->name,
               !is_in_role(t, service_role(state, s)) ? false
               : t->kind == TOPIC_VOLUME              ? service_mounts(t, state, s)
                                         : spec_belongs(t, state, s->name, state_version(state, s->version)->parsed));
}

static void volume_learn(struct topic *t, const struct volume *v) {
    char number[24];
    if (!v || !is_in_role(t, v->role)) return;
    bool belongs = t->kind == TOPIC_VOLUME ? is_named(t, v->name) : is_of_stack(t, v->name);
    for (const struct claim *c = NULL; t->kind != TOPIC_VOLUME && !belongs && (c = volume_claim_after(v, c));)
        belongs = has(t, "service", c->service);
    if (belongs) member_set(t, "volume", number_text("#", v->number, number), true);
}

static void batch_learn(struct topic *t, const struct state *state, const struct batch *b) {
    char number[24];
    if (!is_in_role(t, batch_role(state, b))) return;
    if (t->kind == TOPIC_BATCH ? is_named(t, b->name) : t->kind == TOPIC_VOLUME && policy_mount(&b->policy, t->name))
        member_set(t, "batch", number_text("", b->number, number), true);
}

void topic_survey(struct topic *t, const struct state *state) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        service_learn(t, state, s);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        volume_learn(t, v);
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        batch_learn(t, state, b);
}

static void record_learn(struct topic *t, const struct state *state, const struct touched_record *one) {
    const struct claim *claim = one->kind == RECORD_CLAIM ? one->record : NULL;
    if (one->kind == RECORD_SERVICE) service_learn(t, state, one->record);
    if (one->kind == RECORD_VOLUME) volume_learn(t, one->record);
    if (one->kind == RECORD_BATCH) batch_learn(t, state, one->record);
    if (claim) service_learn(t, state, state_service_by_name(state, claim->service));
    if (claim) volume_learn(t, state_volume(state, claim->volume));
}

static void put_learn(struct topic *t, const Conclave__Log__ServicePut *put) {
    if (is_in_role(t, put->role) && spec_belongs(t, NULL, put->name, put->spec))
        member_set(t, "service", put->name, true);
}

/* The task of a framework has its volumes among its resources. */
static void launches_learn(struct topic *t, const Conclave__Log__Accept *accept) {
    struct accept_walk walk = {0};
    for (const Conclave__Log__TaskLaunch *launch; (launch = accept_next(accept, &walk));)
        for (size_t i = 0; i < launch->resources->n_parts; i++)
            if (launch->resources->parts[i]->disk && is_named(t, launch->resources->parts[i]->disk->volume))
                member_set(t, "task", launch->task_id, true);
}

static void command_learn(struct topic *t, const Conclave__Log__Command *c, const struct state *state) {
    size_t count = 0;
    const struct touched_record *changed = state ? state_changed(state, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        record_learn(t, state, &changed[i]);
    if (c->accept && t->kind == TOPIC_VOLUME) launches_learn(t, c->accept);
    if (state) return;
    if (c->service_put) put_learn(t, c->service_put);
    for (size_t i = 0; c->service_put_all && i < c->service_put_all->n_puts; i++)
        put_learn(t, c->service_put_all->puts[i]);
}

/* ---- matching ---- */

/* The id of a copy begins with its service, and that of an attempt with its batch. Other frameworks may choose the
 * same ids. `framework` is NULL if it is not known. */
static bool task_belongs(const struct topic *t, const char *id, const struct framework *framework) {
    const size_t len = strcspn(id, "."), skip = strlen(BATCH_PREFIX);
    if (has(t, "task", id)) return true;
    if (!id[len] || (framework && framework->status != FRAMEWORK_INNER)) return false;
    if ((!framework || !framework->of_batches) && has_prefix_of(t, "service", id, len)) return true;
    return (!framework || framework->of_batches) && !strncmp(id, BATCH_PREFIX, skip) &&
           has_prefix_of(t, "batch", id + skip, len - skip);
}

static bool service_belongs(const struct topic *t, const struct service *s) {
    return s && has(t, "service", s->name);
}

static bool record_belongs(const struct topic *t, const struct state *state, const struct touched_record *one) {
    char number[24];
    const struct task *task = one->record;
    switch (one->kind) {
    case RECORD_TASK:
        return task_belongs(t, task->id, state_framework(state, task->framework));
    case RECORD_SERVICE:
        return service_belongs(t, one->record);
    case RECORD_VERSION:
        return service_belongs(t, state_service(state, ((const struct version *)one->record)->service));
    case RECORD_SLOT:
        return service_belongs(t, state_service(state, ((const struct slot *)one->record)->service));
    case RECORD_VOLUME:
        return has(t, "volume", number_text("#", ((const struct volume *)one->record)->number, number));
    case RECORD_BATCH:
        return has(t, "batch", number_text("", ((const struct batch *)one->record)->number, number));
    default:
        return false;
    }
}

struct search {
    const struct topic *topic;
    const struct framework *framework;
    const char *role; /* of the secret that the command names */
    bool found;
};

static void on_part(void *ctx, const char *key, const char *value) {
    struct search *s = ctx;
    if (s->found || !value) return;
    if (!strcmp(key, "task"))
        s->found = task_belongs(s->topic, value, s->framework);
    else
        s->found = has(s->topic, key, value) ||
                   (!strcmp(key, "secret") && is_of_stack(s->topic, value) && is_in_role(s->topic, s->role));
}

static bool member_met(const struct topic *t, const struct log_item *item, const struct state *state) {
    struct search search = {.topic = t};
    struct log_subject s;
    size_t count = 0;
    const struct touched_record *changed = state ? state_changed(state, &count) : NULL;
    for (size_t i = 0; i < count; i++)
        if (record_belongs(t, state, &changed[i])) return true;
    log_subject(item, &s);
    if (state && s.framework)
        search.framework =
            s.framework_number ? state_framework(state, s.framework_number) : state_framework_by_id(state, s.framework);
    if (item->command->secret_set) search.role = item->command->secret_set->role;
    if (item->command->secret_remove) search.role = item->command->secret_remove->role;
    log_parts(item, on_part, &search);
    const Conclave__Log__BatchPut *put = item->command->batch_put;
    return search.found || (put && t->kind == TOPIC_BATCH && is_named(t, put->name));
}

/* The command that ends a membership counts, and so does the one that begins it. */
bool topic_concerned(struct topic *t, const struct log_item *item, const struct state *state) {
    if (!item->command) return false;
    bool before = member_met(t, item, state);
    command_learn(t, item->command, state);
    return before || member_met(t, item, state);
}
