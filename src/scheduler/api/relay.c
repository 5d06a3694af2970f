/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/relay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/err_cause.h"
#include "base/queue.h"
#include "base/released_text.h"
#include "net/credential.h"
#include "net/http_client.h"
#include "net/http_upload.h"
#include "net/master_headers.h"
#include "scheduler/api/access.h"
#include "scheduler/api/job_access.h"
#include "scheduler/node/job_token.h"
#include "wire/nested_call.h"
#include "wire/pushed_image.h"
#include "wire/volume_stream.h"

#define FORWARDED         "Conclave-Forwarded"
#define FORWARDED_FOR_CLI "cli" /* its value if call_is_from_cli; earlier releases ignore the value */
#define PATIENCE_MS       10000
#define READ_MS           1500     /* is short, because this master can answer instead */
#define TARGET_MS         3000     /* to connect, including TLS; the CLI allows the same for a direct connection */
#define DEPOSED_MS        500      /* in which a former leader that is alive has answered */
#define LONG_MS           120000   /* for a change of the members, and for any request that names its master */
#define EXEC_MS           86400000 /* for a command in a task to end, or to take its input */
#define RELAYS_MAX        64u      /* of each kind */
#define VOLUMES_MAX       4u
#define FILES_FAST_MAX    8u /* With more reads under way, a further one has a limited rate. */
#define FILE_BYTES_PER_S  (4u << 20)
#define FIELDS_MAX        12
#define CHANGE_MAX        (256u << 10) /* bytes of a request, and of a whole answer */
#define ANSWER_MAX        (2u << 20)

enum relay_kind {
    RELAY_READS,
    RELAY_CHANGES,
    RELAY_LOCAL,
    RELAY_TARGETED,
    RELAY_TARGETED_STREAMS, /* separate, so that the calls that end a stream always find a slot */
    RELAY_EXECS,
    RELAY_EXEC_STREAMS,
    RELAY_VOLUMES,
    RELAY_IMAGES,
    RELAY_KINDS
};
_Static_assert(SHARE_RELAYS + RELAY_KINDS <= HTTP_SHARE_KINDS, "each kind of relay needs a share");

struct relays {
    unsigned counts[RELAY_KINDS]; /* in progress */
    struct queue at_leader;       /* the changes that relays_tick may give up */
};

struct relay {
    struct call call; /* its arena is gone */
    struct http_client *client;
    enum relay_kind kind;
    uint64_t leader_id;  /* to which a change has gone; 0: it is not in `at_leader` */
    uint64_t deposed_ms; /* since when another master is known to lead, or 0 */
    struct queue at_leader;
    void (*failed)(struct relay *r, const struct http_client_answer *answer);
    void (*here)(struct call *call);
    char host[128];                            /* of an agent's file */
    char disposition[FILES_DISPOSITION_BYTES]; /* empty unless it is a download */
    bool streaming, verbatim, records;
    bool typed;      /* the headers pass as in a verbatim answer */
    bool for_itself; /* the request names no principal */
};

struct relays *relays_new(void) {
    struct relays *relays = calloc(1, sizeof *relays);
    if (relays) queue_init(&relays->at_leader);
    return relays;
}

void relays_free(struct relays *relays) {
    free(relays);
}

static void relay_free(struct relay *r) {
    r->call.modules->relays->counts[r->kind]--;
    if (r->leader_id) queue_remove(&r->at_leader);
    free(r);
}

static void on_closed(void *ctx) {
    struct relay *r = ctx;
    http_client_stop(r->client);
    relay_free(r);
}

/* The type is never the agent's, so no file can become a page of this origin. */
static size_t answer_fields(const struct relay *r, int status, struct http_field ret[FIELDS_MAX]) {
    static const struct {
        const char *name;
        bool always; /* else only in a verbatim answer */
    } passed[] = {{"Conclave-Gone", true},    {"Conclave-Size", true},
                  {"Retry-After", true},      {"Content-Type", false},
                  {"Location", false},        {"Conclave-Index", false},
                  {"Mesos-Stream-Id", false}, {"Marathon-Deployment-Id", false},
                  {"Conclave-Notes", false},  {ERR_CAUSE_HEADER, true}};
    bool download = status == 200 && *r->disposition;
    const char *type = download ? "application/octet-stream" : status == 200 ? "application/json" : "text/plain";
    size_t n = 0;
    if (status == 200 && r->records) type = "application/recordio";
    if (!r->verbatim && !r->typed) ret[n++] = (struct http_field){"Content-Type", type};
    if (download) ret[n++] = (struct http_field){"Content-Disposition", r->disposition};
    for (size_t i = 0; i < sizeof passed / sizeof *passed; i++) {
        const char *value = http_client_header(r->client, passed[i].name);
        if (value && (r->verbatim || r->typed || passed[i].always))
            ret[n++] = (struct http_field){passed[i].name, value};
    }
    return n;
}

