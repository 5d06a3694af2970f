/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/uplink.h"

#include <stdlib.h>

#include "agent/link/leases.h"
#include "agent/link/names.h"
#include "agent/link/orders.h"
#include "agent/link/pull_requests.h"
#include "agent/link/renewal.h"
#include "agent/link/restarts.h"
#include "base/check.h"
#include "base/log.h"
#include "conclave/route_link.pb-c.h"

#define FRAME(name) CONCLAVE__LINK__FRAME_TYPE__##name

struct uplink {
    struct uplink_options options;
    struct dns *dns;
    /* The rest is zero until uplink_connect. */
    struct engine *engine;
    struct volumes *volumes;
    struct master_link *masters;
    struct permits *permits;
    struct renewal renewal;
    struct leases leases;
    struct pull_requests pulls;
    uint32_t incarnation; /* The incarnation of the cluster that has acknowledged the updates of the tasks. */
    bool closing;
};

/* ---- what the link to the masters calls ---- */

static int make_hello(void *ctx, bool watch_only, struct buf *ret) {
    const struct uplink *u = ctx;
    /* A launch that is under way may be missing from the task table. Without a digest the leader asks for the list. */
    bool suspended = u->options.work_loop && u->options.work_is_suspended();
    return hello_make(u->options.profile, u->options.store, suspended ? NULL : u->engine, watch_only, ret);
}

static int make_condition(void *ctx, struct buf *ret) {
    const struct uplink *u = ctx;
    return condition_make(u->options.profile, u->engine, u->options.fabric, u->options.stall, ret);
}

static bool measure(void *ctx, struct host_meter *meter, struct host_use *ret) {
    const struct uplink *u = ctx;
    return u->options.measure && u->options.measure(meter, ret);
}

static void on_linked(void *ctx, bool linked) {
    struct uplink *u = ctx;
    dns_linked(u->dns, linked);
    if (linked && !u->closing) leases_welcome(&u->leases);
}

static void malformed_drop(const struct uplink *u, uint16_t type, const struct err *err) {
    log_event(LOG_ERROR, "order_malformed", "type=%u %s", type, err->text);
    master_link_drop(u->masters, "malformed request from the leader");
}

static bool on_urgent(void *ctx, uint16_t type, const uint8_t *payload, size_t len) {
    struct uplink *u = ctx;
    struct err err = {0};
    if (type == FRAME(LEASES) && u->options.work_loop) leases_extend(&u->leases, payload, len);
    if (type != FRAME(ENDPOINTS)) return false;
    if (dns_endpoints_take(u->dns, payload, len, &err) != 0) malformed_drop(u, type, &err);
    return true;
}

static void on_welcome(void *ctx, enum lost_reports lost) {
    struct uplink *u = ctx;
    const struct fence *fence = &u->options.store->fence;
    engine_report_all(u->engine);
    if (!u->closing) restarts_welcome(u->masters, u->engine);
    renewal_welcome(&u->renewal);
    if (u->incarnation != fence->incarnation) lost = LOST_ANY;
    if (lost != LOST_NONE) engine_report_again(u->engine, lost == LOST_HEALTH);
    u->incarnation = fence->incarnation;
}

static void on_lost(void *ctx) {
    const struct uplink *u = ctx;
    if (u->volumes) volumes_leader_lost(u->volumes);
    if (u->options.images) images_leader_lost(u->options.images);
    if (!u->closing) local_restarts_leader_lost(engine_local_restarts(u->engine));
    if (!u->closing) engine_report_all(u->engine); /* an update that waits makes the link hurry */
}

static void on_level(void *ctx, uint32_t level) {
    const struct uplink *u = ctx;
    /* The leader records the capabilities with the volumes, and one of them follows from what the fabric says. */
    if (u->options.fabric && !u->closing) fabric_welcome(u->options.fabric, level);
    if (u->volumes && !u->closing) volumes_welcome(u->volumes, level);
    if (u->options.images && !u->closing) images_welcome(u->options.images, level);
}

static void on_master_disk(void *ctx, uint64_t bytes) {
    const struct uplink *u = ctx;
    if (!u->closing) engine_master_disk_set(u->engine, bytes);
}

