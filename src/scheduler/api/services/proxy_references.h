/* SPDX-License-Identifier: Apache-2.0
 * Finds labels that refer to an object which the files of the cluster's proxy do not define, such as NAME@file or
 * tls.options. The masters have those files only if they are the proxy's configs. They do not parse them: a name counts
 * as defined if it appears anywhere in them, so a working reference is never rejected. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_PROXY_REFERENCES_H
#define CONCLAVE_SCHEDULER_API_SERVICES_PROXY_REFERENCES_H

#include "scheduler/node/leader.h"
#include "scheduler/reader/proxy/reference_trials.h"
#include "scheduler/state/services/services.h"
#include "services/proxy/label_set.h"

/* Returns whether there is one, and describes it as "the label KEY ...". With `running`, the specification that `spec`
 * replaces, only a new reference counts, and none of a new router. */
bool proxy_reference_find_missing(const struct leader *lead, const Conclave__Services__Spec *spec,
                                  const Conclave__Services__Spec *running, char ret[PROXY_NOTE_BYTES]);
/* Lists the references of those that count, if only the running proxy can tell whether they are defined. */
void proxy_references_list_unknown(const struct leader *lead, const char *service, const Conclave__Services__Spec *spec,
                                   const Conclave__Services__Spec *running, struct reference_trials *ret);

#endif
