/* SPDX-License-Identifier: Apache-2.0
 * The words for planned outages in the incident history. Pure.
 *
 * Programs rely on the causes `down` and `unresponsive`, so only an entry's text says that such an outage was planned.
 */
#ifndef CONCLAVE_SCHEDULER_NOTIFY_OUTAGE_TEXT_H
#define CONCLAVE_SCHEDULER_NOTIFY_OUTAGE_TEXT_H

#include <stdbool.h>

#include "scheduler/state/incidents/history.h"

/* Each completes a sentence that begins with a master or an agent. */
#define OUTAGE_TEXT_MAINTENANCE "went offline during its maintenance window"
#define OUTAGE_TEXT_STOPPED     "was stopped in an orderly way"

bool outage_is_planned(const char *cause, const char *text);
/* Describes what the absence of a machine does to a service. */
void service_outage_text(const char *machine, bool planned, char ret[INCIDENT_TEXT_MAX]);

#endif