/* A type that no part knows comes from a newer master, and is nothing that an agent must know. */
static int frame_take(struct uplink *u, uint16_t type, const uint8_t *payload, size_t len, struct err *err) {
    switch (type) {
    case FRAME(VOLUME_ORDERS):
        return u->volumes ? volumes_orders_take(u->volumes, payload, len, err) : 0;
    case FRAME(POINT_ORDERS):
        return u->volumes ? volumes_point_orders_take(u->volumes, payload, len, err) : 0;
    case FRAME(BACKUP_ORDERS):
    case FRAME(BACKUP_LEASE):
    case FRAME(DRILL_ORDER):
    case FRAME(HOST_ORDER):
        return u->options.on_other_frame ? u->options.on_other_frame(u->options.ctx, type, payload, len, err) : 0;
    case FRAME(IMAGE_ORDERS):
        return u->options.images ? images_orders_take(u->options.images, payload, len, err) : 0;
    case FRAME(IMAGE_FOUND):
        return u->options.images ? images_found_take(u->options.images, payload, len, err) : 0;
    case FRAME(PULL_REQUEST):
        return pull_requests_take(&u->pulls, payload, len, err);
    case FRAME(NETWORK_UPDATE):
        return u->options.fabric ? fabric_update_take(u->options.fabric, payload, len, err) : 0;
    case FRAME(STORAGE_SERVERS):
        return u->options.fabric ? fabric_storage_take(u->options.fabric, payload, len, err) : 0;
    case FRAME(PROXY_FILE_PIECE):
        return u->options.fabric ? fabric_proxy_piece_take(u->options.fabric, payload, len, err) : 0;
    case CONCLAVE__ROUTE_LINK__FRAME_TYPE__QUERY:
        return u->options.fabric ? fabric_route_query_take(u->options.fabric, payload, len, err) : 0;
    case FRAME(NETWORK_KEY_ORDER):
        return u->options.fabric && !u->closing ? fabric_key_order_take(u->options.fabric, payload, len, err) : 0;
    case FRAME(CERTIFICATE_NEW):
        return renewal_take(&u->renewal, payload, len, err);
    case FRAME(LEASES):
        return leases_take(&u->leases, payload, len, err);
    case CONCLAVE__RESTART_LINK__FRAME_TYPE__RESPONSE:
        return restarts_response_take(u->masters, u->engine, payload, len, err);
    case FRAME(PERMIT):
        return permits_take(u->permits, payload, len, err);
    case FRAME(TASK_LIST_WANTED):
        task_list_send(u->masters, u->engine);
        return 0;
    default:
        return order_take(u->masters, u->engine, type, payload, len, err);
    }
}

static void on_order(void *ctx, uint16_t type, const uint8_t *payload, size_t len) {
    struct uplink *u = ctx;
    struct err err = {0};
    if (u->closing) return;
    int rc = frame_take(u, type, payload, len, &err);
    if (type == FRAME(LAUNCH) && !u->closing) leases_launched(&u->leases);
    if (rc) malformed_drop(u, type, &err);
}

static void on_writable(void *ctx) {
    const struct uplink *u = ctx;
    engine_pump(u->engine);
}

static void on_http_masters(void *ctx, char *const *masters, size_t n) {
    const struct uplink *u = ctx;
    if (u->options.on_http_masters) u->options.on_http_masters(u->options.ctx, masters, n);
}

static void on_accepted(void *ctx, const struct address *master) {
    const struct uplink *u = ctx;
    if (u->options.on_accepted && !u->closing) u->options.on_accepted(u->options.ctx, master);
}

static void on_duplicate(void *ctx, bool is_clone) {
    const struct uplink *u = ctx;
    if (u->options.on_duplicate && !u->closing) u->options.on_duplicate(u->options.ctx, is_clone);
}

static void on_gone(void *ctx, const char *why) {
    const struct uplink *u = ctx;
    u->options.on_gone(u->options.ctx, why);
}

static void on_fatal(void *ctx, int code, const char *why) {
    const struct uplink *u = ctx;
    u->options.on_fatal(u->options.ctx, code, why);
}

/* ---- opening and closing ---- */

static void leader_ask(void *ctx, const Conclave__Link__Lookup *lookup) {
    const struct uplink *u = ctx;
    (void)master_link_ask(u->masters, FRAME(LOOKUP), &lookup->base);
}

static size_t masters_find(void *ctx, uint32_t ret[MASTERS_MAX]) {
    return uplink_living_masters(ctx, ret);
}

