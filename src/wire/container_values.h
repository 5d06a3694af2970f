/* SPDX-License-Identifier: Apache-2.0
 * The syntax of single values of a container: images, volumes, capabilities and rlimits. Pure.
 * Functions that return a text return what is wrong with the value, or NULL. */
#ifndef CONCLAVE_WIRE_CONTAINER_VALUES_H
#define CONCLAVE_WIRE_CONTAINER_VALUES_H

#include "wire/container_request.h"

/* Tells whether `text` begins with a letter or digit and continues with those and the characters of `more`. */
bool container_name_valid(const char *text, const char *more, size_t len_max);
#define VOLUME_NAME_MAX 200
bool volume_name_valid(const char *name);
/* Tells whether the path has at most 1024 bytes, is not empty and has no "..". */
bool container_path_valid(const char *path);

const char *image_name_fault(const char *image);
/* Returns PATH[:TAG] of an image on the agent's disk, or NULL for an image in a registry. */
const char *image_disk_path(const char *image);

const char *container_volume_add(struct container_request *r, struct container_volume volume);
/* `name` is "nofile" or its like, in either case. */
const char *container_rlimit_set(struct container_request *r, const char *name, uint64_t soft, uint64_t hard);
/* Returns "CHOWN" or its like for a number below CAPABILITY_COUNT. */
const char *capability_name(unsigned number);

#endif
