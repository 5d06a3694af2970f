/* SPDX-License-Identifier: Apache-2.0
 * What can be asked of the state as a whole. Requests with the same question share one answer, so everything that an
 * answer depends on must be a field here. That includes what the caller may see. */
#ifndef CONCLAVE_SCHEDULER_READER_QUESTION_H
#define CONCLAVE_SCHEDULER_READER_QUESTION_H

#include <stdbool.h>
#include <stdint.h>

#include "scheduler/reader/proxy/reference_trials.h"
#include "scheduler/reader/services/app_question.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/sight.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/spec/spec_paths.h"
#include "wire/encoding.h"

enum question_kind {                           /* Mesos' first: their plain form is for the leader alone */
                     QUESTION_STATE,           /* GET /state */
                     QUESTION_SUMMARY,         /* GET /state-summary */
                     QUESTION_SLAVES,          /* GET /slaves */
                     QUESTION_FRAMEWORKS,      /* GET /frameworks */
                     QUESTION_ROLES,           /* GET /roles */
                     QUESTION_EXECUTORS,       /* of the operator API only */
                     QUESTION_OPERATIONS,      /* likewise */
                     QUESTION_TASKS,           /* GET /tasks */
                     QUESTION_AGENT_ROWS,      /* GET /conclave/v1/agents */
                     QUESTION_TASK_ROWS,       /* GET /conclave/v1/tasks */
                     QUESTION_FRAMEWORK_ROWS,  /* GET /conclave/v1/frameworks */
                     QUESTION_MACHINES,        /* GET /conclave/v1/machines */
                     QUESTION_VOLUMES,         /* GET /conclave/v1/volumes */
                     QUESTION_POINTS,          /* GET /conclave/v1/restore-points */
                     QUESTION_BACKUPS,         /* GET /conclave/v1/backups */
                     QUESTION_BACKUP_STATUS,   /* GET /conclave/v1/backups/status */
                     QUESTION_SURVIVAL,        /* GET /conclave/v1/survival */
                     QUESTION_STACKS,          /* GET /conclave/v1/stacks */
                     QUESTION_RESERVATIONS,    /* GET /conclave/v1/reservations */
                     QUESTION_SERVICES,        /* GET /conclave/v1/services */
                     QUESTION_SERVICE,         /* GET /conclave/v1/services/NAME */
                     QUESTION_WHY,             /* GET /conclave/v1/services/NAME/why */
                     QUESTION_OVERVIEW,        /* GET /conclave/v1/overview */
                     QUESTION_SERVICE_METRICS, /* GET /metrics/services */
                     QUESTION_ENDPOINTS,       /* GET /conclave/v1/services/NAME/endpoints */
                     QUESTION_TARGETS,         /* GET /conclave/v1/http_sd */
                     QUESTION_TRAEFIK,         /* GET /conclave/v1/traefik */
                     QUESTION_APPS,            /* GET /v2/apps, and the other lists of Marathon */
                     QUESTION_ROLE_SHARES,     /* GET /conclave/v1/roles */
                     QUESTION_FRAMEWORK_WHY,   /* GET /conclave/v1/frameworks/why */
                     QUESTION_DEMAND,          /* GET /conclave/v1/demand */
                     QUESTION_BATCHES,         /* GET /conclave/v1/batches */
                     QUESTION_BATCH,           /* GET /conclave/v1/batches/N */
                     QUESTION_BATCH_TASKS,     /* GET /conclave/v1/batches/N/tasks */
                     QUESTION_BATCH_TASK,      /* GET /conclave/v1/batches/N/tasks/INDEX */
                     QUESTION_BATCH_WHY,       /* GET /conclave/v1/batches/N/why */
                     QUESTION_DRILL,           /* for scheduler/drills: drills/survey.h */
                     QUESTION_ROLL,            /* for scheduler/operations: survival/planned_downtime.h */
                     QUESTION_PROXY,           /* for scheduler/sites: proxy/plan.h */
                     QUESTION_TROUBLES,        /* for the webhook: troubles.h */
};

enum question_form {
    FORM_ADDRESS,   /* as the kind's address answers */
    FORM_RESPONSE,  /* a Response of the operator API; for the kinds of Mesos but QUESTION_SUMMARY */
    FORM_SUBSCRIBED /* QUESTION_STATE as the first event of its SUBSCRIBE */
};
enum question_order { ORDER_USUAL, ORDER_NAME, ORDER_CPUS, ORDER_MEM, ORDER_NEWEST };
enum question_sort { SORT_ALL, SORT_SERVICES, SORT_JOBS };

