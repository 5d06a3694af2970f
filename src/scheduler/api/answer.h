/* SPDX-License-Identifier: Apache-2.0
 * How a question about the state is answered. What is short is written here and now. What is long comes from the reader
 * (reader/reader.h), whole and shared with others, and is sent in pieces, so that neither its writing nor its sending
 * keeps the loop for long. */
#ifndef CONCLAVE_SCHEDULER_API_ANSWER_H
#define CONCLAVE_SCHEDULER_API_ANSWER_H

#include "scheduler/api/call.h"
#include "scheduler/reader/question.h"

struct answers; /* those that are being sent */
int answers_new(uv_loop_t *loop, struct answers **ret);
void answers_close(struct answers *answers); /* behind the server: no client is left */

/* Fills a question with the filters and the page in the operation's arguments. Returns `ret`. */
struct question *call_question(const struct call *call, enum question_kind kind, struct question *ret);
/* Answers such a question unchanged. */
void call_answer_kind(struct call *call, enum question_kind kind);
/* Answers the call, now or later. */
void call_answer(struct call *call, const struct question *question);

#endif
