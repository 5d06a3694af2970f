/* SPDX-License-Identifier: Apache-2.0
 * Turns the moments at which a service responded into outages. Times count from the start of the fault. No I/O. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_AVAILABILITY_H
#define CONCLAVE_SCHEDULER_DRILLS_AVAILABILITY_H

#include <stdbool.h>

#include "conclave/drill.pb-c.h"

#define OUTAGE_MIN_MS 1500 /* a shorter gap between two successes is not an outage */
#define BLIND_MIN_MS  1000 /* a shorter interruption of the measurement is not reported */

typedef Conclave__Drill__Availability Availability;
typedef Conclave__Drill__Observation Observation;

void availability_up(Availability *a, int64_t now_ms);
/* Records a probe's HTTP status. The responses before the fault decide which status counts as a success. */
void availability_response(Availability *a, int64_t now_ms, uint32_t status);
bool availability_is_down(const Availability *a, int64_t now_ms);
/* Takes over the outages that another master has just reported, if they are longer. */
void availability_take_worse(Availability *a, const Availability *other);

/* Advances over a time without measurements, during which each check is assumed to have kept its state. */
void observation_skip(Observation *o, int64_t now_ms);
/* Replaces the measurements with those of another master or of the log, if they have missed less of the drill. */
void observation_adopt(Observation *o, const Observation *other);

#endif
