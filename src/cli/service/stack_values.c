/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/stack_values.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/secret_client.h"
#include "cli/service/shipped_edits.h"
#include "services/spec/spec_files.h"
#include "services/spec/spec_secrets.h"
#include "wire/task_labels.h"

struct planned_use {
    struct planned_use *next;
    Conclave__Services__SecretUse *use;
};

struct planned_value {
    struct planned_value *next;
    const char *role, *name;
    const struct stack_value *value; /* NULL: it is external */
    uint64_t version;
    struct planned_use *uses; /* of that version */
    bool differs, wanted;     /* from the newest version; by some service */
    bool asked, arrives;      /* whether it would reach its volume */
    uint64_t ticket;          /* under which it was staged, or 0 */
    bool is_sent;             /* since its version was last planned */
    const char *edit_for;     /* a service whose volume is to get an edit, or NULL */
};

static int entry_compare(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

int stack_path_stat(void *arg, const char *path, struct stack_entry *ret, struct buf *names, struct err *err) {
    struct dirent **entries;
    struct stat st;
    (void)arg;
    if (stat(path, &st) != 0) return err_sys(err, errno, "%.160s", path);
    ret->kind = S_ISREG(st.st_mode) ? STACK_FILE : S_ISDIR(st.st_mode) ? STACK_DIRECTORY : STACK_OTHER;
    ret->mode = st.st_mode & 0777;
    if (!names) return 0;
    int count = scandir(path, &entries, NULL, entry_compare);
    if (count < 0) return err_sys(err, errno, "%.160s", path);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (strcmp(name, ".") != 0 && strcmp(name, "..") != 0) (void)buf_append(names, name, strlen(name) + 1);
        free(entries[i]);
    }
    free(entries);
    return 0;
}

bool stack_path_resolve(void *arg, const char *path, struct buf *ret) {
    char real[PATH_MAX];
    (void)arg;
    ssize_t len = realpath(path, real) ? (ssize_t)strlen(real) : readlink(path, real, sizeof real);
    return len > 0 && buf_append(ret, real, (size_t)len) == 0;
}

static int value_send(struct service_client *c, const struct planned_value *p, bool dry_run,
                      Conclave__Secrets__Changed **ret) {
    Conclave__Secrets__Put put = CONCLAVE__SECRETS__PUT__INIT;
    put.has_value = put.has_update = put.has_of_file = put.of_file = true;
    put.has_ticket = p->ticket != 0;
    put.ticket = p->ticket;
    put.value = p->value->bytes;
    put.kind = (char *)p->value->kind;
    return secret_send(c, p->role, p->name, &put, dry_run, ret);
}

int value_upload(struct service_client *c, struct values_plan *plan, const char *role,
                 const struct stack_value *value) {
    Conclave__Secrets__Changed *changed = NULL;
    struct planned_value *p = arena_alloc(&c->arena, sizeof *p);
    CHECK(p);
    *p = (struct planned_value){plan->first, role, value->name, value, .ticket = c->ticket};
    plan->first = p;
    return value_send(c, p, false, &changed);
}

bool value_differs(struct service_client *c, const char *role, const struct stack_value *value) {
    Conclave__Secrets__Changed *changed = NULL;
    int rc = value_send(c, &(struct planned_value){.role = role, .name = value->name, .value = value}, true, &changed);
    return rc == 0 && changed->changed && changed->version > 1;
}

static int version_ask(struct service_client *c, struct planned_value *p) {
    Conclave__Secrets__Changed *changed = NULL;
    Conclave__Secrets__Secrets *found = NULL;
    int rc = p->value ? value_send(c, p, true, &changed) : secrets_get(c, p->role, p->name, &found);
    if (!p->value && (rc == ERR_NOT_FOUND || (rc == 0 && !found->n_secrets)))
        return err_set(&c->err, ERR_NOT_FOUND,
                       "secret or config %.100s not found: create it with conclave secret set%s%.40s %.60s FILE",
                       p->name, strcmp(p->role, "*") ? " --role " : "", strcmp(p->role, "*") ? p->role : "", p->name);
    if (rc) return rc;
    CHECK(changed || found);
    p->version = changed ? changed->version : found->secrets[0]->version;
    p->is_sent = false;
    p->differs = changed && changed->changed;
    return 0;
}

uint64_t value_version(struct service_client *c, const char *role, const struct stack_value *value) {
    struct planned_value p = {.role = role, .name = value->name, .value = value};
    return version_ask(c, &p) ? 0 : p.version;
}

static int planned_find(struct service_client *c, struct values_plan *plan, const struct stack_value *value,
                        const char *role, const char *name, struct planned_value **ret) {
    struct planned_value **at = &plan->first;
    while (*at && (strcmp((*at)->name, name) != 0 || strcmp((*at)->role, role) != 0))
        at = &(*at)->next;
    bool known = *at != NULL;
    if (!known) *at = arena_alloc(&c->arena, sizeof **at);
    *ret = *at;
    CHECK(*ret);
    if (known) return 0;
    **ret = (struct planned_value){.role = role, .name = name, .value = value};
    return version_ask(c, *ret);
}

