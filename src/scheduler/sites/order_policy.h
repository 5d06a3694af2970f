/* SPDX-License-Identifier: Apache-2.0
 * Decides when a certificate is ordered. The limits keep the cluster within those of Let's Encrypt: 5 failed
 * validations of a name in an hour, 300 orders in 3 hours, and 50 certificates for a registered domain in a week.
 * Renewals are exempt from the last two. Pure.
 *
 * An order is blind if the name is not known to reach the cluster. Behind NAT every order is blind, so such orders must
 * be possible. They get only a part of each limit, which leaves the rest for the moment when DNS is corrected. */
#ifndef CONCLAVE_SCHEDULER_SITES_ORDER_POLICY_H
#define CONCLAVE_SCHEDULER_SITES_ORDER_POLICY_H

#include "conclave/log.pb-c.h"
#include "scheduler/sites/table.h"

struct order_wish {
    bool wanted;
    bool is_renewal, is_blind;
    uint64_t at_wall_ms; /* the earliest time */
};

struct order_wish order_wish_of(const struct site_entry *site, const struct state *state, uint64_t now_wall_ms);
/* Returns the shared limit that the order would exceed, as a static text, or NULL. It reads all sites. */
const char *order_hold_of(const struct site_table *t, const struct site_entry *site, struct order_wish wish,
                          const struct state *state, uint64_t now_wall_ms);
/* Returns the history of the record, which may be NULL, after that order. */
Conclave__Log__OrderHistory order_history_after(const struct certificate *c, struct order_wish wish, bool succeeded,
                                                uint64_t now_wall_ms);
/* Whether a record without a site neither has a valid certificate nor counts against a limit. */
bool certificate_is_obsolete(const struct certificate *c, uint64_t now_wall_ms);

#endif
