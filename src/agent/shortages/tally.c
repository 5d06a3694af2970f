/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "agent/shortages/survey.h"

#define SERVICE_PREFIX "service "
#define MINOR_PARTS    20 /* The second largest user is named if it has one such part of a disk's data. */

struct entry {
    char user[SHORTAGE_USER_BYTES], place[160], directory[200];
    uint64_t amount;
};

void tally_volume(struct survey *s, const char *user, const char *place, const char *directory, uint64_t amount) {
    struct entry entry = {.amount = amount};
    if (!amount) return;
    TEXT_SET(entry.user, "%s", user);
    TEXT_SET(entry.place, "%s", place);
    if (strlen(directory) < sizeof entry.directory) TEXT_SET(entry.directory, "%s", directory);
    if (!s->tally.data) buf_init(&s->tally, SURVEY_LIST_BYTES);
    struct entry *last = s->tally.len ? (struct entry *)(void *)(s->tally.data + s->tally.len) - 1 : NULL;
    if (last && !strcmp(last->user, entry.user) && !strcmp(last->place, entry.place) && !*directory)
        last->amount += amount;
    else
        (void)buf_append(&s->tally, &entry, sizeof entry);
}

void tally_add(struct survey *s, const char *user, const char *place, uint64_t amount) {
    tally_volume(s, user, place, "", amount);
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
static bool relieving_list(const struct survey *s, uint64_t needed, const char *largest, struct shortage *ret) {
    bool of_largest = false;
    ret->relieving_count = 0;
    for (int pass = 0; needed && pass < 2; pass++) {
        for (size_t i = 0; i < s->task_count && ret->relieving_count < RELIEVING_COPIES_MAX; i++) {
            char user[SHORTAGE_USER_BYTES];
            if (!s->tasks[i].copy || s->tasks[i].held < needed) continue;
            tally_task_name(&s->tasks[i], user);
            if ((strcmp(user, largest) == 0) != (pass == 0)) continue;
            TEXT_SET(ret->relieving[ret->relieving_count], "%s", s->tasks[i].id);
            ret->relieving_count++;
            of_largest |= pass == 0;
        }
    }
    return of_largest;
}

/* A clause that does not fit is omitted, because a truncated path or command would mislead. */
static void detail_add(struct shortage *ret, const char *before, const char *text, const char *after) {
    size_t len = strlen(ret->detail);
    if (len + strlen("; ") + strlen(before) + strlen(text) + strlen(after) >= sizeof ret->detail) return;
    survey_format(ret->detail + len, sizeof ret->detail - len, "%s%s%s%s", len ? "; " : "", before, text, after);
}

static void amount_format(char *ret, size_t size, uint64_t amount, bool bytes) {
    survey_format(ret, size, "%" PRIu64 "%s", bytes ? amount >> 20 : amount, bytes ? " MB" : "");
}

/* Unmeasured files may be the operating system's, so the user that follows them is named too. */
static void second_describe(const struct entry *second, bool bytes, struct shortage *ret) {
    char amount[sizeof ret->amount], text[sizeof ret->detail];
    amount_format(amount, sizeof amount, second->amount, bytes);
    TEXT_SET(text, "%s (%s)%s", second->user, amount, *second->place ? ", mostly in " : "");
    detail_add(ret, "the second largest is ", text, second->place);
}

void tally_finish(struct survey *s, struct tally_terms terms, struct shortage *ret) {
    uint64_t total = 0;
    if (!s->full) return;
    const struct entry largest = largest_find(&s->tally, &total);
    uint64_t rest = terms.used > total ? terms.used - total : 0;
    bool rest_leads = rest > largest.amount;
    bool is_named = !rest_leads || largest.amount > terms.used / MINOR_PARTS;
    TEXT_SET(ret->user, "%s", rest_leads ? "files that belong to no task" : largest.user);
    amount_format(ret->amount, sizeof ret->amount, rest_leads ? rest : largest.amount, terms.bytes);
    *ret->detail = '\0';
    if (rest_leads) {
        detail_add(ret, "find the largest user's files with ", terms.bytes ? "du -xh" : "du -x --inodes", "");
        if (is_named) second_describe(&largest, terms.bytes, ret);
    } else if (*largest.place) {
        detail_add(ret, "the largest user holds most in ", largest.place, "");
    }
    if (relieving_list(s, terms.needed, largest.user, ret)) {
        const char *service = largest.user + strlen(SERVICE_PREFIX);
        detail_add(ret, "conclave restart --no-pull ", service, " frees enough");
        detail_add(ret, "if that is rejected, as for a job, run conclave stop ", service, "");
    } else if (is_named && *largest.directory) {
        detail_add(ret, "to shrink the volume, log in to that machine and delete unneeded files inside '",
                   largest.directory, "'");
    }
    if (!rest_leads && *largest.directory && !*largest.place)
        detail_add(ret, "to delete all of its data, stop its services and run conclave volume rm ",
                   largest.user + strlen(VOLUME_LABEL), "");
    survey_ascii_force(ret->text);
    survey_ascii_force(ret->user);
    survey_ascii_force(ret->detail);
    buf_clear(&s->tally);
    for (size_t i = 0; i < s->task_count; i++)
        s->tasks[i].held = 0;
}
