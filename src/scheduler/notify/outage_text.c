/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/outage_text.h"

#include <stdio.h>
#include <string.h>

#include "wire/health/agents.h"

bool outage_is_planned(const char *cause, const char *text) {
    return !strcmp(cause, AGENT_OUTAGE_SHUTDOWN) || strstr(text, OUTAGE_TEXT_MAINTENANCE) ||
           strstr(text, OUTAGE_TEXT_STOPPED);
}

void service_outage_text(const char *machine, bool planned, char ret[INCIDENT_TEXT_MAX]) {
    (void)snprintf(ret, INCIDENT_TEXT_MAX, "it has a copy or volume on the %s machine %.255s",
                   planned ? "stopped" : "failed", machine);
}
