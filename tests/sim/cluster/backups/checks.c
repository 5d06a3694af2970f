/* SPDX-License-Identifier: Apache-2.0
 * The rules of mode n, judged by the target and the agents' disks. Those of undo_judge.c apply as well.
 *
 *   backup-unrestorable  The latest manifest exists, and so does all that any stored manifest names. No manifest omits
 *                        a volume of the previous one. No restore needs a pruned backup.
 *   one_backup_writer    Two workers of a cluster never run on one repository (storage.c).
 *   backup-incomplete    A run that succeeds has all data from before it began. After healing, the next run succeeds
 *                        and expired backups are pruned (disasters.c).
 *   live-data-replaced   Only the volumes of forgotten machines are recovered. Surviving machines keep their data, and
 *                        a returning machine neither loses nor overwrites any (disasters.c).
 *   recovery-incomplete  A recovery uses nothing older than the latest manifest, and no task starts on an empty volume
 *                        that has a backup. */
#include <string.h>

#include "offsite.h"

const struct stored_point *backup_data(const struct offsite *o, const struct state_backup *backup, enum name name) {
    for (size_t i = 0; backup != NULL && i < backup->manifest->n_volumes; i++) {
        const Conclave__Backup__Volume *volume = backup->manifest->volumes[i];
        if (kept_name(volume->point->volume) == name) return offsite_point_find(o, backup_point_id(volume->snapshot));
    }
    return NULL;
}

void offsite_judge_storage(struct cluster *c) {
    const struct offsite *o = offsite_of(c);
    if (o->states != NULL && o->states->deleted)
        cluster_red(c, "backup-unrestorable", "the latest manifest is deleted");
    for (const struct state_backup *b = o->states; b != NULL; b = b->next) {
        for (enum name name = 0; !b->deleted && name < BACKED_UP_NAMES; name++) {
            const struct stored_point *data = backup_data(o, b, name);
            if (data == NULL && backup_data(o, b->next, name) != NULL)
                cluster_red(c, "backup-unrestorable", "manifest %.12s omits %s", b->id, kept_names[name]);
            if (data != NULL && (data->deleted || kept_name(data->message->volume) != name))
                cluster_red(c, "backup-unrestorable", "the target lacks %s of manifest %.12s", kept_names[name], b->id);
        }
    }
}

bool offsite_judge_download(struct cluster *c, const struct stored_point *backup) {
    if (backup->deleted)
        cluster_red(c, "backup-unrestorable", "a restore of %s needs a pruned backup", backup->message->volume);
    return storage_is_reachable(c);
}

void offsite_judge_start(struct cluster *c, const struct tenant *t) {
    const struct offsite *o = offsite_of(c);
    for (enum name name = 0; name < BACKED_UP_NAMES; name++) {
        const struct stored_point *data = backup_data(o, o->states, name);
        const struct directory *d = &t->shelf->directories[name];
        if ((t->mounts >> name & 1) != 0 && data != NULL && data->content != 0 && d->content == 0 && !d->installed_by)
            cluster_red(c, "recovery-incomplete", "%s starts on an empty %s", t->id, kept_names[name]);
    }
}

void offsite_judge(struct host *h, const Conclave__Log__Command *command) {
    const struct offsite *o = offsite_of(h->c);
    const Conclave__Log__VolumeRecover *recovery = command->volume_recover;
    for (struct tenant *t = h->c->world->kept->tenants; command->agent_forget != NULL && t != NULL; t = t->next)
        t->forgotten |= strcmp(work_agent_id(t->shelf->work), command->agent_forget->agent_id) == 0;
    if (recovery == NULL || state_volume_job_by_id(h->state, recovery->job) == NULL) return;
    h->c->struck[STRIKE_RECOVERY] = true;
    for (size_t i = 0; i < recovery->n_volumes; i++) {
        const struct volume *lost = state_volume(h->state, recovery->volumes[i]);
        const struct agent *agent = volume_agent(h->state, lost);
        const struct stored_point *latest = backup_data(o, o->states, kept_name(lost->name));
        if (agent != NULL && !agent_given_up(agent))
            cluster_red(h->c, "live-data-replaced", "%s is recovered, although %s has it", lost->name, lost->machine);
        if (latest != NULL && offsite_point_find(o, recovery->points[i])->created_us < latest->created_us)
            cluster_red(h->c, "recovery-incomplete", "%s is recovered from an outdated backup", lost->name);
    }
}
