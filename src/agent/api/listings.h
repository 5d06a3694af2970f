/* SPDX-License-Identifier: Apache-2.0
 * Answers that list the agent's containers. They are written on libuv's pool, one at a time and in the order of their
 * requests, so that reading thousands of files never delays a launch or a ping. */
#ifndef CONCLAVE_AGENT_API_LISTINGS_H
#define CONCLAVE_AGENT_API_LISTINGS_H

#include <uv.h>

#include "agent/api/inventory.h"
#include "net/operator/call.h"

#define LISTINGS_MAX 64 /* that wait; further ones are answered 503 */

struct listings; /* opaque */

struct listing {
    /* of the caller */
    struct operator_call call;                               /* of an old address only `x` is set; `message` is gone */
    void (*begin)(struct listing *listing, const void *ctx); /* on the loop; may be NULL */
    void (*write)(struct listing *listing);                  /* then on the pool */
    const void *ctx;                                         /* for `begin` */
    char container_id[CONTAINER_ID_TEXT], framework_id[ID_BYTES_MAX + 1], executor_id[ID_BYTES_MAX + 1]; /* "": all */
    /* for those two functions */
    struct inventory inventory;
    struct operator_response response; /* of a call: it is begun */
    struct json_writer json;           /* of an old address */
    /* private */
    struct listings *owner;
    struct listing *next;
    uv_work_t work;
};

/* All pointers are borrowed. Returns NULL without memory. */
struct listings *listings_new(uv_loop_t *loop, const struct store *store, const struct task_table *tasks,
                              const struct cgroup_host *groups);
/* Lets the answer end that is being written, and refuses all others. Run the loop until idle before listings_free. */
void listings_close(struct listings *all);
void listings_free(struct listings *all);

/* Copies `wanted`, and answers its exchange later. */
void listing_ask(struct listings *all, const struct listing *wanted);

#endif
