/* SPDX-License-Identifier: Apache-2.0
 * Deploys a Compose file, for `up`, `compose up` and `proxy up`. The caller reads the project, calls up_plan, up_apply
 * and up_await, and passes the result to deployment_end. */
#ifndef CONCLAVE_CLI_SERVICE_UP_H
#define CONCLAVE_CLI_SERVICE_UP_H

#include "cli/image/builder.h"
#include "cli/service/deployment.h"
#include "cli/service/image_builds.h"
#include "cli/service/intent.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/orphans.h"
#include "cli/service/points/protection.h"
#include "cli/service/stack_values.h"
#include "cli/service/take_over.h"

/* What a command adds to the plan. Each may be NULL. */
struct up_hooks {
    int (*prepare)(void *ctx);                          /* decides it after each plan, and changes nothing */
    void (*describe)(void *ctx, struct intent *intent); /* adds it to the intent */
    int (*watch)(void *ctx, struct intent *intent);     /* reports it, until the switch */
    int (*run)(void *ctx);                              /* does it instead, below feature level 6 and in a dry run */
    void *ctx;
};

struct up {
    struct service_client *client;
    struct project *project;
    struct waiting waiting;
    struct deployment deployment;
    struct image_builds images;
    struct stack_texts names; /* of the services on the command line */
    bool take_route, plan_only, remove_orphans, ignore_orphans, no_deps, no_start, no_snapshot;
    struct up_hooks hooks;
    bool checks_starts; /* even if nothing is removed or saved first */
    bool no_recreate;   /* an existing service keeps its specification */
    bool is_builtin;    /* the files are not the user's: their notes are omitted, and x-backup settings stay */

    /* Set by up_plan, with dependencies first. */
    size_t count;
    struct compose_service *services[COMPOSE_FILE_SERVICES];
    struct service_change changes[COMPOSE_FILE_SERVICES];
    bool is_changed[COMPOSE_FILE_SERVICES];
    bool keeps_version[COMPOSE_FILE_SERVICES];
    bool is_skipped[COMPOSE_FILE_SERVICES]; /* `prepare` sets this to leave an existing service as it is */

    struct awaited awaited[COMPOSE_FILE_SERVICES]; /* set by up_apply */
    struct intent intent;                          /* likewise; its client is NULL below feature level 6 */

    /* private */
    struct take_over plain;
    struct orphans orphans;
    struct values_plan values;
    struct protection_plan protection;
    struct note_filter notes;
    bool differs, starts;                                /* some service does */
    bool together;                                       /* the masters take all puts in one request */
    bool runs_once[COMPOSE_FILE_SERVICES];               /* its put is not sent: run_once.h */
    const ServiceView *kept_from[COMPOSE_FILE_SERVICES]; /* see struct image_builds */
    uint64_t versions[COMPOSE_FILE_SERVICES];
};

#define UP_FLAGS(u)                                                                                                    \
    SHOW_VALUES_FLAG(*(u).client), BUILDER_FLAG((u).images.builder),                                                   \
        {"take-over", FLAG_BOOL, &(u).project->take_over, .value = "",                                                 \
         .help = "adopt services deployed from another file, or convert standalone services to a stack"},              \
        {"remove-orphans", FLAG_BOOL, &(u).remove_orphans, .value = "",                                                \
         .help = "remove stack services that are no longer defined in the file"},                                      \
        {"take-route", FLAG_BOOL, &(u).take_route, .value = "",                                                        \
         .help = "take Traefik routes that another stack in the same role also defines"},                              \
        {"no-snapshot", FLAG_BOOL, &(u).no_snapshot, .value = "",                                                      \
         .help = "skip the snapshot that x-backup takes before a migration or an image change"},                       \
        {"atomic", FLAG_BOOL, &(u).deployment.atomic, .value = "",                                                     \
         .help = "roll the whole stack back if any part of the deployment fails"},                                     \
    {                                                                                                                  \
        "message", FLAG_STRING, &(u).deployment.message, 1, DEPLOYMENT_MESSAGE_MAX, false, "TEXT",                     \
            "description of the revision for conclave stack history"                                                   \
    }

/* Builds the images, has the masters check every service, and prints the plan. It changes no service. */
int up_plan(struct up *u);
/* Makes the planned changes, and returns once the new definitions are in effect. */
int up_apply(struct up *u);
/* Waits for them as `waiting` says, and removes the orphans that the new services replace. */
int up_await(struct up *u);
void up_done(struct up *u);

#endif