static void stream_begin(struct relay *r) {
    struct http_field fields[FIELDS_MAX];
    if (!r->streaming) http_stream_begin(r->call.x, 200, fields, answer_fields(r, 200, fields));
    r->streaming = true;
}

static void on_drained(void *ctx) {
    http_client_resume(((struct relay *)ctx)->client);
}

static void on_piece(void *ctx, const uint8_t *data, size_t len) {
    struct relay *r = ctx;
    stream_begin(r);
    if (http_stream_chunk(r->call.x, data, len) == 0) http_stream_on_drained(r->call.x, on_drained, r);
}

/* The peer's Conclave-Error header takes precedence, but a released peer sends none. */
static void answer_forward(const struct relay *r, const struct http_client_answer *answer) {
    struct http_field fields[FIELDS_MAX];
    size_t field_n = answer_fields(r, answer->status, fields);
    http_set_error_cause(r->call.x, released_error_cause(answer->status, answer->body, answer->body_len));
    http_reply(r->call.x, answer->status, fields, field_n, answer->body, answer->body_len);
}

static void on_answer(void *ctx, const struct http_client_answer *answer) {
    struct relay *r = ctx;
    struct http_exchange *x = r->call.x;
    http_exchange_on_closed(x, NULL, NULL);
    if (answer->status == 200 && *r->disposition) stream_begin(r); /* an empty file has no piece */
    if (r->streaming && answer->err.code)
        http_abort(x);
    else if (r->streaming)
        http_stream_end(x);
    else if (answer->status < 200 || (r->here && answer->status >= 500))
        r->failed(r, answer);
    else
        answer_forward(r, answer);
    relay_free(r);
}

/* A bulk transfer holds each piece in memory up to three times, so only a few are allowed. Exec streams get half of
 * the slots, so that their input always finds one. */
static bool relay_slot_take(const struct relay *r) {
    unsigned max = r->kind == RELAY_VOLUMES || r->kind == RELAY_IMAGES ? VOLUMES_MAX : RELAYS_MAX;
    const unsigned *counts = r->call.modules->relays->counts;
    unsigned descriptors = shares_relays(&r->call.parts->shares), count = counts[r->kind];
    if (descriptors < max) max = descriptors;
    if (r->kind == RELAY_EXEC_STREAMS && count + counts[RELAY_EXECS] >= max) return false;
    if (r->kind == RELAY_EXEC_STREAMS) max /= 2;
    if (r->kind == RELAY_EXECS) count += counts[RELAY_EXEC_STREAMS];
    return count < max && call_share_take(&r->call, SHARE_RELAYS + r->kind, 1, count, max);
}

/* False: there is no room for it, and the call is not answered. */
static bool relay_start(const struct relay *wanted, const struct http_client_request *plain) {
    struct http_field fields[FIELDS_MAX] = {{CREDENTIAL_ACTING_FOR, wanted->call.principal}};
    struct http_client_request request = *plain;
    const struct master_parts *parts = wanted->call.parts;
    struct relay *r = relay_slot_take(wanted) ? malloc(sizeof *r) : NULL;
    if (!r) return false;
    char job[CREDENTIAL_NAME_BYTES];
    if (caller_is_job(wanted->call.caller)) {
        job_name_make(wanted->call.caller->job.task, job);
        fields[0].value = job;
    }
    *r = *wanted;
    r->call.arena = NULL;
    for (size_t i = 0; i < plain->field_n; i++)
        fields[i + 1] = plain->fields[i];
    request.fields = fields + wanted->for_itself;
    request.field_n += !wanted->for_itself;
    request.tls = parts->tls;
    r->client = http_client_start(parts->net, &request, on_answer, r);
    if (!r->client) {
        free(r);
        return false;
    }
    r->call.modules->relays->counts[r->kind]++;
    if (r->leader_id) queue_push(&r->call.modules->relays->at_leader, &r->at_leader);
    http_exchange_on_closed(r->call.x, on_closed, r);
    return true;
}

/* ---- to the leader ---- */

static const struct http_field to_leader[] = {{FORWARDED, "1"}, {"Content-Type", "application/json"}};

