/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/lookup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "cli/client/api.h"
#include "cli/term/plain.h"

/* Which rows are asked for. An error has room for four candidates. */
struct scope {
    bool live;
    unsigned limit;
};
static const struct scope few_live = {true, 4}, few_of_all = {false, 4}, many_live = {true, 1000};

#define TEXT_MAX 1024 /* fits into a URL; the masters have a lower limit */

static const struct kind {
    const char *noun;
    enum api_id list;
    const char *shown[2]; /* fields that people know a row by, beside its id */
    const char *over;     /* what is said of one that is over */
} kinds[] = {{"agent", API_list_agents, {"hostname", "status"}, "was marked gone"},
             {"framework", API_list_frameworks, {"name", "status"}, "was removed"},
             {"task", API_list_tasks, {"framework", "state"}, "has ended"}};

struct found { /* rows of one answer */
    ProtobufCMessage **rows;
    size_t n;
    uint64_t left_out;
};

const char *lookup_text(const ProtobufCMessage *row, const char *field) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(row->descriptor, field);
    CHECK(f && f->type == PROTOBUF_C_TYPE_STRING && f->label != PROTOBUF_C_LABEL_REPEATED);
    const char *text = *(char *const *)((const char *)row + f->offset);
    return text ? text : "";
}

/* `text` is NULL for any of them. */
static int rows_ask(const struct options *o, const struct kind *kind, const char *text, const char *framework,
                    struct scope which, struct arena *arena, struct found *ret, struct err *err) {
    const struct api_operation *operation = &api_operations[kind->list];
    const struct api_args args = {.live = which.live,
                                  .limit = which.limit,
                                  .find = text,
                                  .framework = framework,
                                  .has_framework = framework != NULL};
    ProtobufCMessage *list = NULL;
    if (text && strlen(text) > TEXT_MAX) return err_set(err, ERR_INVALID, "the %s ID is too long", kind->noun);
    int rc = api_read_leader(o, &(struct api_call){operation, args, .result = &list, .type = operation->response},
                             arena, err);
    if (rc) return rc;
    /* All three lists have their rows first, and then how many more there are. */
    const ProtobufCFieldDescriptor *rows = &operation->response->fields[0], *more = &operation->response->fields[1];
    *ret =
        (struct found){*(ProtobufCMessage ***)((char *)list + rows->offset),
                       *(size_t *)((char *)list + rows->quantifier_offset), *(uint64_t *)((char *)list + more->offset)};
    return 0;
}

/* An agent stays active for a while without a link, beside the new agent of its host. */
static const char *state_text(const struct kind *kind, const ProtobufCMessage *row) {
    const char *state = lookup_text(row, kind->shown[1]);
    bool is_agent = row->descriptor == &conclave__admin__agent__descriptor;
    return is_agent && !strcmp(state, "active") && !((const Conclave__Admin__Agent *)row)->connected ? "no link"
                                                                                                     : state;
}

/* Writes "ID (HOST, active), ID (HOST, gone) and 3 more". Only whole candidates are written. */
static void candidates_print(const struct kind *kind, const struct found *found, char *ret, size_t size) {
    size_t at = 0, i = 0;
    for (; i < found->n; i++) {
        size_t len = (size_t)snprintf(ret + at, size - at, "%s%.40s (%.20s, %.20s)", i ? ", " : "",
                                      lookup_text(found->rows[i], "id"), lookup_text(found->rows[i], kind->shown[0]),
                                      state_text(kind, found->rows[i]));
        if (at + len + sizeof " and 10000000 more" > size) break;
        at += len;
    }
    uint64_t more = found->left_out + found->n - i;
    ret[at] = '\0';
    if (more) (void)snprintf(ret + at, size - at, " and %" PRIu64 " more", more);
    text_plain(ret);
}

