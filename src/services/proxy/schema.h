/* SPDX-License-Identifier: Apache-2.0
 * The settings that Traefik 3.7 has for routers, services and middlewares. It refuses a whole configuration for one
 * setting that it does not have, or for one value of the wrong type. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_SCHEMA_H
#define CONCLAVE_SERVICES_PROXY_SCHEMA_H

#include "services/spec/proxy_labels.h"

#define PROXY_WHY_BYTES 200

enum proxy_type {
    TYPE_GROUP,    /* of further settings */
    TYPE_OPTIONAL, /* the same, or only true or false */
    TYPE_ARRAY,    /* of groups, as in domains[0].main */
    TYPE_MAP,      /* from any names to the type of its `inner` */
    TYPE_PLUGIN,   /* any settings */
    TYPE_IGNORED,
    TYPE_TEXT,
    TYPE_CHOICE,
    TYPE_BOOL,
    TYPE_NUMBER,
    TYPE_DURATION,
    TYPE_INTERVAL,
    TYPE_REGEX,
    TYPE_PATH,
    TYPE_RULE,
    TYPE_DOMAIN,
    TYPE_FILE,
    TYPE_PEM,     /* a file, or its content */
    TYPE_OPTIONS, /* the name of TLS options or of a transport, which labels cannot define */
    TYPE_URL,
    TYPE_ADDRESS,
    TYPE_SERVICE,
    TYPE_MIDDLEWARE,
    TYPE_ROUTER,
    TYPE_NETWORK,
    TYPE_STATUSES,
    TYPE_USER,
};

struct proxy_field {
    const char *names; /* with spaces between them */
    enum proxy_type type;
    bool is_list; /* of that type, with commas */
    const struct proxy_field *inner;
    const char *choices; /* with spaces between them */
    int64_t min, max;
};

/* Finds the field of a label's setting. With NULL, `why` says what is wrong, and names the nearest right name. */
const struct proxy_field *proxy_field_find(const struct proxy_label *label, char why[PROXY_WHY_BYTES]);

struct proxy_guess {  /* begins as all zeros */
    const char *word; /* NULL: none is near */
    int len;
    unsigned distance;
};

/* Keeps the nearest of these words, which have spaces between them. Case does not count. */
void proxy_guess_among(struct proxy_guess *guess, const char *typed, size_t len, const char *words, size_t words_len);
bool proxy_word_among(const char *typed, size_t len, const char *words);

#endif
