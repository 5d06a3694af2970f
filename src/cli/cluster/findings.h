/* SPDX-License-Identifier: Apache-2.0
 * What the checks of conclave doctor and conclave upgrade check found, and how it is printed. */
#ifndef CONCLAVE_CLI_CLUSTER_FINDINGS_H
#define CONCLAVE_CLI_CLUSTER_FINDINGS_H

#include "base/buf.h"
#include "cli/cluster/survey.h"

/* A note needs no action. A problem makes the command exit with EXIT_DEGRADED. */
enum verdict { VERDICT_OK, VERDICT_NOTE, VERDICT_PROBLEM };

struct findings {
    enum output output;
    struct buf text;    /* lines for people, or rows of JSON */
    const char *check;  /* the name of the check that runs */
    enum verdict worst; /* of that check so far */
    unsigned count, problems;
};

/* A list of checks ends with {0}. */
struct check {
    const char *name;
    void (*run)(const struct survey *s, struct findings *f);
};

/* `next` says what to do, and may be NULL. VERDICT_OK is left out if the check has found anything else. */
void findings_add(struct findings *f, enum verdict verdict, const char *next, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Runs the checks. The caller frees ret->text. */
void findings_make(const struct check *checks, const struct survey *s, enum output output, struct findings *ret);
/* Takes a survey, runs the checks, prints the findings and returns the exit status. */
int findings_show(const struct check *checks, size_t agents_max, const struct options *o);
/* The same as a whole command. */
int findings_main(const struct check *checks, size_t agents_max, int argc, char **argv);

#endif