struct uplink *uplink_open(const struct uplink_options *options) {
    CHECK(options->net && options->store && options->profile && options->on_gone && options->on_fatal);
    struct uplink *u = calloc(1, sizeof *u);
    if (!u) return NULL;
    u->options = *options;
    const struct dns_options dns = {.loop = net_loop(options->net),
                                    .address = options->dns_listen,
                                    .sockets_max = options->dns_sockets,
                                    .ask = leader_ask,
                                    .ctx = u,
                                    .masters = {masters_find, u}};
    u->dns = names_open(&dns, options->dns_for_tasks, options->store, options->containment);
    return u;
}

int uplink_connect(struct uplink *u, struct engine *engine, struct volumes *volumes, struct err *err) {
    const struct uplink_options *o = &u->options;
    const struct master_link_options link = {
        .net = o->net,
        .store = o->store,
        .masters = o->masters,
        .master_n = o->master_n,
        .tls = o->tls,
        .bind_host = o->bind_host,
        .cluster_id = o->profile->cluster_id,
        .queued = o->work_loop != NULL,
        .make_hello = make_hello,
        .make_condition = make_condition,
        .measure = measure,
        .on_linked = on_linked,
        .on_urgent = on_urgent,
        .on_welcome = on_welcome,
        .on_accepted = on_accepted,
        .on_duplicate = on_duplicate,
        .on_lost = on_lost,
        .on_level = on_level,
        .on_master_disk = on_master_disk,
        .on_http_masters = on_http_masters,
        .on_order = on_order,
        .on_writable = on_writable,
        .on_gone = on_gone,
        .on_fatal = on_fatal,
        .ctx = u,
    };
    CHECK(engine && !u->masters);
    u->engine = engine;
    u->volumes = volumes;
    u->incarnation = o->store->fence.incarnation;
    int rc = master_link_open(&link, &u->masters, err);
    if (rc) return rc;
    leases_init(&u->leases, net_loop(o->net), u->masters, engine);
    uv_loop_t *work_loop = o->work_loop ? o->work_loop : net_loop(o->net);
    const struct pull_host pull_host = {work_loop, o->containers, o->store->work, pull_requests_check_order, engine};
    pull_requests_open(&u->pulls, &pull_host, o->store->work_fd, o->images, u->masters);
    if (o->tls) u->permits = permits_new(work_loop, u->masters, o->on_permit, o->ctx);
    if (o->renewed) renewal_init(&u->renewal, o->renewed, o->tls, u->masters);
    return 0;
}

void uplink_close(struct uplink *u, void (*closed)(void *ctx), void *ctx) {
    CHECK(!u->closing);
    u->closing = true;
    permits_close(u->permits);
    dns_close(u->dns);
    if (u->masters) leases_close(&u->leases);
    if (u->masters) pull_requests_close(&u->pulls);
    if (u->masters) master_link_close(u->masters, closed, ctx);
}

void uplink_free(struct uplink *u) {
    if (!u) return;
    CHECK(u->closing);
    dns_free(u->dns);
    free(u);
}

/* ---- what the process calls ---- */

int uplink_report(struct uplink *u, const struct instance *task, const struct update *update) {
    return report_send(u->masters, task, update);
}

void uplink_condition(struct uplink *u) {
    if (u->masters && !u->closing) master_link_condition(u->masters);
}

void uplink_tick(struct uplink *u, uint64_t now_ms) {
    renewal_tick(&u->renewal, now_ms, false);
    if (u->masters) pull_requests_tick(&u->pulls);
    /* An executor that sends no token cannot subscribe until a leader permits it. */
    if (u->permits && !master_link_is_welcome(u->masters)) executors_wait_anew(engine_executors(u->engine));
}

void uplink_renew(struct uplink *u, uint64_t now_ms) {
    renewal_tick(&u->renewal, now_ms, true);
}

struct master_link *uplink_masters(const struct uplink *u) {
    return u->masters;
}

size_t uplink_living_masters(const struct uplink *u, uint32_t ret[MASTERS_MAX]) {
    return u && u->masters && !u->closing ? master_link_living(u->masters, ret) : 0;
}

struct permits *uplink_permits(const struct uplink *u) {
    return u->permits;
}

const struct dns *uplink_dns(const struct uplink *u) {
    return u->dns;
}
