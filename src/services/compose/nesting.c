/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/nesting.h"

#include <string.h>

#include "services/compose/keys.h"
#include "services/spec/local_keys.h"
#include "wire/container_values.h"

#define RESOLVE_STEPS_MAX 64 /* missing directories and dangling links in one path */
#define RESOLVED_BYTES    4096
#define LINK_LABEL        "x-conclave.link.%s" /* has the key of a link; the value is the relative path of its target */

struct local_path {
    struct local_path *next;
    const char *path, *source, *key;
    bool mounted;             /* false for a parent directory that only the cluster knows */
    bool written, chosen;     /* by some service */
    bool global, spread;      /* its services run on every machine, or cannot all run on one */
    const char *constraints;  /* of its services, or NULL */
    bool kept;                /* it could be nested, but is already deployed separately */
    bool empty;               /* it is nested, and has no local files */
    struct local_path *outer; /* the directory that it would be nested in, or NULL */
    bool nested, has_nested;
    bool files_read;
    struct stack_value *files;
    const char *real;                /* with symbolic links resolved; NULL: not known yet */
    const struct local_path *linked; /* the mount that a symbolic link leads into, or NULL */
    bool redirected;                 /* it is treated as a path in `linked` */
    bool was_link;                   /* `real` is where it led when it was deployed */
};

struct link_record {
    struct link_record *next;
    Conclave__Services__Spec *spec;
    Conclave__Services__Pair label;
};

struct nesting {
    struct link_record *records;
    struct local_path *paths;
    const struct local_path *as_written; /* the paths before symbolic links were followed; NULL: there are no links */
};

/* ---- names ---- */

static const char *path_from(struct stack_reader *r, const char *directory, const char *path) {
    const char *base = stack_format(r, "%s/", strcmp(directory, "/") ? directory : "");
    const char *whole = stack_format(r, "%s/", path), *up = "";
    size_t common = 0;
    for (size_t i = 0; base[i] && base[i] == whole[i]; i++)
        if (base[i] == '/') common = i + 1;
    for (const char *at = base + common; (at = strchr(at, '/')); at++)
        up = stack_format(r, "../%s", up);
    return stack_format(r, "%s%s", up, common > strlen(path) ? "" : path + common);
}

/* Returns the way from the stack's directory, which is the same in every checkout. */
static const char *path_relative(struct stack_reader *r, const char *path) {
    return path_from(r, r->directory, path);
}

static bool is_inside(const char *path, const char *directory) {
    size_t len = strlen(directory);
    return !strncmp(path, directory, len) && path[len] == '/';
}

static bool overlaps(const char *a, const char *b) {
    return !strcmp(a, b) || is_inside(a, b) || is_inside(b, a);
}

static const char *name_of(struct stack_reader *r, const struct local_path *p) {
    return stack_format(r, "%s_%s", r->stack->name, p->key);
}

static bool cluster_uses(struct stack_reader *r, const struct local_path *p, enum stack_use use) {
    const struct stack_cluster *cluster = stack_cluster(r);
    return cluster && cluster->uses(cluster->arg, name_of(r, p), use);
}

static const char *key_of(struct stack_reader *r, const char *path, const char *source) {
    char *key = stack_alloc(r, LOCAL_KEY_BYTES);
    local_key_make(*source == '~' ? source : path_relative(r, path), key);
    return key;
}

static struct local_path *path_get(struct stack_reader *r, const char *path, const char *source) {
    struct local_path **at = &r->nesting->paths;
    while (*at && strcmp((*at)->path, path) != 0 && stack_spend(r, r->whole, 1))
        at = &(*at)->next;
    if (!*at) {
        *at = stack_alloc(r, sizeof **at);
        **at = (struct local_path){.path = path, .source = source, .key = key_of(r, path, source)};
    }
    return *at;
}

static const struct local_path *link_find(struct stack_reader *r, const char *path) {
    for (const struct local_path *p = r->nesting->as_written; p && stack_spend(r, r->whole, 1); p = p->next)
        if (p->linked && !strcmp(p->path, path)) return p;
    return NULL;
}

/* Returns the path that a mount's source stands for. */
static struct local_path *source_get(struct stack_reader *r, const struct tree_item *item, const char *source) {
    const char *path = stack_path(r, item, source);
    const struct local_path *link = link_find(r, path);
    if (!link || !link->redirected) return path_get(r, path, source);
    const char *rest = link->real + strlen(link->linked->real);
    return path_get(r, stack_format(r, "%s%s", link->linked->path, rest),
                    stack_format(r, "%s%s", link->linked->source, rest));
}

