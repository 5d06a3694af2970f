/* SPDX-License-Identifier: Apache-2.0
 * The agent's process: flags, parts, loop, signals. */
#include "agent/agent.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/address_watch.h"
#include "agent/api/api.h"
#include "agent/api/nested_frames.h"
#include "agent/backups/backups.h"
#include "agent/config.h"
#include "agent/descriptor_budget.h"
#include "agent/drills/drills.h"
#include "agent/steps/steps.h"
#include "agent/engine/engine.h"
#include "agent/halt/watch.h"
#include "agent/lifecycle/network_release.h"
#include "agent/lifecycle/runner.h"
#include "agent/link/uplink.h"
#include "agent/mount_watch.h"
#include "agent/names/relay.h"
#include "agent/names/watch.h"
#include "agent/orphans.h"
#include "agent/replicas/take_down.h"
#include "agent/shortages/shortages.h"
#include "agent/stall/link_loop.h"
#include "agent/stall/watch.h"
#include "agent/tls_setup.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/exit_status.h"
#include "base/flag_values.h"
#include "base/ipv4.h"
#include "base/log.h"
#include "base/notify.h"
#include "base/rng.h"
#include "base/oom_score.h"
#include "base/text_file.h"
#include "net/host_file.h"
#include "net/http_upload.h"
#include "net/own_address.h"
#include "net/operator/files.h"
#include "wire/resources_use.h"
#include "wire/task_state.h"

#define LISTEN_TRIES    50 /* of 100 ms: the address of an agent that is just being replaced */
#define LISTEN_PAUSE_MS 100
#define UPKEEP_MS       1000
#define STRAYS_MS       3000 /* between looks at strays, while there are any */

struct agent_process {
    struct agent_config config;
    struct agent_profile profile;
    uint64_t started_wall_ms;

    /* The host. */
    struct store store;
    struct host_admission admission;
    struct address_watch address;
    char cgroup_self[8192]; /* the text of /proc/self/cgroup when it started */
    char scope_id[9];
    struct tasks_scope scope;
    bool memory_unbound; /* the kernel has refused the limit of all tasks, and that was logged */
    struct containment containment;
    struct host_file *host_file; /* tells commands on this host where the masters are */
    struct notify notify;
    struct orphans orphans;   /* what runs here and is no longer ours to order */
    struct resources offered; /* what the configuration says, less what they take */

    struct descriptor_budget budget;

    /* The parts, in the order in which they open. */
    struct tls *tls; /* NULL: none */
    uv_loop_t loop;
    struct net *link_net; /* on the link loop */
    struct stall_watch stall;
    struct net *net;
    struct http_server *http;
    struct fabric *fabric;
    struct images *images;
    struct uplink *uplink;
    struct relay_watch relay;
    struct volumes *volumes;
    struct engine *engine;
    struct agent_api *api;
    struct halt_watch *halt;
    struct agent_backups backups;
    struct agent_drills drills;
    struct agent_steps steps;
    struct shortages *shortages;
    uv_signal_t term_signal, int_signal, hup_signal;
    uv_timer_t upkeep_timer; /* looks after the certificate, among others */
    uv_timer_t strays_timer; /* looks whether they have ended */

    /* The end of the process. */
    int status; /* exit status */
    int signal; /* that has asked for it; 0: none */
    bool stopping;
    bool gone;      /* its tasks were killed, and no later agent will release their networks */
    unsigned parts; /* still closing */
};

static int send_update(void *ctx, const struct instance *task, const struct update *update) {
    const struct agent_process *a = ctx;
    return uplink_report(a->uplink, task, update);
}

/* The loop first runs when all parts are open, so no request comes before the API is there. */
static void on_request(void *ctx, const struct http_request *request) {
    const struct agent_process *a = ctx;
    agent_api_handle(a->api, request);
}

static void on_part_closed(void *ctx) {
    struct agent_process *a = ctx;
    if (--a->parts == 0) net_close(a->net, NULL, NULL);
}

