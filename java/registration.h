/* SPDX-License-Identifier: Apache-2.0
 * Remembers what a framework has told the master about itself, so that the library can subscribe again for it. */
#ifndef CONCLAVE_JAVA_REGISTRATION_H
#define CONCLAVE_JAVA_REGISTRATION_H

#include "id_set.h"

struct registration {
    struct buf info;        /* FrameworkInfo */
    struct buf id;          /* FrameworkID; empty until it is known */
    struct buf constraints; /* OfferConstraints */
    struct id_set suppressed;
};

void registration_init(struct registration *r);
void registration_done(struct registration *r);
/* Replaces everything with the body of a SUBSCRIBE. */
void registration_set(struct registration *r, struct span subscribe);
void registration_set_id(struct registration *r, struct span id);
/* Returns whether this is a SUPPRESS, REVIVE or UPDATE_FRAMEWORK. */
bool registration_is_changed_by(struct span call);
/* Applies such a call, and ignores any other. */
void registration_apply(struct registration *r, struct span call);
bool registration_has_capability(const struct registration *r, uint64_t capability);

/* Returns the SUBSCRIBE call. */
struct buf registration_subscribe_call(const struct registration *r);
/* Adds what a framework may leave out of a call: its id, and the user and host name of a FrameworkInfo. */
void registration_complete(const struct registration *r, struct buf *call);

#endif
