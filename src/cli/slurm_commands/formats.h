/* SPDX-License-Identifier: Apache-2.0
 * The formats of squeue and sacct as columns, and the rows that these make. */
#ifndef CONCLAVE_CLI_SLURM_COMMANDS_FORMATS_H
#define CONCLAVE_CLI_SLURM_COMMANDS_FORMATS_H

#include "cli/slurm_commands/fields.h"

#define FIELD_COLUMNS_MAX 64

struct job_column {
    enum job_field field;
    const char *head;
    int width; /* a longer text is cut; 0: as it comes */
    bool right;
    const char *suffix; /* borrowed from the format */
    int suffix_len;
};

struct job_format {
    enum field_style style;
    const char *prefix; /* of a row */
    int prefix_len;
    const char *delimiter; /* of sacct: no column has a width, and this follows each; NULL: a space does */
    bool last_is_bare;     /* but not the last */
    size_t count;
    struct job_column columns[FIELD_COLUMNS_MAX];
};

/* These add columns, and return ERR_INVALID for a field that is not known here. */
int squeue_letters_read(const char *text, struct job_format *format, struct err *err); /* "%.18i %t" */
int squeue_names_read(const char *text, struct job_format *format, struct err *err);   /* "JobID:.18,State" */
int sacct_names_read(const char *text, struct job_format *format, struct err *err);    /* "JobID,State%-20" */
void sacct_names_print(void);

void job_format_head_print(const struct job_format *format);
/* For jobs_each, with the format as its context. */
int job_format_row_print(struct job *job, void *format);

#endif
