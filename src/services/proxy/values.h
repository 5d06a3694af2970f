/* SPDX-License-Identifier: Apache-2.0
 * The values of Traefik's labels. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_VALUES_H
#define CONCLAVE_SERVICES_PROXY_VALUES_H

#include "services/proxy/schema.h"

struct proxy_span {
    const char *at;
    size_t len;
};

/* Whether Traefik's readers pass the text on as it is. They read our JSON as YAML, which forbids some characters. */
bool proxy_text_passes(const char *text);
/* Finds the next item of a list, or a plain value as the only one. *item begins as all zeros. */
bool proxy_item_next(const struct proxy_field *field, const char *value, struct proxy_span *item);
/* Does not look into rules, nor whether a name is defined. With false, `why` says what it must be. */
bool proxy_value_valid(const struct proxy_field *field, const char *value, char why[PROXY_WHY_BYTES]);
/* Reads a value as Go does. Returns 1, 0, or -1 for what is neither true nor false. */
int proxy_bool(const char *value);
/* Finds the host in an item of TYPE_URL or TYPE_ADDRESS. False: the item is not valid. */
bool proxy_address_host(enum proxy_type type, struct proxy_span item, struct proxy_span *ret);
bool proxy_network_valid(struct proxy_span item);
/* Finds the usual faults: brackets that do not match, and what only other dialects have. Traefik may find more. */
bool proxy_regex_plausible(struct proxy_span text);

#endif