/* ---- collecting the mounts; their errors are reported later, and only for enabled services ---- */

static const char *text_at(const struct tree_item *map, const char *key) {
    const struct tree_item *item = stack_find(map, key);
    return item && item->value->kind == TREE_TEXT ? item->value->text : "";
}

/* Returns false if the two restrict the machines in different ways. */
static bool constraints_join(const char **all, const char *more) {
    if (!*all) *all = more;
    return !more || !strcmp(*all, more);
}

static void placement_collect(struct stack_reader *r, const struct tree_item *service, struct local_path *p) {
    const struct tree_item *deploy = stack_find(service, "deploy"), *placement = stack_find(deploy, "placement");
    const struct tree_item *list = stack_find(placement, "constraints");
    const char *joined = NULL;
    for (const struct tree_item *one = list ? list->value->first : NULL; one; one = one->next) {
        if (one->value->kind != TREE_TEXT || !stack_spend(r, one, joined ? strlen(joined) : 0)) continue;
        joined = stack_format(r, "%s\n%.300s", joined ? joined : "", one->value->text);
    }
    p->global |= !strcmp(text_at(deploy, "mode"), "global");
    p->spread |= !constraints_join(&p->constraints, joined) || stack_find(placement, "max_replicas_per_node");
}

static void mount_collect(struct stack_reader *r, const struct tree_item *service, const struct tree_item *item) {
    const char *source = text_at(item, "source");
    bool is_path = !strcmp(text_at(item, "type"), "bind");
    bool read_only = stack_is_among(text_at(item, "read_only"), "|true|yes|y|on|");
    if (item->value->kind == TREE_TEXT) {
        char *rest = stack_format(r, "%.4096s", item->value->text);
        source = strsep(&rest, ":");
        if (!strsep(&rest, ":")) return;
        is_path = *source == '.' || *source == '~';
        read_only = rest && strstr(stack_format(r, ",%s,", rest), ",ro,");
    }
    if (!is_path) source = text_at(stack_find(stack_declared(r, "volumes", source), "driver_opts"), "device");
    if (is_path ? !*source || *source == '/' : *source != '.') return;
    if (!stack_spend(r, item, strlen(source))) return;
    const struct compose_service *enabled = stack_service(r, service->key);
    struct local_path *p = source_get(r, item, source);
    p->mounted = true;
    p->written |= !read_only;
    p->chosen |= enabled && r->stack->chosen[enabled - r->stack->file.services];
    placement_collect(r, service, p);
}

/* ---- deciding ---- */

static struct local_path *parent_get(struct stack_reader *r, const struct local_path *p) {
    const char *path = stack_path_join(r, p->path, "..");
    if (!strcmp(path, "/") || !stack_spend(r, r->whole, 4 * strlen(path))) return NULL;
    if (*p->source != '~' || strlen(p->source) <= 2)
        return path_get(r, path, stack_format(r, "./%s", path_relative(r, path)));
    return path_get(r, path, stack_format(r, "~%s", stack_path_join(r, "/", stack_format(r, "%s/..", p->source + 1))));
}

/* A .git directory is not uploaded with its parent, and a subpath cannot contain a colon. */
static struct local_path *outer_find(struct stack_reader *r, const struct local_path *p) {
    struct local_path *outer = NULL;
    for (struct local_path *up = parent_get(r, p); up; up = parent_get(r, up)) {
        const char *subpath = stack_format(r, "%s/", p->path + strlen(up->path));
        if (strstr(subpath, "/.git/") || strchr(subpath, ':') || !container_path_valid(subpath)) break;
        if (cluster_uses(r, up, STACK_USE_DATA) || (up->mounted && cluster_uses(r, up, STACK_USE_OLDER))) return up;
        if (up->mounted) outer = up;
    }
    return outer;
}

static bool is_member(const struct local_path *p, const struct local_path *outer) {
    return p == outer || (p->outer == outer && !p->kept);
}

static bool sees_writes(struct stack_reader *r, const struct local_path *p) {
    for (const struct local_path *other = r->nesting->paths; other && stack_spend(r, r->whole, 1); other = other->next)
        if (other->written && (other == p || is_member(other, p->outer)) && overlaps(other->path, p->path)) return true;
    return false;
}