/* Ends the process in order; tasks go on. */
static void agent_stop(struct agent_process *a, int status) {
    if (a->stopping) return;
    a->stopping = true;
    a->status = status;
    link_loop_close();
    stall_watch_close(&a->stall);
    uv_close((uv_handle_t *)&a->term_signal, NULL);
    uv_close((uv_handle_t *)&a->int_signal, NULL);
    uv_close((uv_handle_t *)&a->hup_signal, NULL);
    uv_close((uv_handle_t *)&a->upkeep_timer, NULL);
    uv_close((uv_handle_t *)&a->strays_timer, NULL);
    relay_watch_close(&a->relay, !a->gone && engine_live(a->engine) > 0);
    shortages_close(a->shortages);
    agent_backups_close(&a->backups);
    halt_watch_close(a->halt);
    agent_api_close(a->api);
    engine_close(a->engine);
    fabric_close(a->fabric);
    volumes_close(a->volumes);
    images_close(a->images);
    a->parts = 2;
    uplink_close(a->uplink, on_part_closed, a);
    net_close(a->link_net, NULL, NULL);
    http_server_close(a->http, on_part_closed, a);
}

static void on_engine_fatal(void *ctx, const struct err *err) {
    log_event(LOG_ERROR, "disk_failed", "%s; the agent is exiting, but its tasks keep running", err->text);
    if (((struct agent_process *)ctx)->engine) agent_stop(ctx, 1); /* else it is being opened, and that fails */
}

static void on_room_changed(void *ctx) {
    const struct agent_process *a = ctx;
    if (!a->stopping) uplink_condition(a->uplink);
}

static void host_file_update(struct agent_process *a, char *const *masters, size_t n) {
    struct buf list;
    buf_init(&list, MASTERS_MAX * ADDRESS_TEXT_MAX);
    for (size_t i = 0; i < n && i < MASTERS_MAX; i++)
        (void)buf_printf(&list, "%s%s", i ? "," : "", masters[i]);
    if (buf_append_byte(&list, '\0') == 0)
        host_file_tell(a->host_file, a->store.fence.cluster_id, (const char *)list.data);
    buf_done(&list);
}

static void on_http_masters(void *ctx, char *const *masters, size_t n) {
    struct agent_process *a = ctx;
    agent_api_masters_set(a->api, masters, n);
    engine_masters_set(a->engine, masters, n);
    host_file_update(a, masters, n);
}

/* Until a leader says more, the masters of before the restart are expected at the usual port. */
static void http_masters_guess(struct agent_process *a) {
    struct address list[MASTERS_MAX];
    char texts[MASTERS_MAX][ADDRESS_TEXT_MAX], *masters[MASTERS_MAX];
    size_t n = 0;
    if (!a->store.fence.set || address_list_parse(a->store.masters, 0, 0, list, MASTERS_MAX, &n, NULL) != 0) return;
    for (size_t i = 0; i < n; i++) {
        list[i].port = MASTER_HTTP_PORT;
        (void)address_format(&list[i], texts[i]);
        masters[i] = texts[i];
    }
    host_file_update(a, masters, n);
}

static void on_masters_fatal(void *ctx, int code, const char *why) {
    log_event(LOG_ERROR, "agent_ends", "%s; the agent's tasks keep running", why);
    agent_stop(ctx, code == ERR_FORBIDDEN ? EXIT_BAD_DATA : 1);
}

static void on_gone(void *ctx, const char *why) {
    struct agent_process *a = ctx;
    log_event(LOG_ERROR, "agent_ends",
              "%s; killing the agent's tasks. To reuse this host, back up any data you need from volumes/ and "
              "replicas/, then empty the work directory",
              why);
    engine_force_all(a->engine);
    a->gone = true;
    agent_stop(a, EXIT_BAD_DATA);
}

static void network_start_if_allowed(struct agent_process *a) {
    if (host_admission_allows_network(&a->admission)) fabric_recovered(a->fabric);
}

static void on_accepted(void *ctx, const struct address *master) {
    struct agent_process *a = ctx;
    struct address local = {0};
    struct err err = {0};
    (void)own_address_towards(master, &local);
    if (host_admission_accept(&a->admission, local.host, &err) != 0)
        log_event(LOG_WARN, "admission_not_saved", "%s", err.text);
    network_start_if_allowed(a);
}

static void rejection_log(void) {
    log_event(LOG_ERROR, "clone_rejected",
              "not joining the cluster: another machine has this agent's identity. Run conclave clone reset to join as "
              "a new machine, or conclave clone adopt if this is the original");
}

