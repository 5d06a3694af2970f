/* SPDX-License-Identifier: Apache-2.0
 * What the loss of a machine would do to one service or to the masters, and the words for it. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_OUTAGE_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_OUTAGE_H

#include "scheduler/reader/survival/room.h"

#define OUTAGE_ENDLESS UINT64_MAX

enum cause {
    /* These end by themselves. */
    CAUSE_SILENCE,      /* the masters wait before they replace a copy */
    CAUSE_LEASE,        /* likewise, for the lease of an exclusive one */
    CAUSE_BRAKE,        /* likewise, because most agents are silent */
    CAUSE_SWAP,         /* the secondary of `volume` takes over */
    CAUSE_SECONDARY,    /* the primary of `volume` waits until it may write alone */
    CAUSE_ORDER,        /* the successor waits for `other` (cold_start.h) */
    CAUSE_ADDRESS_MOVE, /* another host takes the floating address */
    /* These last as long as the outage of `other`. */
    CAUSE_GUEST,
    CAUSE_DEPENDS,
    CAUSE_PROXY, /* `other` is NULL if the caller may not see the proxy */
    /* These do not end. */
    CAUSE_MAJORITY,   /* of the masters themselves */
    CAUSE_UNREPLACED, /* for want of that majority, as the next two */
    CAUSE_UNLEASED,
    CAUSE_UNRESUMED,
    CAUSE_STRANDED,  /* some agents reach none of the remaining masters */
    CAUSE_POLICY,    /* it does not restart a lost copy */
    CAUSE_KEPT,      /* x-unreachable-kept */
    CAUSE_HOME,      /* `volume` cannot leave the machine. It is NULL below feature level 2 */
    CAUSE_SAME_ZONE, /* every machine that holds `volume` is in the lost zone */
    CAUSE_TEMPORARY, /* x-failover promises the data, but the copy has a volume that is deleted with it */
    CAUSE_GLOBAL,
    CAUSE_ADDRESS_STRANDED, /* no other host can hold the floating address */
    CAUSE_ADDRESS_MINORITY, /* too few hosts remain to elect its holder */
    CAUSE_IMAGE_PENDING,    /* the machine in `place` has not pulled the image yet */
    CAUSE_NO_IMAGE,         /* it could not, because of `pull_failure` */
    CAUSE_NO_PLACE          /* `place` says why; with `volume`, it is about the machine of its secondary */
};

struct outage {
    const struct service *service; /* NULL: the masters */
    uint64_t ms;                   /* from the loss until a successor is launched */
    enum cause cause;
    const struct volume *volume;
    const struct service *other;
    struct place place;
    const char *pulls; /* the image that the machine in `place` lacks, or NULL */
    const char *pull_failure;
};

struct quorum {
    unsigned voters, working; /* of the whole cluster */
    unsigned lost;            /* working voters that the loss includes */
    bool breaks;              /* the verdict of wire/health/masters.h */
    bool strands;             /* the verdict of wire/health/standbys.h */
    bool of_zone;             /* the loss is that of a zone */
};

/* Whether the service is down only because the masters have lost their quorum. */
static inline bool outage_lacks_quorum(const struct outage *o) {
    return o->cause == CAUSE_UNREPLACED || o->cause == CAUSE_UNLEASED || o->cause == CAUSE_UNRESUMED;
}

/* Whether the service keeps running, but visitors cannot reach its sites. */
static inline bool outage_is_of_site(const struct outage *o) {
    return o->cause == CAUSE_PROXY || o->cause == CAUSE_ADDRESS_MOVE || o->cause == CAUSE_ADDRESS_STRANDED ||
           o->cause == CAUSE_ADDRESS_MINORITY;
}

/* Appends the cause and the remedy, without a final period. */
void outage_append(struct buf *ret, const struct state *state, const struct outage *outage,
                   const struct quorum *quorum);
/* Writes it as an Outage of catalog.proto. */
void outage_write(struct json_writer *w, const struct state *state, const struct outage *outage,
                  const struct quorum *quorum);

#endif
