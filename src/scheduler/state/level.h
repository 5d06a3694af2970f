/* SPDX-License-Identifier: Apache-2.0
 * Feature levels: which program may apply which command. Pure.
 *
 * The state carries a feature level that only grows (Config.level). Each command belongs to a level, and so does each
 * field that was added later. Only COMMANDS and LEVEL_FIELDS in command.h say which. Any other new rule of apply, and
 * any new field of a snapshot, must check state_config()->level. All programs that know a level then produce the same
 * bytes at it. So programs of two versions can stand in one cluster, with equal hashes, until the operator raises the
 * level.
 *
 * Who checks:
 *  - the leader before it proposes: what is above the state's level is refused with ERR_LEVEL and never gets into the
 *    log (leader_propose);
 *  - every replica before it applies anything of an entry (state_admit): what is above the program's own level, or not
 *    known to it at all, is ERR_INCOMPATIBLE, and the process ends with status 4;
 *  - apply: what the program knows but the state's level does not allow is an OUTCOME_REFUSED, the same everywhere.
 *
 * To add something at a new level: raise STATE_LEVEL_MAX (state.h) once a release, add the rows in command.h, and ask
 * the level in apply. */
#ifndef CONCLAVE_SCHEDULER_LEVEL_H
#define CONCLAVE_SCHEDULER_LEVEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/log.pb-c.h"

/* The newest level that this program can apply: STATE_LEVEL_MAX, or one more in the program that plays the next release
 * for the tests (CONCLAVE_LEVEL_MAX). */
uint32_t level_max(void);

struct level_need {              /* what must be so that a command may be applied */
    uint32_t level;              /* the least feature level of the cluster */
    const char *message, *field; /* what needs it: "ConfigSet", "if_changed" */
};

/* Of a command that every program can apply. */
#define LEVEL_NEED_NOTHING ((struct level_need){.level = 1, .message = "Command", .field = "any"})

/* What a command needs. 0; ERR_INCOMPATIBLE: a field or command that the schema does not have, or above level_max().
 * *ret is set only on 0. */
int level_of(const Conclave__Log__Command *command, struct level_need *ret, struct err *err);
/* These two replace level_of for a decoder that rejects unknown fields. Start with `need` as LEVEL_NEED_NOTHING, and
 * call level_need_add for each decoded message at any depth. Then call level_of_known for the whole command. */
void level_need_add(void *need, const ProtobufCMessage *message);
int level_of_known(const Conclave__Log__Command *command, struct level_need need, struct level_need *ret,
                   struct err *err);
/* ERR_INCOMPATIBLE if the message, at any depth, holds a field that its schema does not have. */
int message_known(const ProtobufCMessage *message, struct err *err);

/* The text of a refusal for the operator: "X needs feature level 2, the cluster has 1: conclave config set level 2". */
void level_refusal(const struct level_need *need, uint32_t level, char *ret, size_t size);

#endif
