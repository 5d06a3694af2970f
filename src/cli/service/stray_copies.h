/* SPDX-License-Identifier: Apache-2.0
 * A service counts as stopped or removed although nobody can end its copies on a machine that does not answer. */
#ifndef CONCLAVE_CLI_SERVICE_STRAY_COPIES_H
#define CONCLAVE_CLI_SERVICE_STRAY_COPIES_H

#include "cli/client/client.h"
#include "conclave/catalog.pb-c.h"

/* Prints a note if the service has such copies, also ones that were replaced. `view` is from before the change. */
void stray_copies_note(const struct options *o, const Conclave__Catalog__Services *view);

#endif
