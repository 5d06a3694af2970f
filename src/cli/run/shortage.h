/* SPDX-License-Identifier: Apache-2.0
 * Says why no machine takes a task now, from the list of agents. Pure. */
#ifndef CONCLAVE_CLI_RUN_SHORTAGE_H
#define CONCLAVE_CLI_RUN_SHORTAGE_H

#include "conclave/admin.pb-c.h"
#include "wire/resources_need.h"

/* Appends the first of these that is true, with what to do about it. Returns true if it is the last one:
 *   no agent is connected
 *   no machine has so much of one resource
 *   no machine has all of it together
 *   the machines that have it are in use
 *   other frameworks hold offers of what is free
 *   there is room, and nothing is offered yet */
bool shortage_tell(const Conclave__Admin__Agents *agents, const struct resources_need *need, struct buf *ret);

#endif
