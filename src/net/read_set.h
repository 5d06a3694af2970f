/* SPDX-License-Identifier: Apache-2.0
 * The sockets whose input is paced (net_pace.h). Inside src/net only. */
#ifndef CONCLAVE_NET_READ_SET_H
#define CONCLAVE_NET_READ_SET_H

#include <stdbool.h>
#include <uv.h>

struct read_set; /* opaque */

/* `ready(member)` reads once from a member that has input, an end or an error. Returns 0 or an error of uv. */
int read_set_open(uv_loop_t *loop, void (*ready)(void *member), struct read_set **ret);
/* The set must be empty. It is freed from the loop. */
void read_set_close(struct read_set *set);

/* Sets how long each turn reads from now on. It reads once at least. */
void read_set_time(struct read_set *set, unsigned turn_us);
/* Whether the last turn has ended before it had read all members with input. */
bool read_set_behind(const struct read_set *set);

/* Returns 0 or an error of uv. */
int read_set_add(struct read_set *set, int fd, void *member);
/* It must be called before the descriptor is closed. `ready` is not called for the member afterwards. */
void read_set_remove(struct read_set *set, int fd, const void *member);

#endif