/* A volume is on one machine. Once it exists, it may hold the data, so a change of constraints cannot split it. */
static bool can_colocate(struct stack_reader *r, const struct local_path *outer) {
    const char *constraints = NULL;
    bool global = false, spread = false;
    for (const struct local_path *p = r->nesting->paths; p && stack_spend(r, r->whole, 1); p = p->next) {
        if (!is_member(p, outer)) continue;
        global |= p->global;
        spread |= p->spread || !constraints_join(&constraints, p->constraints);
    }
    if (global) return cluster_uses(r, outer, STACK_USE_NESTED);
    return !spread || cluster_uses(r, outer, STACK_USE_DATA);
}

static void path_decide(struct stack_reader *r, struct local_path *p) {
    struct stack_value unused;
    if (!p->outer || p->kept || !stack_cluster(r) || !can_colocate(r, p->outer)) return;
    /* A service that is not being deployed must not change one that an earlier release stored. */
    if (!p->chosen && cluster_uses(r, p->outer, STACK_USE_OLDER) && !cluster_uses(r, p->outer, STACK_USE_NESTED))
        return;
    enum local_kind kind = stack_local_read_nested(r, p->path, (struct local_filter){0}, &unused);
    p->empty = kind == LOCAL_MISSING || kind == LOCAL_EMPTY;
    p->nested = kind != LOCAL_BAD && (sees_writes(r, p) || (p->empty && cluster_uses(r, p->outer, STACK_USE_DATA)));
    p->outer->has_nested |= p->nested;
}

/* ---- symbolic links ---- */

/* The target of a link may not exist yet, as in a fresh checkout. */
static const char *path_resolve(struct stack_reader *r, const char *path, unsigned *steps) {
    struct buf found;
    if (!strcmp(path, "/") || ++*steps > RESOLVE_STEPS_MAX || !stack_spend(r, r->whole, strlen(path))) return path;
    buf_init(&found, RESOLVED_BYTES);
    bool exists = r->host->resolve(r->host->arg, path, &found);
    const char *target = exists ? stack_format(r, "%.*s", (int)found.len, (const char *)found.data) : NULL;
    buf_done(&found);
    if (target && !strcmp(target, path)) return path;
    const char *parent = target && *target == '/' ? "/" : path_resolve(r, stack_path_join(r, path, ".."), steps);
    if (!target) return stack_path_join(r, parent, strrchr(path, '/') + 1);
    return path_resolve(r, stack_path_join(r, parent, target), steps);
}

static const char *real_of(struct stack_reader *r, struct local_path *p) {
    if (!p->real) p->real = path_resolve(r, p->path, &(unsigned){0});
    return p->real;
}

/* Returns the path that leads to the same place without a link. `base` is the stack's resolved directory. */
static struct local_path *direct_get(struct stack_reader *r, struct local_path *p, const char *base) {
    const char *relative = path_from(r, base, real_of(r, p));
    return path_get(r, stack_path_join(r, r->directory, relative), stack_format(r, "./%s", relative));
}

static bool is_deployed(struct stack_reader *r, const struct local_path *p) {
    return cluster_uses(r, p, STACK_USE_DATA) || cluster_uses(r, p, STACK_USE_CONFIG);
}

/* Prefers an existing volume, then the outermost directory, then a deployed name, and then a path without a link. */
static bool is_better_holder(struct stack_reader *r, struct local_path *a, struct local_path *b, const char *base) {
    bool has_data = cluster_uses(r, a, STACK_USE_DATA);
    if (has_data != cluster_uses(r, b, STACK_USE_DATA)) return has_data;
    if (strcmp(a->real, b->real) != 0) return is_inside(b->real, a->real);
    if (is_deployed(r, a) != is_deployed(r, b)) return is_deployed(r, a);
    if (direct_get(r, b, base) == b) return false;
    return direct_get(r, a, base) == a || strcmp(a->path, b->path) < 0;
}

/* Returns the other mount or volume that contains the path only by way of a link, or NULL. */
static struct local_path *holder_find(struct stack_reader *r, struct local_path *p, const char *base) {
    struct local_path *best = NULL;
    for (struct local_path *q = r->nesting->paths; q && stack_spend(r, r->whole, 1); q = q->next) {
        if (q == p || (strcmp(real_of(r, q), p->real) != 0 && !is_inside(p->real, q->real))) continue;
        if (!q->mounted && !cluster_uses(r, q, STACK_USE_DATA)) continue;
        if (!strcmp(q->real, p->real) && !is_better_holder(r, q, p, base)) continue;
        if (!best || is_better_holder(r, q, best, base)) best = q;
    }
    return best && strcmp(p->path, stack_format(r, "%s%s", best->path, p->real + strlen(best->real))) ? best : NULL;
}

