/* SPDX-License-Identifier: Apache-2.0
 * One command of the log as the CLI shows it: its position, what it is about, and its JSON. Pure. */
#ifndef CONCLAVE_CLI_LOG_ITEM_H
#define CONCLAVE_CLI_LOG_ITEM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "conclave/log.pb-c.h"
#include "conclave/old_log.pb-c.h"
#include "consensus/log/log_reader.h"

/* One command, or an entry without commands. */
struct log_item {
    uint64_t index, term;
    uint32_t n;
    int type; /* LOG_ENTRY_* */
    size_t bytes;
    const uint8_t *data;                   /* the packed command; `bytes` long */
    const Conclave__Log__Command *command; /* NULL for a barrier or a configuration */
    const Conclave__Old__Command *old;     /* set if 5b80e55 wrote it; `command` has no body then */
};
/* Return false to stop. The item is borrowed. */
typedef bool (*log_item_cb)(void *ctx, const struct log_item *item);

/* Splits one entry into its commands and decodes them. Sets *ret_go_on to false when cb stops. ERR_CORRUPT names the
 * position that cannot be decoded. */
int log_entry_items(uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len, log_item_cb cb, void *ctx,
                    bool *ret_go_on, struct err *err);
/* The same for an entry that 5b80e55 wrote. */
int log_entry_old_items(uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len, log_item_cb cb,
                        void *ctx, bool *ret_go_on, struct err *err);

/* The task, framework and agent of an item, found by the names of the fields in the schema; parts.h has the rest of
 * its subject. Texts may be NULL, and are borrowed from the item or from this struct. */
struct log_subject {
    const char *type;                      /* "accept", "barrier", "configuration", "unknown" */
    const ProtobufCMessage *body;          /* the command's own message, or NULL */
    const char *task, *framework, *agent;  /* "#N" where the command has a number and no id */
    uint32_t framework_number, task_count; /* 0 when the command has none */
    char framework_text[24], agent_text[24];
};
void log_subject(const struct log_item *item, struct log_subject *ret);

/* Tells whether the item names this task. An ACCEPT names all tasks that it launches. */
bool log_item_names_task(const struct log_item *item, const char *task_id);

/* Appends the command as one line of JSON, with the fields that are set only:
 * {"position":...,"term":...,"bytes":...,"command":{...}}. The messages of Mesos in it appear as objects. */
int log_item_json(const struct log_item *item, struct buf *ret);
/* The same without what an ACCEPT repeats for programs of 5b80e55. A search could find anything in that base64. */
int log_item_text(const struct log_item *item, struct buf *ret);

/* Returns the type of the Mesos message that a field of bytes holds, or NULL. */
const ProtobufCMessageDescriptor *log_message_held(const ProtobufCFieldDescriptor *field);

#endif