static void on_duplicate(void *ctx, bool is_clone) {
    struct agent_process *a = ctx;
    struct err err = {0};
    if (!is_clone && host_admission_allows_network(&a->admission)) return;
    bool first = !a->admission.rejected;
    fabric_disconnect(a->fabric);
    if (host_admission_reject(&a->admission, &err) != 0) log_event(LOG_WARN, "admission_not_saved", "%s", err.text);
    if (first) rejection_log();
}

static void on_may_end(void *ctx) {
    struct agent_process *a = ctx;
    log_event(LOG_INFO, "agent_stops", "signal=%d tasks=%zu go on", a->signal, engine_live(a->engine));
    agent_stop(a, 0);
}

static void on_signal(uv_signal_t *handle, int signum) {
    struct agent_process *a = handle->data;
    a->signal = signum;
    if (!halt_watch_holds(a->halt)) on_may_end(a);
}

static void on_hangup(uv_signal_t *handle, int signum) {
    struct agent_process *a = handle->data;
    (void)signum;
    tls_poll(a->tls, clock_mono_ms(), true);
    uplink_renew(a->uplink, clock_mono_ms());
}

/* An agent that came back with less memory leaves its tasks what they have reserved. */
static void memory_bound(struct agent_process *a) {
    const struct task_table *tasks = engine_tasks(a->engine);
    uint64_t own = resources_limits(&a->config.resources).mem_bytes, reserved = 0;
    for (const struct instance *t = NULL; (t = task_table_next(tasks, t));)
        if (!task_state_terminal(t->updates.latest)) reserved += resources_limits(&t->resources).mem_bytes;
    struct err err = {0};
    bool failed = own && cgroup_host_bound(&a->scope.groups, own > reserved ? own : reserved, &err) != 0;
    if (failed && !a->memory_unbound)
        log_event(LOG_WARN, "memory_not_bound",
                  "%s; until this error is resolved, tasks may together use more memory than the agent's limit",
                  err.text);
    a->memory_unbound = failed;
}

/* The watchdog is fed during a stall too, because a restarted agent could not even open its work directory. */
static void on_stall_tick(void *ctx, bool changed) {
    struct agent_process *a = ctx;
    notify_alive(&a->notify, clock_mono_ms());
    master_link_set_blocked(uplink_masters(a->uplink), a->stall.verdict.blocked_ms);
    if (changed) uplink_condition(a->uplink);
}

static bool orders_deliver(void *ctx) {
    return master_link_deliver(uplink_masters(((struct agent_process *)ctx)->uplink));
}

static void address_check(struct agent_process *a) {
    if (a->stopping || a->signal) return;
    if (address_watch_tick(&a->address, &a->config, &a->admission)) {
        a->profile.address_lost = a->address.lost;
        uplink_condition(a->uplink);
    }
    if (floating_ips_refresh(&a->profile.floating_ips, engine_tasks(a->engine), a->store.work_fd))
        uplink_condition(a->uplink);
    if (a->profile.floating_ips.count)
        floating_ips_tell_drain(engine_tasks(a->engine), a->store.work_fd, fabric_proxy_drains(a->fabric));
    if (a->notify.fd >= 0 && detected_address_outdated(&a->config.address, clock_mono_ms())) agent_stop(a, 1);
}

static void on_upkeep_timer(uv_timer_t *timer) {
    struct agent_process *a = timer->data;
    tls_poll(a->tls, clock_mono_ms(), false);
    uplink_tick(a->uplink, clock_mono_ms());
    network_start_if_allowed(a);
    images_tick(a->images);
    agent_backups_tick(&a->backups);
    agent_drills_tick(&a->drills);
    inbox_tick(&a->steps.inbox, false, clock_mono_ms());
    shortages_tick(a->shortages);
    witness_save(a->store.meta_fd, &a->store.witness);
    if (engine_live(a->engine) > 0) relay_watch_tick(&a->relay);
    halt_watch_tick(a->halt);
    memory_bound(a);
    if (a->signal) notify_needs_time(&a->notify);
    if (mount_watch_tick(&a->store, &a->profile)) uplink_condition(a->uplink);
    if (orphans_alarm_update(&a->orphans, &a->profile)) uplink_condition(a->uplink);
    address_check(a);
}

/* Finds what runs here beside our own tasks, and offers that much less. *ret_changed: it is another amount now. */
static int strays_look(struct agent_process *a, bool *ret_changed, struct err *err) {
    int rc = orphans_find(&a->orphans, &a->store, a->config.endpoint, ret_changed, err);
    resources_copy(&a->offered, &a->config.resources);
    resources_remain(&a->offered, &a->orphans.found.used);
    return rc;
}

