/* SPDX-License-Identifier: Apache-2.0
 * conclave why for a framework. */
#ifndef CONCLAVE_CLI_SERVICE_FRAMEWORK_WHY_H
#define CONCLAVE_CLI_SERVICE_FRAMEWORK_WHY_H

#include "cli/service/client.h"

/* Says why the frameworks with this id or name get offers or none. False: there is none, and nothing was printed. */
bool framework_why(struct service_client *c, const char *text);
/* Returns the state of a Leaf of roles.proto in words for people. */
const char *framework_state_words(const char *state);

#endif
