/* SPDX-License-Identifier: Apache-2.0
 * What the files of agent/images share. A file calls only those below it:
 *
 *   images.c   opens and closes, takes the leader's frames, and plans surveys
 *   routes.c   uploads, and blobs for other agents
 *   fetch.c    gets one image from another agent
 *   export.c   verifies an image before it is backed up
 *   import.c   stores an image that was downloaded from a backup
 *   asks.c     the questions of preparers
 *   intake.c   one image that is arriving, by any of these ways
 *   held.c     the list of whole images, and its report
 *   limits.c   how much each role may store
 *   jobs.c     runs the work of shelf.h outside the loop */
#ifndef CONCLAVE_AGENT_IMAGES_PRIVATE_H
#define CONCLAVE_AGENT_IMAGES_PRIVATE_H

#include <uv.h>

#include "agent/common/disk_room.h"
#include "agent/images/images.h"
#include "agent/images/shelf.h"
#include "base/queue.h"
#include "conclave/link.pb-c.h"

#define IMAGE_TOKEN_HEADER "Conclave-Image-Token"
#define UPLOADS_MAX        8
#define READS_MAX          8 /* of pieces for other agents, at a time */
#define REJECTIONS_MAX     32
#define ASK_KEY_BYTES      80
#define FRAME(name)        CONCLAVE__LINK__FRAME_TYPE__##name

/* Jobs run one at a time and in order. So no survey removes what an intake has just found to be there. */
struct disk_job {
    struct queue in_line;
    void (*prepare)(struct disk_job *job); /* optional; on the loop, right before `work` */
    int (*work)(struct disk_job *job);     /* on another thread */
    void (*done)(struct disk_job *job);
    int rc; /* of `work`; ERR_CLOSED if the agent stops before it has begun */
    struct err err;
};

struct intake {
    struct disk_job job; /* first, so that one is the other */
    struct images *owner;
    struct queue in_all;
    uint64_t id, heard_ms;
    struct arena arena;
    struct arrival arrival;    /* belongs to the job while `then` is set */
    uint64_t lacking;          /* bytes that have still to come, as of the last job */
    uint64_t charge;           /* arrival_charge as of the last job; 0 until the image is admitted */
    struct survey survey;      /* for the admission */
    bool releases;             /* that survey releases the surplus */
    struct disk_request space; /* fd -1: it does not wait for disk space */
    struct buf piece;
    size_t unpacked; /* bytes that `piece` has after LZ4; 0: it is not packed */
    void (*then)(void *ctx, struct intake *intake);
    void *ctx;
    bool is_upload;
};

struct ask {
    char key[ASK_KEY_BYTES]; /* of its files */
    char role[SHELF_ROLE_BYTES], reference[PUSHED_REFERENCE_BYTES];
};

enum fetch_state { FETCH_IDLE, FETCH_ASKS_LEADER, FETCH_READS, FETCH_PAUSES, FETCH_WRITES };

struct fetch { /* There are two, so that no task waits behind a copy that is only to be kept. */
    struct images *owner;
    bool for_tasks;
    enum fetch_state state;
    struct ask ask;  /* without a key unless it is for a task */
    uint64_t due_ms; /* idle: of the next attempt. Otherwise: until when the leader's answer is awaited */
    uint64_t turn;   /* counts the attempts, so that they go round the sources */
    uint64_t question;
    size_t next; /* the order at which the search for a missing image goes on */
    char digest[IMAGE_DIGEST_TEXT], source[ADDRESS_TEXT_MAX];
    struct tls_expect expect;
    struct http_client *client;
    struct intake *intake;
    uint64_t logged_ms;
};

struct rejection {               /* of an image, for lack of space */
    char role[SHELF_ROLE_BYTES]; /* whose limit applies */
    bool of_push;
    uint64_t until_ms;
    uint64_t available; /* the bytes that the role had left; more than that ends the rejection */
};

struct images {
    struct images_options options;
    struct shelf shelf;
    bool closing;

    struct queue jobs; /* the first is running */
    uv_work_t work;
    struct queue intakes;
    unsigned reads;

    struct shelf_list held;
    struct shelf_uses uses; /* as of the last survey */
    uint64_t surplus_bytes; /* likewise */
    struct rejection rejections[REJECTIONS_MAX];
    uint64_t reported_hash; /* of the last report */
    bool surveyed, surveying, report_due;
    uint64_t survey_due_ms;
    uint64_t full_until_ms; /* 0: it has not lacked room lately */

    uint32_t level;      /* of the cluster; 0: it has no leader */
    uint64_t ordered_ms; /* of that leader's first orders; 0: none have come */
    struct arena *orders_arena;
    const Conclave__Images__Orders *orders; /* the last ones of any leader, or NULL */

    struct fetch for_tasks, for_keeping;
    uint64_t questions;
    uv_timer_t timer; /* runs both more often than the tick, */
    uint64_t busy_ms; /* for a while after either has had work */
};

/* ---- jobs.c ---- */
/* Calls `done` once, later. */
void job_add(struct images *images, struct disk_job *job);

/* ---- limits.c ---- */
struct usage_row {
    Conclave__Images__Usage message;
    char role[SHELF_ROLE_BYTES];
};

/* ERR_LIMIT: the image does not fit beside what is stored or arriving. Only if `final` is the surplus left out, and a
 * failure recorded as a rejection. */
int limits_check(const struct intake *in, bool final, struct err *err);
void limits_reject(struct images *images, const char *role, bool of_push);
/* Returns the number of rows. */
size_t limits_usage(struct images *images, struct usage_row ret[PUSHED_USAGE_MAX]);

/* ---- held.c ---- */
/* Sends the list and the usage if they have changed, or if `report_due` is set. */
void held_report(struct images *images);
void held_add(struct images *images, const Conclave__Images__Contents *contents, bool pushed);
/* Fills in a survey's input. No job may be running. */
void held_survey_prepare(const struct images *images, bool releases, struct survey *ret);
/* Takes the result of a survey. */
void held_replace(struct images *images, struct survey *survey);

/* ---- intake.c ----
 * `then` is called once, later. It finds the result in intake->job, and must free an intake that has failed or is
 * whole. If these return an error, it is not called. */
int intake_begin(struct images *images, const char *role, const uint8_t *contents, size_t len,
                 void (*then)(void *ctx, struct intake *intake), void *ctx, struct intake **ret, struct err *err);
/* Adds bytes to the blob whose turn it is. */
int intake_add(struct intake *intake, const uint8_t *data, size_t len, size_t unpacked,
               void (*then)(void *ctx, struct intake *intake), void *ctx, struct err *err);
void intake_free(struct intake *intake); /* not while its job runs */
/* Continues or fails the intakes that wait for disk space. */
void intakes_resume(struct images *images);

/* ---- asks.c ---- */
/* Replaces the ask by the next one in turn. False: there is none. */
bool ask_next(int work_fd, struct ask *ask);
/* Any mark but PUSHED_WAIT ends the ask. */
void ask_answer(int work_fd, const struct ask *ask, char mark, const char *text);

/* ---- fetch.c ---- */
/* Begins the next attempt if one is due. */
void fetch_run(struct fetch *f);
void fetch_found(struct fetch *f, const Conclave__Images__Found *found);
void fetch_close(struct fetch *f);

/* ---- routes.c ---- */
/* Ends the uploads whose senders are silent, or all that are idle if the agent stops. */
void uploads_reap(struct images *images);

#endif
