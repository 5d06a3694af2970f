/* SPDX-License-Identifier: Apache-2.0
 * What becomes of each thing that a TaskInfo can ask for. Pure.
 *
 * Every field that is set is looked up in one table: it is honoured, or the task is refused by the field's name, or the
 * task runs without it and its TASK_RUNNING says so. A field of the schema is refused if the table lacks it.
 * Fields outside the schema are ignored. A test compares the table with the schema and with
 * docs/reference/TASKINFO.md. */
#ifndef CONCLAVE_WIRE_TASK_FIELDS_H
#define CONCLAVE_WIRE_TASK_FIELDS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

enum task_field_rule {
    TASK_FIELD_HONOURED, /* done, checked elsewhere with its value, or shown to whoever reads the task */
    TASK_FIELD_REFUSED,
    TASK_FIELD_WARNED
};

struct task_field {
    const char *name; /* in its message */
    enum task_field_rule rule;
    const char *instead;                  /* REFUSED: what to do */
    const struct task_field_type *inside; /* rules of its own for the message in it; NULL: those of the type */
};

struct task_field_type { /* a message whose fields have a rule each; any other message has one rule as a whole */
    const ProtobufCMessageDescriptor *type;
    const struct task_field *fields;
    size_t count;
};

/* The table: `count` of them, TaskInfo first. */
const struct task_field_type *task_field_types(size_t *ret_count);
/* The rules for the message that a field holds; NULL: it has none, or one rule as a whole. */
const struct task_field_type *task_field_inside(const struct task_field *row, const ProtobufCFieldDescriptor *field);

/* ERR_INVALID with the text for the TASK_ERROR when a field is set that is refused. */
int task_fields_check(const Mesos__V1__TaskInfo *task, struct err *err);

/* The text for TASK_RUNNING, or "": which fields the task runs without. */
void task_fields_warn(const Mesos__V1__TaskInfo *task, char *ret, size_t size);

#endif
