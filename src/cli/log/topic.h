/* SPDX-License-Identifier: Apache-2.0
 * Decides which commands concern one service, stack, batch or volume. Pure.
 *
 * A topic has members: the services of a stack, the volumes of a service, the services and batches that mount a volume,
 * and the tasks of all these. It learns them from the states that it is shown. A command concerns the topic if it names
 * a member, or has changed the record of one. */
#ifndef CONCLAVE_CLI_LOG_TOPIC_H
#define CONCLAVE_CLI_LOG_TOPIC_H

#include "base/map.h"
#include "cli/log/filter.h"
#include "scheduler/state/state.h"
#include "wire/arena.h"

struct topic { /* private */
    enum topic_kind kind;
    const char *name, *role;
    bool within_stack;
    struct map members;
    struct arena arena;
};

/* Borrows the name. `within_stack`: a service may always have the name from its stack's file. */
void topic_init(struct topic *t, enum topic_kind kind, const char *name, bool within_stack);
/* Makes a new topic of a stack or a volume pass over those of that name in other roles. Borrows the role. */
void topic_restrict(struct topic *t, const char *role);
void topic_done(struct topic *t);
/* Learns the members that a state has. */
void topic_survey(struct topic *t, const struct state *state);
/* `state` is the one right after the command. Without it only the names in the command count. */
bool topic_concerned(struct topic *t, const struct log_item *item, const struct state *state);

#endif
