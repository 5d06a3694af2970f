/* SPDX-License-Identifier: Apache-2.0
 * The tasks that a framework believes to be alive. A leader may die between deciding TASK_LOST and sending it, and no
 * master repeats such an update. A framework reconciles after `reregistered`, but a hidden failover has none.
 * So the session asks in its place, and passes on only the answers that are news. A zeroed struct is empty. */
#ifndef CONCLAVE_JAVA_LIVE_TASKS_H
#define CONCLAVE_JAVA_LIVE_TASKS_H

#include "id_set.h"

/* Each task carries one byte: the state that the framework was told last. */
struct live_tasks {
    struct id_set all;
    struct id_set asked; /* the session waits for the answer to its own question */
};

/* Notes a TaskStatus. Returns false if it answers the session's question with what the framework knows. */
bool live_tasks_update(struct live_tasks *tasks, struct span status);
/* Adds all tasks to the body of a RECONCILE. */
void live_tasks_ask(struct live_tasks *tasks, struct buf *body);
/* Withholds no further answer, because the framework itself has asked. */
void live_tasks_pass_answers(struct live_tasks *tasks);
void live_tasks_clear(struct live_tasks *tasks);

#endif
