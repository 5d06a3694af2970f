/* SPDX-License-Identifier: Apache-2.0
 * Requests for stack revisions, shared by `up`, `down`, `stack history` and `stack rollback`. */
#ifndef CONCLAVE_CLI_SERVICE_STACK_CLIENT_H
#define CONCLAVE_CLI_SERVICE_STACK_CLIENT_H

#include "cli/service/project.h"
#include "conclave/stacks.pb-c.h"

typedef Conclave__Stacks__History StackHistory;
typedef Conclave__Stacks__Revision RevisionRow;

struct stack_ref {
    struct service_client *client;
    const char *name;
    const char *role; /* NULL: the masters choose the only one that has such a stack */
};

/* Finds the stack from an operand (may be NULL), -p or the Compose file. The stack may have been removed. */
int stack_ref_find(struct project *p, const char *operand, struct stack_ref *ret);
/* Whether the last error means that the masters are too old, or their feature level too low, for revisions. */
bool revisions_unsupported(const struct service_client *c);

/* The result has at least one revision. */
int stack_history_get(const struct stack_ref *stack, struct arena *arena, StackHistory **ret);
/* Adds the stack's name and role to a change, and sends it as service_post does. */
int stack_send(const struct stack_ref *stack, struct api_call *call, bool *ret_unsure);

const RevisionRow *history_revision(const StackHistory *history, uint64_t revision); /* or NULL */
bool revision_is_pending(const RevisionRow *revision);
/* Waits until the revision has a verdict, `ms` have passed or the user interrupts, and returns the history. */
int revision_await(const struct stack_ref *stack, uint64_t revision, uint64_t ms, StackHistory **ret);

/* Undoes the caller's deployment, including its secrets, and reports the result on stderr. Returns an exit status. */
int stack_roll_back(const struct stack_ref *stack, uint64_t revision);

/* Prints "conclave: " and a line to stderr, without control characters. */
void stack_report(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Reports which services run which revision. */
void stack_running_report(const StackHistory *history);
/* Reports the command that restores the revision. */
void stack_rollback_hint(const StackHistory *history, uint64_t revision);

#endif
