/* SPDX-License-Identifier: Apache-2.0
 * The labels traefik.* of a service on a stack's networks, which say under which host names a proxy serves it. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_PROXY_LABELS_H
#define CONCLAVE_SERVICES_SPEC_PROXY_LABELS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "conclave/services.pb-c.h"
#include "services/spec/proxy_tokens.h"

#define PROXY_RULES_LEVEL 3 /* From this feature level on, apply finds all host names that Traefik finds. */
#define PROXY_POLL_S      8 /* By default, Traefik polls every 5 s and may delay a new configuration by 2 s. */

enum proxy_kind { PROXY_ROUTER, PROXY_SERVICE, PROXY_MIDDLEWARE };

struct proxy_label {      /* traefik.PROTOCOL.KIND.NAME.SETTING=VALUE; all texts are borrowed */
    const char *protocol; /* "http", "tcp" or "udp" */
    enum proxy_kind kind;
    const char *name;
    size_t name_len;
    const char *setting, *value;
};

/* Counts through deploy.labels, and then through labels. NULL is the end. */
const Conclave__Services__Pair *proxy_pair_at(const Conclave__Services__Spec *spec, size_t index);
bool proxy_label_read(const Conclave__Services__Pair *pair, struct proxy_label *ret);
/* Finds the next such label, also among deploy.labels. *at begins at 0. With traefik.enable=false there is none. */
bool proxy_label_next(const Conclave__Services__Spec *spec, size_t *at, struct proxy_label *ret);
const char *proxy_kind_name(enum proxy_kind kind); /* "routers" */
/* Whether the service is on a network and has such labels. */
bool spec_is_proxied(const Conclave__Services__Spec *spec);
/* Whether the label makes a load balancer keep each client on one server: by a cookie, or by its address. */
bool proxy_label_is_sticky(const struct proxy_label *label);
/* Whether the service asks for its virtual address with `lbswarm`. */
bool spec_keeps_virtual_address(const Conclave__Services__Spec *spec);
/* Whether the service has a sticky label, and does not keep its virtual address. */
bool spec_is_sticky(const Conclave__Services__Spec *spec);
/* Whether the service is the proxy itself: it, its image or its program is called traefik, or it names our route. */
bool spec_runs_proxy(const Conclave__Services__Spec *spec);

struct proxy_name_walk { /* begins as all zeros */
    size_t label;
    struct rule_host_walk rule;
};

/* Finds the next host name of the service's rules, as Traefik reads them. Returns its length in `rule.name`, or 0. */
size_t proxy_name_next(const Conclave__Services__Spec *spec, struct proxy_name_walk *walk);

struct proxy_host_walk { /* begins as all zeros */
    size_t label;
    const char *rest; /* of a rule; NULL: the next rule is due */
    bool inside;      /* the brackets of Host or HostSNI */
};

/* Finds the next host name that is written plainly in Host() or HostSNI(), without a space before the bracket and
 * without escapes. Below PROXY_RULES_LEVEL apply knows only these. Returns its length, or 0 at the end. */
size_t proxy_host_next(const Conclave__Services__Spec *spec, struct proxy_host_walk *walk, const char **ret);
uint64_t proxy_host_hash(const char *host, size_t len); /* without regard to case */
/* Finds the first plain host name of `b` that `a` has too. Returns its length, or 0. */
size_t proxy_host_shared(const Conclave__Services__Spec *a, const Conclave__Services__Spec *b, const char **ret);

/* Compares without regard to case, and without a locale. */
bool ascii_same(const char *a, const char *b, size_t len);

#endif
