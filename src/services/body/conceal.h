/* SPDX-License-Identifier: Apache-2.0
 * Finds the credentials that people write into commands, labels and addresses, so that a comparison can leave them out.
 * It goes by the names in front of them, so a password that stands alone is not found. Pure. */
#ifndef CONCLAVE_SERVICES_BODY_CONCEAL_H
#define CONCLAVE_SERVICES_BODY_CONCEAL_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "conclave/services.pb-c.h"

#define CONCEALED "(hidden)"

/* Whether a label, variable or flag of this name holds a credential: "password", "--api-key". */
bool conceal_name(const char *name, size_t len);
/* Whether the text is such a flag without its value, which is then the next argument. */
bool conceal_next_argument(const char *text);
/* Appends the text with CONCEALED in place of what follows such a name, of the credentials in a URL, and of the value
 * in the option env=NAME=VALUE. */
void conceal_text(const char *text, struct buf *ret);

/* Takes the variables out of a shallow copy of a specification, wherever it has them. So goes shared storage that
 * needs a password. `app_copy` takes the copy of its app. Returns whether there were any. */
bool spec_hide_variables(Conclave__Services__Spec *spec, Conclave__Services__App *app_copy);

#endif
