/* SPDX-License-Identifier: Apache-2.0
 * Writes a message field by field, as JSON or as protobuf. So a list of a million tasks never exists as structs.
 *
 *     message_begin(&w, &mesos__v1__master__response__descriptor, encoding, &out);
 *     field_enum(&w, "type", "GET_TASKS");
 *     field_open(&w, "get_tasks");
 *     field_message(&w, "tasks", &task->base);      once for each element
 *     field_close(&w);
 *     message_end(&w);
 *
 * The elements of a repeated field must follow each other. A name or a type that the schema does not have is CHECKed.
 * A full buffer shows in out->failed. Pure. */
#ifndef CONCLAVE_WIRE_MESSAGE_WRITE_H
#define CONCLAVE_WIRE_MESSAGE_WRITE_H

#include "wire/encoding.h"
#include "wire/json_write.h"
#include "wire/resources.h"

#define MESSAGE_DEPTH_MAX 8

struct message_writer {
    struct buf *out;
    /* private */
    enum encoding encoding;
    struct json_writer json;
    unsigned depth;
    struct message_level {
        const ProtobufCMessageDescriptor *type;
        const ProtobufCFieldDescriptor *list; /* JSON: the repeated field whose array is open */
        size_t begin;                         /* protobuf: where the content begins in `out` */
    } levels[MESSAGE_DEPTH_MAX];
};

void message_begin(struct message_writer *w, const ProtobufCMessageDescriptor *type, enum encoding encoding,
                   struct buf *out);
/* Also closes the fields that are still open. */
void message_end(struct message_writer *w);
/* The same, and makes the message a RecordIO record. */
void message_end_record(struct message_writer *w);
/* Writes `type`, and opens the field of that name in lower case if there is one. Responses and events begin so. */
void message_open_type(struct message_writer *w, const char *type);

void field_open(struct message_writer *w, const char *name);
void field_close(struct message_writer *w);
/* `message` is any generated struct. NULL means that there was no memory for it, and fails the buffer. */
void field_message(struct message_writer *w, const char *name, const void *message);
void field_string(struct message_writer *w, const char *name, const char *text);
void field_bytes(struct message_writer *w, const char *name, const void *data, size_t len);
void field_number(struct message_writer *w, const char *name, uint64_t value); /* or a bool */
void field_double(struct message_writer *w, const char *name, double value);
void field_enum(struct message_writer *w, const char *name, const char *value);

/* Messages of Mesos: an id, a TimeInfo or DurationInfo, and a list of Resource. `role` may be NULL. */
void field_id(struct message_writer *w, const char *name, const char *id);
void field_time(struct message_writer *w, const char *name, uint64_t ms);
void field_resources(struct message_writer *w, const char *name, const struct resources *resources, const char *role);

/* Returns the field whose name is `type` in lower case, or NULL. */
const ProtobufCFieldDescriptor *field_of_type(const ProtobufCMessageDescriptor *message, const char *type);

#endif
