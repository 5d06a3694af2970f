/* SPDX-License-Identifier: Apache-2.0
 * The names of regions and zones, as masters, agents and the state take them. Pure. */
#ifndef CONCLAVE_BASE_DOMAIN_NAME_H
#define CONCLAVE_BASE_DOMAIN_NAME_H

#include <stdbool.h>
#include <string.h>

#define DOMAIN_NAME_BYTES 64 /* with the terminator */
#define DOMAIN_NAME_RULE  "must consist of at most 63 letters, digits and ._-"
/* Stands for the part of a domain that was left out. As a region it is always that of the masters. */
#define DOMAIN_UNNAMED "default"

struct fault_domain { /* both are "", or neither */
    char region[DOMAIN_NAME_BYTES], zone[DOMAIN_NAME_BYTES];
};

static inline bool domain_name_valid(const char *name) {
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");
    return len > 0 && len < DOMAIN_NAME_BYTES && !name[len];
}

#endif
