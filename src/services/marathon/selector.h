/* SPDX-License-Identifier: Apache-2.0
 * The parameter `label` of GET /v2/apps: conditions with commas between them, which must all hold.
 *
 *   KEY      KEY == VALUE      KEY != VALUE      KEY in (A, B)      KEY notin (A, B)
 *
 * Each needs the label to exist. A word has letters, digits and -_. and any other byte behind a backslash. */
#ifndef CONCLAVE_SERVICES_MARATHON_SELECTOR_H
#define CONCLAVE_SERVICES_MARATHON_SELECTOR_H

#include <stdbool.h>
#include <stddef.h>

#include "conclave/services.pb-c.h"

#define SELECTOR_BYTES 512

enum selection { SELECTION_MALFORMED, SELECTION_NO, SELECTION_YES };

/* Whether the text is malformed does not depend on the labels. */
enum selection selector_judge(const char *text, Conclave__Services__Pair *const *labels, size_t count);

#endif