/* A top-level `name` can make two stacks write the same secret. The warning is best effort. */
static void other_users_warn(struct service_client *c, const struct planned_value *p, const char *stack) {
    Conclave__Secrets__Secrets *found = NULL;
    if (p->version == 1 || secrets_get(c, p->role, p->name, &found) || !found->n_secrets) return;
    for (size_t i = 0; i < found->secrets[0]->n_services; i++) {
        ServiceView *view = NULL;
        if (service_look(c, found->secrets[0]->services[i], &c->arena, &view) || !view) continue;
        const ServiceRow *user = view->services[0];
        if (user->stack && !strcmp(user->stack, stack)) continue;
        service_warn("%s is also used by %s, which is not part of this stack and may receive the new value when it is "
                     "next deployed; use a different name to keep the values apart",
                     p->name, user->name);
        return;
    }
}

static void planned_want(struct service_client *c, struct planned_value *p, const char *stack) {
    if (p->value && p->differs && !p->wanted) {
        service_say(c, "%s %s: %s from %s", strcmp(p->value->kind, SECRET_KIND_SECRET) ? "config" : "secret", p->name,
                    p->version == 1 ? "create" : "update", p->value->source);
        other_users_warn(c, p, stack);
        if (p->version > 1 && !p->value->bytes.len && !strcmp(p->value->kind, SECRET_KIND_SECRET))
            service_warn("%s is empty, so secret %s is replaced with an empty value", p->value->source, p->name);
    }
    p->wanted = true;
}

/* Returns the use by which the service has that value in a volume already, or NULL. */
static const Conclave__Services__SecretUse *use_before(const ServiceView *before, const char *name) {
    const VersionRow *wanted = before ? service_version(before, before->services[0]->version) : NULL;
    const Conclave__Services__Spec *spec = wanted ? service_wanted(before).spec : NULL;
    for (size_t i = 0; spec && i < spec->n_configs; i++)
        if (!strcmp(spec->configs[i]->name, name) &&
            (spec->configs[i]->seed || (wanted->written_files && label_list_has(wanted->written_files, name))))
            return spec->configs[i];
    return NULL;
}

static void unkept_note(const struct service_client *c, const struct planned_value *p, const ServiceView *before) {
    const ServiceRow *row = before->services[0];
    const VersionRow *wanted = service_version(before, row->version);
    if (wanted && !wanted->keeps_files && row->count <= 1 && spec_has_keepable_file(wanted->stored, p->name) &&
        note_is_new(c, note_cause(row->name, p->name)))
        service_say(c,
                    "note: data that the current version of %s writes to %s is lost when the copy stops; it will "
                    "persist once the service is updated at feature level 3 or later",
                    row->name, p->value->source);
}

/* A service stays with the version that it has if an edit would not arrive, so that nothing restarts in vain. */
static uint32_t shipped_version(struct service_client *c, struct planned_value *p, const char *service,
                                const Conclave__Services__SecretUse *use, const ServiceView *before) {
    const Conclave__Services__SecretUse *old = use_before(before, use->name);
    bool is_edit = old && old->version != p->version;
    if (!use->seed && before) unkept_note(c, p, before);
    if (!use->seed && before && !old) return (uint32_t)p->version;
    enum shipped_news news = is_edit ? SHIPPED_EDIT : before && !old ? SHIPPED_FIRST : SHIPPED_SAME;
    if (!p->asked) p->arrives = shipped_edits_arrive(c, p->role, p->value, service, news);
    p->asked = true;
    if (is_edit && p->arrives) p->edit_for = service;
    return is_edit && !p->arrives ? old->version : (uint32_t)p->version;
}

bool value_seeds_volume(const Conclave__Services__SecretUse *seed, const char *mount) {
    size_t name = strlen(seed->name), target = seed->target ? strlen(seed->target) : 0;
    return target && !strncmp(mount, seed->name, name) && mount[name] == ':' &&
           strcspn(mount + name + 1, ":") == target && !strncmp(mount + name + 1, seed->target, target);
}

static bool mounts_at(const Conclave__Services__Spec *spec, const Conclave__Services__SecretUse *seed) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (value_seeds_volume(seed, spec->volumes[i])) return true;
    return false;
}

/* The reader ships nothing of an empty directory. But to remove its last file is an edit too. */
static void emptied_add(struct service_client *c, const struct stack *stack, Conclave__Services__Spec *spec,
                        const Conclave__Services__Spec *old) {
    for (size_t i = 0; old && i < old->n_configs; i++) {
        const Conclave__Services__SecretUse *seed = old->configs[i];
        if (!seed->seed || stack_value_find(stack, seed->name) || !mounts_at(spec, seed)) continue;
        Conclave__Services__SecretUse **all = arena_alloc(&c->arena, (spec->n_configs + 1) * sizeof(void *));
        Conclave__Services__SecretUse *use = arena_alloc(&c->arena, sizeof *use);
        CHECK(all && use);
        *use = *seed;
        for (size_t k = 0; k < spec->n_configs; k++)
            all[k] = spec->configs[k];
        all[spec->n_configs++] = use;
        spec->configs = all;
    }
}

