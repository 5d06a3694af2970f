/* SPDX-License-Identifier: Apache-2.0
 * Keeps a resent rollback away from a recreated stack. The new history repeats the revision numbers of the deleted one,
 * so a stale `if_revision` can match it. A caller who means the new stack has read that number after the revision was
 * recorded, whereas a resend reads nothing. The leader therefore remembers to whom it has shown such a revision.
 *
 * The memory is bounded and is not replicated. Forgetting an entry only makes a caller read the history again. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_SHOWN_REVISIONS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_SHOWN_REVISIONS_H

#include "scheduler/api/call.h"
#include "scheduler/state/services/stacks.h"

enum revision_view { SHOWN_IN_HISTORY, SHOWN_IN_PLAN };

struct shown_revisions *shown_revisions_new(void); /* NULL: out of memory */
void shown_revisions_free(struct shown_revisions *shown);

/* Whether the leader records this response. Another master must then relay the call. */
bool latest_revision_is_tracked(const struct call *call, const struct stack_record *stack, enum revision_view view);
/* Records that the response to this call contains the number of the stack's latest revision. */
void latest_revision_show(const struct call *call, const struct stack_record *stack, enum revision_view view);
/* Whether a caller who names the number of the latest revision may mean a revision of a deleted history. */
bool latest_revision_is_ambiguous(const struct call *call, const struct stack_record *stack);

#endif
