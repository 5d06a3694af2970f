/* SPDX-License-Identifier: Apache-2.0
 * A framework that states its least offer, as conclave run does, can be told what it waits for as exactly as a copy. */
#ifndef CONCLAVE_SCHEDULER_READER_LEAST_OFFER_H
#define CONCLAVE_SCHEDULER_READER_LEAST_OFFER_H

#include "scheduler/reader/view.h"
#include "wire/resources_need.h"

/* Reads the framework's min_allocatable_resources for the role. False: it has none, or several to choose from. */
bool least_offer_read(const struct framework *framework, const struct role *role, struct resources_need *ret);
/* Returns whether a quota or the machines keep such an offer from the role, and then appends that in sentences. */
bool least_offer_say(const struct view *view, const struct role *role, const struct resources_need *need,
                     struct buf *ret);

#endif
