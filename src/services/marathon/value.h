/* SPDX-License-Identifier: Apache-2.0
 * JSON values, on top of Jansson. A whole number is always an integer here, so that json_equal compares by value.
 * Who gets a `json_t *` from a function that makes one owns it; `json_auto_t` releases it at the end of the block. */
#ifndef CONCLAVE_SERVICES_MARATHON_VALUE_H
#define CONCLAVE_SERVICES_MARATHON_VALUE_H

/* In all that follows, json_string and json_null are those of the writer (wire/json_write.h). */
#pragma push_macro("json_string")
#pragma push_macro("json_null")
#undef json_string
#undef json_null
#include <jansson.h>
#pragma pop_macro("json_null")
#pragma pop_macro("json_string")

#include "services/marathon/report.h"

#define VALUE_DEPTH_MAX 28

/* Returns NULL, with a fault, for a text that is no JSON, has more than `most` bytes, or is too deep. */
json_t *value_read(const void *text, size_t len, size_t most, struct report *report);
void value_write(struct json_writer *w, json_t *value);
/* Writes the members of an object, into an object that is open. */
void value_members_write(struct json_writer *w, json_t *object);
/* Appends the text and a NUL. False: the buffer is full. */
bool value_append(json_t *value, struct buf *ret);

json_t *value_number(double number);
/* A text that is not UTF-8 becomes "?", and NULL stays NULL. */
json_t *value_text(const char *text);
__attribute__((format(printf, 1, 2))) json_t *value_format(const char *fmt, ...);

/* A path is keys with dots between them. These return NULL, 0 or false if it leads nowhere. */
json_t *value_at(json_t *object, const char *path);
const char *text_at(json_t *object, const char *path);
double number_at(json_t *object, const char *path);
bool flag_at(json_t *object, const char *path);
bool text_at_is(json_t *object, const char *path, const char *text);
size_t count_at(json_t *object, const char *path);

/* These take the value over, and make the objects on the way. They do nothing with NULL. */
void value_set(json_t *object, const char *path, json_t *value);
void value_add(json_t *object, const char *path, json_t *element);
/* The same with a value that stays its owner's. */
void value_share(json_t *object, const char *path, json_t *value);

/* Merge patches (RFC 7386) between objects that have no null. A list changes as a whole. */
json_t *patch_between(json_t *from, json_t *to);
void patch_apply(json_t *object, json_t *patch);

#define VALUE_EACH(element, list, i)                                                                                   \
    for (size_t i = 0; i < json_array_size(list) && ((element) = json_array_get(list, i)); i++)

#endif
