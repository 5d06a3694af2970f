/* SPDX-License-Identifier: Apache-2.0
 * What a request plans for one app. deploy.c collects these, and planned.c turns definitions into specifications. That
 * is most of a request's work, and it reads no state, so that it can run off the state thread. */
#ifndef CONCLAVE_SCHEDULER_MARATHON_PLANNED_H
#define CONCLAVE_SCHEDULER_MARATHON_PLANNED_H

#include "scheduler/marathon/deploy.h"

enum planned_kind { PLANNED_EDIT, PLANNED_DESIRED, PLANNED_DEFINITION };

struct planned {
    enum planned_kind kind;
    const struct service *known; /* NULL: it is made. Off the state thread nothing of it may be read. */
    uint64_t number, revision;   /* of `known` */
    bool same;                   /* the specification is the stored one */
    uint32_t count;
    Conclave__Log__ServiceEdit edit;
    struct desired_state desired;
    /* a definition */
    struct given_app given;
    char *within;                   /* its place in the request */
    struct compose_service stored;  /* a copy, without the specification */
    struct bytes packed;            /* a copy of that */
    json_t *brief;                  /* owned: id, role and dependencies; NULL if it could not be normalised */
    struct compose_service service; /* without a specification after a fault */
};

/* Fills `brief`, `service`, `same` and `count` of each definition, or reports its faults. */
void planned_define(struct deploy *d);
/* Whether planned_order has anything to look up. */
bool planned_have_dependencies(const struct deploy *d);
/* Gives each changed app its depends_on. `ids` has the ids of all apps as its keys. */
void planned_order(struct deploy *d, json_t *ids);

#endif
