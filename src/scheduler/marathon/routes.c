/* SPDX-License-Identifier: Apache-2.0
 * Finds the route of a path below /v2, and serves deployments, the queue, the leader and /v2/info. */
#include <stdio.h>
#include <string.h>

#include "base/version.h"
#include "scheduler/api/marathon.h"
#include "scheduler/marathon/deploy.h"
#include "scheduler/reader/services/deployments.h"

#define MARATHON_VERSION "1.11.0" /* whose API this is; clients choose their dialect by it */
#define INFO_SERVICES    1000     /* that are passed over in the search for an app */
#define INFO_BYTES       (64u << 10)

/* ---- deployments and the queue ---- */

static uint64_t deployment_named(const struct state *state, const char *id) {
    char own[DEPLOYMENT_ID_BYTES];
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (s->pending && !strcmp(deployment_id(state, s->wish, own), id)) return s->wish;
    return 0;
}

/* With force it is only forgotten. Without, each app returns to what it was, and one that was made by it is deleted. */
static void cancel_serve(struct call *call, const char *id) {
    const struct state *state = call->lead->state;
    struct deployment deployment;
    struct deploy d;
    deploy_init(&d, call);
    bool forgets = d.force;
    d.force = true;
    if (forgets) d.status = 202, d.answer = ANSWER_NOTHING;
    deployment_find(state, call->caller, deployment_named(state, id), &deployment);
    if (!deployment.pending) deploy_refuse(&d, 404, "DeploymentPlan %.100s does not exist", id);
    for (size_t i = 0; i < deployment.count; i++) {
        const struct service *s = deployment.services[i];
        if (s->removed && !forgets)
            deploy_refuse(&d, 409, "Cannot roll back a deployment that deletes %s: create the app again", s->name);
        deploy_edit(&d, s, forgets ? EDIT(SETTLE) : app_is_new(state, s) ? EDIT(REMOVE) : EDIT(REVERT));
    }
    deployment_done(&deployment);
    deploy_end(&d);
}

static void deployments_serve(struct call *call, char *path) {
    if (!*path && method_is(call, "GET"))
        apps_answer(call, NULL, &(struct app_question){.answer = APPS_DEPLOYMENTS});
    else if (*path && method_is(call, "DELETE"))
        cancel_serve(call, path + 1);
    else
        reply_method_refused(call);
}

static void queue_serve(struct call *call, char *path) {
    char id[APP_ID_BYTES];
    struct deploy d;
    if (!*path && method_is(call, "GET")) {
        struct app_question q = {.answer = APPS_QUEUE};
        for (const char *at = call->request->query; query_next(&at, "embed", id, sizeof id);)
            if (!strcmp(id, "lastUnusedOffers")) q.embed = EMBED_UNUSED_OFFERS;
        apps_answer(call, NULL, &q);
    } else if (!method_is(call, "DELETE") || !path_cut(path, "delay")) {
        reply_method_refused(call);
    } else if (id_take(call, path, id)) {
        deploy_init(&d, call);
        d.status = 204;
        d.answer = ANSWER_NOTHING;
        const struct service *service = deploy_find(&d, id, true);
        if (service) deploy_edit(&d, service, EDIT(HURRY));
        deploy_end(&d);
    }
}

/* ---- the cluster ---- */

static void value_reply(const struct call *call, json_t *value) {
    struct json_writer w;
    struct buf body;
    buf_init(&body, INFO_BYTES);
    json_writer_init(&w, &body);
    value_write(&w, value);
    json_decref(value);
    reply_json(call->x, 200, NULL, 0, &body);
}

static const char *leader_address(const struct leader *lead) {
    const char *address = NULL;
    return lead->current ? lead->config->http_advertise : leader_known(lead, &address, NULL) ? address : NULL;
}

static void on_abdicated(void *ctx, int status, const char *why) {
    if (status)
        reply_error(ctx, 503, "%s", why);
    else
        reply_error(ctx, 200, "Leadership abdicated");
}

static void leader_serve(struct call *call, char *path) {
    const char *address = leader_address(call->lead);
    struct err err;
    (void)path;
    if (method_is(call, "GET") && address)
        value_reply(call, json_pack("{so}", "leader", value_text(address)));
    else if (method_is(call, "GET"))
        reply_error(call->x, 404, "There is no leader");
    else if (!method_is(call, "DELETE") || strcmp(call->request->path, "/v2/leader") != 0) /* only that needs `admin` */
        reply_method_refused(call);
    else if (*call->request->query)
        reply_error(call->x, 422,
                    "backup and restore are not supported in the Marathon API: use conclave snapshot save and restore");
    else if (replica_change(call->lead->replica,
                            &(struct replica_change){
                                .type = REPLICA_TRANSFER, .cause = ELECTION_OPERATOR, .user = call->principal},
                            on_abdicated, call->x, &err))
        reply_error(call->x, 409, "%s", err.text);
}

