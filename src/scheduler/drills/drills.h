/* SPDX-License-Identifier: Apache-2.0
 * The directory scheduler/drills runs drills (docs/internals/DESIGN-DRILLS.md). This module takes the active drill
 * through its phases while this master leads.
 *
 *   admission.c     completes a plan, and decides whether the drill may start
 *   injector.c      injects the fault, and confirms it
 *   observer.c      measures on every master, with prober.c and availability.c
 *   report.c        compares the prediction with the measurement */
#ifndef CONCLAVE_SCHEDULER_DRILLS_DRILLS_H
#define CONCLAVE_SCHEDULER_DRILLS_DRILLS_H

#include "scheduler/node/parts.h"

struct drill_host {
    struct master_parts *parts;                    /* with its agents, offers and reader */
    void (*kill)(void);                            /* as in struct master_process */
    void (*alarms)(void *ctx, struct alarms *ret); /* adds the alarms of this master */
    void *ctx;
};

struct drills *drills_new(struct drill_host host); /* never NULL */
void drills_free(struct drills *d);
const struct drill_host *drills_host(const struct drills *d);
/* Call it on every master. */
void drills_tick(struct drills *d);
void drills_term_ended(struct drills *d);
/* Returns false if the note is not about a drill. */
bool drills_note_take(struct drills *d, const uint8_t *data, size_t len);

#endif
