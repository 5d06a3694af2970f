/* SPDX-License-Identifier: Apache-2.0
 * The flags of this process as texts, for those who ask over HTTP. Names have underscores, as in Mesos.
 * A process sets them before it starts any thread. Afterwards every thread may read them. */
#ifndef CONCLAVE_BASE_FLAG_VALUES_H
#define CONCLAVE_BASE_FLAG_VALUES_H

#include "base/flags.h"

struct flag_value {
    char name[48];
    char *text;
};

/* Keeps the values that flags_parse has left in the table's targets. Secrets and empty texts are left out. */
void flag_values_keep(const struct flag *flags);
/* Adds or replaces one value. Without memory it is left out. */
void flag_values_set(const char *name, const char *text);
/* Returns NULL behind the last one. */
const struct flag_value *flag_values_nth(size_t i);
/* Returns NULL if there is no such value. */
const char *flag_values_get(const char *name);

#endif
