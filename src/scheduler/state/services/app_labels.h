/* SPDX-License-Identifier: Apache-2.0
 * Finds an app by its label of DNS (wire/app_names.h). The index is derived from the versions. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_APP_LABELS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_APP_LABELS_H

#include "scheduler/state/services/services.h"

/* Returns NULL if no app has the label. Of several it returns the oldest whose service name matches its app ID, or else
 * the oldest. So a name never leads to the copies of two roles, and no service can take the name of an existing app. */
const struct service *state_app_by_label(const struct state *state, const char *label);

/* Counts a version in (1) or out (-1). */
void app_labels_count(struct state *state, const struct version *version, int by);

#endif
