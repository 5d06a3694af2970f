/* SPDX-License-Identifier: Apache-2.0
 * What conclave import mesos has found, for people and as JSON. No secret is in either. */
#ifndef CONCLAVE_CLI_MESOS_REPORT_H
#define CONCLAVE_CLI_MESOS_REPORT_H

#include "cli/mesos/users.h"
#include "cli/term/shell_word.h"

struct import {
    struct translation programs[MESOS_PROGRAMS];
    bool found[MESOS_PROGRAMS];
    struct imported_users users;
};

void report_print(const struct import *import);
int report_print_json(const struct import *import, struct err *err);

const char *program_name(enum mesos_program program); /* "master" */
const char *verdict_name(enum verdict verdict);

#endif
