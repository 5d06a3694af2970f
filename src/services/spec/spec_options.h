/* SPDX-License-Identifier: Apache-2.0
 * The options of docker run that a service has, its files to fetch, and its patterns. Their parsers grow, so apply does
 * not ask them: the leader does before it proposes a version, and each agent does again. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_SPEC_OPTIONS_H
#define CONCLAVE_SERVICES_SPEC_SPEC_OPTIONS_H

#include "mesos/v1/mesos.pb-c.h"
#include "services/spec/spec.h"

/* Checks these, and the tmpfs of a stack. ERR_INVALID with the option or the key named. */
int spec_options_check(const Conclave__Services__Spec *spec, struct err *err);
/* Names the first option that needs the right `host`, or returns NULL. */
const char *spec_options_need_host(const Conclave__Services__Spec *spec);
/* Whether a copy could create a device or a path on its host. */
bool spec_may_change_host(const Conclave__Services__Spec *spec);
/* Fills in an initialised message, which borrows from `fetch`. */
void spec_fetch_uri(const Conclave__Services__Fetch *fetch, Mesos__V1__CommandInfo__URI *ret);

#endif