/* Returns NULL for an external one. */
static const struct stack_value *value_of(struct service_client *c, const struct stack *stack,
                                          const Conclave__Services__SecretUse *use) {
    const struct stack_value *value = stack_value_find(stack, use->name);
    if (value || !use->seed) return value;
    struct stack_value *empty = arena_alloc(&c->arena, sizeof *empty);
    CHECK(empty);
    *empty = (struct stack_value){
        .name = use->name, .kind = SECRET_KIND_DIRECTORY, .source = "an empty directory", .bytes.data = (uint8_t *)""};
    return empty;
}

/* Returns the version that the deployed service uses, or else the planned one. */
static uint32_t deployed_version(const struct planned_value *p, const ServiceView *before) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; before && (use = spec_secret(service_wanted(before).spec, i)); i++)
        if (!strcmp(use->name, p->name) && use->has_version) return use->version;
    return (uint32_t)p->version;
}

int values_plan(struct service_client *c, struct values_plan *plan, const struct stack *stack,
                const struct compose_service *service, const ServiceView *before) {
    const char *role = service->role ? service->role : before ? before->services[0]->role : "*";
    Conclave__Services__SecretUse *use;
    struct planned_value *p;
    if (before) emptied_add(c, stack, service->spec, service_wanted(before).spec);
    for (size_t i = 0; (use = spec_secret(service->spec, i)); i++) {
        int rc = planned_find(c, plan, value_of(c, stack, use), role, use->name, &p);
        if (rc) return rc;
        bool shipped = p->value && (use->seed || spec_file_is_keepable(service->spec, use));
        use->has_version = true;
        use->version = shipped ? shipped_version(c, p, service->name, use, before) : (uint32_t)p->version;
        if (!p->value && plan->keeps_external) use->version = deployed_version(p, before);
        if (use->version != p->version) continue;
        struct planned_use *one = arena_alloc(&c->arena, sizeof *one);
        CHECK(one);
        *one = (struct planned_use){p->uses, use};
        p->uses = one;
        planned_want(c, p, stack->name);
    }
    if (!service->spec->pull_secret) return 0;
    int rc = planned_find(c, plan, stack_value_find(stack, service->spec->pull_secret), role,
                          service->spec->pull_secret, &p);
    if (rc == 0) planned_want(c, p, stack->name);
    return rc;
}

bool values_differ(const struct values_plan *plan) {
    for (const struct planned_value *p = plan->first; p; p = p->next)
        if (p->differs && p->wanted) return true;
    return false;
}

bool values_edit_arrives(const struct values_plan *plan, const struct stack_value *value) {
    for (const struct planned_value *p = plan->first; p; p = p->next)
        if (p->value == value) return p->arrives;
    return false;
}

static void uses_update(const struct planned_value *p) {
    for (const struct planned_use *one = p->uses; one; one = one->next)
        one->use->version = (uint32_t)p->version;
}

int values_plan_renew(struct service_client *c, const struct values_plan *plan) {
    for (struct planned_value *p = plan->first; p; p = p->next) {
        if (p->value && p->wanted && version_ask(c, p)) return c->err.code;
        uses_update(p);
    }
    return 0;
}

void values_confirm(struct service_client *c, const struct values_plan *plan) {
    for (const struct planned_value *p = plan->first; p; p = p->next)
        if (p->edit_for) (void)shipped_edits_arrive(c, p->role, p->value, p->edit_for, SHIPPED_SAME);
}

void values_withdraw(struct service_client *c, const struct values_plan *plan) {
    const struct err cause = c->err;
    int rc = 0;
    for (const struct planned_value *p = plan->first; p && rc != ERR_NO_QUORUM; p = p->next) {
        if (!p->ticket) continue;
        rc = service_post(c, API(delete_secret, NULL, .name = p->name, .role = p->role, .ticket = p->ticket), NULL);
        if (rc) service_warn("the new value of %s could not be withdrawn: %s", p->name, c->err.text);
    }
    c->err = cause;
}

/* With a ticket, a concurrent upload is no conflict, because the masters order the deployments. */
int values_apply(struct service_client *c, const struct values_plan *plan) {
    for (struct planned_value *p = plan->first; p; p = p->next) {
        Conclave__Secrets__Changed *changed = NULL;
        if (!p->differs || !p->wanted || p->is_sent) continue;
        p->ticket = c->ticket;
        if (value_send(c, p, false, &changed)) return err_wrap(&c->err, "no service was changed: %s", p->name);
        if (changed->version != p->version && !p->ticket)
            return err_set(&c->err, ERR_EXISTS,
                           "%.128s was modified concurrently, so no service was changed: try again", p->name);
        p->version = changed->version;
        p->is_sent = true;
        uses_update(p);
    }
    return 0;
}
