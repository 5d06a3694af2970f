/* SPDX-License-Identifier: Apache-2.0
 * What an image with GPUs gets of its host: its cards, the driver's control devices, and the driver's libraries,
 * which must be of the same version as the kernel's module. */
#ifndef CONCLAVE_AGENT_PREPARE_GPU_FILES_H
#define CONCLAVE_AGENT_PREPARE_GPU_FILES_H

#include "agent/prepare/job.h"

#define GPU_LIBRARIES "/usr/local/nvidia/lib64"
#define GPU_PROGRAMS  "/usr/local/nvidia/bin"

struct gpu_files {
    void (*bind)(void *ctx, const char *source, const char *target, bool device);
    void *ctx;
};

/* Calls `bind` for each file. A job without GPUs has none. */
void gpu_files_list(const struct job *job, const struct gpu_files *to);

#endif