static void on_strays_timer(uv_timer_t *timer) {
    struct agent_process *a = timer->data;
    struct err err = {0};
    bool changed = false;
    if (strays_look(a, &changed, &err) != 0)
        log_event(LOG_WARN, "strays", "%s", err.text);
    else
        orphans_stop_obsolete(&a->orphans, uplink_masters(a->uplink));
    if (changed) master_link_drop(uplink_masters(a->uplink), "the agent's resources have changed");
    if (a->orphans.found.n == 0) (void)uv_timer_stop(timer);
}

/* Lists the control groups in meta/groups, so that whoever removes the work directory can remove them too. */
static void groups_note(struct agent_process *a) {
    char text[SPEC_CGROUPS_MAX * (CGROUP_PATH_MAX + 1) + 1] = "";
    size_t len = 0;
    struct err err = {0};
    for (size_t i = 0; i < a->scope.groups.n; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s\n", a->scope.groups.base[i].dir);
    if (store_groups_set(&a->store, text, &err) != 0) log_event(LOG_WARN, "groups_not_noted", "%s", err.text);
}

static void scope_open(struct agent_process *a) {
    (void)text_file_read(AT_FDCWD, "/proc/self/cgroup", a->cgroup_self, sizeof a->cgroup_self);
    (void)snprintf(a->scope_id, sizeof a->scope_id, "%.8s", a->store.uuid_text);
    a->scope.root = "/sys/fs/cgroup";
    a->scope.self = a->cgroup_self;
    a->scope.work = a->store.work;
    a->scope.id = a->scope_id;
    a->scope.limits = a->config.cgroups;
    tasks_scope_open(&a->scope);
    mark_groups_open(&a->scope.marks, &a->scope.shims);
    groups_note(a);
}

static void containment_choose(struct agent_process *a) {
    containment_find(a->config.shared_tmp, a->store.work, &a->containment);
    if (a->config.cards.offered) a->containment.cards = &a->config.cards;
    if (!a->config.cards.offered && resources_devices(&a->config.resources))
        log_event(LOG_INFO, "gpus_counted",
                  "GPUs are not assigned to individual tasks; set --gpu-devices all to assign them");
    log_event(a->containment.notice[0] ? LOG_WARN : LOG_INFO, "containment", "%s tmp=%s %s",
              containment_name(&a->containment), a->containment.tmp ? "own" : "shared", a->containment.notice);
}

/* The connections of an agent that was just killed may hold its port for some seconds. */
static int http_open(struct agent_process *a, struct err *err) {
    int rc = 0;
    for (int i = 0; i < LISTEN_TRIES; i++) {
        rc = http_server_open(a->net, &a->config.listen, &a->budget.http_limits, on_request, a, &a->http, err);
        if (rc == 0) http_server_use_tls(a->http, a->tls);
        if (rc == 0) http_server_take_uploads(a->http, "application/recordio", nested_input_begun);
        if (rc != ERR_IO) break;
        if (i == 0)
            log_event(LOG_WARN, "listen", "%s; retrying for %d s", err->text, LISTEN_TRIES * LISTEN_PAUSE_MS / 1000);
        (void)uv_sleep(LISTEN_PAUSE_MS);
    }
    if (rc) return err_wrap(err, "--listen");
    if (a->config.listen.port == 0) { /* any free port: now it is known */
        struct address advertise;
        a->config.listen.port = http_server_address(a->http)->port;
        if (address_parse(a->config.endpoint, 0, ADDRESS_PORT_ZERO, &advertise, NULL) == 0 && advertise.port == 0) {
            advertise.port = a->config.listen.port;
            (void)address_format(&advertise, a->config.endpoint);
        }
    }
    return 0;
}

/* The HTTP server must be open, because it may have chosen the port. */
static void profile_make(struct agent_process *a) {
    const struct agent_config *c = &a->config;
    a->profile = (struct agent_profile){
        .hostname = c->hostname,
        .endpoint = c->endpoint,
        .port = c->listen.port,
        .attributes = c->attributes,
        .attribute_n = c->attribute_n,
        .domain = c->domain,
        .ephemeral = c->ephemeral,
        .runs_drills = agent_may_drill(c->endpoint, c->tls_renew || a->notify.fd >= 0),
        .runs_host_steps = a->notify.fd >= 0 && !inbox_refusal(INBOX_OF_AGENT),
        .address_lost = a->address.lost,
        .offered = &a->offered,
        .admission = &a->admission,
        .containment = &a->containment,
        .cluster_id = c->cluster_id_set ? c->cluster_id : NULL,
        .tasks_max = (uint32_t)c->tasks_max,
    };
    random_bytes(&a->profile.process, sizeof a->profile.process);
}

static int bulk_send(void *ctx, uint16_t type, const ProtobufCMessage *message) {
    const struct agent_process *a = ctx;
    return a->uplink ? master_link_send(uplink_masters(a->uplink), LINK_BULK, type, message) : ERR_CLOSED;
}

/* An agent that advertises a name or an IPv6 address takes its host's first IPv4 address. Returns 0 without one. */
static uint32_t tunnel_host(const struct agent_config *c) {
    struct address first = {0};
    uint32_t host = 0;
    if (ipv4_parse(c->ip, strlen(c->ip), &host)) return host;
    own_address_first(&first);
    return ipv4_parse(first.host, strlen(first.host), &host) && !ipv4_is_loopback(host) ? host : 0;
}

static size_t masters_find(void *ctx, uint32_t ret[MASTERS_MAX]) {
    const struct agent_process *a = ctx;
    return uplink_living_masters(a->uplink, ret);
}

static int fabric_start(struct agent_process *a, struct err *err) {
    struct fabric_options options = {.net = a->net,
                                     .loop = &a->loop,
                                     .dns_loop = net_loop(a->link_net),
                                     .store = &a->store,
                                     .host = tunnel_host(&a->config),
                                     .upstream = a->config.dns ? a->config.dns_listen.host : NULL,
                                     .masters = {masters_find, a},
                                     .marks = &a->scope.marks,
                                     .send = bulk_send,
                                     .bridge_subnet = a->config.containers.bridge_subnet,
                                     .docker_forwarding = a->config.containers.docker_forwarding,
                                     .shim_fd = runner_shim_fd,
                                     .groups = &a->scope.shims,
                                     .on_alarms_changed = on_room_changed,
                                     .ctx = a};
    for (size_t i = 0; i < a->config.attribute_n; i++)
        options.ingress |= !strcmp(a->config.attributes[i].name, "ingress");
    if (options.upstream) relay_address(a->store.uuid_text, options.standby_upstream);
    a->fabric = fabric_open(&options);
    return a->fabric ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

static void images_start(struct agent_process *a) {
    const struct images_options options = {.net = a->net,
                                           .tls = a->tls,
                                           .work_fd = a->store.work_fd,
                                           .hostname = a->config.hostname,
                                           .bytes_max = a->config.containers.image_store_mb << 20,
                                           .send = bulk_send,
                                           .ctx = a};
    a->images = images_open(&options);
    CHECK(a->images); /* a few kilobytes, at the start of the process */
}

static int on_other_frame(void *ctx, uint16_t type, const uint8_t *payload, size_t len, struct err *err) {
    struct agent_process *a = ctx;
    if (type == CONCLAVE__LINK__FRAME_TYPE__DRILL_ORDER) return agent_drills_order_take(&a->drills, payload, len, err);
    if (type == CONCLAVE__LINK__FRAME_TYPE__HOST_ORDER) return agent_steps_order_take(&a->steps, payload, len, err);
    return agent_backups_frame_take(&a->backups, type, payload, len, err);
}

static int uplink_start(struct agent_process *a, struct err *err) {
    const struct uplink_options options = {
        .net = a->link_net,
        .work_loop = &a->loop,
        .work_is_suspended = link_loop_on_backup,
        .stall = &a->stall.verdict,
        .store = &a->store,
        .profile = &a->profile,
        .masters = a->config.masters,
        .master_n = a->config.master_n,
        .bind_host = a->config.bind_host[0] ? a->config.bind_host : NULL,
        .tls = a->tls,
        .renewed = a->config.tls_renew ? &a->config.tls : NULL,
        .dns_listen = a->config.dns_listen,
        .dns_sockets = a->budget.dns_sockets,
        .dns_for_tasks = a->config.dns,
        .containment = &a->containment,
        .fabric = a->fabric,
        .images = a->images,
        .containers = &a->config.containers,
        .on_permit = on_request,
        .on_other_frame = on_other_frame,
        .measure = host_use_measure,
        .on_http_masters = on_http_masters,
        .on_accepted = on_accepted,
        .on_duplicate = on_duplicate,
        .on_gone = on_gone,
        .on_fatal = on_masters_fatal,
        .ctx = a,
    };
    a->uplink = uplink_open(&options);
    return a->uplink ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

static int volumes_send(void *ctx, const Conclave__Link__Volumes *list) {
    const struct agent_process *a = ctx;
    return master_link_send(uplink_masters(a->uplink), LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__VOLUMES, &list->base);
}

static int points_send(void *ctx, const Conclave__PointLink__Report *report) {
    const struct agent_process *a = ctx;
    return master_link_send(uplink_masters(a->uplink), LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__POINTS, &report->base);
}

static bool volumes_obey(void *ctx, const Conclave__Link__Fence *fence) {
    return master_link_obeys(uplink_masters(((struct agent_process *)ctx)->uplink), fence);
}

static int volumes_start(struct agent_process *a, struct err *err) {
    const char *ip = a->config.ip;
    uint32_t host = tunnel_host(&a->config);
    const struct volumes_options options = {.loop = &a->loop,
                                            .net = a->net,
                                            .tls = a->tls,
                                            .store = &a->store,
                                            .scope = &a->scope,
                                            .hostname = a->config.hostname,
                                            .advertised = host,
                                            .shares_kernel =
                                                ipv4_is_loopback(host) || !strcmp(ip, "::1") ||
                                                !strncmp(a->config.endpoint, "localhost:", strlen("localhost:")),
                                            .send = volumes_send,
                                            .send_points = points_send,
                                            .obeys = volumes_obey,
                                            .ctx = a};
    a->volumes = volumes_open(&options);
    return a->volumes ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

static int engine_start(struct agent_process *a, struct err *err) {
    const struct engine_options options = {
        .loop = &a->loop,
        .net = a->net,
        .store = &a->store,
        .scope = &a->scope,
        .containment = &a->containment,
        .containers = &a->config.containers,
        .volumes = a->volumes,
        .fabric = a->fabric,
        .endpoint = a->config.endpoint,
        .ip = a->config.ip[0] ? a->config.ip : NULL,
        .tasks_max = (size_t)a->config.tasks_max,
        .few_files = a->budget.few_files,
        .kept_max = (size_t)a->config.kept_max,
        .surplus_images = {images_surplus_bytes, images_surplus_release, a->images},
        .points = point_evictor_of(a->volumes),
        .kept_age_ms = a->config.kept_age_s * 1000,
        .executor_timeout_ms = a->config.executor_timeout_s * 1000,
        .send = send_update,
        .on_room_changed = on_room_changed,
        .on_fatal = on_engine_fatal,
        .tls = a->tls,
        .ctx = a,
    };
    return engine_open(&options, &a->engine, err);
}

static int api_start(struct agent_process *a, struct err *err) {
    const struct agent_api_options options = {
        .loop = &a->loop,
        .engine = a->engine,
        .volumes = a->volumes,
        .images = a->images,
        .fabric = a->fabric,
        .masters = uplink_masters(a->uplink),
        .permits = uplink_permits(a->uplink),
        .profile = &a->profile,
        .store = &a->store,
        .scope = &a->scope,
        .resources = &a->config.resources,
        .dns = uplink_dns(a->uplink),
        .tls = a->tls,
        .started_wall_ms = a->started_wall_ms,
        .kept_age_s = a->config.kept_age_s,
        .fetch_cache_bytes = a->config.containers.fetch_cache_mb << 20,
        .connections_max = a->budget.http_limits.connections_max,
        .lines_max = a->budget.lines_max,
    };
    a->api = agent_api_open(&options);
    return a->api ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

static void halt_start(struct agent_process *a) {
    const struct halt_watch_options options = {.loop = &a->loop,
                                               .store = &a->store,
                                               .scope = &a->scope,
                                               .engine = a->engine,
                                               .volumes = a->volumes,
                                               .masters = uplink_masters(a->uplink),
                                               .on_may_end = on_may_end,
                                               .ctx = a};
    a->halt = halt_watch_open(&options);
    CHECK(a->halt); /* a few hundred bytes, at the start of the process */
}

static void backups_start(struct agent_process *a) {
    const struct backup_host host = {.loop = &a->loop, .store = &a->store, .volumes = a->volumes, .images = a->images};
    agent_backups_open(&a->backups, &host, uplink_masters(a->uplink));
}

static void shortages_start(struct agent_process *a) {
    a->shortages = shortages_open(&(struct shortages_options){
        &a->loop, &a->store, engine_tasks(a->engine), engine_room(a->engine), &a->scope.groups, on_room_changed, a});
    a->profile.shortages = shortages_report(a->shortages);
}

static void signals_open(struct agent_process *a) {
    (void)uv_signal_init(&a->loop, &a->term_signal);
    (void)uv_signal_init(&a->loop, &a->int_signal);
    (void)uv_signal_init(&a->loop, &a->hup_signal);
    (void)uv_timer_init(&a->loop, &a->upkeep_timer);
    (void)uv_timer_init(&a->loop, &a->strays_timer);
    a->strays_timer.data = a;
    if (a->orphans.found.n) (void)uv_timer_start(&a->strays_timer, on_strays_timer, STRAYS_MS, STRAYS_MS);
    a->term_signal.data = a->int_signal.data = a->hup_signal.data = a->upkeep_timer.data = a;
    (void)uv_signal_start(&a->hup_signal, on_hangup, SIGHUP);
    (void)uv_timer_start(&a->upkeep_timer, on_upkeep_timer, UPKEEP_MS, UPKEEP_MS);
    (void)uv_signal_start(&a->term_signal, on_signal, SIGTERM);
    (void)uv_signal_start(&a->int_signal, on_signal, SIGINT);
}

/* Opens the parts one after the other; on failure closes what is open. The loop is drained by the caller. */
static int parts_open(struct agent_process *a, struct err *err) {
    uv_loop_t *link_loop;
    int rc =
        link_loop_open(&(struct link_loop_options){&a->loop, a->store.work_fd, orders_deliver, a}, &link_loop, err);
    if (rc) return rc;
    a->stall = (struct stall_watch){.work = a->store.work, .on_tick = on_stall_tick, .ctx = a};
    rc = stall_watch_open(&a->stall, link_loop, a->store.meta_fd, err);
    if (rc) goto close_link_loop;
    a->net = net_open(&a->loop);
    a->link_net = net_open(link_loop);
    CHECK(a->net && a->link_net); /* at the start of the process */
    rc = http_open(a, err);       /* before anything is taken back: a second agent on the address changes nothing */
    if (rc) goto close_net;
    bool changed;
    rc = strays_look(a, &changed, err); /* before a copied directory's tasks are taken for ended */
    if (rc) goto close_http;
    profile_make(a);
    rc = fabric_start(a, err);
    if (rc) goto close_http;
    images_start(a);
    rc = uplink_start(a, err); /* It gives tasks their resolv.conf, so it comes before any task starts. */
    if (rc) goto close_fabric;
    rc = volumes_start(a, err);
    if (rc) goto close_uplink;
    rc = engine_start(a, err);
    if (rc) goto close_volumes;
    memory_bound(a);
    volumes_recovered(a->volumes);
    mount_watch_adopt(&a->store, a->engine);
    network_start_if_allowed(a);
    rc = uplink_connect(a->uplink, a->engine, a->volumes, err);
    if (rc) goto close_engine;
    rc = api_start(a, err);
    if (rc) goto close_links;
    if (*a->containment.resolv_conf) relay_watch_open(&a->relay, &a->store, &a->scope.shims);
    halt_start(a);
    backups_start(a);
    a->drills =
        (struct agent_drills){&a->store, uplink_masters(a->uplink), a->config.ip, .enabled = a->profile.runs_drills};
    agent_drills_open(&a->drills);
    a->steps = (struct agent_steps){uplink_masters(a->uplink), .enabled = a->profile.runs_host_steps};
    inbox_init(&a->steps.inbox, INBOX_OF_AGENT, a->config.work_dir);
    shortages_start(a);
    signals_open(a);
    return 0;
close_links:
    a->parts++; /* An uplink that has connected calls back. */
close_engine:
    engine_close(a->engine);
close_volumes:
    volumes_close(a->volumes);
close_uplink:
    uplink_close(a->uplink, on_part_closed, a);
close_fabric:
    images_close(a->images);
    fabric_close(a->fabric);
close_http:
    a->parts++;
    http_server_close(a->http, on_part_closed, a);
close_net:
    if (a->parts == 0) net_close(a->net, NULL, NULL);
    net_close(a->link_net, NULL, NULL);
    stall_watch_close(&a->stall);
close_link_loop:
    link_loop_close();
    return rc;
}

static void started_log(const struct agent_process *a) {
    struct buf text;
    buf_init(&text, 65536);
    (void)resources_print_text(&a->config.resources, &text);
    log_event(LOG_INFO, "agent_started", "http=%s work=%s masters=%zu resources=%.*s", a->config.endpoint,
              a->store.work, a->config.master_n, (int)text.len, text.len ? (char *)text.data : "");
    buf_done(&text);
}

/* A work directory that was copied, or came with a cloned machine, is another agent's. */
static int machine_check(struct agent_process *a, struct err *err) {
    char text[128];
    (void)text_file_read(AT_FDCWD, "/etc/machine-id", text, sizeof text);
    return store_machine_take(&a->store, text, a->config.adopt, err);
}

static int agent_run(struct agent_process *a, struct err *err) {
    int rc = agent_tls_open(&a->config, &a->notify, &a->tls, err);
    if (rc) return rc;
    rc = agent_store_open(a->config.work_dir, &a->store, err);
    if (rc == 0) {
        rc = store_cluster_check(&a->store, a->config.cluster_id_set ? a->config.cluster_id : NULL, err);
        if (rc == 0) rc = machine_check(a, err);
        if (rc == 0 && a->tls) rc = store_tls_note(&a->store, err);
        if (rc) agent_store_close(&a->store);
    }
    if (rc) {
        tls_close(a->tls);
        return rc;
    }
    host_admission_load(&a->admission, &a->store, a->config.bind_host);
    if (a->admission.rejected) rejection_log();
    address_watch_find_master(&a->config, &a->admission, a->tls);
    (void)address_watch_tick(&a->address, &a->config, &a->admission);
    scope_open(a);
    containment_choose(a);
    (void)uv_loop_init(&a->loop);
    a->started_wall_ms = clock_wall_ms();
    flag_values_set("work_dir", a->store.work); /* the absolute path, with which those of sandboxes begin */
    files_find_log();
    a->host_file = host_file_new(a->config.run_dir, "agent");
    rc = parts_open(a, err);
    if (rc == 0) started_log(a);
    if (rc == 0) http_masters_guess(a);
    if (rc == 0) notify_ready(&a->notify);
    (void)uv_run(&a->loop, UV_RUN_DEFAULT);
    if (a->gone) (void)network_release_all(a->store.work);
    if (a->gone) (void)replicas_take_down(a->store.work);
    agent_api_free(a->api);
    volumes_free(a->volumes);
    images_free(a->images);
    fabric_free(a->fabric);
    if (a->engine) engine_free(a->engine);
    uplink_free(a->uplink);
    shortages_free(a->shortages);
    host_file_free(a->host_file);
    tasks_scope_close(&a->scope);
    (void)uv_loop_close(&a->loop);
    agent_store_close(&a->store);
    strays_done(&a->orphans.found);
    resources_done(&a->offered);
    tls_close(a->tls);
    return rc;
}

int agent_main(int argc, char **argv) {
    static struct agent_process process; /* zeroed, and too big for a stack */
    struct agent_process *a = &process;
    struct err err = {0};
    int rc = agent_config_read(argc, argv, &a->config, &err);
    if (rc == 0 && a->config.help) return 0;
    if (rc) {
        (void)fprintf(stderr, "conclave agent: %s (see conclave agent --help)\n", err.text);
        return rc == ERR_INVALID ? EXIT_USAGE : err_exit_status(rc);
    }
    log_setup(a->config.log_level, a->config.endpoint);
    oom_score_protect();
    if (a->config.instance_fault.code)
        log_event(LOG_WARN, "instance_data_ignored", "why=\"%s\"", a->config.instance_fault.text);
    notify_init(&a->notify);
    rc = descriptor_budget_plan(&a->budget, &a->config.tasks_max, &err);
    if (rc == 0) rc = agent_run(a, &err);
    notify_done(&a->notify);
    agent_config_done(&a->config);
    if (rc) {
        log_event(LOG_ERROR, "start_failed", "code=%s why=%s", err_name(rc), err.text);
        return rc == ERR_FORBIDDEN || rc == ERR_EXISTS ? EXIT_BAD_DATA : err_exit_status(rc);
    }
    return a->status;
}
