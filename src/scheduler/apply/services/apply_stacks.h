/* SPDX-License-Identifier: Apache-2.0
 * The apply functions for stack revisions (state/services/stacks.h):
 *
 *   apply_stack_rollback.c   rollbacks, verdicts and purges
 *   apply_stack_history.c    records the revisions
 *   apply_deployment.c       tickets, and the order of overlapping deployments
 *   apply_deployment_steps.c the records of deployments that the leader runs
 *   apply_staging.c          what a deployment uploads before it is accepted */
#ifndef CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_STACKS_H
#define CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_STACKS_H

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/services/stack_change.h"
#include "scheduler/state/services/stack_plan.h"

/* ---- apply_stack_history.c ---- */
/* Records what the command has done to stacks. state_apply calls it after every command. */
void stacks_follow(struct apply *a, const Conclave__Log__Command *command);
/* Adds a revision, which supersedes one that is in progress. */
struct revision *revision_begin(struct apply *a, const struct stack_record *stack, enum revision_action action);
/* Returns the ordinal of a revision that has what the stack ran before this command, or 0 if it had no services. That
 * is the latest revision, or else a new snapshot. */
uint64_t present_revision_ensure(struct apply *a, const struct stack_record *stack);
/* Sets the revision's members to the stack's services. `changed` is a name_set.h of those that it waits for. */
void revision_capture(struct apply *a, struct revision *revision, const struct map *changed);
/* Ends a revision in progress. Services that it has not removed by then stay. */
void revision_end(struct apply *a, const struct revision *revision, enum revision_status status);
/* Applies the limits after a change, and notes whether the stack still has services. It may drop other stacks. */
void stack_settle(struct apply *a, const struct stack_record *stack);

/* ---- apply_deployment.c ---- */
/* Each refuses a change that a later deployment has overtaken, or returns OUTCOME_OK. */
enum outcome_code deployment_put_check(struct apply *a, const Conclave__Log__ServicePut *c, struct bytes spec);
enum outcome_code deployment_remove_check(struct apply *a, const Conclave__Log__ServiceRemove *c);
/* The same for a rollback or removal of a service, which need not exist. A ticket of 0 always passes. */
enum outcome_code order_check(struct apply *a, const char *service, uint64_t ticket);
/* Refuses a ticket that is higher than any issued one. */
enum outcome_code ticket_issued_check(struct apply *a, uint64_t ticket);
/* Returns the ticket of a manual rollback: the given one, or else a new one. It is 0 below STAGING_LEVEL. */
uint64_t rollback_ticket(struct state *state, uint64_t given);
/* Protects the service, which may be NULL, from changes with a lower ticket. Returns whether it had a lower one. */
bool service_claim(struct state *state, const struct service *service, uint64_t ticket);
/* Records the ticket of an accepted command. state_apply calls it after stacks_follow. */
void tickets_follow(struct apply *a, const Conclave__Log__Command *command);
/* Records what a rollback must know about the slot's copy: that it writes volumes, or has run to completion. */
void version_facts_follow(struct apply *a, const struct slot *slot, const struct task *task);

/* ---- apply_deployment_steps.c ---- */
/* Refuses a step of a deployment that has ended or was canceled. */
enum outcome_code deployment_step_check(struct apply *a, const Conclave__Log__DeploymentStep *c);
/* Records the step in the envelope of an accepted command. state_apply calls it after tickets_follow. */
void deployment_step_follow(struct apply *a, const Conclave__Log__Command *command);
/* Removes the services that go with the switch. `d` may be NULL. */
void deployment_removals_apply(struct apply *a, const Conclave__Log__Deployment *d);

/* ---- apply_staging.c ---- */
/* Commits what was staged for these accepted puts. Returns whether there was anything. */
bool staging_commit(struct apply *a, Conclave__Log__ServicePut *const *puts, size_t count, uint64_t ticket);
enum outcome_code staged_secret_withdraw(struct apply *a, const Conclave__Log__SecretRemove *c);
/* Lets unused versions before this one be deleted, unless a deployment after `ticket` has staged them. */
void older_secrets_release(struct state *state, const struct secret *secret, uint64_t ticket);

/* ---- apply_service.c ---- */
/* Gives a service the item's target, and starts no job run. The put has been judged. */
void service_restore(struct apply *a, const struct restore_item *item);

/* ---- apply_edit.c ---- */
/* Like prepared_puts_judge, for the puts of a restore_plan. */
enum outcome_code restoring_puts_judge(const struct state *state, struct prepared_puts *prepared, struct outcome *ret);

#endif
