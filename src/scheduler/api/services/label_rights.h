/* SPDX-License-Identifier: Apache-2.0
 * What the leader says to Traefik's labels in a change: who may write them, and what is wrong with them. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_LABEL_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_LABEL_RIGHTS_H

#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/node/leader.h"
#include "wire/rights.h"

struct sites;

/* ERR_FORBIDDEN if a put or a rollback by someone who is no administrator brings labels that reach beyond their role
 * (services/proxy/reach.h). Such labels may stay as they are. Other commands pass. */
int label_rights_check(const struct caller *caller, const struct state *state, const Conclave__Log__Command *command,
                       struct err *err);
/* ERR_INVALID if a mistake in the labels would take a running site of the cluster's proxy offline. */
int label_mistakes_check(const struct leader *lead, Conclave__Log__ServicePut *const *puts, size_t count,
                         struct err *err);
/* Has the running proxy judge the references that label_mistakes_check cannot. `up` waits for the result. */
void label_references_try(const struct leader *lead, struct sites *sites, const Conclave__Log__ServicePut *put);
void label_notes_add(const struct leader *lead, const Conclave__Log__ServicePut *put, struct volume_notes *ret);

#endif
