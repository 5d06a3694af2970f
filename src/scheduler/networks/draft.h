/* SPDX-License-Identifier: Apache-2.0
 * Derives the view of one network from the state. Pure.
 *
 * It works in pieces, and commands may change the state between them. The result is then partly old and partly new, but
 * such a command also makes another draft due. */
#ifndef CONCLAVE_SCHEDULER_NETWORKS_DRAFT_H
#define CONCLAVE_SCHEDULER_NETWORKS_DRAFT_H

#include "wire/overlay/netview.h"
#include "scheduler/state/networks.h"

struct number_set {  /* All zeros are an empty one. */
    uint64_t *items; /* in the order in which they were added */
    size_t count;
    struct map index;
};

void number_set_add(struct number_set *set, uint64_t number); /* not 0 */
bool number_set_has(const struct number_set *set, uint64_t number);
void number_set_done(struct number_set *set);

/* Writes the name under which agents know a network of that service. */
void network_key(const struct state *state, const struct service *service, const char *name,
                 char ret[NETWORK_KEY_BYTES]);
/* Whether all machines that publish must know where the copies of this version are: it has public ports, or a
 * proxy may run on the host itself. */
bool version_is_public(const struct version *version);

struct draft;

/* `key` is such a name, or NETWORK_PUBLIC. `candidates` has the numbers of all services that may be on it. Both
 * are borrowed, and the second may grow. */
struct draft *draft_new(const struct state *state, const char *key, const struct number_set *candidates);
/* Works until *budget is used up, at about one unit for each record. Returns true when the draft is complete. */
bool draft_work(struct draft *d, int64_t *budget);
/* Hands over the view, the agents that are to hold it, and the services that are on the network. */
void draft_take(struct draft *d, struct netview *ret_view, struct number_set *ret_agents,
                struct number_set *ret_services);
void draft_free(struct draft *d); /* NULL is harmless */

/* The view that has only peers: the machines with sides of replicated volumes, while those need the tunnel. */
#define NETWORK_REPLICAS ".replicas@*"

#endif
