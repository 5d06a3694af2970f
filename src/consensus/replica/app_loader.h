/* SPDX-License-Identifier: Apache-2.0
 * The loaders that the store gives the bytes of a snapshot to: the application's, or, for an application that restores
 * from memory, one that collects the bytes there. */
#ifndef CONCLAVE_CONSENSUS_APP_LOADER_H
#define CONCLAVE_CONSENSUS_APP_LOADER_H

#include "base/err.h"
#include "consensus/log/store.h"
#include "consensus/replica/types.h"

void app_loader_ops(const struct replica_app *app, struct store_loader_ops *ret);
/* Gives the application the state of a loader that has all its bytes. The loader can then be freed. */
int app_loader_restore(const struct replica_app *app, void *loader, struct err *err);

#endif