static int nobody(const struct options *o, const struct kind *kind, const char *text, const char *framework,
                  struct arena *arena, struct err *err) {
    struct found all = {0};
    char names[180];
    int rc = rows_ask(o, kind, text, framework, few_of_all, arena, &all, err);
    if (rc == 0 && all.n == 1)
        return err_set(err, ERR_NOT_FOUND, "%s %.80s %s already", kind->noun, lookup_text(all.rows[0], "id"),
                       kind->over);
    if (rc == 0) rc = rows_ask(o, kind, NULL, framework, few_live, arena, &all, err);
    if (rc) return rc;
    if (all.n == 0) return err_set(err, ERR_NOT_FOUND, "%s %.60s not found; the cluster has none", kind->noun, text);
    candidates_print(kind, &all, names, sizeof names);
    return err_set(err, ERR_NOT_FOUND, "%s %.40s not found; available: %s", kind->noun, text, names);
}

bool lookup_has_name(const Conclave__Admin__Agent *agent, const char *name) {
    size_t len = strlen(name), key = strlen("name:");
    for (const char *at = agent->attributes; at && *at; at += strcspn(at, ";"), at += *at == ';')
        if (strcspn(at, ";") == key + len && !strncmp(at, "name:", key) && !strncmp(at + key, name, len)) return true;
    return false;
}

/* Finds agents by their attribute `name`, as those of conclave dev have it. A cut list could hide a namesake. */
static int named_ask(const struct options *o, const struct kind *kind, const char *name, struct arena *arena,
                     struct found *ret, struct err *err) {
    struct found all = {0};
    int rc = rows_ask(o, kind, NULL, NULL, many_live, arena, &all, err);
    struct found named = {.rows = all.rows};
    for (size_t i = 0; i < all.n && !all.left_out; i++)
        if (lookup_has_name((const Conclave__Admin__Agent *)all.rows[i], name)) named.rows[named.n++] = all.rows[i];
    if (named.n) *ret = named;
    return rc;
}

static int one_find(struct scope which, const struct options *o, const char *noun, const char *text,
                    const char *framework, struct arena *arena, ProtobufCMessage **ret, struct err *err) {
    const struct kind *kind = kinds;
    struct found found = {0};
    char names[180];
    while (strcmp(kind->noun, noun) != 0)
        CHECK(++kind < kinds + sizeof kinds / sizeof *kinds);
    if (!*text) return err_set(err, ERR_INVALID, "the %s name must not be empty", noun);
    int rc = rows_ask(o, kind, text, framework, which, arena, &found, err);
    /* The name a2 may also be the beginning of the cluster's id, and so of every agent's. */
    if (rc == 0 && found.n != 1 && !strcmp(noun, "agent")) rc = named_ask(o, kind, text, arena, &found, err);
    if (rc) return rc;
    if (found.n == 0) return nobody(o, kind, text, framework, arena, err);
    *ret = found.rows[0];
    if (found.n == 1 && found.left_out == 0) return 0;
    candidates_print(kind, &found, names, sizeof names);
    return err_set(err, ERR_INVALID, "%.40s is ambiguous; matches: %s", text, names);
}

int lookup(const struct options *o, const char *noun, const char *text, const char *framework, struct arena *arena,
           ProtobufCMessage **ret, struct err *err) {
    return one_find(few_live, o, noun, text, framework, arena, ret, err);
}

int lookup_among_all(const struct options *o, const char *noun, const char *text, const char *framework,
                     struct arena *arena, ProtobufCMessage **ret, struct err *err) {
    return one_find(few_of_all, o, noun, text, framework, arena, ret, err);
}

void lookup_each(const struct options *o, const char *noun, const char *begun,
                 void (*each)(void *ctx, const char *id, const char *state), void *ctx) {
    for (const struct kind *kind = kinds; kind < kinds + sizeof kinds / sizeof *kinds; kind++) {
        struct found found = {0};
        struct arena arena;
        struct err err;
        if (strcasecmp(kind->noun, noun) != 0) continue;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        bool hosts =
            !strcmp(kind->shown[0], "hostname"); /* the leader finds only whole host names, so all are asked for */
        if (rows_ask(o, kind, *begun && !hosts ? begun : NULL, NULL, many_live, &arena, &found, &err) == 0 &&
            !found.left_out)
            for (size_t i = 0; i < found.n; i++) {
                each(ctx, lookup_text(found.rows[i], "id"), state_text(kind, found.rows[i]));
                if (hosts) each(ctx, lookup_text(found.rows[i], "hostname"), state_text(kind, found.rows[i]));
            }
        arena_done(&arena);
    }
}