/* A deployed mount stays where its data is. So does a link inside another mount, because it is uploaded as a
 * directory of that mount, where services may write to it. */
static bool may_redirect(struct stack_reader *r, const struct local_path *p) {
    if (!p->linked || !stack_cluster(r) || is_deployed(r, p)) return false;
    /* A service that is not being deployed must not change how a deployed one mounts the directory. */
    enum stack_use prepared = strcmp(p->real, p->linked->real) ? STACK_USE_NESTED : STACK_USE_DATA;
    if (!p->chosen && is_deployed(r, p->linked) && !cluster_uses(r, p->linked, prepared)) return false;
    for (const struct local_path *up = parent_get(r, p); up; up = parent_get(r, up)) {
        if (up->mounted) return may_redirect(r, up);
        if (cluster_uses(r, up, STACK_USE_DATA)) return false;
    }
    return true;
}

/* If a deployed link has been deleted or replaced by a copy, its mount stays in the volume that has the data. */
static void former_link_restore(struct stack_reader *r, struct local_path *p, const char *base) {
    const struct stack_cluster *cluster = stack_cluster(r);
    if (!cluster || !cluster->label || direct_get(r, p, base) != p) return;
    const char *target = cluster->label(cluster->arg, stack_format(r, LINK_LABEL, p->key));
    if (!target || is_deployed(r, p)) return;
    struct local_path *old = path_get(r, stack_path_join(r, r->directory, target), stack_format(r, "./%s", target));
    for (const struct local_path *up = old; up && !p->was_link; up = parent_get(r, up))
        p->was_link = cluster_uses(r, up, STACK_USE_DATA);
    if (p->was_link) p->real = real_of(r, old);
}

static void link_remember(struct stack_reader *r, const struct local_path *link, const struct local_path *target) {
    struct link_record *record = stack_alloc(r, sizeof *record);
    *record = (struct link_record){r->nesting->records, r->spec, CONCLAVE__SERVICES__PAIR__INIT};
    record->label.key = stack_format(r, LINK_LABEL, link->key);
    record->label.value = (char *)path_relative(r, target->path);
    r->nesting->records = record;
}

void stack_nesting_links_record(struct stack_reader *r) {
    for (struct link_record *record = r->nesting ? r->nesting->records : NULL; record; record = record->next) {
        Conclave__Services__Spec *spec = record->spec;
        size_t at = 0, count = spec->n_deploy_labels;
        while (at < count && strcmp(spec->deploy_labels[at]->key, record->label.key) < 0)
            at++;
        if (at < count && !strcmp(spec->deploy_labels[at]->key, record->label.key)) continue;
        if (!stack_spend(r, r->whole, count * sizeof(void *))) return;
        Conclave__Services__Pair **labels = stack_alloc(r, (count + 1) * sizeof *labels);
        for (size_t i = 0; i < count; i++)
            labels[i + (i >= at)] = spec->deploy_labels[i];
        labels[at] = &record->label;
        spec->deploy_labels = labels;
        spec->n_deploy_labels++;
    }
}

/* Returns whether any mount leads through a link. */
static bool links_follow(struct stack_reader *r) {
    const char *base = path_resolve(r, r->directory, &(unsigned){0});
    bool found = false;
    for (struct local_path *p = r->nesting->paths; p && p->mounted; p = p->next) {
        former_link_restore(r, p, base);
        /* This adds the target's parents, one of which may have a volume although it is no longer mounted. */
        for (const struct local_path *up = direct_get(r, p, base); up && up != p; up = parent_get(r, up))
            found = true;
    }
    for (struct local_path *p = r->nesting->paths; found && p && p->mounted; p = p->next)
        p->linked = holder_find(r, p, base);
    for (struct local_path *p = r->nesting->paths; found && p && p->mounted; p = p->next)
        p->redirected = may_redirect(r, p);
    return found;
}

/* ---- all mounts ---- */

static void mounts_collect(struct stack_reader *r) {
    for (const struct tree_item *service = r->stack->defined->first; service; service = service->next) {
        const struct tree_item *list = stack_find(service, "volumes");
        for (const struct tree_item *item = list ? list->value->first : NULL; item && stack_spend(r, item, 256);
             item = item->next)
            mount_collect(r, service, item);
    }
}

