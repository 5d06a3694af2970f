/* SPDX-License-Identifier: Apache-2.0
 * Turns the credentials and ACLs of a master of Mesos into users with rights.
 *
 * Mesos has over fifty actions, and Conclave a few rights that each cover several. `view` and `operate` are given only
 * if the ACLs allow all that they cover. `run` is given for each role and account that the ACLs allow, because a
 * framework is of no use without it. Whatever a right allows beyond the ACLs is named in `wider`. Nobody gets `admin`
 * or `host`. */
#ifndef CONCLAVE_CLI_MESOS_USERS_H
#define CONCLAVE_CLI_MESOS_USERS_H

#include "cli/mesos/translation.h"
#include "wire/rights.h"

struct imported_user {
    const char *name;
    const char *secret; /* NULL: only the ACLs name this one */
    char rights[RIGHTS_BYTES];
    struct pairs wider, narrower; /* sentences, as the names */
};

struct imported_users { /* in the arena */
    struct imported_user *items;
    size_t count;
};

/* Reads the files that the master's flags name, which were judged. An error never quotes a secret. */
int users_derive(struct translation *master, struct imported_users *ret, struct err *err);

#endif
