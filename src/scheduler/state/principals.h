/* SPDX-License-Identifier: Apache-2.0
 * Principals and their changes of the cluster, as records of the state. Pure.
 *
 * A principal has a name, rights and the hash of a secret. An audit record says which principal gave a command. The
 * calls of frameworks get none, because they would soon displace everything else; the log names their principals. */
#ifndef CONCLAVE_SCHEDULER_STATE_PRINCIPALS_H
#define CONCLAVE_SCHEDULER_STATE_PRINCIPALS_H

#include "scheduler/state/services/services.h"
#include "wire/rights.h"

#define STATE_PRINCIPALS_MAX   2000
#define STATE_AUDITS_MAX       1000 /* the newest are kept */
#define SECRET_LIFETIME_MS_MAX (UINT64_C(36500) * 86400000)

struct principal {
    PRINCIPAL_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

struct audit {
    AUDIT_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* Whether a principal was ever added. Removing the last one does not open the cluster again. */
bool state_access_on(const struct state *state);
bool state_principals_unconfirmed(const struct state *state);
const struct principal *state_principal(const struct state *state, const char *name);
/* These walk from the oldest to the newest. NULL begins, and NULL is the end. */
const struct principal *state_principal_after(const struct state *state, const struct principal *principal);
const struct audit *state_audit_after(const struct state *state, const struct audit *audit);

#endif
