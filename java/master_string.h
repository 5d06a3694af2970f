/* SPDX-License-Identifier: Apache-2.0
 * Parses the string by which a framework names its masters. docs/FRAMEWORKS.md lists the forms. */
#ifndef CONCLAVE_JAVA_MASTER_STRING_H
#define CONCLAVE_JAVA_MASTER_STRING_H

#include <stdbool.h>

#include "net/address.h"

#define MASTERS_MAX       16
#define MASTER_STRING_MAX 4096

struct master_list {
    struct address at[MASTERS_MAX];
    size_t count;
};

struct master_string {
    struct master_list hosts;
    bool https, zookeeper;
    char path[256];  /* in ZooKeeper, without a slash at its end */
    char login[256]; /* USER:PASSWORD for ZooKeeper, or empty */
};

/* Takes every form but file://. An error never quotes a password. */
int master_string_parse(const char *text, struct master_string *ret, struct err *err);
/* Takes every form. */
int master_string_load(const char *text, struct master_string *ret, struct err *err);
/* Reads the address in the Location header of a redirect. `location` may be NULL. */
bool location_parse(const char *location, struct address *ret);

#endif
