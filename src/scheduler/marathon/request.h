/* SPDX-License-Identifier: Apache-2.0
 * Marathon's REST API, as a second face of services (docs/MARATHON.md). It has no state and no planner of its own: a
 * read is a question for the reader (reader/services/apps.h), and a change is one command for services (deploy.h).
 *
 *   routes.c    the paths, and what is not about apps       app_routes.c, group_routes.c, task_routes.c
 *   streams.c   the readers of /v2/events                   app_events.c  what they are sent
 *
 * This header has what all routes share: the query, and Marathon's errors. */
#ifndef CONCLAVE_SCHEDULER_MARATHON_REQUEST_H
#define CONCLAVE_SCHEDULER_MARATHON_REQUEST_H

#include "services/marathon/app.h"
#include "scheduler/api/call.h"
#include "scheduler/reader/services/apps.h"

#define MARATHON_PATH_BYTES 1024

bool method_is(const struct call *call, const char *method); /* HEAD counts as GET */
/* Cuts "/WORD" off the end of a path, if it is there. */
bool path_cut(char *path, const char *word);
/* Cuts "/WORD/REST" off, where REST is its last part, and returns that; or returns NULL. */
char *path_cut_with_rest(char *path, const char *word);

/* A switch is true in any case, as in Marathon. */
bool query_flag(const struct call *call, const char *name, bool usual);
/* Walks the values of a parameter that may be repeated. *at begins as the query. False: there are no more. */
bool query_next(const char **at, const char *name, char *ret, size_t size);
uint32_t query_embed(const struct call *call); /* enum app_embed */
/* Reads "2027-01-15T08:00:00.000Z". Returns 0 if the text is no such time. */
uint64_t version_read(const char *text);

void reply_json(struct http_exchange *x, int status, const struct http_field *more, size_t more_count,
                struct buf *body);
__attribute__((format(printf, 3, 4))) void reply_error(struct http_exchange *x, int status, const char *fmt, ...);
void reply_faults(struct http_exchange *x, const struct report *report);
void reply_method_refused(const struct call *call);
/* 404 for an "App" or a "Group"; but 503 from a master that may have missed it. */
void reply_unknown(const struct call *call, const char *kind, const char *id);

/* These return false or NULL after answering. The app must be one that the caller sees. */
bool id_take(const struct call *call, const char *path, char ret[APP_ID_BYTES]);
const struct service *app_take(const struct call *call, const char *id);
bool group_take(const struct call *call, const char *id);
/* Answers the question about one app, or about all if that is NULL. */
void apps_answer(struct call *call, const struct service *service, const struct app_question *question);

/* `path` is what follows /v2/apps or its like, without a slash at its end. They may change it. */
void apps_serve(struct call *call, char *path);
void groups_serve(struct call *call, char *path);
void tasks_serve(struct call *call, char *path);
/* `task` is the id of one task, or NULL. */
void app_tasks_serve(struct call *call, char *path, const char *task);
void events_serve(struct call *call);

#endif
