/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/volumes/nested_layouts.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/agents/agents.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/local_keys.h"
#include "services/spec/spec_files.h"
#include "services/spec/spec_storage.h"
#include "services/spec/spec_subpaths.h"

#define LAYOUT_BYTES         65536
#define WORK_MAX             1000000 /* comparisons for one request; beyond that it is rejected */
#define WORK_KEY             10
#define WORK_REPORTED_VOLUME 20

typedef Conclave__Services__Spec Spec;

struct layout {
    struct layout *next;
    const struct volume *volume;
    bool loaded;
    struct buf subpaths; /* each followed by a NUL */
};

struct restoration {
    const struct call *call;
    const struct state *state;
    const char *stack;
    struct arena *arena;
    struct volume_notes *notes;
    struct layout *layouts; /* the volumes of the stack's relative mounts */
    bool listed;
    size_t work;
    const char *service, *role; /* of the specification that is being edited */
    Spec *spec;
    const Spec *stored; /* or NULL */
};

struct location {
    const char *volume;  /* NULL: the mount stays as it is */
    const char *subpath; /* NULL: the whole volume */
};

/* Returns NULL unless this is the name of a relative mount of the stack. */
static const char *key_of(const struct restoration *r, const char *name) {
    size_t len = strlen(r->stack);
    if (strncmp(name, r->stack, len) != 0 || strncmp(name + len, LOCAL_NAME_PART, strlen(LOCAL_NAME_PART)) != 0)
        return NULL;
    char next = name[len + strlen(LOCAL_NAME_PART)];
    return !next || next == '_' ? name + len + 1 : NULL;
}

static bool entry_names(const char *entry, const char *name) {
    return !strncmp(entry, name, strlen(name)) && entry[strlen(name)] == ':';
}

static bool mounts_volume(const Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (entry_names(spec->volumes[i], name)) return true;
    return false;
}

static bool mounts_config(const Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_configs; i++)
        if (!spec->configs[i]->seed && !strcmp(spec->configs[i]->name, name)) return true;
    return false;
}

/* ---- the evidence ---- */

static struct layout *layouts_list(struct restoration *r) {
    for (const struct volume *v = NULL; !r->listed && (v = state_volume_next(r->state, v ? v->number : 0));) {
        struct layout *layout = volume_current(v) && key_of(r, v->name) ? arena_alloc(r->arena, sizeof *layout) : NULL;
        if (!layout) continue;
        *layout = (struct layout){.next = r->layouts, .volume = v};
        buf_init(&layout->subpaths, LAYOUT_BYTES);
        r->layouts = layout;
    }
    r->listed = true;
    return r->layouts;
}

static void revision_subpaths_add(struct restoration *r, const struct revision *revision, struct layout *layout) {
    for (size_t i = 0; i < revision_size(revision) && r->work < WORK_MAX; i++) {
        const Spec *spec = revision_member(r->state, revision, i).version->parsed;
        r->work += 1 + spec->n_subpaths * spec->n_volumes;
        for (size_t k = 0; spec->n_subpaths && k < spec->n_volumes; k++) {
            const char *path = spec_subpath(spec, spec->volumes[k]);
            if (path && entry_names(spec->volumes[k], layout->volume->name))
                (void)buf_printf(&layout->subpaths, "%s:", path);
        }
    }
}

static void layout_load(struct restoration *r, struct layout *layout) {
    const struct volume *v = layout->volume;
    const struct agent *agent = volume_agent(r->state, v);
    const struct stack_record *stack = state_stack(r->state, v->role, r->stack);
    layout->loaded = true;
    r->work += (size_t)WORK_REPORTED_VOLUME * v->neighbours->count;
    (void)buf_append_str(&layout->subpaths, v->subpaths);
    if (agent) agents_volume_layout(r->call->parts->agents, agent, v->role, v->name, &layout->subpaths);
    for (uint32_t i = stack ? stack->revision_count : 0; i-- > 0;)
        revision_subpaths_add(r, stack->revisions[i], layout);
    for (size_t i = 0; i < layout->subpaths.len; i++)
        if (layout->subpaths.data[i] == ':') layout->subpaths.data[i] = '\0';
}

static bool subpath_valid(const char *path) {
    return *path && *path != '/' && container_path_valid(path);
}

static const char *subpath_find(struct restoration *r, const struct layout *layout, const char *key) {
    const struct buf *all = &layout->subpaths;
    for (size_t at = 0; at < all->len && memchr(all->data + at, '\0', all->len - at);) {
        const char *path = (const char *)all->data + at;
        r->work += WORK_KEY;
        if (local_key_is_subpath(key_of(r, layout->volume->name), path, key) && subpath_valid(path)) return path;
        at += strlen(path) + 1;
    }
    return NULL;
}

/* Claims outlive revisions, and need no agent. A named volume may have a name like that of a relative mount, so
 * the name must have the separator of a path. */
static const char *claimed_subpath(const struct restoration *r, const struct volume *v, const char *key) {
    char path[LOCAL_KEY_BYTES];
    if (r->stored || !strstr(key, "__") || (mounts_volume(r->spec, v->name) && !r->spec->n_subpaths)) return NULL;
    if (!state_claim(r->state, r->role, v->name, r->service, 1)) return NULL;
    if (!local_key_subpath(key_of(r, v->name), key, path) || !subpath_valid(path)) return NULL;
    return arena_strndup(r->arena, path, strlen(path));
}

static bool volume_exists(const struct restoration *r, const char *name) {
    const struct volume_list *family = state_family(r->state, r->role, name);
    for (const struct volume *v = NULL; (v = family_after(family, v));)
        if (v->phase != VOLUME_REMOVING && v->phase != VOLUME_MOVED) return true;
    return false;
}

