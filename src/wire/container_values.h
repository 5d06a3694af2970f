/* SPDX-License-Identifier: Apache-2.0
 * The syntax of single values of a container: images, signals, volumes, capabilities and rlimits. Pure.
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
/* Tells whether the name may stand for another build tomorrow, because it has no digest. */
bool image_name_moves(const char *image);

#define IMAGE_DIGEST_PREFIX "sha256:"
#define IMAGE_DIGEST_DIGITS 64
#define IMAGE_DIGEST_TEXT   (sizeof IMAGE_DIGEST_PREFIX + IMAGE_DIGEST_DIGITS) /* bytes, with the NUL */
#define IMAGE_DIGEST_LABEL  "image_digest" /* of a TaskStatus: the digest that the image's name was found to have */
bool image_digest_valid(const char *digest);

#define SIGNAL_RULE "must be a signal, such as SIGQUIT, quit, SIGRTMIN+3 or 3"
/* Reads a signal in any form that Docker takes. Returns 0 if it is none. */
int signal_number(const char *name);

const char *container_volume_add(struct container_request *r, struct container_volume volume);
/* `protocol` may be NULL. */
const char *container_port_add(struct container_request *r, uint32_t host, uint32_t inside, const char *protocol);
/* `name` is "nofile" or its like, in either case. */
const char *container_rlimit_set(struct container_request *r, const char *name, uint64_t soft, uint64_t hard);
/* Returns "CHOWN" or its like for a number below CAPABILITY_COUNT. */
const char *capability_name(unsigned number);

#endif
