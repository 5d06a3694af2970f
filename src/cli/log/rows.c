/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/rows.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/log/context.h"
#include "conclave/admin.pb-c.h"
#include "services/spec/service_history.h"
#include "wire/arena.h"

#define SUBJECT_MAX     8192
#define VALUES_SHOWN    3 /* of one key */
#define NAMES_MAX       2000
#define NAMES_BYTES     (1u << 20)
#define SENTENCES_BYTES (16u << 20)
#define INDENT          4
#define WRAP_LEAST      20

bool log_describes(enum output output, bool describe) {
    return output == OUTPUT_TABLE && (describe || print_width() != 0);
}

void log_rows_begin(struct log_rows *r, enum output output, bool full, bool describe, struct log_context *context) {
    *r = (struct log_rows){.output = output, .full = full, .narrow = print_width() != 0, .context = context};
    r->describes = log_describes(output, describe);
    if (r->describes) log_context_describe(context);
    if (output != OUTPUT_TABLE)
        rows_begin(&r->rows, output);
    else if (r->narrow)
        printf("%-10s %-12s %-22s %-11s %s\n", "POSITION", "TIME", "TYPE", "USER", "SUBJECT");
    else
        printf("%-14s %5s %10s %-24s %-23s %8s  %-12s %s\n", "POSITION", "TERM", "CLUSTER MS", "TIME", "TYPE", "BYTES",
               "USER", "SUBJECT");
}

/* ---- the subject ---- */

struct names {
    char *items[NAMES_MAX];
    size_t count;
};

struct subject {
    struct buf text; /* "service=a,b,c (+2) stack=shop" */
    char key[32], value[256];
    size_t values; /* of `key` so far; `value` is the last */
    struct names services, stacks, volumes;
    char batch[24];
    struct arena arena;
};

/* The first task is enough, because its id is long. */
static size_t values_shown(const char *key) {
    return strcmp(key, "task") ? VALUES_SHOWN : 1;
}

static void key_end(struct subject *s) {
    if (s->values > values_shown(s->key)) (void)buf_printf(&s->text, " (+%zu)", s->values - values_shown(s->key));
    s->values = 0;
}

static void name_add(struct subject *s, const char *key, const char *value) {
    struct names *names = !strcmp(key, "service")  ? &s->services
                          : !strcmp(key, "stack")  ? &s->stacks
                          : !strcmp(key, "volume") ? &s->volumes
                                                   : NULL;
    char *copy = names && names->count < NAMES_MAX ? arena_strndup(&s->arena, value, strlen(value)) : NULL;
    if (copy) names->items[names->count++] = copy;
    if (!strcmp(key, "batch")) (void)snprintf(s->batch, sizeof s->batch, "%s", value);
}

static void on_part(void *ctx, const char *key, const char *value) {
    struct subject *s = ctx;
    if (strcmp(key, s->key) != 0) {
        key_end(s);
        (void)snprintf(s->key, sizeof s->key, "%s", key);
        (void)buf_printf(&s->text, "%s%s", s->text.len ? " " : "", key);
    }
    if (!value || (s->values && !strcmp(value, s->value))) return;
    (void)snprintf(s->value, sizeof s->value, "%s", value);
    if (s->values++ < values_shown(key)) (void)buf_printf(&s->text, "%c%s", s->values == 1 ? '=' : ',', s->value);
    name_add(s, key, value);
}

static void subject_make(const struct log_rows *r, const struct log_item *item, struct subject *ret) {
    *ret->key = *ret->batch = '\0';
    ret->values = ret->services.count = ret->stacks.count = ret->volumes.count = 0;
    buf_init(&ret->text, SUBJECT_MAX);
    arena_init(&ret->arena, NAMES_BYTES);
    log_context_parts(r->context, item, on_part, ret);
    key_end(ret);
    (void)buf_append_byte(&ret->text, '\0');
}

static char *subject_text(const struct subject *s) {
    return s->text.failed ? (char *)(uintptr_t) "-" : (char *)s->text.data;
}

/* ---- sentences ---- */

/* Breaks lines between words. A word that is longer than a line stays whole. */
static void sentence_print(char *text) {
    const size_t width = print_width();
    size_t used = 0;
    char *rest = NULL;
    text_plain(text);
    for (const char *word = strtok_r(text, " ", &rest); word; word = strtok_r(NULL, " ", &rest)) {
        const size_t letters = text_letters(word);
        if (used && width >= WRAP_LEAST && used + 1 + letters > width) {
            (void)putchar('\n');
            used = 0;
        }
        const int spaces = used ? 1 : INDENT;
        printf("%*s%s", spaces, "", word);
        used += (size_t)spaces + letters;
    }
    if (used) (void)putchar('\n');
}

