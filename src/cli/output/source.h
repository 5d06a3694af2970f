/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/output prints what tasks wrote, as lines with their task's name. Everything comes through a master,
 * because the caller may not reach the agents.
 *
 *   source    asks for the files of one task, and prints a stream as it is
 *   merge     prints several tasks, in the order in which their lines arrived
 *   lines     gives lines their form
 *   attempts  finds the tasks of a service that have ended */
#ifndef CONCLAVE_CLI_OUTPUT_SOURCE_H
#define CONCLAVE_CLI_OUTPUT_SOURCE_H

#include "cli/client/api.h"
#include "cli/client/task_output.h"
#include "cli/output/lines.h"
#include "wire/names.h"

#define OUTPUT_STREAMS 2 /* stdout and stderr */
#define TAIL_ALL       UINT64_MAX

struct output_wish { /* what is the same for all tasks */
    struct options *o;
    FILE *out;
    enum log_form form;
    bool follow;                           /* An unfinished line is left for the next read. */
    uint64_t since_wall_ms, until_wall_ms; /* 0 and UINT64_MAX: no bound */
    bool joint_tail;                       /* `tail` counts the lines of both streams together, if they have times */
    bool accepts_untimed;                  /* a stream without times is printed despite the bounds */
};

enum output_times { TIMES_UNKNOWN, TIMES_KEPT, TIMES_NONE };

struct output_source { /* the output of one task */
    const char *framework;
    char task[ID_BYTES_MAX + 1];
    const char *agent;  /* its machine's id; NULL: the masters know it */
    const char *prefix; /* for log_lines_prefix, or NULL */
    uint64_t tail;      /* lines of each stream with which the first read begins */
    bool ended;         /* The next read is the last. */
    bool silent;        /* The leader has no link to its machine. */
    /* Reading sets the rest. */
    uint64_t offsets[OUTPUT_STREAMS];
    enum output_times times[OUTPUT_STREAMS];
    uint64_t tail_found; /* lines in the tails of its streams, less those that were skipped */
    bool found;          /* One of its files exists. */
    int rc;              /* of the last read */
    struct err err;
};

struct output_stream { /* one stream of a task while it is read */
    const struct output_wish *wish;
    struct output_source *source;
    size_t index;
    struct log_lines lines;
};

void output_stream_open(struct output_stream *s, const struct output_wish *wish, struct output_source *source,
                        size_t index);
/* Notes in the source that all before `offset` is printed, but for an unfinished line. `rc` is that of the reading. */
void output_stream_close(struct output_stream *s, uint64_t offset, int rc);

/* Adds the stream's task and file to a call whose result is a struct answer, and sends it. */
int output_stream_ask(const struct output_stream *s, struct api_call *call, const struct body_sink *sink);
/* Downloads from `offset` up to `until`, or to the end if that is 0. */
int output_stream_download(const struct output_stream *s, uint64_t offset, uint64_t until, const struct body_sink *sink,
                           struct answer *ret);
/* Each tells the user what struct task_output reports. */
void output_stream_deleted(struct output_stream *s, uint64_t bytes);
void output_stream_emptied(struct output_stream *s);

/* Tells whether the stream is to begin with its last lines. */
bool output_stream_wants_tail(const struct output_stream *s);
/* Moves *begin, where a line begins, to the first of the last lines before `end`. */
int output_stream_tail_find(struct output_stream *s, uint64_t *begin, uint64_t end);

/* Prints what is new in a stream, without times. ERR_NOT_FOUND: there is no such file. */
int output_stream_copy(const struct output_wish *wish, struct output_source *source, size_t index);

#endif
