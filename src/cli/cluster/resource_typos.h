/* SPDX-License-Identifier: Apache-2.0
 * Names the mistake in a list of resources that is given for a role. */
#ifndef CONCLAVE_CLI_CLUSTER_RESOURCE_TYPOS_H
#define CONCLAVE_CLI_CLUSTER_RESOURCE_TYPOS_H

#include "base/err.h"

/* ERR_INVALID if the list has a name such as "memory". */
int resource_names_check(const char *text, struct err *err);
/* For a list that was refused: replaces the parser's error, if this is a known mistake. */
void resource_list_explain(const char *text, struct err *err);

#endif
