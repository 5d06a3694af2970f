/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/shortage_report.h"
#include "base/alarm_table/table.h"

#include <stdio.h>
#include <string.h>

static const struct {
    const char *code;
} kinds[SHORTAGE_KINDS] = {
    [SHORTAGE_OTHER_DISK] = {.code = ALARM_HOST_DISK_FULL},
    [SHORTAGE_CONNTRACK] = {.code = ALARM_HOST_CONNTRACK_FULL},
    [SHORTAGE_NEIGHBORS] = {.code = ALARM_HOST_NEIGHBORS_FULL},
    [SHORTAGE_PIDS] = {.code = ALARM_HOST_PROCESS_IDS},
    [SHORTAGE_FILES] = {.code = ALARM_HOST_OPEN_FILES},
    [SHORTAGE_INOTIFY_WATCHES] = {.code = ALARM_HOST_INOTIFY_WATCHES},
    [SHORTAGE_INOTIFY_INSTANCES] = {.code = ALARM_HOST_INOTIFY_INSTANCES},
    [SHORTAGE_PORTS] = {.code = ALARM_HOST_LOCAL_PORTS},
    [SHORTAGE_TERMINALS] = {.code = ALARM_HOST_TERMINALS},
};

static const struct shortage *cause_of(const struct shortage_report *report, enum room_lack lack) {
    static const struct shortage unknown;
    if (!report) return &unknown;
    if (lack == ROOM_DISK || lack == ROOM_WORK) return &report->of[SHORTAGE_WORK_DISK];
    if (lack == ROOM_MEMORY) return &report->of[SHORTAGE_MEMORY];
    return lack == ROOM_PROCESSES ? &report->of[SHORTAGE_PIDS] : &unknown;
}

/* The largest user goes into the advice if the leader would truncate it in the text. */
static void alarm_describe(struct shortage_alarm *a, const char *text, const struct shortage *cause) {
    char user[SHORTAGE_TEXT_BYTES] = "";
    if (*cause->user) (void)snprintf(user, sizeof user, "; largest user: %s (%s)", cause->user, cause->amount);
    bool fits = strlen(text) + strlen(user) < SHORTAGE_TEXT_BYTES;
    if (snprintf(a->text, sizeof a->text, "%s%s", text, fits ? user : "") < 0) *a->text = '\0';
    if (fits && !*cause->detail) return;
    if (snprintf(a->long_next, sizeof a->long_next, "%s%s%s%s", a->next, fits ? "" : user, *cause->detail ? "; " : "",
                 cause->detail) < 0)
        *a->long_next = '\0';
}

size_t shortage_alarms(const struct shortage_report *report, const struct room *room,
                       struct shortage_alarm ret[ROOM_ALARMS_MAX]) {
    size_t count = 0;
    for (enum room_lack lack = 0; lack < ROOM_LACKS && count < ROOM_ALARMS_MAX; lack++) {
        if (!room->lacks[lack]) continue;
        const struct shortage *cause = cause_of(report, lack);
        ret[count] = (struct shortage_alarm){.code = room_code(lack), .next = room_next(lack)};
        if ((lack == ROOM_DISK || lack == ROOM_WORK) && *cause->remedy) ret[count].next = cause->remedy;
        /* A disk that began by lacking space may now lack inodes, which the measurement is then about. */
        alarm_describe(&ret[count++], lack == ROOM_DISK && *cause->text ? cause->text : room->texts[lack], cause);
    }
    for (int kind = 0; report && kind < SHORTAGE_KINDS && count < ROOM_ALARMS_MAX; kind++) {
        const struct shortage *s = &report->of[kind];
        if (!s->active || !kinds[kind].code || !*s->text) continue;
        ret[count] = (struct shortage_alarm){.code = kinds[kind].code, .next = s->remedy};
        alarm_describe(&ret[count++], s->text, s);
    }
    return count;
}

static bool is_relieved_by(const struct shortage *s, const char *task_id) {
    for (size_t i = 0; i < s->relieving_count; i++)
        if (!strcmp(s->relieving[i], task_id)) return true;
    return false;
}

size_t shortage_relieving_copies(const struct shortage_report *report, const struct room *room,
                                 const char *ret[RELIEVING_COPIES_MAX]) {
    size_t count = 0;
    bool first = true;
    for (enum room_lack lack = 0; lack < ROOM_SANDBOX; lack++) {
        if (!room->lacks[lack]) continue;
        const struct shortage *cause = cause_of(report, lack);
        for (; first && count < cause->relieving_count; count++)
            ret[count] = cause->relieving[count];
        first = false;
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (is_relieved_by(cause, ret[i])) ret[kept++] = ret[i];
        count = kept;
    }
    return count;
}
