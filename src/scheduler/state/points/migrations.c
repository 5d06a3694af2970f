/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/migrations.h"

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/lost_volumes.h"

#define FAMILY_MAX 16 /* volumes of one name that are examined */

bool migration_is_undone(const struct state *state, const struct service *service, uint64_t data_wall_ms) {
    const struct version *wanted = state_version(state, service->version);
    if (!service->job || !spec_is_awaited(wanted->parsed) || spec_is_off(wanted->parsed)) return false;
    return wanted->succeeded && service->success_wall_ms >= data_wall_ms;
}

bool migration_is_repeating(const struct state *state, const struct service *service) {
    const struct version *wanted = state_version(state, service->version);
    return wanted->repeats && !wanted->succeeded && !service->stopped;
}

static bool awaits_recovery(const struct state *state, const struct volume *volume) {
    return volume->claim_count && (volume_recovery_job(state, volume) || volume_is_presumed_lost(state, volume));
}

static bool awaits_older_data(const struct state *state, const struct service *writer,
                              const struct service *migration) {
    const struct policy *policy = &state_version(state, writer->version)->policy;
    for (uint32_t i = 0; i < policy->mount_count; i++) {
        const struct volume_list *family = state_family(state, service_role(state, writer), policy->mounts[i].name);
        const struct volume *v = NULL;
        for (unsigned n = 0; n < FAMILY_MAX && (v = family_after(family, v)); n++) {
            const struct point *backup = awaits_recovery(state, v) ? volume_backup(state, v) : NULL;
            if (backup && migration_is_undone(state, migration, backup->wall_ms)) return true;
        }
    }
    return false;
}

/* A migration changes its own volumes, or those of the services that it depends on. */
static bool will_repeat(const struct state *state, const struct service *migration) {
    const struct version *wanted = state_version(state, migration->version);
    if (!state_backup_target(state)) return false;
    for (size_t i = 0; i < wanted->parsed->n_depends_on; i++) {
        const struct service *other = order_target(state, wanted, wanted->parsed->depends_on[i]);
        if (other && awaits_older_data(state, other, migration)) return true;
    }
    return awaits_older_data(state, migration, migration);
}

const struct service *slot_awaited_migration(const struct state *state, const struct slot *slot) {
    const struct version *version = state_version(state, slot->version);
    /* An update or a restart has a deadline, and may already have stopped the old copy. */
    if (slot->replace_ms && state_service(state, slot->service)->phase != SERVICE_STEADY) return NULL;
    for (size_t i = 0; i < version->parsed->n_depends_on; i++) {
        const Conclave__Services__Dependency *dependency = version->parsed->depends_on[i];
        if (dependency_condition(dependency) != CONDITION_COMPLETED) continue;
        const struct service *job = order_target(state, version, dependency);
        if (!job || job->stopped) continue;
        if (migration_is_repeating(state, job) && order_judge(state, version, dependency) != ORDER_MET) return job;
        if (will_repeat(state, job)) return job;
    }
    return NULL;
}
