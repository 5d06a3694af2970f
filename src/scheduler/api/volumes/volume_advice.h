/* SPDX-License-Identifier: Apache-2.0
 * What people are told of volumes without asking: alarms, and what a new version of a service will do with them. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_ADVICE_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_VOLUME_ADVICE_H

#include "base/alarms.h"
#include "conclave/log.pb-c.h"
#include "scheduler/state/volumes/volumes.h"

#define VOLUME_NOTES_MAX  4
#define VOLUME_NOTE_BYTES 400

struct volume_notes {
    unsigned count;
    char texts[VOLUME_NOTES_MAX][VOLUME_NOTE_BYTES];
};

/* Adds a note in the manner of printf, unless there are enough. */
#define VOLUME_NOTE(notes, ...)                                                                                        \
    ((notes)->count < VOLUME_NOTES_MAX                                                                                 \
         ? (void)snprintf((notes)->texts[(notes)->count++], VOLUME_NOTE_BYTES, __VA_ARGS__)                            \
         : (void)0)

/* ERR_EXISTS with the ways out, if another file's service writes a volume of that name and planner/sharing.h has no
 * place for this one, or if one name would be both a cache and a kept volume. Appends to `ret`. */
int volume_put_check(const struct state *state, Conclave__Log__ServicePut *put, struct volume_notes *ret,
                     struct err *err);
/* The same for each of several puts, without notes. The error begins with the name of the put. */
int volume_puts_check(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err);
void volume_scale_notes(const struct state *state, const Conclave__Log__ServiceScale *scale, struct volume_notes *ret);
/* Names the services and jobs that cannot start after this move, because another of their volumes stays behind. */
void volume_move_notes(const struct state *state, const struct volume *volume, const struct agent *target,
                       struct volume_notes *ret);
void volume_alarms(const struct state *state, struct alarms *ret);

#endif
