/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/points/restore_notes.h"

#include <stdio.h>
#include <string.h>

#include "base/bits.h"
#include "scheduler/state/secrets.h"
#include "scheduler/state/services/stacks.h"
#include "wire/replica.h"

#define NOTES_MAX     20
#define NOTE_BYTES    1024
#define COMMAND_BYTES 480

struct notes {
    struct json_writer *w;
    const struct state *state;
    unsigned count;
};

/* A service that writes one restored volume. */
struct writer {
    const struct volume_job_item *item;
    const struct service *service;
    const struct version *version;
    const struct stack_record *stack; /* NULL: it has none */
};

static void note_add(struct notes *notes, const char *text) {
    if (notes->count == 0) member_array(notes->w, "notes");
    if (notes->count++ < NOTES_MAX) json_string(notes->w, text);
}

static const char *rollback_command(const struct stack_record *stack, const struct revision *revision,
                                    char ret[COMMAND_BYTES]) {
    const bool has_role = strcmp(stack->role, "*") != 0;
    (void)snprintf(ret, COMMAND_BYTES, "conclave stack rollback %.100s --to %" PRIu64 "%s%.255s", stack->name,
                   revision->ordinal, has_role ? " --role " : "", has_role ? stack->role : "");
    return ret;
}

/* ---- secrets ---- */

static uint64_t secret_version_of(const struct version *version, const char *name) {
    for (size_t i = 0; i < version->parsed->n_secrets; i++)
        if (!strcmp(version->parsed->secrets[i]->name, name)) return version->parsed->secrets[i]->version;
    return 0;
}

/* Returns the latest revision in which the writer has the value that was current when the data was captured. */
static const struct revision *revision_with_secret(const struct state *state, const struct writer *writer,
                                                   const struct secret *current) {
    const struct secret *then = current;
    while (then && then->created_wall_ms > writer->item->wall_ms)
        then = secret_older(then);
    for (uint32_t i = then ? writer->stack->revision_count : 0; i-- > 0;) {
        const struct revision *revision = writer->stack->revisions[i];
        const struct version *version = revision_find(state, revision, writer->service->name).version;
        if (version && revision->status != REVISION_FAILED && secret_version_of(version, then->name) == then->version)
            return revision;
    }
    return NULL;
}

static void secrets_compare(struct notes *notes, const struct writer *writer) {
    const Conclave__Services__Spec *spec = writer->version->parsed;
    const char *role = service_role(notes->state, writer->service);
    char text[NOTE_BYTES], command[COMMAND_BYTES];
    for (size_t i = 0; i < spec->n_secrets; i++) {
        const struct secret *secret =
            state_secret(notes->state, role, spec->secrets[i]->name, spec->secrets[i]->version);
        if (!secret || strcmp(secret->kind, SECRET_KIND_SECRET) != 0) continue;
        if (secret->version == 1 || secret->created_wall_ms <= writer->item->wall_ms) continue;
        const struct revision *revision = writer->stack ? revision_with_secret(notes->state, writer, secret) : NULL;
        if (revision)
            (void)rollback_command(writer->stack, revision, command);
        else
            (void)snprintf(command, sizeof command, "conclave secret set %.128s FILE with the earlier value",
                           secret->name);
        (void)snprintf(text, sizeof text,
                       "secret %.128s has changed since the data of %.128s was captured; if %.128s needs the matching "
                       "value, such as a database password, run %s",
                       secret->name, writer->item->name, writer->service->name, command);
        note_add(notes, text);
    }
}

/* ---- images ---- */

static void image_compare(struct notes *notes, const struct writer *writer) {
    const struct point *point = state_point(notes->state, writer->item->point);
    if (!point || !writer->stack || strcmp(point->stack, writer->stack->name) != 0) return;
    const struct revision *revision = stack_revision(writer->stack, point->revision);
    /* A stack that was removed and created again reuses the numbers. */
    if (!revision || revision->created_wall_ms > point->wall_ms) return;
    const struct version *then = revision_find(notes->state, revision, writer->service->name).version;
    if (!then || !version_images_differ(then, writer->version)) return;
    char text[NOTE_BYTES], command[COMMAND_BYTES];
    (void)snprintf(text, sizeof text,
                   "the data of %.128s belongs to revision %" PRIu64
                   ", in which %.128s had another image; to run that revision, use %s",
                   writer->item->name, revision->ordinal, writer->service->name,
                   rollback_command(writer->stack, revision, command));
    note_add(notes, text);
}

/* ---- newer data ---- */

/* A recovery uses a backup, but another machine may have a later snapshot of the lost volume, or its earlier
 * directory. */
static void newer_point_find(struct notes *notes, const struct volume_job_item *item) {
    const struct point *backup = state_point(notes->state, item->point), *newest = backup;
    if (!item->recovers || !backup) return;
    for (const struct point *p = NULL; (p = point_of_name_after(notes->state, backup->role, backup->name, p));) {
        const struct agent *agent = point_is_backup(p) ? NULL : point_agent(notes->state, p);
        if (!agent || agent->status != AGENT_ACTIVE || !point_is_usable(p) || !uuid_same(p->mark, backup->mark))
            continue;
        if (p->kind != POINT_KIND(REPLACED) && p->wall_ms > newest->wall_ms) newest = p;
    }
    if (newest == backup) return;
    const bool has_role = strcmp(backup->role, "*") != 0;
    char text[NOTE_BYTES];
    (void)snprintf(text, sizeof text,
                   "%.64s has data of %.128s that is newer than the backup; to use it, run conclave volume restore "
                   "%.128s%s%.255s --from " POINT_ID_FORMAT,
                   newest->machine, item->name, item->name, has_role ? " --role " : "", has_role ? backup->role : "",
                   newest->id);
    note_add(notes, text);
}

static void item_notes_add(struct notes *notes, const struct volume_job_item *item) {
    const struct volume *volume = state_volume(notes->state, item->volume);
    struct bits seen = {0};
    newer_point_find(notes, item);
    for (const struct claim *claim = NULL; volume && (claim = volume_claim_after(volume, claim));) {
        struct writer writer = {.item = item, .service = state_service_by_name(notes->state, claim->service)};
        if (!writer.service || !bits_add(&seen, writer.service->number)) continue;
        /* Another role may have taken the name since the claim was made. */
        if (strcmp(service_role(notes->state, writer.service), volume->role) != 0) continue;
        writer.version = state_version(notes->state, writer.service->version);
        const char *stack = version_stack_name(writer.version);
        writer.stack = stack ? state_stack(notes->state, volume->role, stack) : NULL;
        secrets_compare(notes, &writer);
        image_compare(notes, &writer);
    }
    bits_clear(&seen);
}

/* A rollback restores the revision together with its data. */
void restore_notes_write(struct json_writer *w, const struct state *state, const struct volume_job *job) {
    struct notes notes = {.w = w, .state = state};
    if (!volume_job_restores(job) || job->phase != VOLUME_JOB_DONE || job->to) return;
    for (uint32_t i = 0; i < job->item_count && notes.count < NOTES_MAX; i++)
        item_notes_add(&notes, volume_job_item(state, job, i));
    if (notes.count) json_end_array(w);
}
