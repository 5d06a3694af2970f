/* SPDX-License-Identifier: Apache-2.0
 * The agent's process: flags, parts, loop, signals. */
#include "agent/agent.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/agent_private.h"
#include "agent/api/nested_frames.h"
#include "agent/lifecycle/network_release.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/exit_status.h"
#include "base/flag_values.h"
#include "base/log.h"
#include "base/rng.h"
#include "base/text_file.h"
#include "net/http_upload.h"

#define LISTEN_TRIES    50 /* of 100 ms: the address of an agent that is just being replaced */
#define LISTEN_PAUSE_MS 100
#define FILES_OWN       64 /* of the agent itself: its directory, links, measuring and removing */
#define FILES_A_TASK    2  /* while it starts, and while its health is checked */
#define FILES_LEAST     128
#define FILES_DNS_MAX   1024
#define UPKEEP_MS       1000
#define STRAYS_MS       3000 /* between looks at strays, while there are any */

static int send_update(void *ctx, const struct instance *task, const struct update *update) {
    return report_send(ctx, task, update);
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
    uv_close((uv_handle_t *)&a->term_signal, NULL);
    uv_close((uv_handle_t *)&a->int_signal, NULL);
    uv_close((uv_handle_t *)&a->hup_signal, NULL);
    uv_close((uv_handle_t *)&a->upkeep_timer, NULL);
    uv_close((uv_handle_t *)&a->strays_timer, NULL);
    permits_close(a->permits);
    pace_close(a->executor_pace);
    dns_close(a->dns);
    engine_close(a->engine);
    volumes_close(a->volumes);
    a->parts = 2;
    master_link_close(a->masters, on_part_closed, a);
    http_server_close(a->http, on_part_closed, a);
}

static void on_engine_fatal(void *ctx, const struct err *err) {
    log_event(LOG_ERROR, "disk_failed", "%s; the agent ends, its tasks go on", err->text);
    if (((struct agent_process *)ctx)->engine) agent_stop(ctx, 1); /* else it is being opened, and that fails */
}

static int make_hello(void *ctx, bool watch_only, struct buf *ret) {
    return hello_make(ctx, watch_only, ret);
}

static int make_condition(void *ctx, struct buf *ret) {
    return condition_make(ctx, ret);
}

static void on_room_changed(void *ctx) {
    struct agent_process *a = ctx;
    if (a->masters && !a->stopping) master_link_condition(a->masters);
}

static void on_welcome(void *ctx) {
    struct agent_process *a = ctx;
    dns_linked(a->dns, true);
    engine_report_all(a->engine);
    renewal_welcome(&a->renewal);
    if (a->incarnation != a->store.fence.incarnation) engine_report_again(a->engine);
    a->incarnation = a->store.fence.incarnation;
}

static void on_lost(void *ctx) {
    struct agent_process *a = ctx;
    dns_linked(a->dns, false);
    volumes_leader_lost(a->volumes);
}

