/* SPDX-License-Identifier: Apache-2.0
 * The time zones of this host, by name. Each is read from its file below /usr/share/zoneinfo, or below $TZDIR.
 * It is read again after a minute, so an update of tzdata needs no restart. */
#ifndef CONCLAVE_SERVICES_SPEC_ZONES_H
#define CONCLAVE_SERVICES_SPEC_ZONES_H

#include "conclave/services.pb-c.h"
#include "services/spec/cron.h"

struct zones; /* opaque */

struct zones *zones_new(void); /* never NULL */
void zones_free(struct zones *zones);

/* Finds a zone; a NULL name is UTC. *ret is valid until the next call. ERR_INVALID with the reason. */
int zones_find(struct zones *zones, const char *name, const struct zone **ret, struct err *err);
/* Checks the cron entry and the zone of a schedule, which may be NULL. ERR_INVALID: the text begins with the key. */
int zones_check(struct zones *zones, const Conclave__Services__Schedule *schedule, struct err *err);

#endif
