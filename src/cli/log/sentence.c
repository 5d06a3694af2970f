/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/sentence.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/log/descriptions.h"
#include "cli/log/readable.h"
#include "cli/term/print.h"
#include "conclave/deployments.pb-c.h"
#include "conclave/drill.pb-c.h"
#include "scheduler/state/images.h"
#include "scheduler/state/points/points.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/arena.h"
#include "wire/protobuf.h"

#define VALUES_SHOWN      5 /* of one placeholder */
#define PLACEHOLDER_BYTES 96
#define ARENA_BYTES       (64u << 20)

struct writer {
    const struct state *state; /* may be NULL */
    const ProtobufCMessage *body;
    struct buf *out;
    struct arena arena;
    bool invalid; /* the description names something that does not exist */
    /* of the current placeholder */
    const char *format;
    size_t values;
    bool has_value; /* other than 0, false or "" */
};

/* ---- formats ---- */

static const char *step_text(const char *step) {
    static const char *const texts[][2] = {
        {"launch", "launch a copy"},
        {"begin", "begin to replace a copy"},
        {"withdraw", "take the old copy out of service discovery"},
        {"make_room", "withdraw the old copy first, because the new one needs its resources"},
        {"kill", "stop a withdrawn copy"},
        {"finish", "finish the replacement of a copy"},
        {"undo", "keep the old copy and stop the new one"},
        {"discard", "stop the new copy, because another version is wanted"},
        {"retarget", "use the wanted version for the next copy"},
        {"retire", "stop a copy that is no longer wanted"},
        {"give_up", "treat an unreachable copy as lost"},
        {"time_out", "fail the update, because a new copy was not healthy in time"},
        {"pin", "record the volumes of a copy"},
        {"vacate", "stop a copy because of its volume or machine"},
        {"move", "move a copy to another machine"},
        {"cure", "stop a copy that keeps failing its health check"},
        {"clear", "proceed, because its dependencies are ready"},
        {"grow", "plan more copies"},
        {"shrink", "drop the records of ended copies or runs"},
        {"complete", "complete the update or rollback"},
        {"expire", "remove the finished job"},
        {"forget", "drop the record of the removed service"},
        {"resolve", "record the digest of its image"},
        {"pull_failed", "fail the update, because the image cannot be pulled"},
        {"switch", "switch traffic to the new copy"},
        {"switch_worker", "switch to the new copy"},
        {"release", "end a replacement without a new copy"},
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (!strcmp(texts[i][0], step)) return texts[i][1];
    return step;
}

/* Returns the name of the record that has this number or ID, or NULL. */
static const char *record_name(const struct state *state, const char *kind, uint64_t number, const char *id) {
    if (!strcmp(kind, "agent")) {
        const struct agent *agent = id ? state_agent_by_id(state, id) : state_agent(state, (uint32_t)number);
        return agent ? agent->hostname : NULL;
    }
    if (!strcmp(kind, "framework")) {
        const struct framework *framework = state_framework(state, (uint32_t)number);
        return framework ? framework->name : NULL;
    }
    if (!strcmp(kind, "volume")) {
        const struct volume *volume = state_volume(state, number);
        return volume ? volume->name : NULL;
    }
    if (!strcmp(kind, "image")) {
        const struct image *image = state_image(state, number);
        return image ? image->name : NULL;
    }
    const struct task *task = state_task(state, number);
    return task ? task->id : NULL;
}

static void job_append(struct writer *w, uint64_t id) {
    const struct volume_job *job = w->state ? state_volume_job_by_id(w->state, id) : NULL;
    if (!job || !job->item_count) {
        (void)buf_printf(w->out, "snapshot or restore %012" PRIx64, id);
        return;
    }
    (void)buf_printf(w->out, "%s of volume %s%s",
                     job->cause == CONCLAVE__POINTS__CAUSE__RESTORE ? "restore" : "snapshot",
                     volume_job_item(w->state, job, 0)->name, job->item_count > 1 ? " and others" : "");
}

static void point_append(struct writer *w, uint64_t id) {
    char wall[32];
    const struct point *point = w->state ? state_point(w->state, id) : NULL;
    if (point) (void)buf_printf(w->out, "volume %s from ", point->name);
    (void)buf_printf(w->out, "restore point %012" PRIx64, id);
    if (point) (void)buf_printf(w->out, " (its data of %s)", wall_text(point->wall_ms, wall));
}

static void deployment_append(struct writer *w, uint64_t number) {
    const struct deployment_record *deployment = w->state ? state_deployment(w->state, number) : NULL;
    (void)buf_printf(w->out, "%" PRIu64, number);
    if (deployment && *deployment->source) (void)buf_printf(w->out, " of %s", deployment->source);
}

static bool is_record_format(const char *format) {
    return !strcmp(format, "agent") || !strcmp(format, "framework") || !strcmp(format, "volume") ||
           !strcmp(format, "image") || !strcmp(format, "task");
}

static void value_append(struct writer *w, const ProtobufCFieldDescriptor *f, const void *values, size_t i) {
    const uint64_t number = field_unsigned(f, values, i);
    const char *text = f->type == PROTOBUF_C_TYPE_STRING ? ((char *const *)values)[i] : NULL;
    if (is_record_format(w->format)) {
        const char *name = w->state ? record_name(w->state, w->format, number, text) : NULL;
        if (name || text)
            (void)buf_append_str(w->out, name ? name : text);
        else
            (void)buf_printf(w->out, "#%" PRIu64, number);
    } else if (!strcmp(w->format, "task_state")) {
        (void)buf_append_str(w->out, task_state_name((uint32_t)number));
    } else if (!strcmp(w->format, "step") && text) {
        (void)buf_append_str(w->out, step_text(text));
    } else if (!strcmp(w->format, "point")) {
        point_append(w, number);
    } else if (!strcmp(w->format, "job")) {
        job_append(w, number);
    } else if (!strcmp(w->format, "deployment") && !strcmp(f->name, "deployment")) {
        deployment_append(w, number);
    } else if (!readable_code(w->format, f->name, number, w->out)) {
        readable_value(f, values, i, w->out);
    }
}

/* ---- placeholders ---- */

static void value_add(struct writer *w, const ProtobufCFieldDescriptor *f, const void *values, size_t i) {
    const bool is_text = f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_MESSAGE;
    if (w->values++ >= VALUES_SHOWN) return;
    if (w->values > 1) (void)buf_append_str(w->out, ", ");
    const size_t begin = w->out->len;
    value_append(w, f, values, i);
    w->has_value |= is_text ? w->out->len > begin : field_unsigned(f, values, i) != 0;
}

/* Returns the message that a field holds, also in packed form, or NULL. */
static const ProtobufCMessage *field_message(struct writer *w, const ProtobufCFieldDescriptor *f, const void *values,
                                             size_t i) {
    if (f->type == PROTOBUF_C_TYPE_MESSAGE) return ((ProtobufCMessage *const *)values)[i];
    const ProtobufCMessageDescriptor *type = NULL;
    ProtobufCMessage *message = NULL;
    if (w->body->descriptor == &conclave__log__drill_step__descriptor) type = &conclave__drill__progress__descriptor;
    if (w->body->descriptor == &conclave__log__deployment_submit__descriptor)
        type = &conclave__deployments__intent__descriptor;
    if (!type || f->type != PROTOBUF_C_TYPE_BYTES) {
        w->invalid = true;
        return NULL;
    }
    const ProtobufCBinaryData *bytes = (const ProtobufCBinaryData *)values + i;
    if (!bytes->len || protobuf_parse(type, bytes->data, bytes->len, 0, &w->arena, &message, NULL)) return NULL;
    return message;
}

static void path_append(struct writer *w, const ProtobufCMessage *m, const char *path) {
    char name[PLACEHOLDER_BYTES];
    const void *values = NULL;
    const size_t len = strcspn(path, ".");
    (void)snprintf(name, sizeof name, "%.*s", (int)len, path);
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(m->descriptor, name);
    w->invalid |= !f;
    for (size_t i = 0, count = f ? field_values(m, f, &values) : 0; i < count; i++) {
        const ProtobufCMessage *inner = path[len] ? field_message(w, f, values, i) : NULL;
        if (inner) path_append(w, inner, path + len + 1);
        if (!path[len]) value_add(w, f, values, i);
    }
}

/* Returns the text after the first `separator`, which becomes a terminator, or NULL. */
static const char *split(char *text, char separator) {
    char *at = strchr(text, separator);
    if (!at) return NULL;
    *at = '\0';
    return at + 1;
}

/* Returns whether the placeholder has a value, or meets its requirement. */
static bool placeholder_append(struct writer *w, const char *at, size_t len) {
    char path[PLACEHOLDER_BYTES];
    const bool is_requirement = *at == '?' || *at == '!';
    const size_t begin = w->out->len;
    (void)snprintf(path, sizeof path, "%.*s", (int)len, at);
    const char *wanted = split(path, '='), *format = split(path, ':');
    w->format = format ? format : "";
    w->values = 0;
    w->has_value = false;
    path_append(w, w->body, path + is_requirement);
    w->format = NULL;
    if (w->values > VALUES_SHOWN) (void)buf_printf(w->out, " and %zu more", w->values - VALUES_SHOWN);
    if (!is_requirement) {
        if (w->out->len == begin) (void)buf_append_str(w->out, "(none)");
        return w->has_value;
    }
    bool met = w->has_value;
    if (wanted) met = w->out->len - begin == strlen(wanted) && !memcmp(w->out->data + begin, wanted, strlen(wanted));
    w->out->len = begin;
    return met == (*at == '?');
}

/* Appends the template up to the end of the current section, and moves *at there. Returns whether it applies. */
static bool section_append(struct writer *w, const char **at) {
    bool applies = true;
    while (**at && **at != ']') {
        const size_t begin = w->out->len;
        const char c = *(*at)++;
        if (c == '[') {
            if (!section_append(w, at)) w->out->len = begin;
            w->invalid |= !**at;
            *at += **at == ']';
        } else if (c == '{') {
            const size_t len = strcspn(*at, "}");
            applies &= placeholder_append(w, *at, len);
            *at += len + ((*at)[len] == '}');
        } else {
            (void)buf_append_byte(w->out, (uint8_t)c);
        }
    }
    return applies;
}

static void sentence_end(struct buf *ret) {
    if (ret->len && ret->data[ret->len - 1] != '.') (void)buf_append_byte(ret, '.');
    (void)buf_append_byte(ret, '\0');
}

/* ---- membership ---- */

static const struct archive_member *member_find(const struct archive *members, uint64_t id) {
    for (unsigned i = 0; i < members->member_count; i++)
        if (members->members[i].id == id) return &members->members[i];
    return NULL;
}

static void members_append(const struct archive *members, bool voters, struct buf *ret) {
    unsigned count = 0;
    for (unsigned i = 0; i < members->member_count; i++)
        if (members->members[i].voter == voters)
            (void)buf_printf(ret, "%smaster %" PRIu64, count++ ? ", " : "", members->members[i].id);
    (void)buf_append_str(ret, count ? "." : "none.");
}

static void members_compare(const struct archive *before, const struct archive *now, struct buf *ret) {
    for (const struct archive_member *m = now->members; m < now->members + now->member_count; m++) {
        const struct archive_member *old = member_find(before, m->id);
        if (!old)
            (void)buf_printf(ret, "Master %" PRIu64 " at %s joined as a %s. ", m->id, m->address,
                             m->voter ? "voter" : "non-voter");
        else if (old->voter != m->voter)
            (void)buf_printf(ret, "Master %" PRIu64 " %s. ", m->id, m->voter ? "became a voter" : "lost its vote");
        if (old && strcmp(old->address, m->address) != 0)
            (void)buf_printf(ret, "Master %" PRIu64 " moved to %s. ", m->id, m->address);
    }
    for (const struct archive_member *m = before->members; m < before->members + before->member_count; m++)
        if (!member_find(now, m->id)) (void)buf_printf(ret, "Master %" PRIu64 " was removed. ", m->id);
}

void log_members_sentences(const struct archive *before, const struct archive *now, uint64_t after_wall_ms,
                           struct buf *ret) {
    char wall[32];
    if (after_wall_ms) (void)buf_printf(ret, "The membership changed after %s. ", wall_text(after_wall_ms, wall));
    if (before && before->member_count) members_compare(before, now, ret);
    (void)buf_append_str(ret, "Voters: ");
    members_append(now, true, ret);
    (void)buf_append_str(ret, " Non-voters: ");
    members_append(now, false, ret);
    sentence_end(ret);
}

/* ---- items ---- */

static void entry_sentences(const struct log_item *item, struct buf *ret) {
    struct archive members = {0};
    struct err err = {0};
    if (item->type == LOG_ENTRY_BARRIER)
        (void)buf_printf(ret, "The leader of term %" PRIu64 " commits the entries of earlier terms.%c", item->term, 0);
    else if (archive_members_decode(item->data, item->bytes, &members, &err) == 0)
        log_members_sentences(NULL, &members, 0, ret);
    else
        (void)buf_printf(ret, "The list of masters in this entry cannot be decoded.%c", 0);
}

static void outcome_append(const struct outcome *outcome, struct buf *ret) {
    if (outcome->code == OUTCOME_OK) return;
    if (outcome->code == OUTCOME_NO_CHANGE)
        (void)buf_append_str(ret, "This had no effect on the state");
    else
        (void)buf_printf(ret, "Rejected: %s", *outcome->reason ? outcome->reason : "the object was not found");
    sentence_end(ret);
}

bool log_sentences(const struct log_item *item, const struct log_effects *effects, struct buf *ret) {
    struct log_subject subject;
    if (!item->command) {
        entry_sentences(item, ret);
        return true;
    }
    log_subject(item, &subject);
    const struct description *row = subject.body ? description_find(subject.type) : NULL;
    const bool has_events = effects && effects->events->len;
    struct writer w = {.state = effects ? effects->state : NULL, .body = subject.body, .out = ret, .invalid = !row};
    if (row && (row->events == EVENTS_FOLLOW || !has_events)) {
        const char *at = row->sentence;
        arena_init(&w.arena, ARENA_BYTES);
        (void)section_append(&w, &at);
        w.invalid |= *at != '\0';
        arena_done(&w.arena);
        sentence_end(ret);
    }
    if (has_events)
        (void)buf_append(ret, effects->events->data, effects->events->len);
    else if (effects && !item->command->request_record) /* its only effect is that of its idempotency key */
        outcome_append(effects->outcome, ret);
    return !w.invalid;
}