/* A path that has its own volume keeps it, and so does one that is deployed separately. */
static struct location location_find(struct restoration *r, const char *name, bool is_config) {
    const char *key = key_of(r, name);
    struct location found = {0};
    if (!key || (r->stored && (is_config ? mounts_config : mounts_volume)(r->stored, name))) return found;
    bool exists = volume_exists(r, name);
    if (exists && !is_config) return found;
    for (struct layout *l = layouts_list(r); l && r->work++ < WORK_MAX; l = l->next) {
        const struct volume *v = l->volume;
        if (strcmp(v->role, r->role) != 0) continue;
        if (exists ? strcmp(v->name, name) != 0 : !local_key_may_contain(key_of(r, v->name), key)) continue;
        if (!l->loaded) layout_load(r, l);
        if (exists) { /* Older clients upload a read-only outer directory as a config. */
            if (l->subpaths.len) found.volume = v->name;
            continue;
        }
        const char *path = subpath_find(r, l, key);
        if (!path && !is_config && !l->subpaths.len) path = claimed_subpath(r, v, key);
        if (path && (!found.subpath || strlen(path) < strlen(found.subpath))) found = (struct location){v->name, path};
    }
    return found;
}

/* ---- editing a specification; the caller checks the arena for errors ---- */

static char *entry_make(struct arena *arena, const char *first, const char *second, const char *suffix) {
    size_t first_len = strcspn(first, ":"), size = first_len + strlen(second) + strlen(suffix) + 2;
    char *entry = arena_alloc(arena, size);
    if (entry) (void)snprintf(entry, size, "%.*s:%s%s", (int)first_len, first, second, suffix);
    return entry;
}

static void entry_append(struct arena *arena, char ***list, size_t *count, char *entry) {
    char **longer = entry ? arena_alloc(arena, (*count + 1) * sizeof *longer) : NULL;
    if (!longer) return;
    if (*count) memcpy(longer, *list, *count * sizeof *longer);
    longer[(*count)++] = entry;
    *list = longer;
}

/* The files of an inner path cannot populate the outer volume, so their config is dropped. */
static void subpath_add(struct restoration *r, const char *target, struct location at) {
    Spec *spec = r->spec;
    size_t kept = 0, len = strcspn(target, ":");
    entry_append(r->arena, &spec->subpaths, &spec->n_subpaths, entry_make(r->arena, target, at.subpath, ""));
    for (size_t i = 0; i < spec->n_configs; i++) {
        const char *other = spec->configs[i]->target;
        if (!other || strlen(other) != len || strncmp(other, target, len) != 0)
            spec->configs[kept++] = spec->configs[i];
    }
    if (r->notes)
        VOLUME_NOTE(r->notes, "%.*s stays a nested mount of volume %.100s%s", len < 100 ? (int)len : 100, target,
                    at.volume, kept < spec->n_configs ? "; to upload local edits to it, upgrade the client" : "");
    spec->n_configs = kept;
}

static void spec_restore(struct restoration *r) {
    Spec *spec = r->spec;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        const char *old = spec->volumes[i], *colon = strchr(old, ':');
        const char *name =
            colon && !spec_storage(spec, old) ? arena_strndup(r->arena, old, (size_t)(colon - old)) : NULL;
        if (!name) continue;
        const struct location at = location_find(r, name, false);
        char *entry = at.subpath ? entry_make(r->arena, at.volume, colon + 1, "") : NULL;
        if (!entry) continue;
        spec->volumes[i] = entry;
        subpath_add(r, colon + 1, at);
    }
    for (size_t i = 0; i < spec->n_configs;) {
        Conclave__Services__SecretUse *use = spec->configs[i];
        struct location at = {0};
        if (!use->seed && use->target && *use->target == '/' && !strchr(use->target, ':'))
            at = location_find(r, use->name, true);
        if (at.volume)
            entry_append(r->arena, &spec->volumes, &spec->n_volumes,
                         entry_make(r->arena, at.volume, use->target, use->writable ? "" : ":ro"));
        if (at.subpath) {
            subpath_add(r, use->target, at); /* removes this config */
            continue;
        }
        if (at.volume) use->has_seed = use->seed = true;
        i++;
    }
}

int nested_layouts_restore(const struct call *call, const char *stack, const struct compose_service *services,
                           size_t count, struct arena *arena, struct volume_notes *notes, struct err *err) {
    const struct state *state = call->lead->state;
    struct restoration r = {.call = call, .state = state, .stack = stack, .arena = arena, .notes = notes};
    /* A client that takes a deployment ticket knows nested mounts, and may keep two paths apart on purpose. */
    if (state_config(state)->level < SUBPATHS_LEVEL || call->args->has_ticket) return 0;
    for (const struct compose_service *s = services; s < services + count; s++) {
        if (!s->spec->stack || strcmp(s->spec->stack, stack) != 0 || s->spec->n_subpaths || s->spec->global) continue;
        const struct service *known = state_service_by_name(state, s->name);
        r.service = s->name;
        r.role = known ? service_role(state, known) : s->role;
        if (!r.role) r.role = "*";
        r.spec = s->spec;
        r.stored = known ? state_version(state, known->version)->parsed : NULL;
        spec_restore(&r);
    }
    for (struct layout *l = r.layouts; l; l = l->next)
        buf_done(&l->subpaths);
    if (!arena->error && r.work < WORK_MAX) return 0;
    return err_set(err, ERR_LIMIT,
                   "The stack has too many relative mounts to check them for nesting: upgrade the client");
}
