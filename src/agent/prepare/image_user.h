/* SPDX-License-Identifier: Apache-2.0
 * Finds a user in an image's own /etc/passwd and /etc/group. */
#ifndef CONCLAVE_AGENT_PREPARE_IMAGE_USER_H
#define CONCLAVE_AGENT_PREPARE_IMAGE_USER_H

#include "agent/prepare/job.h"

/* `text` is USER[:GROUP], by names or numbers. As in Docker, either may be empty, and further parts are ignored.
 * Links in the image cannot lead out of `root_fd`. */
int image_user_find(int root_fd, const char *text, struct job_user *ret, struct err *err);
/* Returns the user's home directory, or "/". */
const char *image_user_home(int root_fd, uid_t uid);
/* Adds further groups, each by its number or by its name in the image. */
int image_groups_add(int root_fd, const struct container_texts *groups, struct job_user *user, struct err *err);

#endif
