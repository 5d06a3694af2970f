/* SPDX-License-Identifier: Apache-2.0
 * The ACLs of Mesos, and the decisions of its local authorizer. Pure.
 *
 * Each action has a list of rules, and the first one that matches both principal and object decides. ANY and NONE match
 * everything, and a rule with a NONE denies. If no rule matches, `permissive` decides. */
#ifndef CONCLAVE_CLI_MESOS_ACLS_H
#define CONCLAVE_CLI_MESOS_ACLS_H

#include "cli/mesos/translation.h"

#define ACL_RULES_MAX 1000
#define ACL_NAMES_MAX 4000 /* in all rules together */

/* No rule can name this, because no JSON of ACLs with a control character is taken. So it stands for all others. */
#define ACL_UNNAMED "\1"

struct acl_entity {
    enum { ACL_SOME, ACL_ANY, ACL_NONE } type;
    struct pairs names; /* of ACL_SOME */
};

struct acl_rule {
    const char *action; /* "run_tasks" */
    struct acl_entity principals, objects;
};

struct acls {
    bool permissive;
    struct acl_rule *rules;
    size_t count;
};

/* ERR_PARSE, also for an action that Mesos 1.11 does not know: an older Mesos may have enforced it. ERR_LIMIT. */
int acls_parse(const char *text, struct arena *arena, struct acls *ret, struct err *err);

/* Where the objects are roles, "ROLE/%" in a rule matches all below ROLE. */
bool acls_allow(const struct acls *acls, const char *action, const char *principal, const char *object);
/* Whether the action is allowed on every object, and on any. */
bool acls_allow_all(const struct acls *acls, const char *action, const char *principal);
bool acls_allow_some(const struct acls *acls, const char *action, const char *principal);

#endif
