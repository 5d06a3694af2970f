/* SPDX-License-Identifier: Apache-2.0
 * What a principal may do, and what a request needs. Pure. docs/ACCESS.md explains the rights.
 *
 * The rights of a principal are one text, such as "operate; view shop; run web as www". In this stored form each `run`
 * names one user, or is "run web in images". A right for a role also holds for the roles below it. */
#ifndef CONCLAVE_WIRE_RIGHTS_H
#define CONCLAVE_WIRE_RIGHTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define RIGHTS_BYTES       1024 /* of the text, with its terminator */
#define PRINCIPAL_NAME_MAX 64

/* What a route or a call needs. */
enum right {
    RIGHT_NONE,     /* a route that changes nothing has this for changes */
    RIGHT_ANYBODY,  /* no credentials */
    RIGHT_VIEW_OWN, /* any right to view or run; the handler leaves out what the caller may not see */
    RIGHT_VIEW,     /* see the whole cluster */
    RIGHT_RUN,      /* run tasks in some role; the handler checks role, user and owner */
    RIGHT_HOST,     /* give tasks power over their host */
    RIGHT_OPERATE,  /* the cluster's configuration, and the commands of operators */
    RIGHT_ADMIN,    /* principals, members, log and snapshots */
    RIGHT_LOGS      /* read the output of tasks in some role. Agents never send this value, which old masters reject. */
};
const char *right_name(enum right right); /* what a principal must be granted for it */

bool principal_name_valid(const char *name);

/* These change `rights` by a list as people write it: "view; run web as www,nobody". To revoke, "run ROLE" stands for
 * all its users. On ERR_INVALID, ERR_LIMIT or ERR_NOT_FOUND (a right is not held), `rights` must be discarded. */
int rights_grant(char rights[RIGHTS_BYTES], const char *list, struct err *err);
int rights_revoke(char rights[RIGHTS_BYTES], const char *list, struct err *err);
bool rights_valid(const char *rights); /* whether it is in the stored form */
/* Whether every right of `before` is still held. */
bool rights_kept(const char *before, const char *now);
/* Whether one of them is `run ROLE in images`, which came with feature level 2. */
bool rights_confine(const char *rights);
/* Whether one of them is `logs`, which came with feature level 5. */
bool rights_have_logs(const char *rights);

/* Writes the role of the next `run` grant, and advances *rights. Returns false if there is none. */
bool rights_next_run_role(const char **rights, char ret[RIGHTS_BYTES]);

/* What the tasks of a batch may do with a credential of their own. The state stores these numbers. */
enum job_identity {
    JOB_IDENTITY_UNSET,
    JOB_IDENTITY_NONE,   /* they get no credential */
    JOB_IDENTITY_JOB,    /* read their own batch, and run commands in its tasks */
    JOB_IDENTITY_SUBMIT, /* also submit batches, and control those */
};
#define JOB_IDENTITY_CHOICES "none, job or submit"
const char *job_identity_name(enum job_identity identity); /* "" if it is unset */
enum job_identity job_identity_parse(const char *name);    /* JOB_IDENTITY_UNSET for NULL and for unknown names */

#define CALLER_TASK_BYTES 48
struct caller_job {
    uint64_t batch;     /* 0: the caller is not a job */
    uint32_t framework; /* of the batches of its role */
    enum job_identity identity;
    char task[CALLER_TASK_BYTES]; /* the ID of its attempt */
};

/* Whose request it is. All zero is nobody. */
struct caller {
    char name[PRINCIPAL_NAME_MAX + 1];
    char rights[RIGHTS_BYTES];
    unsigned granted; /* bit n: it has the enum right n */
    struct caller_job job;
};
extern const struct caller caller_unchecked; /* of a cluster without principals: it has no name and every right */

void caller_init(struct caller *ret, const char *name, const char *rights);
/* A job acts under the name of its submitter. Its `rights` are empty, so that code which knows nothing of jobs
 * denies it every role. */
void caller_init_job(struct caller *ret, const char *name, const struct caller_job *job);
static inline bool caller_is_job(const struct caller *caller) {
    return caller->job.batch != 0;
}
bool caller_may(const struct caller *caller, enum right right);
bool caller_views_role(const struct caller *caller, const char *role);
/* Whether a `logs` permission covers the role. */
bool caller_reads_role_logs(const struct caller *caller, const char *role);
/* A NULL user asks whether it may run anything in the role. */
bool caller_runs(const struct caller *caller, const char *role, const char *user);
/* Whether it may run confined tasks in the role (task_container.h). Whoever may run as root may. */
bool caller_runs_images(const struct caller *caller, const char *role);

#endif