/* The tasks of each role have a framework of their own, and Marathon has only one. So this is that of the oldest app
 * that the caller sees. Clients may ask before there is any, and then get the cluster's name. */
static const char *framework_id(const struct call *call) {
    const struct state *state = call->lead->state;
    const struct service *first = app_after(state, call->caller, "/", NULL), *app = first;
    for (unsigned n = 0; app && !app_spec(state, app)->app; n++)
        app = n < INFO_SERVICES ? app_after(state, call->caller, "/", app) : NULL;
    return first ? state_framework(state, (app ? app : first)->framework)->id : state_cluster_name(state);
}

/* The fields of ZooKeeper, and the two about lost tasks, are there because Marathon's schema requires them. */
static void info_serve(struct call *call, char *path) {
    const struct master_config *config = call->lead->config;
    json_t *info =
        json_pack("{sssssb}", "name", "marathon", "version", MARATHON_VERSION, "elected", call->lead->current);
    unsigned port = config->marathon_listen.port ? config->marathon_listen.port : config->http_listen.port;
    const char *leader = leader_address(call->lead);
    (void)path;
    value_set(info, "buildref", value_format("conclave %s", conclave_version));
    value_set(info, "leader", value_text(leader));
    value_set(info, "frameworkId", value_text(framework_id(call)));
    value_set(info, "marathon_config",
              json_pack("{s[s]sssbsosssisisisi}", "features", "secrets", "framework_name", "marathon", "ha", true,
                        "hostname", value_text(config->hostname), "mesos_bridge_name", "mesos-bridge", "local_port_min",
                        10000, "local_port_max", 20000, "task_lost_expunge_initial_delay", 0,
                        "task_lost_expunge_interval", 0));
    if (leader)
        value_set(info, "marathon_config.mesos_leader_ui_url",
                  value_format("http%s://%s/", call->parts->tls ? "s" : "", leader));
    value_set(info, "zookeeper_config",
              json_pack("{sssisisisi}", "zk", "", "zk_connection_timeout", 0, "zk_max_versions", DESIRED_STATES_MAX,
                        "zk_session_timeout", 0, "zk_timeout", 0));
    value_set(info, "http_config", json_pack("{sisi}", "http_port", port, "https_port", call->parts->tls ? port : 0));
    value_reply(call, info);
}

/* Tools that list everything ask for these too. */
static void pods_serve(struct call *call, char *path) {
    if (!method_is(call, "GET"))
        reply_error(call->x, 422, "Pods are not supported: define a separate app for each container");
    else if (*path && strcmp(path, "/::status") != 0)
        reply_error(call->x, 404, "Pod '%.300s' does not exist: pods are not supported", path);
    else
        value_reply(call, json_array());
}

static void plugins_serve(struct call *call, char *path) {
    (void)path;
    value_reply(call, json_pack("{s[]}", "plugins"));
}

static void stream_serve(struct call *call, char *path) {
    (void)path;
    events_serve(call);
}

void api_marathon(struct call *call) {
    static const struct {
        const char *word;
        void (*serve)(struct call *call, char *path);
        bool only_read;
    } routes[] = {{"apps", apps_serve, false},    {"groups", groups_serve, false},
                  {"tasks", tasks_serve, false},  {"deployments", deployments_serve, false},
                  {"queue", queue_serve, false},  {"leader", leader_serve, false},
                  {"pods", pods_serve, false},    {"info", info_serve, true},
                  {"events", stream_serve, true}, {"plugins", plugins_serve, true}};
    char path[MARATHON_PATH_BYTES];
    size_t len = 0;
    for (const char *at = strstr(call->request->path, "/v2") + 3; *at && len < sizeof path - 1; at++)
        if (*at != '/' || (at[1] && at[1] != '/')) path[len++] = *at; /* clients put an id with its slash behind one */
    path[len] = '\0';
    for (size_t i = 0; len > 0 && len < sizeof path - 1 && i < sizeof routes / sizeof *routes; i++) {
        char *rest = path + 1 + strcspn(path + 1, "/");
        if (strlen(routes[i].word) != (size_t)(rest - path - 1) ||
            strncmp(path + 1, routes[i].word, strlen(routes[i].word)) != 0)
            continue;
        if (routes[i].only_read && (*rest || !method_is(call, "GET")))
            reply_method_refused(call);
        else
            routes[i].serve(call, rest);
        return;
    }
    reply_error(call->x, 404, "URI not found");
}

void api_ping(struct call *call) {
    call_reply_text(call, 200, "pong");
}