/* Appends the idempotency headers of the request to `count` fields, and returns the new count. */
static size_t key_fields_add(const struct http_request *r, struct http_field fields[FIELDS_MAX], size_t count) {
    const char *key = http_request_header(r, IDEMPOTENCY_KEY_HEADER), *age = http_request_header(r, RESEND_AGE_HEADER);
    if (key) fields[count++] = (struct http_field){IDEMPOTENCY_KEY_HEADER, key};
    if (age) fields[count++] = (struct http_field){RESEND_AGE_HEADER, age};
    return count;
}

static void change_failed(struct relay *r, const struct http_client_answer *answer) {
    if (answer->sent)
        reply_outcome_unknown(r->call.x);
    else
        reply_no_leader(r->call.x);
}

bool relay_brought(const struct http_request *request) {
    return http_request_header(request, FORWARDED) != NULL;
}

/* The CLI of every release sends the default headers of libcurl, which include no User-Agent. */
bool call_is_from_cli(const struct call *call) {
    const char *forwarded = http_request_header(call->request, FORWARDED);
    if (forwarded) return !strcmp(forwarded, FORWARDED_FOR_CLI);
    const char *accept = http_request_header(call->request, "Accept");
    return accept && !strcmp(accept, "*/*") && !http_request_header(call->request, "User-Agent");
}

static bool has_flag(const struct call *call, enum route_flags flag) {
    return call->operation && (call->operation->flags & flag);
}

void relay_change(const struct call *call, const char *leader) {
    const struct http_request *r = call->request;
    bool marathon = !strncmp(r->path, "/v2/", 4); /* its errors are JSON too, and it has a limit of its own */
    bool slow = has_flag(call, ROUTE_SLOW);
    const struct relay relay = {.call = *call,
                                .kind = RELAY_CHANGES,
                                .leader_id = slow ? 0 : call->lead->leader_id,
                                .failed = change_failed,
                                .typed = marathon};
    struct http_field fields[FIELDS_MAX] = {to_leader[0], to_leader[1]};
    if (call_is_from_cli(call)) fields[0].value = FORWARDED_FOR_CLI;
    const struct http_client_request request = {.address = leader,
                                                .method = r->method,
                                                .target = r->target,
                                                .fields = fields,
                                                .field_n = key_fields_add(r, fields, 2),
                                                .body = r->body,
                                                .body_len = r->body_len,
                                                .timeout_ms = slow ? LONG_MS : PATIENCE_MS,
                                                .answer_bytes_max = CHANGE_MAX};
    if (relay_brought(r))
        reply_no_leader(call->x);
    else if (r->body_len > CHANGE_MAX && !marathon && !has_flag(call, ROUTE_LARGE))
        call_reply_text(call, 413, "The request is larger than 256 KiB");
    else if (!relay_start(&relay, &request))
        reply_unavailable(call->x, "Too many write requests are waiting for the leader: try again");
}

void relays_tick(struct relays *relays, uint64_t leader_id, uint64_t now_ms) {
    for (struct queue *q = relays->at_leader.next, *next; q != &relays->at_leader; q = next) {
        next = q->next;
        struct relay *r = QUEUE_ENTRY(q, struct relay, at_leader);
        if (r->deposed_ms == 0 && leader_id != 0 && leader_id != r->leader_id) r->deposed_ms = now_ms;
        if (r->deposed_ms == 0 || now_ms - r->deposed_ms < DEPOSED_MS) continue;
        http_exchange_on_closed(r->call.x, NULL, NULL);
        http_client_stop(r->client);
        reply_outcome_unknown(r->call.x);
        relay_free(r);
    }
}

static void read_failed(struct relay *r, const struct http_client_answer *answer) {
    (void)answer;
    r->here(&r->call);
}

void relay_read(struct call *call, void (*here)(struct call *call)) {
    const struct relay relay = {.call = *call, .kind = RELAY_READS, .failed = read_failed, .here = here};
    struct http_client_request request = {.target = call->request->target,
                                          .fields = to_leader,
                                          .field_n = 1,
                                          .timeout_ms = READ_MS,
                                          .answer_bytes_max = ANSWER_MAX};
    if (call->lead->current || relay_brought(call->request) || http_request_header(call->request, "Conclave-Read") ||
        !leader_known(call->lead, &request.address, NULL) || !relay_start(&relay, &request))
        here(call);
}

/* ---- to another master ---- */

static void member_failed(struct relay *r, const struct http_client_answer *answer) {
    call_reply_format(&r->call, 502, "The requested master is not responding (%s)", answer->err.text);
}

