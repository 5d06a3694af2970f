/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/master_run.h"

#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/descriptors.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/notify.h"
#include "base/version.h"
#include "consensus/log/crash_mark.h"
#include "net/host_file.h"
#include "net/tls_clock.h"
#include "net/zookeeper/zookeeper_server.h"
#include "scheduler/node/host_address.h"
#include "scheduler/node/leader_node.h"
#include "scheduler/node/turn.h"
#include "scheduler/master.h"

#define RUN_MAGIC       0x4d52554eu
#define HOST_FILE_TICKS 20 /* between looks at whether the masters' addresses have changed */

struct run {
    uint32_t magic;
    uv_loop_t loop;
    uv_timer_t timer, more; /* begin a tick, and go on with it */
    uv_signal_t term, interrupt, hangup;
    struct master *master;
    struct host_file *host_file;
    const uint8_t *cluster_id;
    struct zk_server *zookeeper; /* NULL: off */
    struct zk_node leader_node;
    unsigned ticks;
    char ca[PATH_MAX]; /* absolute; "": there is no TLS */
    bool ca_told, socket_tried;
    struct notify notify;
    struct detected_address address;
    int exit_status;
};

static void on_fatal(void *ctx, int exit_status) {
    (void)ctx;
    _exit(exit_status);
}

static void process_kill(void) {
    (void)raise(SIGKILL);
}

static void socket_open(struct run *run) {
    char path[HOST_PATH_BYTES];
    struct err err;
    run->socket_tried = host_file_socket(run->host_file, path);
    if (run->socket_tried && master_listen_local(run->master, path, &err))
        log_event(LOG_WARN, "no_admin_socket", "%s; use --run-dir to specify another directory", err.text);
}

static void host_file_update(struct run *run) {
    char masters[MASTERS_MAX * ADDRESS_TEXT_MAX];
    bool tell_ca = *run->ca && master_checks_access(run->master);
    if (run->ticks++ % HOST_FILE_TICKS && tell_ca == run->ca_told) return;
    run->ca_told = tell_ca;
    host_file_set_ca(run->host_file, tell_ca ? run->ca : NULL);
    master_addresses(run->master, masters, sizeof masters);
    host_file_tell(run->host_file, run->cluster_id, masters);
    if (!run->socket_tried) socket_open(run);
}

static int zookeeper_open(struct run *run, const struct master_config *config, struct shares *shares, struct err *err) {
    if (!config->zk_listen.port) return 0;
    unsigned clients = shares_take_zookeeper(shares);
    int rc = zk_server_open(&run->loop, &config->zk_listen, config->zk_path, clients, &run->zookeeper, err);
    return rc ? err_wrap(err, "--zk-port") : 0;
}

static void zookeeper_update(struct run *run) {
    if (!run->zookeeper) return;
    bool known = leader_node_update(master_leader(run->master), &run->leader_node);
    zk_server_tick(run->zookeeper, known ? &run->leader_node : NULL, clock_mono_ms());
}

static void on_tick_more(uv_timer_t *timer);

/* A timer of 0 that its own callback starts would run before the loop polls. */
static void tick_go_on(struct run *run) {
    if (master_tick(run->master, clock_mono_ms()))
        CHECK(uv_timer_start(&run->more, on_tick_more, 1, 0) == 0);
    else
        (void)uv_timer_stop(&run->more);
}

static void on_tick_more(uv_timer_t *timer) {
    if (!turn_yields(timer, on_tick_more)) tick_go_on(timer->data);
}

static void address_check(struct run *run) {
    if (run->notify.fd < 0 || run->exit_status || !*run->address.recorded.host) return;
    if (!host_address_only_master(master_leader(run->master))) return;
    if (!detected_address_outdated(&run->address, clock_mono_ms())) return;
    run->exit_status = 1;
    master_stop(run->master);
}

static void on_tick(uv_timer_t *timer) {
    struct run *run = timer->data;
    CHECK_MAGIC(run, RUN_MAGIC);
    tick_go_on(run);
    host_file_update(run);
    zookeeper_update(run);
    address_check(run);
    notify_alive(&run->notify, clock_mono_ms());
    if (master_may_end(run->master)) uv_stop(&run->loop);
}

static void on_stop(uv_signal_t *handle, int number) {
    struct run *run = handle->data;
    CHECK_MAGIC(run, RUN_MAGIC);
    log_event(LOG_INFO, "stopping", "signal=%d", number);
    master_stop(run->master);
    if (master_may_end(run->master)) uv_stop(&run->loop);
}

