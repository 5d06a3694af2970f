/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "agent/shortages/survey.h"

#define SERVICE_PREFIX "service "
#define MINOR_PARTS    20 /* A user with less than one such part of a disk's data is not blamed for unmeasured files. */

struct entry {
    char user[SHORTAGE_USER_BYTES], place[160];
    uint64_t amount;
};

/* Names come from tasks and from the file system. The leader rejects a report with invalid UTF-8. */
static void ascii_force(char *text) {
    for (; *text; text++)
        if (*text < ' ' || *text > '~') *text = '?';
}

void tally_add(struct survey *s, const char *user, const char *place, uint64_t amount) {
    struct entry entry = {.amount = amount};
    if (!amount) return;
    TEXT_SET(entry.user, "%s", user);
    TEXT_SET(entry.place, "%s", place);
    if (!s->tally.data) buf_init(&s->tally, SURVEY_LIST_BYTES);
    struct entry *last = s->tally.len ? (struct entry *)(void *)(s->tally.data + s->tally.len) - 1 : NULL;
    if (last && !strcmp(last->user, entry.user) && !strcmp(last->place, entry.place))
        last->amount += amount;
    else
        (void)buf_append(&s->tally, &entry, sizeof entry);
}

/* The ID of a copy begins with the name of its service and a dot. */
void tally_task_name(const struct surveyed_task *task, char ret[SHORTAGE_USER_BYTES]) {
    if (task->copy)
        survey_format(ret, SHORTAGE_USER_BYTES, SERVICE_PREFIX "%.*s", (int)strcspn(task->id, "."), task->id);
    else
        survey_format(ret, SHORTAGE_USER_BYTES, "task %s", task->id);
}

void tally_task(struct survey *s, struct surveyed_task *task, const char *place, uint64_t amount) {
    char user[SHORTAGE_USER_BYTES];
    tally_task_name(task, user);
    tally_add(s, user, place, amount);
    task->held += amount;
}

void tally_process(struct survey *s, const struct process *process, const char *place, uint64_t amount) {
    char user[SHORTAGE_USER_BYTES], where[200];
    struct surveyed_task *task = survey_owner(s, process);
    if (task) {
        tally_task(s, task, place, amount);
        return;
    }
    TEXT_SET(user, "host process %s", process->name);
    TEXT_SET(where, "%s%sPID %d", place, *place ? ", " : "", (int)process->pid);
    tally_add(s, user, where, amount);
}

/* Sorts by user, with each user's largest entry last. */
static int entry_order(const void *first, const void *second) {
    const struct entry *a = first, *b = second;
    int order = strcmp(a->user, b->user);
    return order ? order : (a->amount > b->amount) - (a->amount < b->amount);
}

/* Returns the largest user with its total and its largest place. */
static struct entry largest_find(struct buf *tally, uint64_t *ret_total) {
    struct entry *all = (void *)tally->data, largest = {0};
    size_t count = tally->len / sizeof *all;
    uint64_t sum = 0;
    if (count) qsort(all, count, sizeof *all, entry_order);
    for (size_t i = 0; i < count; i++) {
        if (i && strcmp(all[i].user, all[i - 1].user) != 0) sum = 0;
        sum += all[i].amount;
        *ret_total += all[i].amount;
        if (sum <= largest.amount) continue;
        largest = all[i];
        largest.amount = sum;
    }
    return largest;
}

/* Returns whether a copy of the largest user is among them. Those are listed first, because the list is bounded. */
static bool relieving_list(const struct survey *s, uint64_t needed, struct shortage *ret) {
    bool of_largest = false;
    ret->relieving_count = 0;
    for (int pass = 0; needed && pass < 2; pass++) {
        for (size_t i = 0; i < s->task_count && ret->relieving_count < RELIEVING_COPIES_MAX; i++) {
            char user[SHORTAGE_USER_BYTES];
            if (!s->tasks[i].copy || s->tasks[i].held < needed) continue;
            tally_task_name(&s->tasks[i], user);
            if ((strcmp(user, ret->user) == 0) != (pass == 0)) continue;
            TEXT_SET(ret->relieving[ret->relieving_count], "%s", s->tasks[i].id);
            ret->relieving_count++;
            of_largest |= pass == 0;
        }
    }
    return of_largest;
}

static void detail_add(struct shortage *ret, const char *before, const char *text, const char *after) {
    size_t len = strlen(ret->detail);
    survey_format(ret->detail + len, sizeof ret->detail - len, "%s%s%s%s", len ? "; " : "", before, text, after);
}

static void amount_format(char *ret, size_t size, uint64_t amount, bool bytes) {
    survey_format(ret, size, "%" PRIu64 "%s", bytes ? amount >> 20 : amount, bytes ? " MB" : "");
}

void tally_finish(struct survey *s, struct tally_terms terms, struct shortage *ret) {
    char rest_text[sizeof ret->amount];
    uint64_t total = 0;
    if (!s->full) return;
    struct entry largest = largest_find(&s->tally, &total);
    uint64_t rest = terms.used > total ? terms.used - total : 0;
    if (rest > largest.amount && largest.amount < terms.used / MINOR_PARTS)
        largest = (struct entry){.user = "files that belong to no task", .amount = rest};
    TEXT_SET(ret->user, "%s", largest.user);
    amount_format(ret->amount, sizeof ret->amount, largest.amount, terms.bytes);
    amount_format(rest_text, sizeof rest_text, rest, terms.bytes);
    *ret->detail = '\0';
    if (*largest.place) detail_add(ret, "the largest user holds most in ", largest.place, "");
    if (relieving_list(s, terms.needed, ret))
        detail_add(ret, "conclave restart ", ret->user + strlen(SERVICE_PREFIX), " frees enough");
    if (rest > largest.amount) detail_add(ret, "files that belong to no task use another ", rest_text, "");
    ascii_force(ret->text);
    ascii_force(ret->user);
    ascii_force(ret->detail);
    buf_clear(&s->tally);
    for (size_t i = 0; i < s->task_count; i++)
        s->tasks[i].held = 0;
}