void relay_member(const struct call *call, const char *member, const char *target) {
    const struct relay relay = {.call = *call, .kind = RELAY_READS, .failed = member_failed, .for_itself = true};
    const struct http_client_request request = {
        .address = member, .target = target, .timeout_ms = READ_MS, .answer_bytes_max = ANSWER_MAX};
    if (!relay_start(&relay, &request))
        reply_unavailable(call->x, "This master is forwarding too many read requests: try again");
}

/* ---- to the master that the client names ---- */

static void reply_unreachable(struct http_exchange *x, const char *reason) {
    const struct http_field unreachable = {MASTER_UNREACHABLE_HEADER, reason};
    http_reply(x, 502, &unreachable, 1, reason, strlen(reason));
}

/* Without an answer the connection is cut, as it would be if the client had asked that master itself. */
static void verbatim_failed(struct relay *r, const struct http_client_answer *answer) {
    if (answer->sent)
        http_abort(r->call.x);
    else
        reply_unreachable(r->call.x, answer->err.text);
}

/* Only the listed headers pass, so a client can neither name a principal nor have the request relayed again. */
static bool verbatim_start(const struct call *call, const char *member, enum relay_kind kind) {
    static const char *const passed[] = {"Content-Type", "Accept", "Conclave-Read", "Mesos-Stream-Id"};
    const struct http_request *r = call->request;
    const struct relay relay = {.call = *call, .kind = kind, .failed = verbatim_failed, .verbatim = true};
    struct http_field fields[FIELDS_MAX];
    struct http_client_request request = {.address = member,
                                          .method = r->method,
                                          .target = r->target,
                                          .fields = fields,
                                          .body = r->body,
                                          .body_len = r->body_len,
                                          .timeout_ms = LONG_MS,
                                          .connect_ms = kind == RELAY_LOCAL ? READ_MS : TARGET_MS,
                                          .answer_bytes_max = CHANGE_MAX,
                                          .piece = on_piece};
    for (size_t i = 0; i < sizeof passed / sizeof *passed; i++)
        if (http_request_header(r, passed[i]))
            fields[request.field_n++] = (struct http_field){passed[i], http_request_header(r, passed[i])};
    request.field_n = key_fields_add(r, fields, request.field_n);
    return relay_start(&relay, &request);
}

void relay_local(const struct call *call, const char *member) {
    if (!verbatim_start(call, member, RELAY_LOCAL))
        reply_unavailable(call->x,
                          "Too many commands are using this master's admin socket: try again, or use conclave login");
}

bool relay_is_member(const struct leader *lead, const char *address) {
    const char *leader;
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    replica_status(lead->replica, &status);
    for (unsigned i = 0, n = members_view(lead, &status, views); i < n; i++)
        if (!strcmp(views[i].http, address)) return true;
    return leader_known(lead, &leader, NULL) && !strcmp(leader, address);
}

/* The target trusts this master's check of the token. That requires a certificate, and knowledge of revocations. */
bool relay_is_available(const struct call *call) {
    return caller_may(call->caller, RIGHT_VIEW_OWN) && (call->parts->tls || !access_checked(call->lead)) &&
           freshness_holds(&call->parts->freshness, call->lead, clock_mono_ms());
}

static bool opens_stream(const struct call *call) {
    const struct http_request *r = call->request;
    return has_flag(call, ROUTE_STREAM) ||
           (!strcmp(r->path, "/api/v1/scheduler") && !http_request_header(r, "Mesos-Stream-Id"));
}

void relay_targeted(const struct call *call, const char *target) {
    if (!relay_is_member(call->lead, target))
        reply_unreachable(call->x, "the address does not belong to a master of this cluster");
    else if (!relay_is_available(call))
        reply_unreachable(call->x, "the relaying master is not in contact with a leader");
    else if (!verbatim_start(call, target, opens_stream(call) ? RELAY_TARGETED_STREAMS : RELAY_TARGETED))
        reply_overloaded(call->x, "This master is relaying too many requests: try again, or connect to the leader");
    else
        http_exchange_watch_peer(call->x);
}

/* ---- to an agent ---- */

static void agent_failed(struct relay *r, const struct http_client_answer *answer) {
    call_reply_format(&r->call, 502,
                      "Machine %s is not responding (%s). Its files are unavailable until it is back online.", r->host,
                      answer->err.text);
}

static struct tls_expect agent_expected(const struct agent *agent) {
    struct tls_expect expect = {.role = TLS_AGENT};
    struct tls_identity known;
    if (tls_identity_parse(agent->certificate, strlen(agent->certificate), &known) == 0)
        memcpy(expect.name, known.name, sizeof known.name);
    return expect;
}

