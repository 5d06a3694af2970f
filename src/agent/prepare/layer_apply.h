/* SPDX-License-Identifier: Apache-2.0
 * Applies one layer of an image to the root directory of this process, which has the layers below it. The caller has
 * changed its root, so no name and no link in the layer leads anywhere else.
 *
 * The result is that of `umoci unpack`, but without devices, and without the extended attributes that mean something
 * to the host. A device node would open the host's device: nodev is not enough, because crun remounts the root. */
#ifndef CONCLAVE_AGENT_PREPARE_LAYER_APPLY_H
#define CONCLAVE_AGENT_PREPARE_LAYER_APPLY_H

#include "base/err.h"

/* Reads an uncompressed tar from `fd`. */
int layer_apply(int fd, struct err *err);

#endif