static void on_hangup(uv_signal_t *handle, int number) {
    struct run *run = handle->data;
    CHECK_MAGIC(run, RUN_MAGIC);
    (void)number;
    master_reload(run->master);
}

/* Divides the descriptors before the first connection, so that the log always gets its next file. */
static int share_out(struct shares *ret, struct err *err) {
    shares_make(descriptors_raise(), memory_limit(), ret);
    if (ret->limit < SHARES_LEAST)
        return err_set(err, ERR_LIMIT,
                       "the open file limit is %" PRIu64 ", but a master requires %u: raise `ulimit -n` (LimitNOFILE=)",
                       ret->limit, SHARES_LEAST);
    log_event(LOG_INFO, "descriptors", "limit=%" PRIu64 " kept=%u http=%u agents=%u", ret->limit, ret->kept, ret->http,
              ret->links);
    log_event(LOG_INFO, "memory", "limit=%" PRIu64, ret->memory);
    return 0;
}

static void signal_catch(struct run *run, uv_signal_t *handle, int number, uv_signal_cb cb) {
    CHECK(uv_signal_init(&run->loop, handle) == 0);
    handle->data = run;
    CHECK(uv_signal_start(handle, cb, number) == 0);
}

static void run_begin(struct run *run) {
    signal_catch(run, &run->term, SIGTERM, on_stop);
    signal_catch(run, &run->interrupt, SIGINT, on_stop);
    signal_catch(run, &run->hangup, SIGHUP, on_hangup);
    CHECK(uv_timer_init(&run->loop, &run->timer) == 0 && uv_timer_init(&run->loop, &run->more) == 0);
    run->timer.data = run->more.data = run;
    CHECK(uv_timer_start(&run->timer, on_tick, MASTER_TICK_MS, MASTER_TICK_MS) == 0);
}

static void on_closed(void *ctx) {
    (void)ctx; /* the loop ends by itself when nothing is open */
}

static void run_end(struct run *run) {
    zk_server_close(run->zookeeper);
    notify_done(&run->notify);
    host_file_free(run->host_file);
    uv_close((uv_handle_t *)&run->term, NULL);
    uv_close((uv_handle_t *)&run->interrupt, NULL);
    uv_close((uv_handle_t *)&run->hangup, NULL);
    uv_close((uv_handle_t *)&run->timer, NULL);
    uv_close((uv_handle_t *)&run->more, NULL);
    master_close(run->master, on_closed, NULL);
    (void)uv_run(&run->loop, UV_RUN_DEFAULT);
    master_free(run->master);
    CHECK(uv_loop_close(&run->loop) == 0);
}

int master_run(const struct master_config *config) {
    struct run run = {.magic = RUN_MAGIC, .cluster_id = config->replica.cluster_id, .address = config->address};
    struct master_process process = {.on_fatal = on_fatal};
    struct err err = {0};
    CHECK(uv_loop_init(&run.loop) == 0);
    notify_init(&run.notify);
    if (run.notify.fd >= 0) process.kill = process_kill;
    crash_mark_catch();
    tls_clock_await(&config->tls, &(struct tls_identity){.role = TLS_MASTER}, !config->ca_key, &run.notify);
    int rc = share_out(&process.shares, &err);
    if (rc == 0) rc = zookeeper_open(&run, config, &process.shares, &err);
    if (rc == 0) rc = master_open(config, &process, &run.loop, &run.master, &err);
    if (rc == 0 && config->marathon_listen.port && master_listen_also(run.master, &config->marathon_listen, &err))
        rc = err_wrap(&err, "--marathon-port");
    if (rc) {
        log_event(LOG_ERROR, "start_failed", "code=%s why=%s", err_name(rc), err.text);
        return err_exit_status(rc); /* the process ends: what was opened goes with it */
    }
    run.host_file = host_file_new(config->run_dir, "master");
    if (!config->tls.ca || !realpath(config->tls.ca, run.ca)) *run.ca = '\0';
    run_begin(&run);
    host_file_update(&run);
    notify_ready(&run.notify);
    log_event(LOG_INFO, "started", "node=%" PRIu64 " http=%s link=%s version=%s", config->replica.node_id,
              config->http_advertise, config->link_advertise, conclave_version);
    (void)uv_run(&run.loop, UV_RUN_DEFAULT);
    run_end(&run);
    return run.exit_status;
}