static void nesting_decide(struct stack_reader *r) {
    r->nesting = stack_alloc(r, sizeof *r->nesting);
    mounts_collect(r);
    if (r->host->resolve && links_follow(r)) {
        *r->nesting = (struct nesting){.as_written = r->nesting->paths};
        mounts_collect(r);
    }
    for (struct local_path *p = r->nesting->paths; p && p->mounted; p = p->next) {
        p->outer = outer_find(r, p);
        p->kept = p->outer && (cluster_uses(r, p, STACK_USE_DATA) || cluster_uses(r, p, STACK_USE_OLDER));
    }
    for (struct local_path *p = r->nesting->paths; p; p = p->next)
        path_decide(r, p);
}

/* ---- the files of a volume with subpaths ---- */

struct upload {
    const struct local_path *paths, *outer;
    bool only_nested;
};

/* A directory with only a .gitkeep must be empty in the volume, or a database would refuse to initialize it. */
static bool upload_skips(const void *ctx, const char *path) {
    const struct upload *u = ctx;
    bool needed = !u->only_nested;
    for (const struct local_path *p = u->paths; p; p = p->next) {
        if (!p->nested || p->outer != u->outer) continue;
        if (p->empty && is_inside(path, p->path)) return true;
        needed |= overlaps(path, p->path);
    }
    return !needed;
}

/* If no enabled service mounts the directory itself, it may be too large. The nested paths are then enough. */
static struct stack_value *files_read(struct stack_reader *r, const struct tree_item *item, struct local_path *outer) {
    struct stack_value value = {.name = name_of(r, outer), .source = outer->source, .item = item, .written = true};
    struct upload upload = {r->nesting->paths, outer, .only_nested = !outer->mounted};
    const struct local_filter filter = {upload_skips, &upload};
    if (outer->files_read) return outer->files;
    outer->files_read = true;
    enum local_kind kind = stack_local_read_nested(r, outer->path, filter, &value);
    upload.only_nested = true;
    if (kind == LOCAL_BAD && !outer->chosen) kind = stack_local_read_nested(r, outer->path, filter, &value);
    if (kind == LOCAL_BAD) (void)stack_local_read(r, item, outer->path, &value); /* reports the cause */
    if (kind == LOCAL_DIRECTORY) outer->files = stack_value_add(r, &value);
    return outer->files;
}

/* ---- the result ---- */

static const char *separation_advice(struct stack_reader *r, const struct local_path *p) {
    if (!stack_cluster(r)) return "nested mounts require feature level 4; see conclave upgrade check";
    if (!p->kept) return "to share the files, let their services run on one machine";
    if (!cluster_uses(r, p, STACK_USE_DATA))
        return "it was deployed as a separate config; to merge them, run conclave down and conclave up";
    return stack_format(r,
                        "the existing volume %s stays mounted; to merge it, run conclave down, export it and %s with "
                        "conclave volume save, remove both, and import the combined files with conclave volume load "
                        "(see \"Nested mounts\" in docs/SECRETS.md)",
                        name_of(r, p), name_of(r, p->outer));
}

struct nested_mount stack_nesting_find(struct stack_reader *r, const struct tree_item *item, const char *source) {
    if (!r->nesting) nesting_decide(r);
    const char *path = stack_path(r, item, source);
    struct local_path *p = source_get(r, item, source);
    const struct local_path *link = link_find(r, path);
    if (link && !link->redirected && link->chosen && link->linked->mounted && (link->written || link->linked->written))
        stack_note(r, item,
                   "a symbolic link connects %.60s with %.60s, but they are stored separately, so writes through one "
                   "are not visible through the other (see \"Nested mounts\" in docs/SECRETS.md)",
                   source, link->linked->source);
    if (link && link->redirected) link_remember(r, link, p);
    if (link && link->redirected && link->was_link)
        stack_note(r, item,
                   "%.60s is no longer a symbolic link, but its mount keeps the files of %.60s; to mount it "
                   "separately, rename it",
                   source, p->source);
    if (p->nested) {
        stack_note(r, item, "%.60s is inside %.60s, so it is stored in volume %s", source, p->outer->source,
                   name_of(r, p->outer));
        return (struct nested_mount){p->outer->key, true, p->path + strlen(p->outer->path) + 1,
                                     p->empty ? NULL : files_read(r, item, p->outer)};
    }
    if (p->outer && p->outer->mounted && p->chosen && sees_writes(r, p))
        stack_note(r, item, "%.60s is inside %.60s, but writes to one mount are not visible in the other; %s", source,
                   p->outer->source, separation_advice(r, p));
    if (p->has_nested) return (struct nested_mount){p->key, true, .files = files_read(r, item, p)};
    return (struct nested_mount){.key = link && link->redirected ? p->key : key_of(r, path, source)};
}
