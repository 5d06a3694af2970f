/* SPDX-License-Identifier: Apache-2.0
 * Asks every master and some agents about themselves, for conclave doctor, upgrade check and bundle. */
#ifndef CONCLAVE_CLI_CLUSTER_SURVEY_H
#define CONCLAVE_CLI_CLUSTER_SURVEY_H

#include "cli/client/options.h"
#include "cli/cluster/site_probe.h"
#include "conclave/admin.pb-c.h"
#include "conclave/backup_api.pb-c.h"
#include "conclave/catalog.pb-c.h"
#include "wire/arena.h"

#define SURVEY_AGENTS_MAX 100
#define SURVEY_SITES_MAX  500

/* One master or agent. */
struct surveyed {
    char name[96];                         /* "master 2", "agent node7" */
    const char *http;                      /* HOST:PORT */
    const Conclave__Admin__Member *member; /* NULL for an agent */
    const Conclave__Admin__Status *status; /* a master's own view; NULL if it gave none */
    const char *metrics;                   /* the text of /metrics; NULL if it gave none, and then `why` is set */
    const char *why;
    bool indirect;    /* a master answers, but not at its own address, so its ports cannot be checked from here */
    bool link_closed; /* a master answers, but its port for agents takes no connection from here */
    uint64_t asked_wall_ms, answered_wall_ms; /* by our clock, around the request for the metrics */
};

struct surveyed_site {
    const Conclave__Catalog__Service *service;
    const char *url;
    const char *proxy, *proxy_address; /* its service's name, and HOST:PORT */
    struct site_response response;
};

struct survey {
    struct arena arena;
    const Conclave__Admin__Status *status;        /* of the cluster, as conclave status shows it */
    const Conclave__Admin__Agents *agents;        /* all of them, as the leader knows them; NULL without a leader */
    const Conclave__Admin__ClusterConfig *config; /* likewise */
    const Conclave__Catalog__Stacks *stacks;      /* likewise */
    const Conclave__BackupApi__Status *backups;   /* likewise, and NULL below feature level 5 */
    struct surveyed nodes[MASTERS_MAX + SURVEY_AGENTS_MAX]; /* the masters come first */
    size_t masters, count;
    struct surveyed_site sites[SURVEY_SITES_MAX];
    size_t site_count, sites_without_proxy, sites_left_out;
};

/* Asks at most `agents_max` of the connected agents. With SURVEY_AGENTS_MAX, it also requests the sites.
 * Fails only if no master answers. Call survey_done either way. */
int survey_take(const struct options *o, size_t agents_max, struct survey *ret, struct err *err);
/* Fills in only the status and the sites. Call survey_done afterwards, even if it fails. */
int survey_sites(const struct options *o, struct survey *ret, struct err *err);
void survey_done(struct survey *s);

#endif
