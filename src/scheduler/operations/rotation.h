/* SPDX-License-Identifier: Apache-2.0
 * What the drivers of key rotations and CA rotations share (docs/internals/DESIGN-ROTATION.md). */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROTATION_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROTATION_H

#include "conclave/rotation.pb-c.h"
#include "scheduler/operations/run.h"

typedef Conclave__Rotation__Plan RotationPlan;

struct rotation_proposal { /* is the first member of a driver's own data */
    bool is_pending;
    uint64_t retry_ms;
    char refusal[OP_TEXT_MAX + 1];
};

/* Proposes a command that is not a step. The driver finds its result in the state. */
void rotation_propose(struct op_run *run, const struct command *command);
/* Whether the driver must wait, because that command is pending or has just been refused. */
bool rotation_is_proposing(struct op_run *run);

/* Adds the plan's notes, and a row for each phase. A NULL name omits its phase. */
void rotation_describe(const struct op_view *view, const char *const *phases, size_t count, size_t current,
                       OpReport *ret);

struct name_list { /* begins as all zeros; it shows the first names, and counts the others */
    char text[320];
    size_t count, shown;
};
void name_list_add(struct name_list *list, const char *fmt, ...) OP_PRINTF(2);
char *name_list_text(const struct name_list *list, struct arena *arena);

#endif
