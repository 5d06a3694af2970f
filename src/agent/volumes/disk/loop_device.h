/* SPDX-License-Identifier: Apache-2.0
 * Loop devices for the images of replicated volumes. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_LOOP_DEVICE_H
#define CONCLAVE_AGENT_VOLUMES_DISK_LOOP_DEVICE_H

#include "base/err.h"

#define LOOP_PATH_BYTES 32

/* Returns a descriptor of a new device, or an error. The device is read-only if the file is, and disappears when its
 * last user closes it. */
int loop_device_attach(int file_fd, char ret_path[LOOP_PATH_BYTES], struct err *err);

#endif
