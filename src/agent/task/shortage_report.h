/* SPDX-License-Identifier: Apache-2.0
 * The resources that the host has run out of, and their largest users. agent/shortages writes the report, and the
 * agent's condition carries it to the leader. */
#ifndef CONCLAVE_AGENT_TASK_SHORTAGE_REPORT_H
#define CONCLAVE_AGENT_TASK_SHORTAGE_REPORT_H

#include "agent/task/room.h"
#include "wire/names.h"

#define SHORTAGE_USER_BYTES  80
#define SHORTAGE_TEXT_BYTES  160 /* the leader keeps no more */
#define SHORTAGE_NEXT_BYTES  768
#define RELIEVING_COPIES_MAX 16

enum shortage_kind {
    SHORTAGE_WORK_DISK, /* This and SHORTAGE_MEMORY only add the largest user to an alarm of room.h. */
    SHORTAGE_OTHER_DISK,
    SHORTAGE_MEMORY,
    SHORTAGE_CONNTRACK,
    SHORTAGE_NEIGHBORS,
    SHORTAGE_PIDS,
    SHORTAGE_FILES,
    SHORTAGE_INOTIFY_WATCHES,
    SHORTAGE_INOTIFY_INSTANCES,
    SHORTAGE_PORTS,
    SHORTAGE_TERMINALS,
    SHORTAGE_KINDS
};

struct shortage {
    bool active;
    char text[SHORTAGE_TEXT_BYTES];
    char remedy[SHORTAGE_TEXT_BYTES];
    char user[SHORTAGE_USER_BYTES]; /* "service web"; empty until the users have been measured */
    char amount[24];                /* what that user holds */
    char detail[512];               /* where it is, and how to free it; may be empty */
    /* The task IDs of the copies that each hold enough to end the shortage when they stop. */
    size_t relieving_count;
    char relieving[RELIEVING_COPIES_MAX][ID_BYTES_MAX + 1];
};

struct shortage_report {
    struct shortage of[SHORTAGE_KINDS];
};

struct shortage_alarm {
    const char *code;
    char text[ROOM_TEXT_MAX];
    const char *next;
    char long_next[SHORTAGE_NEXT_BYTES]; /* may be empty */
};

/* Lists the alarms of the room with their largest users, followed by the other shortages. Returns how many there are.
 * `report` may be NULL, here and below. */
size_t shortage_alarms(const struct shortage_report *report, const struct room *room,
                       struct shortage_alarm ret[ROOM_ALARMS_MAX]);
/* Lists the copies that would each, by stopping, let the agent start tasks again. Returns how many there are. */
size_t shortage_relieving_copies(const struct shortage_report *report, const struct room *room,
                                 const char *ret[RELIEVING_COPIES_MAX]);

#endif
