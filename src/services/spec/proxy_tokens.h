/* SPDX-License-Identifier: Apache-2.0
 * The tokens of a router's rule. Traefik reads a rule as an expression of Go, so it may have comments, two kinds of
 * quotes and escapes, and a line may end only where Go would not take it for the end of a statement. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_PROXY_TOKENS_H
#define CONCLAVE_SERVICES_SPEC_PROXY_TOKENS_H

#include <stdbool.h>
#include <stddef.h>

#define RULE_HOST_BYTES 256 /* No host name is so long. */

enum rule_token_kind {
    RULE_END,
    RULE_NAME,
    RULE_STRING,
    RULE_OPEN,
    RULE_CLOSE,
    RULE_COMMA,
    RULE_NOT,
    RULE_AND,
    RULE_OR,
    RULE_LINE_END, /* that would end a statement of Go before the rule's end */
    RULE_OTHER,
};

struct rule_token { /* Before the first, it is {.at = the rule}. */
    enum rule_token_kind kind;
    const char *at;
    size_t len;
};

void rule_token_next(struct rule_token *token);
/* Writes what a string stands for, cut to `size` with its NUL. A NUL in it and an escaped character beyond ASCII each
 * become DEL. False: it has an escape that Go refuses. */
bool rule_string_read(const struct rule_token *token, char *ret, size_t size);

/* Returns the length of a host name without the dots at its end, or 0 if it has a wildcard or is no name. */
size_t rule_host_length(const char *text);

struct rule_host_walk { /* begins as {.token.at = the rule} */
    struct rule_token token;
    bool inside; /* the brackets of Host, HostHeader or HostSNI */
    char name[RULE_HOST_BYTES];
};

/* Finds the next name that the rule has in those brackets, also if it is negated or the rule is not valid. Returns its
 * length in `name`, or 0 at the end. */
size_t rule_host_next(struct rule_host_walk *walk);

#endif