#define FAILING_MACHINES_MAX 8

struct batch_question {
    uint64_t number;
    uint32_t place; /* of the task, or of the first one of a page */
    unsigned state; /* 0: all. Of batches: enum batches_asked. Of tasks: 1 + enum place_state, or TASKS_KEPT */
    uint32_t shunned, shunned_agent; /* for why: how many machines the leader keeps the batch from, and one of them */
    struct {
        uint32_t agent, failures;
    } failing[FAILING_MACHINES_MAX]; /* the machines that the leader blames; agent 0 is the end */
    bool reclaims;                   /* for why: elastic tasks are being evicted for it */
    bool brief;
    char name[STATE_ID_MAX + 1]; /* "": all */
};
#define TASKS_KEPT 5 /* those whose output may still be had */
enum batches_asked { BATCHES_ALL, BATCHES_ACTIVE, BATCHES_ENDED };

struct question {
    enum question_kind kind;
    enum question_form form;
    enum encoding encoding;
    bool by_agent, by_framework, by_task; /* only what has this id */
    bool find;                            /* or, if none has it, what people may mean by it: enum match */
    char agent[STATE_ID_MAX + 1], framework[STATE_ID_MAX + 1], task[STATE_ID_MAX + 1];
    bool ascending;                     /* tasks: the oldest first */
    bool live;                          /* without completed tasks, removed frameworks, and agents that were given up */
    char search[STATE_ID_MAX + 1];      /* question_finds */
    unsigned order;                     /* enum question_order */
    char service[SERVICE_NAME_MAX + 1]; /* only this one; "": all */
    char volume[HOST_PATH_BYTES], role[STATE_ID_MAX + 1]; /* likewise, of volumes */
    char source[SERVICE_SOURCE_MAX + 1]; /* only the services of this file or stack, and their volumes */
    char zone[STATE_DOMAIN_BYTES];       /* survival: this whole zone is lost; "": one machine at a time */
    unsigned sort;                       /* enum question_sort */
    bool copies;                         /* a list of services has their copies too; one of roles, who waits */
    bool details;                        /* a list of stacks includes stack_details.h */
    bool without_machines;               /* troubles: only services and jobs */
    bool for_own_proxy;                  /* Traefik's configuration: the cluster's polling proxy may be the asker */
    bool stale;                          /* the answer says that this master may have missed changes */
    uint64_t offset, limit;
    struct reference_trials trials; /* of QUESTION_PROXY */
    struct app_question apps;
    struct batch_question batch;
    uint32_t drill_kind; /* of the drill to plan; 0: only survey the cluster */
    bool restricted;     /* question_restrict */
    struct caller caller;
};

/* Limits the question to what the caller may see. Callers that see the same still share their answers. */
void question_restrict(struct question *q, const struct caller *caller);
const struct caller *question_caller(const struct question *q);

/* Whether the text contains what is searched for, in any case. Without a search every text does. */
bool question_finds(const struct question *q, const char *text);

/* Walks the services that it is about. NULL begins, and NULL is the end. */
const struct service *question_service_after(const struct question *q, const struct state *state,
                                             const struct service *service);

struct page { /* counts the rows of a list while it is written */
    uint64_t skip, room, left_out;
};
struct page question_page(const struct question *q);
/* Whether the next row is written. One behind the page is counted as left out. */
bool page_takes(struct page *page);

/* The numbers of the tasks that it is about, ascending, without regard to offset and limit; the caller frees them.
 * NULL: out of memory. */
uint64_t *question_tasks(const struct question *q, const struct state *state, size_t *ret_count);

/* How well a text matches a record, from worst to best. It may be a prefix of the id, an agent's host name or address,
 * or the whole id. Only the best matches are selected. */
enum match { MATCH_NONE, MATCH_BEGINS, MATCH_HOST, MATCH_ID };
enum match match_agent(const struct agent *agent, const char *text);
enum match match_framework(const struct framework *framework, const char *text);

bool question_same(const struct question *a, const struct question *b);

/* Estimates from counts whether the state thread can answer within a millisecond or two. Such an answer has at most
 * about 64 KiB, and scans few records. */
bool question_is_short(const struct question *q, const struct state *state);

#endif
