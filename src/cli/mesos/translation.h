/* SPDX-License-Identifier: Apache-2.0
 * The flags of one master or agent of Mesos, and what has become of them. A fault does not end the work: it becomes a
 * remark, so that an operator learns of all faults at once. */
#ifndef CONCLAVE_CLI_MESOS_TRANSLATION_H
#define CONCLAVE_CLI_MESOS_TRANSLATION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "wire/arena.h"

#define TRANSLATION_ARENA_BYTES (256u << 20)
#define TRANSLATION_FLAGS_MAX   160 /* An agent of Mesos has 149. */
#define TRANSLATION_REMARKS_MAX 256
#define TRANSLATION_OWN_MAX     48 /* flags of Conclave on one command line */
#define VALUE_BYTES_MAX         (1u << 20)

enum mesos_program { MESOS_MASTER, MESOS_AGENT, MESOS_PROGRAMS };

enum verdict {
    HONOURED,
    NOTED,   /* it has no effect, or another one */
    GUARDED, /* it asks for access control: noted with TLS, and refused without */
    REFUSED
};

/* Where a value came from. A later one of these replaces an earlier one. */
enum source { FROM_FALLBACK, FROM_VARIABLE, FROM_LINE };

struct given {
    const struct mesos_flag *flag;
    const char *value;
    enum source source;
};

struct remark {
    const char *subject; /* "--work_dir", a variable or a file */
    enum verdict verdict;
    const char *text;
};

struct pair {
    const char *name, *value;
};

struct pairs { /* in the arena; begins as all zero */
    struct pair *items;
    size_t count;
};

struct translation {
    enum mesos_program program;
    struct arena *arena; /* has all texts; its `error` says whether one is missing */
    const char *root;    /* stands before the path of each file that is read; "" for this host's */
    bool importing;      /* The settings are for conclave init, which adds membership and TLS. */

    struct given given[TRANSLATION_FLAGS_MAX];
    size_t given_count;
    struct pairs own; /* flags of Conclave that stood among them, without dashes */

    struct pairs settings; /* flags of conclave master or conclave agent */
    struct pairs keys;     /* of the cluster's configuration; all values are numbers */
    struct pairs weights;  /* of roles */
    struct remark remarks[TRANSLATION_REMARKS_MAX];
    size_t remark_count;
    bool overflowed; /* There were more remarks. */
};

/* Returns the text in the arena, or "" if that is full. */
const char *arena_text(struct arena *arena, const char *fmt, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull));
/* Returns the next part of *at that is not blank, without blanks around it, or NULL at the end. */
const char *part_next(struct arena *arena, const char **at, const char *separators);
/* Whether one of the words, which are separated by blanks, is `word`. */
bool words_have(const char *words, const char *word);

/* Adds the pair, or replaces the value. Both texts are borrowed. */
void pairs_set(struct arena *arena, struct pairs *pairs, const char *name, const char *value);
const char *pairs_get(const struct pairs *pairs, const char *name);
/* Returns "a, b, c". */
const char *pairs_names(struct arena *arena, const struct pairs *pairs);

void setting_put(struct translation *t, const char *name, const char *value);
void remark_add(struct translation *t, const char *subject, enum verdict verdict, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Returns the first remark with this verdict, or NULL. */
const struct remark *remark_find(const struct translation *t, enum verdict verdict);

/* Reads a file below the root, without the white space at its end. */
int translation_file_read(const struct translation *t, const char *path, char **ret, struct err *err);

#endif
