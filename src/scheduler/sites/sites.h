/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/sites looks after the sites of the cluster's proxy while this master leads.
 * docs/internals/DESIGN-SITES.md gives the reasons.
 *
 *   state --reader--> plan --> table --> delivery --> agents --> Traefik
 *                               ^  |--> orders --> worker (uacme) --> log
 *                               |  '--> verdict --> API, alarms
 *                            checks <-- worker (probes) */
#ifndef CONCLAVE_SCHEDULER_SITES_SITES_H
#define CONCLAVE_SCHEDULER_SITES_SITES_H

#include "base/alarms.h"
#include "scheduler/reader/proxy/reference_trials.h"
#include "scheduler/sites/context.h"
#include "scheduler/sites/verdict.h"
#include "wire/overlay/proxy_receipt.h"

struct sites *sites_new(struct master_parts *parts); /* never NULL; `parts` must have its agents and its reader */
void sites_free(struct sites *s);
void sites_term_ended(struct sites *s);
void sites_tick(struct sites *s, uint64_t now_ms); /* only on a current leader */

/* Takes in the certificates that have changed since the last tick, so that a client reads its own change. */
void sites_refresh(struct sites *s);
/* Returns NULL unless this master leads and has read the routes. It is borrowed for this turn of the loop. */
const struct site_context *sites_context(const struct sites *s);
struct site_circumstances sites_circumstances(const struct sites *s);
/* Returns false if every host of the proxy has confirmed the current certificates. Otherwise, it describes the rest. */
bool sites_outdated_hosts(const struct sites *s, bool shows_names, char ret[OUTDATED_HOSTS_BYTES]);
/* Replaces the trials of a service. It does nothing unless the cluster's proxy gets its routes from the agents. */
void sites_try_references(struct sites *s, const char *service, const struct reference_trials *trials);
const struct reference_trials *sites_trials(const struct sites *s);
/* Whether the plan has the service's current labels. */
bool sites_have_read(const struct sites *s, const struct service *service);
void sites_alarms(const struct sites *s, struct alarms *ret);

#endif
