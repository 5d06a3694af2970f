/* SPDX-License-Identifier: Apache-2.0
 * Collects what one request changes, and makes one command of it: all of it happens, or nothing. Only the leader gets
 * here. The first refusal is kept and ends the collecting, so a route need not test in between. */
#ifndef CONCLAVE_SCHEDULER_MARATHON_DEPLOY_H
#define CONCLAVE_SCHEDULER_MARATHON_DEPLOY_H

#include "base/bits.h"
#include "services/marathon/group.h"
#include "scheduler/marathon/request.h"

#define DEPLOY_DEFINITIONS_MAX 250 /* in one request */
#define EDIT(name)             CONCLAVE__LOG__SERVICE_EDIT__WHAT__##name

enum deploy_answer {
    ANSWER_DEPLOYMENT, /* its id and version */
    ANSWER_APP,        /* the one app that is made */
    ANSWER_STEPS,      /* what would happen; nothing does */
    ANSWER_TASKS,      /* those that are killed */
    ANSWER_TASK,
    ANSWER_NOTHING
};

struct given_app {
    enum {
        GIVEN_NEW,     /* it must not exist */
        GIVEN_WHOLE,   /* it replaces the stored definition */
        GIVEN_PARTIAL, /* it replaces some fields of that */
        GIVEN_MEMBER,  /* an entry of the group's `apps` */
        GIVEN_NOTHING  /* only the dependencies of its groups change */
    } how;
    json_t *value;  /* borrowed from the body */
    const char *id; /* of a whole or partial one */
};

struct deploy {
    const struct call *call;
    bool force; /* also while a deployment of an app is under way */
    enum deploy_answer answer;
    int status;
    char location[APP_ID_BYTES]; /* of what it makes, or "" */
    const struct group *group;   /* whose dependencies hold; may be NULL */
    struct report report;
    /* private */
    int refusal;
    char why[512];
    uint64_t locked_by;
    struct planned *planned;
    const struct task **kills;
    size_t count, kill_count, definitions, stored_bytes;
    const struct service *restarted;
};

void deploy_init(struct deploy *d, const struct call *call);
bool deploy_is_refused(const struct deploy *d);
__attribute__((format(printf, 3, 4))) void deploy_refuse(struct deploy *d, int status, const char *fmt, ...);

/* Returns the app that a change names, or NULL. If the caller may not change it, the request is refused. With `needed`
 * so it is if there is none. */
const struct service *deploy_find(struct deploy *d, const char *id, bool needed);
/* Makes or updates an app. Only a submission (submission.h) may, because that has the definition worked out. */
void deploy_definition(struct deploy *d, const struct service *known, struct given_app given);
/* The app gets that version and count. */
void deploy_desired(struct deploy *d, const struct service *service, struct desired_state desired);
void deploy_scale(struct deploy *d, const struct service *service, uint32_t count);
/* After deploy_scale: these slots end, and not the last ones. */
void deploy_surplus(struct deploy *d, const struct service *service, const struct bits *slots);
void deploy_edit(struct deploy *d, const struct service *service, Conclave__Log__ServiceEdit__What what);
/* It must be the only change. */
void deploy_restart(struct deploy *d, const struct service *service);
/* Tasks are killed when the rest has been applied. */
void deploy_kill(struct deploy *d, const struct service *service, const struct task *task);

/* The definitions are worked out, and the state may have changed meanwhile. Finds the apps again, and checks the names
 * of the new ones. */
void deploy_resume(struct deploy *d);
/* Returns an object whose keys are the ids of all apps after the change. */
json_t *deploy_ids(const struct deploy *d);

/* Answers the call, now or when all is applied. */
void deploy_end(struct deploy *d);
/* Frees what the definitions hold. */
void deploy_done(struct deploy *d);

#endif
