/* SPDX-License-Identifier: Apache-2.0
 * Asks a yes-or-no question on stderr, and reads the answer from stdin. The default is no. */
#ifndef CONCLAVE_CLI_TERM_CONFIRM_H
#define CONCLAVE_CLI_TERM_CONFIRM_H

#include <stdbool.h>

bool confirm(const char *question);

#endif
