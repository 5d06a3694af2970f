/* SPDX-License-Identifier: Apache-2.0
 * Finds the cards of NVIDIA's driver by its files, without any of its libraries. */
#ifndef CONCLAVE_AGENT_HOST_GPU_HOST_H
#define CONCLAVE_AGENT_HOST_GPU_HOST_H

#include "agent/task/gpus.h"

#define GPU_ROOT_MAX 200
#define GPU_PATH_MAX (GPU_ROOT_MAX + sizeof "/dev/nvidia63")

/* `list` is as for gpus_offer. `root` is an absolute path of at most GPU_ROOT_MAX bytes, and must outlive *ret.
 * ERR_INVALID says what is missing. */
int gpu_host_find(const char *root, const char *list, struct gpu_list *ret, struct err *err);
/* Writes the path of a card's device. It uses no stdio, so the child of spawn.h may call it. */
void gpu_host_device(const struct gpu_list *g, const struct gpu *card, char ret[GPU_PATH_MAX]);

#endif