static void on_level(void *ctx, uint32_t level) {
    struct agent_process *a = ctx;
    if (!a->stopping) volumes_welcome(a->volumes, level);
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
    struct address first;
    a->http_masters = (struct http_guard_list){0};
    for (size_t i = 0; i < n; i++)
        http_guard_add(&a->http_masters, masters[i]);
    if (n > 0 && address_parse(masters[0], 0, 0, &first, NULL) == 0) a->http_masters_port = first.port;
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

static void on_order(void *ctx, uint16_t type, const uint8_t *payload, size_t len) {
    struct agent_process *a = ctx;
    if (!a->stopping) order_take(a, type, payload, len);
}

static void on_writable(void *ctx) {
    engine_pump(((struct agent_process *)ctx)->engine);
}

static void on_masters_fatal(void *ctx, int code, const char *why) {
    log_event(LOG_ERROR, "agent_ends", "%s; its tasks go on", why);
    agent_stop(ctx, code == ERR_FORBIDDEN ? EXIT_BAD_DATA : 1);
}

static void on_gone(void *ctx, const char *why) {
    struct agent_process *a = ctx;
    log_event(LOG_ERROR, "agent_ends",
              "%s; its tasks are killed. To use this host again, empty the work directory, but first copy what you "
              "need from its volumes/",
              why);
    engine_force_all(a->engine);
    a->gone = true;
    agent_stop(a, EXIT_BAD_DATA);
}

static void on_signal(uv_signal_t *handle, int signum) {
    struct agent_process *a = handle->data;
    log_event(LOG_INFO, "agent_stops", "signal=%d tasks=%zu go on", signum, task_table_count(engine_tasks(a->engine)));
    agent_stop(a, 0);
}

static void on_hangup(uv_signal_t *handle, int signum) {
    struct agent_process *a = handle->data;
    (void)signum;
    tls_poll(a->tls, clock_mono_ms(), true);
    renewal_tick(&a->renewal, clock_mono_ms(), true);
}

static void on_upkeep_timer(uv_timer_t *timer) {
    struct agent_process *a = timer->data;
    notify_alive(&a->notify, clock_mono_ms());
    tls_poll(a->tls, clock_mono_ms(), false);
    renewal_tick(&a->renewal, clock_mono_ms(), false);
    /* An executor that sends no token cannot subscribe until a leader permits it. */
    if (a->permits && !master_link_is_welcome(a->masters)) executors_wait_anew(engine_executors(a->engine));
}

/* Finds what runs here beside our own tasks, and offers that much less. *ret_changed: it is another amount now. */
static int strays_look(struct agent_process *a, bool *ret_changed, struct err *err) {
    struct strays now;
    int rc = strays_find(&a->store, a->config.endpoint, &now, err);
    if (rc) return rc;
    *ret_changed = !resources_equal(&now.used, &a->strays.used);
    strays_done(&a->strays);
    a->strays = now;
    resources_copy(&a->offered, &a->config.resources);
    resources_remain(&a->offered, &now.used);
    if (!*ret_changed) return 0;
    struct buf text;
    buf_init(&text, 65536);
    (void)resources_print_text(&now.used, &text);
    log_event(
        now.n ? LOG_WARN : LOG_INFO, "strays",
        "tasks=%zu resources=%.*s pid=%d directory=%s: they run here for this agent, and its work directory does not "
        "know them; that much less is offered until they end. Copies of services never end by themselves: kill -9 of "
        "this pid ends one, and then the next is named",
        now.n, (int)text.len, text.len ? (char *)text.data : "", (int)now.pid, now.directory);
    buf_done(&text);
    return 0;
}

static void on_strays_timer(uv_timer_t *timer) {
    struct agent_process *a = timer->data;
    struct err err = {0};
    bool changed = false;
    if (strays_look(a, &changed, &err) != 0) log_event(LOG_WARN, "strays", "%s", err.text);
    if (changed) master_link_drop(a->masters, "what this agent offers has changed");
    if (a->strays.n == 0) (void)uv_timer_stop(timer);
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
    groups_note(a);
}

static void containment_choose(struct agent_process *a) {
    containment_find(a->config.shared_tmp, a->store.work, &a->containment);
    log_event(a->containment.notice[0] ? LOG_WARN : LOG_INFO, "containment", "%s tmp=%s %s",
              containment_name(&a->containment), a->containment.tmp ? "own" : "shared", a->containment.notice);
}

/* HTTP and DNS get a quarter of the descriptors at most, and tasks what is left: more could not be started. */
static int files_share_out(struct agent_process *a, struct err *err) {
    a->descriptors = descriptors_raise();
    if (a->descriptors < FILES_LEAST)
        return err_set(err, ERR_LIMIT, "this process may open %" PRIu64 " files, an agent needs %d: raise `ulimit -n`",
                       a->descriptors, FILES_LEAST);
    http_limits_default(&a->http_limits);
    a->dns_sockets = a->descriptors / 16 < FILES_DNS_MAX ? (unsigned)(a->descriptors / 16) : FILES_DNS_MAX;
    uint64_t http = a->descriptors / 4 - a->dns_sockets;
    if (http < a->http_limits.connections_max) a->http_limits.connections_max = (unsigned)http;
    uint64_t places = (a->descriptors - a->http_limits.connections_max - a->dns_sockets - FILES_OWN) / FILES_A_TASK;
    a->lines_free = a->http_limits.connections_max / 8; /* Such a call needs a second descriptor. */
    a->http_limits.connections_max -= a->lines_free;
    a->few_files = places < a->config.tasks_max;
    if (!a->few_files) return 0;
    log_event(LOG_INFO, "few_files",
              "limit=%" PRIu64 ": %" PRIu64 " tasks at a time, not %" PRIu64
              "; for more raise `ulimit -n` (LimitNOFILE)",
              a->descriptors, places, a->config.tasks_max);
    a->config.tasks_max = places;
    return 0;
}

/* The connections of an agent that was just killed may hold its port for some seconds. */
static int http_open(struct agent_process *a, struct err *err) {
    int rc = 0;
    for (int i = 0; i < LISTEN_TRIES; i++) {
        rc = http_server_open(a->net, &a->config.listen, &a->http_limits, api_handle, a, &a->http, err);
        if (rc == 0) http_server_use_tls(a->http, a->tls);
        if (rc == 0) http_server_take_uploads(a->http, "application/recordio", nested_input_begun);
        if (rc != ERR_IO) break;
        if (i == 0)
            log_event(LOG_WARN, "listen", "%s; trying again for %d s", err->text,
                      LISTEN_TRIES * LISTEN_PAUSE_MS / 1000);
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

/* With TLS the certificate says which cluster is ours. */
static int agent_tls_open(struct agent_process *a, struct err *err) {
    struct tls_identity self = {.role = TLS_AGENT};
    if (a->config.cluster_id_set) memcpy(self.cluster_id, a->config.cluster_id, sizeof self.cluster_id);
    int rc = tls_open(&a->config.tls, &self, &a->tls, err);
    if (rc) return rc;
    if (!a->tls) {
        log_event(LOG_WARN, "no_tls",
                  "links are plain, anybody may pretend to be a master: keep them in a trusted "
                  "network, or give --tls-ca, --tls-cert and --tls-key");
        return 0;
    }
    a->config.cluster_id_set = true;
    memcpy(a->config.cluster_id, tls_self(a->tls)->cluster_id, sizeof a->config.cluster_id);
    return 0;
}

static int masters_open(struct agent_process *a, struct err *err) {
    const struct master_link_options options = {
        .net = a->net,
        .store = &a->store,
        .masters = a->config.masters,
        .master_n = a->config.master_n,
        .tls = a->tls,
        .bind_host = a->config.bind_host[0] ? a->config.bind_host : NULL,
        .cluster_id = a->config.cluster_id_set ? a->config.cluster_id : NULL,
        .make_hello = make_hello,
        .make_condition = make_condition,
        .measure = host_use_measure,
        .on_welcome = on_welcome,
        .on_lost = on_lost,
        .on_level = on_level,
        .on_http_masters = on_http_masters,
        .on_order = on_order,
        .on_writable = on_writable,
        .on_gone = on_gone,
        .on_fatal = on_masters_fatal,
        .ctx = a,
    };
    a->incarnation = a->store.fence.incarnation;
    int rc = master_link_open(&options, &a->masters, err);
    if (rc == 0 && a->tls) a->permits = permits_new(&a->loop, a->masters, api_handle, a);
    return rc;
}

static int volumes_send(void *ctx, const Conclave__Link__Volumes *list) {
    const struct agent_process *a = ctx;
    return master_link_send(a->masters, LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__VOLUMES, &list->base);
}

static bool volumes_obey(void *ctx, const Conclave__Link__Fence *fence) {
    return master_link_obeys(((struct agent_process *)ctx)->masters, fence);
}

static int volumes_start(struct agent_process *a, struct err *err) {
    const struct volumes_options options = {.loop = &a->loop,
                                            .net = a->net,
                                            .tls = a->tls,
                                            .store = &a->store,
                                            .hostname = a->config.hostname,
                                            .send = volumes_send,
                                            .obeys = volumes_obey,
                                            .ctx = a};
    a->volumes = volumes_open(&options);
    return a->volumes ? 0 : err_set(err, ERR_NOMEM, "no memory");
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
        .endpoint = a->config.endpoint,
        .ip = a->config.ip[0] ? a->config.ip : NULL,
        .tasks_max = (size_t)a->config.tasks_max,
        .few_files = a->few_files,
        .kept_max = (size_t)a->config.kept_max,
        .kept_age_ms = a->config.kept_age_s * 1000,
        .executor_timeout_ms = a->config.executor_timeout_s * 1000,
        .send = send_update,
        .on_room_changed = on_room_changed,
        .on_fatal = on_engine_fatal,
        .ctx = a,
    };
    return engine_open(&options, &a->engine, err);
}

static void signals_open(struct agent_process *a) {
    (void)uv_signal_init(&a->loop, &a->term_signal);
    (void)uv_signal_init(&a->loop, &a->int_signal);
    (void)uv_signal_init(&a->loop, &a->hup_signal);
    (void)uv_timer_init(&a->loop, &a->upkeep_timer);
    (void)uv_timer_init(&a->loop, &a->strays_timer);
    a->strays_timer.data = a;
    if (a->strays.n) (void)uv_timer_start(&a->strays_timer, on_strays_timer, STRAYS_MS, STRAYS_MS);
    a->term_signal.data = a->int_signal.data = a->hup_signal.data = a->upkeep_timer.data = a;
    (void)uv_signal_start(&a->hup_signal, on_hangup, SIGHUP);
    (void)uv_timer_start(&a->upkeep_timer, on_upkeep_timer, UPKEEP_MS, UPKEEP_MS);
    (void)uv_signal_start(&a->term_signal, on_signal, SIGTERM);
    (void)uv_signal_start(&a->int_signal, on_signal, SIGINT);
}

/* Opens the parts one after the other; on failure closes what is open. The loop is drained by the caller. */
static int parts_open(struct agent_process *a, struct err *err) {
    a->net = net_open(&a->loop);
    if (!a->net) return err_set(err, ERR_NOMEM, "no memory");
    int rc = http_open(a, err); /* before anything is taken back: a second agent on the address changes nothing */
    if (rc) goto close_net;
    bool changed;
    rc = strays_look(a, &changed, err); /* before a copied directory's tasks are taken for ended */
    if (rc) goto close_http;
    names_open(a); /* before any task starts */
    rc = volumes_start(a, err);
    if (rc) goto close_http;
    rc = engine_start(a, err);
    if (rc) goto close_volumes;
    volumes_recovered(a->volumes);
    rc = masters_open(a, err);
    if (rc) goto close_engine;
    a->executor_pace = pace_new(&a->loop, a->http_limits.connections_max, executor_serve, a);
    if (a->config.tls_renew) renewal_init(&a->renewal, &a->config.tls, a->tls, a->masters);
    signals_open(a);
    return 0;
close_engine:
    engine_close(a->engine);
close_volumes:
    volumes_close(a->volumes);
close_http:
    dns_close(a->dns);
    a->parts = 1;
    http_server_close(a->http, on_part_closed, a);
    return rc;
close_net:
    net_close(a->net, NULL, NULL);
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
    int rc = agent_tls_open(a, err);
    if (rc) return rc;
    random_bytes(&a->number, sizeof a->number);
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
    volumes_free(a->volumes);
    if (a->engine) engine_free(a->engine);
    dns_free(a->dns);
    host_file_free(a->host_file);
    tasks_scope_close(&a->scope);
    (void)uv_loop_close(&a->loop);
    agent_store_close(&a->store);
    strays_done(&a->strays);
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
    notify_init(&a->notify);
    rc = files_share_out(a, &err);
    if (rc == 0) rc = agent_run(a, &err);
    notify_done(&a->notify);
    agent_config_done(&a->config);
    if (rc) {
        log_event(LOG_ERROR, "start_failed", "code=%s why=%s", err_name(rc), err.text);
        return rc == ERR_FORBIDDEN || rc == ERR_EXISTS ? EXIT_BAD_DATA : err_exit_status(rc);
    }
    return a->status;
}
