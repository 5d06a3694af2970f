/* SPDX-License-Identifier: Apache-2.0
 * What the leader knows of each site: its routes from the latest plan, the certificate that it is served with, and the
 * results of its checks. A certificate that a user has supplied also has an entry, even if no rule names it. Pure. */
#ifndef CONCLAVE_SCHEDULER_SITES_TABLE_H
#define CONCLAVE_SCHEDULER_SITES_TABLE_H

#include "base/bits.h"
#include "base/map.h"
#include "conclave/site_work.pb-c.h"
#include "scheduler/state/sites/certificates.h"
#include "services/spec/authority.h"

#define SITE_ROUTES_MAX    16
#define SITE_ADDRESSES_MAX 4
#define SITE_ADDRESS_BYTES 46

typedef Conclave__SiteWork__Plan__Route PlannedRoute;
#define SITE_DNS(name) CONCLAVE__SITE_WORK__FINDING__DNS__##name

struct site_findings {
    uint64_t checked_wall_ms; /* 0: it has not been checked in this term */
    uint32_t proxy_agent;     /* that the last check went through, or 0 */
    uint32_t status;          /* 0: there was no response */
    char error[120];
    bool is_unrouted;                                              /* no router of the proxy has matched the request */
    unsigned failed_requests, failed_certificates, failed_lookups; /* consecutive checks */
    uint32_t relapses;       /* a bit for each of the last checks that got an error status after a success */
    uint32_t relapse_status; /* of the latest one */
    struct {
        uint64_t begins_wall_ms, expires_wall_ms; /* 0: the proxy has served none for this name */
        char issuer[100];
        bool is_known, lacks_issuer;
    } served;
    Conclave__SiteWork__Finding__Dns dns; /* 0 before the first check */
    char addresses[SITE_ADDRESSES_MAX][SITE_ADDRESS_BYTES];
    size_t address_count;
    char silent[SITE_ADDRESS_BYTES]; /* one of them that does not answer while others do, or "" */
    unsigned silent_checks;          /* in a row; 0 if its silence proves nothing */
    bool has_reached; /* the name has led to the cluster in this term, or an open alert says that it did */
    bool has_moved;   /* its addresses have changed since the last order */
};

static inline bool findings_await_confirmation(const struct site_findings *f) {
    return f->failed_requests == 1 || f->failed_certificates == 1 || f->failed_lookups == 1 || f->silent_checks == 1;
}

struct site_entry {
    char name[CERTIFICATE_NAME_MAX + 1];

    /* From the plan, which owns them. */
    const PlannedRoute *routes[SITE_ROUTES_MAX];
    size_t route_count;
    const PlannedRoute *checked, *defective, *rejected; /* each may be NULL */
    const char *rejected_router;                        /* the name of that route's router */
    bool needs_certificate, needs_update;
    uint64_t team; /* role_team of its owner */

    uint64_t certificate; /* the number of the record that it is served with, or 0 */
    uint64_t kept;        /* that of a record without a usable key, whose certificate proxies may still have; or 0 */
    bool defers_order;    /* because its order would overwrite a certificate that other sites still need */
    bool hides_supplied;  /* its imported certificate also has a name for which a user has supplied one */
    bool is_covered;      /* by a supplied or wildcard certificate, so it needs no order of its own */
    bool is_withheld;     /* its supplied certificate has a name that its role may not serve */
    bool is_locked;       /* the encryption key of its supplied certificate is missing */

    uint64_t since_wall_ms;
    struct site_findings findings;
    uint64_t check_due_ms, order_held_ms; /* monotonic */
    const char *order_hold;               /* static: which limit has delayed its order, or NULL */
    bool is_checking, is_ordering;
    bool is_listed; /* private */
};

struct site_table {              /* begins as all zeros */
    struct site_entry **entries; /* sorted by name */
    size_t count;
    struct bits served; /* the numbers of the certificates that the proxies get */
    struct bits kept;   /* and of those that they keep if they have them, because the leader cannot decrypt them */
    struct map index;   /* private */
};

/* Whether this master can open what was sealed with that key. */
struct key_check {
    bool (*has)(const void *ctx, const uint8_t key_id[16]);
    const void *ctx;
};

/* Borrows the plan, which may be NULL, until the next call. `since_wall_ms` is when the proxy was last deployed. */
void site_table_fill(struct site_table *t, const Conclave__SiteWork__Plan *plan, const struct state *state,
                     uint64_t since_wall_ms);
/* Decides which certificate serves each site. Call it after site_table_fill, and when certificates expire. */
void site_table_choose(struct site_table *t, const struct state *state, struct key_check keys, uint64_t now_wall_ms);
void site_table_done(struct site_table *t);

struct site_entry *site_table_find(const struct site_table *t, const char *name); /* or NULL */
/* Identifies the site in its alarms. */
uint64_t site_alarm_subject(const struct site_entry *site);
/* Returns the owner of the name, or else the role that has supplied its certificate, or "". */
const char *site_role(const struct site_entry *site, const struct state *state);
/* Whether a site would lose its certificate without this record. */
bool site_table_depends_on(const struct site_table *t, uint64_t certificate);
/* Finds a name for which an unprivileged user of the role must not supply a certificate, or writes "". */
void site_table_foreign_name(const struct site_table *t, const char *names, const char *role,
                             char ret[CERTIFICATE_NAME_MAX + 1]);

#endif
