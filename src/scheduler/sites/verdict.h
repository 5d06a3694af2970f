/* SPDX-License-Identifier: Apache-2.0
 * Judges one site. The API, the alarms and the status of services all show this verdict. Pure. */
#ifndef CONCLAVE_SCHEDULER_SITES_VERDICT_H
#define CONCLAVE_SCHEDULER_SITES_VERDICT_H

#include "scheduler/sites/table.h"

#define SITE_FAILED_CHECKS 2 /* in a row, before a finding is a problem */

/* Takes the proxy's service and that of the router. */
#define SITE_REJECTION_ADVICE "find Traefik's error with conclave logs %s, and correct the labels of %s"

struct site_circumstances {
    const struct state *state;
    enum proxy_delivery delivery;
    const char *proxy;           /* the name of its service; NULL: there is none */
    bool proxy_serves;           /* it has a healthy copy */
    const char *authority_error; /* why no order can be placed at present, or NULL */
    uint64_t now_wall_ms;
};

enum certificate_state {
    CERTIFICATE_UNKNOWN,
    CERTIFICATE_MISSING,
    CERTIFICATE_VALID,
    CERTIFICATE_EXPIRING,
    CERTIFICATE_EXPIRED
};

struct site_certificate {             /* borrows from the state or the site */
    enum certificate_state state;     /* UNKNOWN also if the site needs none */
    const struct certificate *record; /* NULL if it is missing, or the proxy manages it */
    const char *issuer;
    uint64_t begins_wall_ms, expires_wall_ms;
    const char *error; /* why it has not been issued or renewed, or NULL */
};

struct site_verdict {
    const char *code; /* static; NULL: there is no problem */
    bool outage;      /* visitors are known to be affected */
    bool alerts;      /* no other alert covers it */
    char text[224], next[640];
    char note[200];
};

struct site_certificate site_certificate_of(const struct site_entry *site, const struct site_circumstances *c);
void site_judge(const struct site_entry *site, const struct site_circumstances *c, struct site_verdict *ret);

#endif
