/* SPDX-License-Identifier: Apache-2.0
 * call_load MASTER AGENT VICTIM SEED CALLS
 *
 * Sends at least CALLS random calls to a new cluster, several at once, and prints their counts as JSON. MASTER and
 * AGENT are IP:PORT. VICTIM is the id of another agent, which operator calls may drain and remove towards the end. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "call_random.h"
#include "exchange.h"
#include "log_follower.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/protobuf.h"
#include "wire/recordio.h"

#define FRAMEWORKS   3
#define LANES        32 /* connections for calls; the first ones are those of operators */
#define AGENT_LANES  2
#define MASTER_LANES 3
#define STATUS_END   600

struct client {
    struct known known;
    struct exchange stream;
    struct recordio_decoder records;
    char stream_header[80];
    bool subscribed;
};

struct load {
    struct rng rng;
    struct buf body;
    struct client clients[FRAMEWORKS];
    struct exchange lanes[LANES];
    uint64_t calls, valid, statuses[STATUS_END], kinds[CALL_KINDS];
};

static void call_send(struct load *l, struct exchange *x, enum call_kind kind, struct known *known,
                      const char *header) {
    char headers[256];
    const char *type = call_random(&l->rng, kind, known, &l->body);
    snprintf(headers, sizeof headers, "Content-Type: %s\r\nAccept: %s\r\n%s", type,
             kind == CALL_SUBSCRIBE ? "application/x-protobuf" : type, header);
    exchange_send(x, kind == CALL_MASTER || kind == CALL_AGENT ? "/api/v1" : "/api/v1/scheduler", headers, &l->body);
    l->calls++;
    l->kinds[kind]++;
}

static bool call_succeeds(struct load *l, struct exchange *x) {
    int status = exchange_wait(x);
    if (status >= 500 && status != 501 && status != 503) exchange_fail(x, "the server has failed");
    if (status >= 400 && x->body.len == 0) exchange_fail(x, "the refusal gives no reason");
    l->statuses[status]++;
    return status < 300;
}

static void id_keep(char ret[KNOWN_ID_MAX], const char *id) {
    snprintf(ret, KNOWN_ID_MAX, "%s", id);
}

static void event_take(struct client *c, const struct recordio_record *record) {
    struct arena arena;
    struct err err;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, 64u << 20);
    if (protobuf_parse(&mesos__v1__scheduler__event__descriptor, record->data, record->len, PROTOBUF_REFUSE_UNKNOWN,
                       &arena, &message, &err))
        exchange_fail(&c->stream, err.text);
    const Mesos__V1__Scheduler__Event *event = (const Mesos__V1__Scheduler__Event *)message;
    if (event->subscribed) id_keep(c->known.framework, event->subscribed->framework_id->value);
    c->subscribed |= event->subscribed != NULL;
    if (event->offers) {
        id_keep(c->known.offer, event->offers->offers[0]->id->value);
        id_keep(c->known.agent, event->offers->offers[0]->agent_id->value);
    }
    if (event->update && event->update->status->uuid.len == sizeof c->known.uuid) {
        id_keep(c->known.task, event->update->status->task_id->value);
        memcpy(c->known.uuid, event->update->status->uuid.data, sizeof c->known.uuid);
    }
    arena_done(&arena);
}

/* Takes the events that have come. A client whose stream has ended begins again as a new framework. */
static void client_read(struct client *c) {
    struct recordio_record record;
    do {
        const uint8_t *data = c->stream.body.data;
        size_t len = c->stream.body.len;
        while (len && recordio_decode(&c->records, &data, &len, &record, NULL) == 1)
            event_take(c, &record);
        if (c->records.failed) exchange_fail(&c->stream, "the stream is no RecordIO");
        buf_clear(&c->stream.body);
    } while (!c->stream.response.done && exchange_read(&c->stream, !c->subscribed));
    if (!c->stream.response.done) return;
    c->subscribed = false;
    c->known.framework[0] = '\0';
}

static void client_subscribe(struct load *l, struct client *c) {
    c->subscribed = false;
    exchange_close(&c->stream);
    recordio_decoder_done(&c->records);
    recordio_decoder_init(&c->records, 4u << 20);
    call_send(l, &c->stream, CALL_SUBSCRIBE, &c->known, "");
    if (!call_succeeds(l, &c->stream)) return;
    snprintf(c->stream_header, sizeof c->stream_header, "Mesos-Stream-Id: %s\r\n",
             exchange_header(&c->stream, "Mesos-Stream-Id"));
    client_read(c);
    l->valid += c->subscribed;
}

static void round_run(struct load *l, const char *victim) {
    struct known operators = l->clients[0].known;
    id_keep(operators.agent, victim);
    for (struct client *c = l->clients; c < l->clients + FRAMEWORKS; c++) {
        if (c->subscribed) client_read(c);
        if (!c->subscribed || rng_below(&l->rng, 30) == 0) client_subscribe(l, c);
    }
    for (unsigned i = 0; i < LANES; i++) {
        struct client *c = &l->clients[i % FRAMEWORKS];
        if (i < AGENT_LANES + MASTER_LANES)
            call_send(l, &l->lanes[i], i < AGENT_LANES ? CALL_AGENT : CALL_MASTER, &operators, "");
        else
            call_send(l, &l->lanes[i], CALL_SCHEDULER, &c->known, c->stream_header);
    }
    for (unsigned i = 0; i < LANES; i++)
        l->valid += call_succeeds(l, &l->lanes[i]);
}

static void counts_print(const struct load *l, uint64_t changed) {
    printf("{\"calls\":%" PRIu64 ",\"valid\":%" PRIu64 ",\"changed_state\":%" PRIu64, l->calls, l->valid, changed);
    printf(",\"operator_calls\":%" PRIu64 ",\"agent_calls\":%" PRIu64, l->kinds[CALL_MASTER], l->kinds[CALL_AGENT]);
    for (int status = 0; status < STATUS_END; status++)
        if (l->statuses[status]) printf(",\"status_%d\":%" PRIu64, status, l->statuses[status]);
    puts("}");
}

int main(int argc, char **argv) {
    static struct load l;
    CHECK(argc == 6);
    const char *master = argv[1], *agent = argv[2], *victim = argv[3];
    uint64_t calls = strtoull(argv[5], NULL, 10);
    rng_seed(&l.rng, strtoull(argv[4], NULL, 10));
    buf_init(&l.body, 4u << 20);
    for (unsigned i = 0; i < FRAMEWORKS; i++) {
        exchange_init(&l.clients[i].stream, master);
        strcpy(l.clients[i].stream_header, "Mesos-Stream-Id: none\r\n");
    }
    for (unsigned i = 0; i < LANES; i++)
        exchange_init(&l.lanes[i], i < AGENT_LANES ? agent : master);
    while (l.calls < calls)
        round_run(&l, l.calls > calls / 10 * 9 ? victim : "unknown");
    counts_print(&l, log_count_changes(master));
    return 0;
}
