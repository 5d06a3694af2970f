/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/mesos/report.h"

#include <stdio.h>
#include <string.h>

#include "wire/json_write.h"

const char *program_name(enum mesos_program program) {
    return program == MESOS_MASTER ? "master" : "agent";
}

const char *verdict_name(enum verdict verdict) {
    static const char *const names[] = {"honoured", "noted", "needs TLS", "refused"};
    return names[verdict];
}

/* ---- for people ---- */

static void program_print(const struct translation *t) {
    printf("[%s]\n", program_name(t->program));
    for (size_t i = 0; i < t->settings.count; i++)
        printf("%s = %s\n", t->settings.items[i].name, t->settings.items[i].value);
    for (const struct remark *r = t->remarks; r < t->remarks + t->remark_count; r++)
        printf("# %s: %s: %s\n", r->verdict == REFUSED ? "refused" : "note", r->subject, r->text);
    printf("\n");
}

static void user_print(const struct imported_user *user) {
    printf("user %s: %s\n", user->name, *user->rights ? user->rights : "no right");
    if (!user->secret) printf("  note: this user has no credential and will get a new API token\n");
    for (size_t i = 0; i < user->wider.count; i++)
        printf("  wider: %s\n", user->wider.items[i].name);
    for (size_t i = 0; i < user->narrower.count; i++)
        printf("  narrower: %s\n", user->narrower.items[i].name);
}

void report_print(const struct import *import) {
    const struct translation *master = &import->programs[MESOS_MASTER];
    for (int p = 0; p < MESOS_PROGRAMS; p++)
        if (import->found[p]) program_print(&import->programs[p]);
    for (size_t i = 0; i < master->keys.count; i++)
        printf("key %s: %s\n", master->keys.items[i].name, master->keys.items[i].value);
    for (size_t i = 0; i < master->weights.count; i++)
        printf("weight of %s: %s\n", master->weights.items[i].name, master->weights.items[i].value);
    for (size_t i = 0; i < import->users.count; i++)
        user_print(&import->users.items[i]);
    if (import->users.count)
        printf("No user is granted the admin or host permission. Privileged containers and host paths require the host "
               "permission.\n");
}

/* ---- as JSON ---- */

static void pairs_write(struct json_writer *w, const char *key, const struct pairs *pairs, bool numbers) {
    member_object(w, key);
    for (size_t i = 0; i < pairs->count; i++) {
        json_key(w, pairs->items[i].name);
        if (numbers)
            json_raw(w, pairs->items[i].value, strlen(pairs->items[i].value));
        else
            json_string(w, pairs->items[i].value);
    }
    json_end_object(w);
}

static void program_write(struct json_writer *w, const struct translation *t) {
    member_object(w, program_name(t->program));
    pairs_write(w, "settings", &t->settings, false);
    member_array(w, "remarks");
    for (const struct remark *r = t->remarks; r < t->remarks + t->remark_count; r++) {
        json_begin_object(w);
        member_string(w, "subject", r->subject);
        member_string(w, "verdict", verdict_name(r->verdict));
        member_string(w, "text", r->text);
        json_end_object(w);
    }
    json_end_array(w);
    json_end_object(w);
}

static void sentences_write(struct json_writer *w, const char *key, const struct pairs *sentences) {
    member_array(w, key);
    for (size_t i = 0; i < sentences->count; i++)
        json_string(w, sentences->items[i].name);
    json_end_array(w);
}

static void user_write(struct json_writer *w, const struct imported_user *user) {
    json_begin_object(w);
    member_string(w, "name", user->name);
    member_string(w, "rights", user->rights);
    member_bool(w, "has_credential", user->secret != NULL);
    sentences_write(w, "wider", &user->wider);
    sentences_write(w, "narrower", &user->narrower);
    json_end_object(w);
}

int report_print_json(const struct import *import, struct err *err) {
    struct json_writer w;
    struct buf text;
    buf_init(&text, TRANSLATION_ARENA_BYTES);
    json_writer_init(&w, &text);
    json_begin_object(&w);
    for (int p = 0; p < MESOS_PROGRAMS; p++)
        if (import->found[p]) program_write(&w, &import->programs[p]);
    pairs_write(&w, "keys", &import->programs[MESOS_MASTER].keys, true);
    pairs_write(&w, "weights", &import->programs[MESOS_MASTER].weights, true);
    member_array(&w, "users");
    for (size_t i = 0; i < import->users.count; i++)
        user_write(&w, &import->users.items[i]);
    json_end_array(&w);
    json_end_object(&w);
    int rc = json_writer_finish(&w);
    if (rc == 0) printf("%.*s\n", (int)text.len, (const char *)text.data);
    buf_done(&text);
    return rc ? err_set(err, ERR_LIMIT, "the report is too large") : 0;
}