void log_sentences_print(struct log_context *context, const struct log_item *item) {
    struct buf text;
    buf_init(&text, SENTENCES_BYTES);
    log_context_sentences(context, item, &text);
    for (size_t at = 0; !text.failed && at < text.len;) {
        char *sentence = (char *)text.data + at;
        at += strlen(sentence) + 1;
        sentence_print(sentence);
    }
    buf_done(&text);
}

/* The narrow table has only the time of day. */
static void day_print(struct log_rows *r, const struct log_item *item) {
    char wall[32];
    if (!r->narrow || !item->command) return;
    const int len = (int)strcspn(wall_text(item->command->wall_ms, wall), "T");
    if (!strncmp(r->day, wall, (size_t)len)) return;
    (void)snprintf(r->day, sizeof r->day, "%.*s", len, wall);
    printf("-- %s (UTC) --\n", r->day);
}

/* ---- rows ---- */

static void table_item(const struct log_rows *r, const struct log_item *item, const struct subject *subject,
                       const char *position) {
    char wall[32] = "-", cluster[24] = "-", user[USER_BYTES] = "-";
    struct log_subject s;
    log_subject(item, &s);
    if (item->command) {
        (void)wall_text(item->command->wall_ms, wall);
        (void)snprintf(cluster, sizeof cluster, "%" PRIu64, item->command->cluster_ms);
        if (command_user(item->command)) (void)snprintf(user, sizeof user, "%s", command_user(item->command));
        text_plain(user);
    }
    const char *day = strchr(wall, 'T');
    int used = r->narrow ? printf("%-10s %-12.12s %-22s %-11s ", position, day ? day + 1 : wall, s.type, user)
                         : printf("%-14s %5" PRIu64 " %10s %-24s %-23s %8zu  %-12s ", position, item->term, cluster,
                                  wall, s.type, item->bytes, user);
    print_line_end((size_t)used, subject_text(subject));
}

static void json_item(struct log_rows *r, const struct log_item *item, struct subject *subject, char *position) {
    Conclave__Admin__LogRow row = CONCLAVE__ADMIN__LOG_ROW__INIT;
    struct log_subject s;
    char wall[32];
    log_subject(item, &s);
    row.type = (char *)(uintptr_t)s.type;
    row.position = position;
    row.term = item->term;
    row.bytes = item->bytes;
    row.task = (char *)(uintptr_t)s.task;
    row.framework = (char *)(uintptr_t)s.framework;
    row.agent = (char *)(uintptr_t)s.agent;
    row.has_tasks = s.task_count > 1;
    row.tasks = s.task_count;
    row.subject = subject_text(subject);
    row.services = subject->services.items, row.n_services = subject->services.count;
    row.stacks = subject->stacks.items, row.n_stacks = subject->stacks.count;
    row.volumes = subject->volumes.items, row.n_volumes = subject->volumes.count;
    row.batch = *subject->batch ? subject->batch : NULL;
    if (item->command) {
        row.has_cluster_ms = 1;
        row.cluster_ms = item->command->cluster_ms;
        row.wall = (char *)(uintptr_t)wall_text(item->command->wall_ms, wall);
        row.user = (char *)(uintptr_t)command_user(item->command);
    }
    rows_message(&r->rows, &row.base);
}

void log_rows_item(struct log_rows *r, const struct log_item *item) {
    struct subject subject;
    char position[48];
    r->shown++;
    if (r->output != OUTPUT_TABLE && r->full) {
        struct buf line;
        buf_init(&line, 64u << 20);
        if (log_item_json(item, &line) == 0) rows_text(&r->rows, (const char *)line.data, line.len);
        buf_done(&line);
        return;
    }
    (void)snprintf(position, sizeof position, "%" PRIu64 ".%" PRIu32, item->index, item->n);
    subject_make(r, item, &subject);
    if (r->output == OUTPUT_TABLE) {
        day_print(r, item);
        table_item(r, item, &subject, position);
    } else {
        json_item(r, item, &subject, position);
    }
    if (r->describes) log_sentences_print(r->context, item);
    buf_done(&subject.text);
    arena_done(&subject.arena);
}

void log_rows_end(struct log_rows *r) {
    if (r->output != OUTPUT_TABLE) rows_end(&r->rows);
}
