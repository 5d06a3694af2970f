/* SPDX-License-Identifier: Apache-2.0
 * The options of docker run that a stack's service has. Their parser grows with Docker's, so apply does not ask it: the
 * leader does before it proposes a version, and each agent does again. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_OPTIONS_H
#define CONCLAVE_SERVICES_SPEC_OPTIONS_H

#include "services/spec.h"

/* Checks the options, and the tmpfs of a stack. ERR_INVALID with the option named. */
int spec_options_check(const Conclave__Services__Spec *spec, struct err *err);
/* Names the first option that needs the right `host`, or returns NULL. */
const char *spec_options_need_host(const Conclave__Services__Spec *spec);

#endif
