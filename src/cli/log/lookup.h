/* SPDX-License-Identifier: Apache-2.0
 * Opens the log for a command of the CLI: reads its filter, opens its source and looks its framework up. */
#ifndef CONCLAVE_CLI_LOG_LOOKUP_H
#define CONCLAVE_CLI_LOG_LOOKUP_H

#include "cli/log/source.h"

/* Reads the values of the filter and opens the log. If a framework brought its own id along, its number is taken from
 * the state at the end of the log. If that state does not know it, only commands that contain the id itself match. */
int log_open(const struct options *o, struct log_filter *filter, struct log_source **ret, struct err *err);
/* Closes the source, which may be NULL, and frees what log_open has put into the filter. */
void log_close(struct log_source *source, struct log_filter *filter);

#endif
