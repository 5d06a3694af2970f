/* SPDX-License-Identifier: Apache-2.0
 * The agent's view of the sockets and exit records that shims and keepers make (shim/nested.h). */
#ifndef CONCLAVE_AGENT_API_NESTED_FILES_H
#define CONCLAVE_AGENT_API_NESTED_FILES_H

#include "agent/store/container_dir.h"

#define NESTED_FILES_MAX 128 /* nested containers that one task remembers */

struct nested_place {
    int work_fd;
    char directory[CONTAINER_PATH_MAX]; /* of the task's container */
    char socket[48], record[48];        /* in that */
};

/* `id` is that of a nested container, or NULL for the task itself. */
void nested_place_init(struct nested_place *ret, int work_fd, const char *directory, const char *id);
/* Returns a connection that does not block, or a negative errno. ECONNREFUSED means that the container has ended. */
int nested_connect(const struct nested_place *p);
/* Returns false if the container has left no exit record. */
bool nested_exit_read(const struct nested_place *p, struct exit_record *ret);
void nested_remove(const struct nested_place *p);
/* Removes the task's oldest ended containers, until there is room for another. */
void nested_make_room(const struct nested_place *task);

#endif