void relay_agent(const struct call *call, const struct agent *agent, const char *target, const char *file_name) {
    struct relay relay = {.call = *call, .kind = RELAY_READS, .failed = agent_failed};
    bool is_fast = call->modules->relays->counts[RELAY_READS] < FILES_FAST_MAX;
    struct http_client_request request = {.address = agent->http,
                                          .target = target,
                                          .timeout_ms = PATIENCE_MS,
                                          .piece = on_piece,
                                          .expect = agent_expected(agent),
                                          .bytes_per_s = is_fast ? 0 : FILE_BYTES_PER_S};
    (void)snprintf(relay.host, sizeof relay.host, "%s", agent->hostname);
    if (file_name) files_disposition(file_name, relay.disposition);
    if (!relay_start(&relay, &request))
        reply_unavailable(call->x, "This master has too many file reads in progress: try again");
}

static void exec_failed(struct relay *r, const struct http_client_answer *answer) {
    call_reply_format(&r->call, 502, "Machine %s is not responding (%s). %s", r->host, answer->err.text,
                      answer->sent ? "The call may have been executed." : "Try again when it is back online.");
}

void relay_exec(const struct call *call, const struct agent *agent, const struct buf *body, bool streams) {
    struct relay relay = {
        .call = *call, .kind = streams ? RELAY_EXEC_STREAMS : RELAY_EXECS, .failed = exec_failed, .records = streams};
    struct caller user = *call->caller;
    if (caller_is_job(&user)) job_submitter_find(call->lead->state, call->caller->job.batch, &user);
    const struct http_field fields[] = {{"Content-Type", "application/x-protobuf"},
                                        {NESTED_RIGHTS_HEADER, caller_may(&user, RIGHT_ADMIN) ? "admin" : user.rights}};
    const struct http_client_request request = {.address = agent->http,
                                                .method = "POST",
                                                .target = "/api/v1",
                                                .fields = fields,
                                                .field_n = 2,
                                                .body = body->data,
                                                .body_len = body->len,
                                                .timeout_ms = streams ? LONG_MS : EXEC_MS,
                                                .connect_ms = PATIENCE_MS,
                                                .piece = on_piece,
                                                .expect = agent_expected(agent),
                                                .bytes_per_s = FILE_BYTES_PER_S};
    (void)snprintf(relay.host, sizeof relay.host, "%s", agent->hostname);
    if (!relay_start(&relay, &request))
        reply_unavailable(call->x,
                          "This master has too many open exec sessions: close a session, or try another master");
    else
        http_exchange_watch_peer(call->x);
}

static bool bulk_start(struct relay relay, const struct agent *agent, const char *target, const char *body_type,
                       const char *file_name) {
    const struct http_field type = {"Content-Type", body_type};
    const struct call *call = &relay.call;
    const struct http_client_request request = {.address = agent->http,
                                                .method = call->request->method,
                                                .target = target,
                                                .fields = &type,
                                                .field_n = 1,
                                                .body = call->request->body,
                                                .body_len = call->request->body_len,
                                                .timeout_ms = LONG_MS,
                                                .connect_ms = PATIENCE_MS,
                                                .answer_bytes_max = CHANGE_MAX,
                                                .piece = file_name ? on_piece : NULL,
                                                .expect = agent_expected(agent)};
    (void)snprintf(relay.host, sizeof relay.host, "%s", agent->hostname);
    if (file_name) files_disposition(file_name, relay.disposition);
    return relay_start(&relay, &request);
}

void relay_agent_change(const struct call *call, const struct agent *agent, const char *target) {
    const struct relay relay = {.call = *call, .kind = RELAY_EXECS, .failed = exec_failed};
    if (!bulk_start(relay, agent, target, "application/json", NULL))
        reply_unavailable(call->x, "This master has too many requests to agents in progress: try again");
}

void relay_image(const struct call *call, const struct agent *agent, const char *target) {
    const struct relay relay = {.call = *call, .kind = RELAY_IMAGES, .failed = exec_failed};
    if (!bulk_start(relay, agent, target, PUSHED_BODY_TYPE, NULL))
        reply_unavailable(call->x,
                          "This master has too many image pushes in progress: try again, or use another master");
}

void relay_volume(const struct call *call, const struct agent *agent, const char *target, const char *file_name) {
    const struct relay relay = {.call = *call, .kind = RELAY_VOLUMES, .failed = exec_failed};
    if (!bulk_start(relay, agent, target, VOLUME_STREAM_TYPE, file_name))
        reply_unavailable(call->x,
                          "This master has too many volume transfers in progress: try again, or use another master");
}
