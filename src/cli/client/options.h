/* SPDX-License-Identifier: Apache-2.0
 * What all commands for operators share: which masters to ask, how to print, and how to fail. */
#ifndef CONCLAVE_CLI_CLIENT_OPTIONS_H
#define CONCLAVE_CLI_CLIENT_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/exit_status.h"
#include "base/flags.h"
#include "cli/term/print.h"
#include "cli/term/usage.h"
#include "net/ports.h"

#define HOST_PORT_MAX 128 /* bytes of HOST:PORT with its terminator */

/* Who names the masters to ask. The first one that does is believed. */
enum masters_by {
    MASTERS_BY_FLAG,        /* --master */
    MASTERS_BY_ENVIRONMENT, /* CONCLAVE_MASTERS */
    MASTERS_BY_LOGIN,       /* conclave login */
    MASTERS_BY_JOB,         /* job_context.h */
    MASTERS_BY_FILE,        /* settings.h */
    MASTERS_BY_HOST,        /* masters and agents that run on this host: net/host_file.h */
    MASTERS_BY_DEV          /* nobody: they would be those of conclave dev */
};

struct options {
    const char *output_text; /* value of --output */
    bool json;               /* --json */
    enum output output;
    const char *masters_text; /* value of --master */
    const char *ca;           /* value of --ca */
    const char *context;      /* value of --context or CONCLAVE_CONTEXT */
    bool manages_contexts;    /* the command also works if that context is missing or damaged */
    enum masters_by masters_by;
    char masters[MASTERS_MAX][HOST_PORT_MAX];
    size_t master_count;     /* 0: this host belongs to several clusters, and ... */
    char masters_why[256];   /* ... this says so */
    const char *data_dir;    /* read this data directory instead of asking masters; or NULL */
    const char *export_file; /* read this export instead of asking masters; or NULL */
};

/* The first rows in the table of a command with options: OPTION_FLAGS(o), then its own, then {0}. */
#define OPTION_FLAGS(o)                                                                                                \
    {"output,o", FLAG_STRING, &(o).output_text, 0,                                                                     \
     8,          false,       "FORMAT",         "output format: table, wide (all columns), json or jsonl"},            \
        {"ca", FLAG_STRING, &(o).ca, 0,                                                                                \
         3000, false,       "FILE",  "use HTTPS and verify the masters with this CA certificate"},                     \
        {"context",                                                                                                    \
         FLAG_STRING,                                                                                                  \
         &(o).context,                                                                                                 \
         1,                                                                                                            \
         0,                                                                                                            \
         false,                                                                                                        \
         "CONTEXT",                                                                                                    \
         "use this saved login (default: CONCLAVE_CONTEXT, then the current context)"},                                \
        {"json", FLAG_BOOL, &(o).json, 0, 0, false, "", "shorthand for -o json"}, {                                    \
        "master", FLAG_STRING, &(o).masters_text, 0, 2000, false, "LIST",                                              \
            "master addresses as HOST[:PORT],... (default: CONCLAVE_MASTERS, then this host's cluster)"                \
    }

/* Reads argv by the table and fills the options. Returns 0 with the operands in argv[*ret_rest..argc), as many as the
 * table of commands says. Otherwise help or an error was printed, and *ret_exit is the exit status. */
int options_parse(const struct flag *table, struct options *o, int argc, char **argv, int *ret_rest, int *ret_exit);
/* Finds the masters as `enum masters_by` says, and chooses the connection. options_parse does this too. */
int options_masters_read(struct options *o, struct err *err);
/* Uses the masters and the credential of the job in which this command runs, whatever else is configured. Returns
 * false, and changes nothing, if the command does not run in a job with an identity. */
bool options_use_job(struct options *o);
/* Selects a context as --context does, for a flag that precedes the command. */
void options_set_context(const char *name);
/* Returns the context that options_masters_read has chosen, or "". */
const char *options_context(void);
/* Saves HOST:PORT,... as the masters of that context, if the command took its masters from it. Errors are ignored. */
void options_save_masters(const char *masters);
/* Names the cluster on stderr, at most once, if the user has several contexts. Call it before a change or a prompt. */
void options_announce_cluster(void);
/* Sets the masters to those of conclave dev. */
void options_dev_masters(struct options *o);

/* Sets the error that no master answers, with what to do about it. `why` is the last failure, or "". Returns
 * ERR_NO_QUORUM. */
int masters_silent(const struct options *o, const char *why, struct err *err);

/* Returns the name of the caller, under which commands run on the agents. */
const char *options_user(void);

/* Prints the error and returns the exit status that belongs to it. */
int fail(const struct err *err);

#endif
