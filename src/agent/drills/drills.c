/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/drills/drills.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/drills/cut.h"
#include "base/clock.h"
#include "base/log.h"
#include "conclave/drill.pb-c.h"
#include "wire/drill_limits.h"
#include "wire/protobuf.h"

#define RECORD_FILE  "drill"
#define RECORD_BYTES 13 /* the incarnation, the drill's number, and whether it was injected */
#define ARENA_BYTES  (1u << 20)

bool agent_may_drill(const char *endpoint, bool installed) {
    struct address address;
    return installed && geteuid() == 0 && address_parse(endpoint, 0, 0, &address, NULL) == 0 &&
           !address_is_loopback(&address) && strcmp(address.host, "localhost") != 0;
}

static int record_save(const struct agent_drills *d, struct err *err) {
    uint8_t record[RECORD_BYTES];
    store_u32(record, d->attempt.incarnation);
    store_u64(record + 4, d->attempt.number);
    record[12] = d->attempt.injected;
    return file_replace(d->store->meta_fd, RECORD_FILE, record, sizeof record, true, err);
}

/* A damaged record is ignored, because the start time of its order protects against a repetition too. */
void agent_drills_open(struct agent_drills *d) {
    struct err err = {0};
    struct buf record;
    buf_init(&record, 4096);
    if (file_load(d->store->meta_fd, RECORD_FILE, &record, &err) == 0 && record.len == RECORD_BYTES) {
        d->attempt = (struct drill_attempt){load_u32(record.data), load_u64(record.data + 4), .recorded = true,
                                            .injected = record.data[12] || cut_is_scheduled()};
        d->has_table = d->enabled;
        if (!d->attempt.injected) (void)err_set(&d->attempt.failure, ERR_IO, "its agent was restarted");
    }
    buf_done(&record);
}

static int inject(struct agent_drills *d, const Conclave__Drill__Order *order, struct err *err) {
    if (order->duration_ms < DRILL_DURATION_MIN_MS || order->duration_ms > DRILL_DURATION_MAX_MS)
        return err_set(err, ERR_INVALID, "the duration is out of range");
    if (!order->boot_id || strcmp(order->boot_id, d->store->boot_id) != 0)
        return err_set(err, ERR_INVALID, "the host has rebooted");
    d->attempt.recorded = true;
    int rc = record_save(d, err);
    if (rc == 0) rc = cut_schedule(d->own_ip, order->start_clock_ms, order->duration_ms, err);
    if (rc) return rc;
    d->attempt.injected = d->has_table = true;
    log_event(LOG_WARN, "drill_cut",
              "drill=%" PRIu64 " duration_ms=%" PRIu64 ": cutting this host off from the network", order->drill,
              order->duration_ms);
    (void)record_save(d, &(struct err){0}); /* Without it, only the report after a restart is less exact. */
    return 0;
}

static void order_take(struct agent_drills *d, const Conclave__Drill__Order *order) {
    struct drill_attempt *a = &d->attempt;
    Conclave__Drill__Status status = CONCLAVE__DRILL__STATUS__INIT;
    if (a->incarnation != order->fence->incarnation || a->number != order->drill) {
        *a = (struct drill_attempt){.incarnation = order->fence->incarnation, .number = order->drill};
        (void)cut_check(d->own_ip, &a->failure);
    }
    if (order->has_start_clock_ms && !a->recorded && !a->failure.code) (void)inject(d, order, &a->failure);
    status.drill = order->drill;
    status.state = a->injected ? CONCLAVE__DRILL__STATUS__STATE__INJECTED : CONCLAVE__DRILL__STATUS__STATE__READY;
    if (a->failure.code) {
        status.state = CONCLAVE__DRILL__STATUS__STATE__FAILED;
        status.error = a->failure.text;
    }
    status.boot_id = (char *)d->store->boot_id;
    status.clock_ms = clock_boot_ms();
    (void)master_link_send(d->masters, LINK_CONTROL, CONCLAVE__LINK__FRAME_TYPE__DRILL_STATUS, &status.base);
}

int agent_drills_order_take(struct agent_drills *d, const uint8_t *payload, size_t len, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    int rc = protobuf_parse(&conclave__drill__order__descriptor, payload, len, 0, &arena, &message, err);
    const Conclave__Drill__Order *order = (const Conclave__Drill__Order *)message;
    if (rc == 0 && d->enabled && master_link_obeys(d->masters, order->fence)) order_take(d, order);
    arena_done(&arena);
    return rc;
}

void agent_drills_tick(struct agent_drills *d) {
    if (!d->has_table || cut_is_scheduled()) return;
    cut_table_remove();
    d->has_table = false;
}
