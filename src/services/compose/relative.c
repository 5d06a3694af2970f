/* SPDX-License-Identifier: Apache-2.0
 * Mounts of what lies beside the Compose file, and so not on the machines (docs/SECRETS.md has the table).
 *
 * Whether a filled directory is a config or a volume depends on all services. So each directory begins as a volume,
 * and stack_relative_step decides. */
#include <string.h>

#include "services/compose/keys.h"
#include "services/compose/nesting.h"
#include "services/spec/spec_subpaths.h"

static bool has_config_at(const Conclave__Services__Spec *spec, const char *target) {
    for (size_t i = 0; i < spec->n_configs; i++)
        if (!strcmp(spec->configs[i]->target, target)) return true;
    return false;
}

static void file_mount(struct stack_reader *r, const struct tree_item *item, const struct stack_value *value,
                       const char *target, bool read_only) {
    Conclave__Services__SecretUse *use = stack_use_make(r, value->name, target);
    use->mode = stack_format(r, "%04o", value->mode);
    use->has_writable = use->writable = !read_only;
    STACK_APPEND(r, r->spec, configs, use);
    const char *written = r->spec->global || (r->service->has_count && r->service->count > 1)
                              ? "; with multiple copies, changes made by a copy are lost when that copy stops"
                              : "; if the copy modifies the file, it is preserved in a volume with the same name";
    stack_note(r, item, "%.80s is uploaded as config %s%s", value->source, value->name, read_only ? "" : written);
}

struct relative_mount {
    struct relative_mount *next;
    const char *path, *source;
    bool writes;
};

static void shared_file_note(struct stack_reader *r, const struct tree_item *item, struct relative_mount own) {
    for (const struct relative_mount *m = r->relative_mounts; m && stack_spend(r, item, 1); m = m->next) {
        if (own.writes != m->writes && !strcmp(own.path, m->path))
            stack_note(r, item,
                       "a read-only (:ro) mount of %.60s does not see changes made by other copies; to share the file, "
                       "mount its directory",
                       own.source);
    }
    own.next = r->relative_mounts;
    *(r->relative_mounts = stack_alloc(r, sizeof own)) = own;
}

static void directory_use_add(struct stack_reader *r, Conclave__Services__Spec *spec, const struct stack_value *value,
                              const char *target) {
    Conclave__Services__SecretUse *use = stack_use_make(r, value->name, target);
    use->mode = stack_format(r, "%04o", value->mode);
    use->has_seed = use->seed = value->written;
    STACK_APPEND(r, spec, configs, use);
}

static void nested_mount_add(struct stack_reader *r, const struct tree_item *item, struct nested_mount mount,
                             const char *target, bool read_only) {
    const char *name = stack_volume_mount(r, item, mount.key, target, read_only);
    if (mount.files) mount.files->nested = true;
    if (mount.subpath) {
        STACK_APPEND(r, r->spec, subpaths, stack_format(r, "%s:%s", target, mount.subpath));
        if (mount.files) directory_use_add(r, r->spec, mount.files, target);
    } else if (!mount.files && stack_corrects(r)) {
        /* Only an empty volume is populated from the image, so that would depend on which service starts first. */
        STACK_APPEND(r, r->spec, no_copy, (char *)name);
    }
}

void stack_relative_mount(struct stack_reader *r, const struct tree_item *item, const char *source, const char *target,
                          bool read_only) {
    if (has_config_at(r->spec, target)) return; /* it comes by volumes_from, and yields */
    const struct nested_mount mount = stack_nesting_find(r, item, source);
    if (mount.nested) {
        nested_mount_add(r, item, mount, target, read_only);
        return;
    }
    const char *path = stack_path(r, item, source), *key = mount.key;
    struct stack_value fresh = {.name = stack_format(r, "%s_%s", r->stack->name, key), .source = source, .item = item};
    struct stack_value *value = stack_value_find(r->stack, fresh.name);
    enum local_kind found = value ? LOCAL_FILE : stack_local_read(r, item, path, &fresh);
    if (found == LOCAL_BAD) return;
    if (!value && found >= LOCAL_FILE) value = stack_value_add(r, &fresh);
    bool is_file = value && strcmp(value->kind, SECRET_KIND_DIRECTORY) != 0;
    if (is_file) {
        shared_file_note(r, item, (struct relative_mount){NULL, path, source, !read_only});
        file_mount(r, item, value, target, read_only);
        return;
    }
    (void)stack_volume_mount(r, item, key, target, read_only);
    if (value) value->written |= !read_only;
    if (!value)
        stack_note(r, item, "%.80s is %s, so it becomes the volume %s", source,
                   found == LOCAL_MISSING ? "missing" : "empty", fresh.name);
}

/* ---- when all services are read ---- */

static void directories_settle(struct stack_reader *r, Conclave__Services__Spec *spec) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_volumes; i++) {
        char *rest = stack_format(r, "%s", spec->volumes[i]);
        const struct stack_value *value = stack_value_find(r->stack, strsep(&rest, ":"));
        bool shipped = value && value->item && !strcmp(value->kind, SECRET_KIND_DIRECTORY);
        if (!shipped || value->written) spec->volumes[kept++] = spec->volumes[i];
        if (shipped && !spec_subpath(spec, spec->volumes[i])) directory_use_add(r, spec, value, strsep(&rest, ":"));
    }
    spec->n_volumes = kept;
}

static void volume_forget(struct stack *stack, const char *name) {
    for (struct stack_volume **at = &stack->volumes; *at; at = &(*at)->next)
        if (!strcmp((*at)->name, name)) {
            *at = (*at)->next;
            return;
        }
}

void stack_relative_step(struct stack_reader *r) {
    stack_nesting_links_record(r);
    for (size_t i = 0; i < r->stack->file.count; i++)
        directories_settle(r, r->stack->file.services[i].spec);
    (void)stack_enter(r, "volumes");
    for (const struct stack_value *value = r->stack->values; value; value = value->next) {
        if (!value->item || strcmp(value->kind, SECRET_KIND_DIRECTORY) != 0) continue;
        if (!value->written) volume_forget(r->stack, value->name);
        if (value->written)
            stack_note(r, value->item,
                       "%.80s is used to populate volume %s; your local edits are uploaded only until the service "
                       "modifies the %s",
                       value->source, value->name, value->nested ? "same file" : "volume");
        else
            stack_note(r, value->item, "%.80s is uploaded as config %s", value->source, value->name);
    }
}
