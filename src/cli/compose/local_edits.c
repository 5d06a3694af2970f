/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/local_edits.h"

#include "cli/compose/copies.h"
#include "cli/service/notes/note_filter.h"
#include "services/spec/spec_one_off.h"
#include "services/spec/spec_secrets.h"

typedef Conclave__Services__Spec Spec;
typedef Conclave__Services__SecretUse SecretUse;

void local_edits_warn(struct compose *c, const ServiceView *view) {
    const ServiceRow *row = view->services[0];
    const Spec *spec = service_wanted(view).spec;
    for (size_t i = 0; i < spec->n_configs; i++) {
        const struct stack_value *value = stack_value_find(&c->project.stack, spec->configs[i]->name);
        uint64_t version = value && value->item ? value_version(&c->client, row->role, value) : 0;
        if (version && version != spec->configs[i]->version)
            service_warn("%s has changed since %s was deployed; to upload it, run conclave compose up -d %s",
                         value->source, row->name, row->stack_service);
    }
}

/* Returns the index of the writable volume that the config populates, or spec->n_volumes. */
static size_t written_volume_find(const Spec *spec, const SecretUse *use) {
    for (size_t i = 0; use->seed && i < spec->n_volumes; i++)
        if (value_seeds_volume(use, spec->volumes[i]) && spec_volume_writes(spec->volumes[i])) return i;
    return spec->n_volumes;
}

/* Returns the key of a service that writes to the volume and has another version of its files, or NULL. */
static const char *outdated_writer(struct deployed_services all, const SecretUse *use, bool only_running) {
    for (size_t i = 0; i < all.count; i++) {
        const Spec *spec = service_wanted(all.items[i].view).spec;
        for (size_t k = 0; k < spec->n_configs; k++) {
            const SecretUse *other = spec->configs[k];
            if (strcmp(other->name, use->name) != 0 || other->version == use->version) continue;
            if (written_volume_find(spec, other) < spec->n_volumes &&
                (!only_running || service_is_active(all.items[i].view)))
                return all.items[i].key;
        }
    }
    return NULL;
}

bool mount_is_below(const char *path, const char *target) {
    if (!path || !target) return false;
    size_t len = strcspn(target, ":");
    return !strncmp(path, target, len) && path[len] == '/';
}

/* A config is read-only, so mount points cannot be created in it. */
static bool has_mount_below(const Spec *spec, const char *directory) {
    const SecretUse *use;
    bool found = false;
    for (size_t i = 0; i < spec->n_volumes; i++)
        found |= mount_is_below(strchr(spec->volumes[i], ':') + 1, directory);
    for (size_t i = 0; i < spec->n_tmpfs; i++)
        found |= mount_is_below(spec->tmpfs[i], directory);
    for (size_t i = 0; i < spec->n_parameters; i++) /* anonymous volumes: volume=/PATH */
        found |= mount_is_below(strchr(spec->parameters[i], '/'), directory);
    for (size_t i = 0; (use = spec_secret(spec, i)); i++)
        found |= mount_is_below(use->target, directory);
    return found;
}

int local_edits_mount(struct compose *c, const struct values_plan *plan, bool write, Spec *spec) {
    struct deployed_services all = {0};
    for (size_t i = 0; i < spec->n_configs; i++) {
        SecretUse *use = spec->configs[i];
        const struct stack_value *value = stack_value_find(&c->project.stack, use->name);
        size_t at = written_volume_find(spec, use);
        if (!value || at == spec->n_volumes || !values_edit_arrives(plan, value)) continue;
        int rc =
            all.items ? 0 : compose_deployed(c, (struct stack_texts){0}, DEPLOYED_ORPHANS | DEPLOYED_DISABLED, &all);
        if (rc) return rc;
        const char *writer = write ? NULL : outdated_writer(all, use, true);
        const char *affected = writer ? NULL : outdated_writer(all, use, false);
        if (affected)
            service_warn("your changes to %s are copied into volume %s until %s starts again, and stay there if "
                         "anything writes to that directory; to prevent that, mount it with :ro",
                         value->source, value->name, affected);
        if (!writer) continue;
        if (value->nested || has_mount_below(spec, use->target)) {
            service_warn("the command does not see your changes to %s, because %s is using the deployed files; run "
                         "conclave compose up -d %s first, or pass --write",
                         value->source, writer, writer);
            continue;
        }
        service_say(&c->client,
                    "note: %s is mounted read-only because %s is running; pass --write to mount it read-write",
                    value->source, writer);
        use->has_seed = use->seed = false;
        spec->n_volumes--;
        memmove(spec->volumes + at, spec->volumes + at + 1, (spec->n_volumes - at) * sizeof *spec->volumes);
    }
    return 0;
}
