/* SPDX-License-Identifier: Apache-2.0
 * The remedies that change a service file. Each function appends whole sentences to `ret`.
 *
 * A remedy names its place by the keys of the user's file, and what follows "set" is YAML that is valid at that place:
 * "Under services.web, set deploy: {replicas: 2}". tests/containers/test_failover_alarm.py applies them to files. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_FILE_ADVICE_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_FILE_ADVICE_H

#include "scheduler/reader/survival/outage.h"

/* For a local volume or a host path that pins the service to its machine. */
void advise_volume(struct buf *ret, const struct state *state, const struct outage *outage);
/* For copies that are all on one machine. */
void advise_spread(struct buf *ret, const struct state *state, const struct outage *outage);
/* For a long wait before a lost copy is replaced. */
void advise_earlier(struct buf *ret, const struct state *state, const struct outage *outage);
/* For a replacement that would depend on a registry. */
void advise_standby_images(struct buf *ret, const struct state *state, const struct outage *outage);
void advise_lease(struct buf *ret, const struct state *state, const struct outage *outage);
/* For a restart policy that does not replace a lost copy. */
void advise_restart(struct buf *ret, const struct state *state, const struct outage *outage);
/* For a copy that lacks a resource, or that a constraint keeps from the other machines. */
void advise_placement(struct buf *ret, const struct state *state, const struct outage *outage);

#endif
