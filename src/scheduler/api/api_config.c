/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/config: the configuration record, read and changed.
 *
 *   GET [header Conclave-Read: linearizable]   ClusterConfig; without the header as this master has it
 *   PUT [?if=INDEX.N][&force=true]             a Config in JSON: set keys replace, the others stay
 *
 * A change is answered once it is committed and applied here: 200 with its position, 412 when `if` is not the position
 * of the last change, 409 when it is refused. With `if` the record is a linearizable register. An empty Config changes
 * nothing and is committed like any other: the cheapest proof that the leader can commit.
 *
 * The feature level is raised only when every member's program is known to support it, because an older one would
 * stop. */
#include "scheduler/api/handlers.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/version.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/api/access.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/call_parse.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/node/exposure.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/config.h"
#include "scheduler/state/level.h"
#include "scheduler/state/notices.h"

/* ---- reading ---- */

static char *url_condition(const struct leader *lead, const char *key) {
    const struct secret *secret = state_secret(lead->state, SECRET_OF_CLUSTER, key, 0);
    if (!secret) return NULL;
    return (char *)(keys_find(keyring_keys(lead->keyring), secret->key_id) ? "sealed" : "lost");
}

static void reply_config(struct leader *lead, struct http_exchange *x) {
    const struct config_record *c = state_config(lead->state);
    Conclave__Admin__ClusterConfig out = CONCLAVE__ADMIN__CLUSTER_CONFIG__INIT;
    char changed[40];
#define CONFIG_PUT(number, key, ...)                                                                                   \
    out.has_##key = 1;                                                                                                 \
    out.key = c->key;
    CONFIG_KEYS(CONFIG_PUT)
#undef CONFIG_PUT
    out.has_level = out.has_applied = out.has_program_level = 1;
    out.level = c->level;
    out.applied = state_applied_index(lead->state);
    out.program_level = level_max();
    if (c->changed_index) {
        (void)snprintf(changed, sizeof changed, "%" PRIu64 ".%" PRIu32, c->changed_index, c->changed_n);
        out.changed = changed;
    }
    char text[STATE_HTTP_NAMES_MAX], *names[CONFIG_HTTP_NAMES_MAX];
    memcpy(text, c->http_names, sizeof text);
    out.n_http_names = config_names_split(text, names);
    out.http_names = names;
    out.plain_http = *c->plain_http ? (char *)c->plain_http : NULL;
    out.region = *c->region ? (char *)c->region : NULL;
#define TEXT_PUT(number, key, kind, usual, ...) out.key = c->level < 2 ? NULL : (char *)(*c->key ? c->key : (usual));
    CONFIG_TEXTS(TEXT_PUT)
#undef TEXT_PUT
    out.webhook_url = url_condition(lead, WEBHOOK_URL);
    out.heartbeat_url = url_condition(lead, HEARTBEAT_URL);
    reply_message(x, &out.base);
}

struct config_read {
    struct leader *lead;
    struct http_exchange *x;
};

static void read_done(void *ctx, int status) {
    struct config_read read = *(struct config_read *)ctx;
    free(ctx);
    if (status == 0)
        reply_config(read.lead, read.x);
    else
        reply_unavailable_code(read.x, status);
}

/* The exchange stays valid until it is answered, even without its connection. */
static void read_linearizable(struct call *call) {
    struct config_read *read = malloc(sizeof *read);
    if (!read) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    *read = (struct config_read){.lead = call->lead, .x = call->x};
    replica_read(call->lead->replica, read_done, read);
}

void serve_get_config(struct call *call) {
    const char *want = http_request_header(call->request, "Conclave-Read");
    if (!want || !strcmp(want, "local"))
        reply_config(call->lead, call->x);
    else if (strcmp(want, "linearizable"))
        call_reply_text(call, 400, "Conclave-Read: must be linearizable or local");
    else if (call->lead->current || *call->principal) /* a client would drop its credentials at a redirect */
        read_linearizable(call);
    else
        call_reply_elsewhere(call);
}

/* ---- changing ---- */

static void on_changed(struct master_parts *parts, const Conclave__Log__Command *command) {
    (void)command;
    agents_names_changed(parts->agents);
}

/* Whether a raised level would stop a member. The text names each of them for the operator. */
static bool level_stops_somebody(const struct leader *lead, uint32_t level, char *ret, size_t size) {
    struct replica_status r;
    size_t at = 0;
    replica_status(lead->replica, &r);
    for (unsigned i = 0; i < r.peer_count; i++) {
        const struct replica_peer_status *p = &r.peers[i];
        if (p->program_level >= level || at >= size) continue;
        int n = p->program_level ? snprintf(ret + at, size - at, "%smaster %" PRIu64 " runs %s (maximum level %u)",
                                            at ? "; " : "", p->id, p->program_version, p->program_level)
                                 : snprintf(ret + at, size - at, "%smaster %" PRIu64 " has not reported its version",
                                            at ? "; " : "", p->id);
        at += n > 0 ? (size_t)n : 0;
    }
    return at > 0;
}

/* "INDEX.N" */
static bool position_parse(const char *text, Conclave__Log__Position *ret) {
    char *end;
    errno = 0;
    if (*text < '0' || *text > '9') return false;
    ret->index = strtoull(text, &end, 10);
    if (errno || *end != '.' || end[1] < '0' || end[1] > '9') return false;
    unsigned long long n = strtoull(end + 1, &end, 10);
    ret->n = (uint32_t)n;
    return !errno && !*end && n <= UINT32_MAX;
}

#define KEY_BYTES 80

struct key_scan { /* along a text that json_parse has accepted */
    const uint8_t *json;
    size_t len, at;
    unsigned depth;
};

/* The next key of the outermost object; false: there is none. */
static bool key_next(struct key_scan *s, char ret[KEY_BYTES]) {
    size_t begin = 0, end = 0; /* of the last string */
    for (; s->at < s->len; s->at++) {
        uint8_t c = s->json[s->at];
        if (c == '"') {
            begin = end = s->at + 1;
            while (s->json[end] != '"')
                end += s->json[end] == '\\' ? 2 : 1;
            s->at = end;
        }
        s->depth += c == '{' || c == '[';
        s->depth -= c == '}' || c == ']';
        if (c != ':' || s->depth != 1) continue;
        s->at++;
        (void)snprintf(ret, KEY_BYTES, "%.*s", (int)(end - begin < KEY_BYTES ? end - begin : KEY_BYTES),
                       (const char *)s->json + begin);
        return true;
    }
    return false;
}

static bool key_has_value(const Conclave__Log__Config *config, const ProtobufCFieldDescriptor *f) {
    const char *set = (const char *)config + f->quantifier_offset;
    if (f->label == PROTOBUF_C_LABEL_REPEATED) return *(const size_t *)set > 0;
    if (f->type == PROTOBUF_C_TYPE_STRING) return *(char *const *)((const char *)config + f->offset) != NULL;
    return *(const protobuf_c_boolean *)set;
}

/* json_parse ignores a key that it does not know, takes the last of two, and an empty list for none. Each of these
 * would look like a success. */
static int keys_check(const struct http_request *r, const Conclave__Log__Config *config, struct err *err) {
    const ProtobufCMessageDescriptor *type = config->base.descriptor;
    struct key_scan scan = {.json = r->body, .len = r->body_len};
    char key[KEY_BYTES];
    uint64_t seen = 0;
    while (key_next(&scan, key)) {
        const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(type, key);
        if (is_cluster_url(key))
            return err_set(err, ERR_INVALID, "%s: this setting is a secret; set it with PUT config/%s", key, key);
        if (!f) return err_set(err, ERR_INVALID, "%s: no such key; use GET to list all keys", key);
        uint64_t bit = UINT64_C(1) << (f - type->fields);
        if (seen & bit) return err_set(err, ERR_INVALID, "%s: duplicate key", key);
        seen |= bit;
        if (!key_has_value(config, f))
            return err_set(err, ERR_INVALID, "%s: missing value; to clear a list, send [\"\"]", key);
    }
    return 0;
}

/* Checks a change before it is proposed. False: the call is answered with the reason. */
static bool change_allowed(struct call *call, const Conclave__Log__Config *config, bool force) {
    struct err err;
    char who[512], text[640];
    if (keys_check(call->request, config, &err) || config_check(config, &err)) {
        call_reply_text(call, 400, err.text);
        return false;
    }
    bool exposes = config->plain_http || config->n_http_names || config->has_open || config->public_ports ||
                   config->public_addresses || config->public_ipv6_addresses || config->has_encryption ||
                   config->has_key_generation;
    if (exposes && !call_require(call, RIGHT_ADMIN)) return false;
    if (config->has_open && !config->open && exposure_needs_open(call->lead->config)) {
        call_reply_text(
            call, 409, "This change requires TLS, and masters without TLS would shut down: install certificates first");
        return false;
    }
    if (config->encryption && !(call->lead->config->tls.cert && *call->lead->config->tls.cert)) {
        call_reply_text(call, 409,
                        "Agent keys could be forged in transit because the masters do not use TLS: install "
                        "certificates on masters and agents first");
        return false;
    }
    if (!config->has_level || config->level <= state_config(call->lead->state)->level) return true;
    if (config->level > level_max()) {
        (void)snprintf(text, sizeof text, "The leader's version (%s) only supports feature levels up to %u",
                       conclave_version, level_max());
        call_reply_text(call, 409, text);
        return false;
    }
    if (force || !level_stops_somebody(call->lead, config->level, who, sizeof who)) return true;
    (void)snprintf(
        text, sizeof text,
        "Masters that do not support feature level %u would shut down: %s. Upgrade them first, or force the change",
        config->level, who);
    call_reply_text(call, 409, text);
    return false;
}

static void config_put(struct call *call, ProtobufCMessage *message) {
    const struct api_args *args = call->args;
    Conclave__Log__Position position = CONCLAVE__LOG__POSITION__INIT;
    if (args->has_if_changed && !position_parse(args->if_changed, &position)) {
        call_reply_text(call, 400, "if: expected INDEX.N, the log position of the last change");
        return;
    }
    Conclave__Log__Config *config = (Conclave__Log__Config *)message;
    if (!change_allowed(call, config, args->force_level)) return;
    const struct command *command =
        COMMAND(config_set, .config = config, .if_changed = args->has_if_changed ? &position : NULL);
    call_propose_with(call, command, (struct proposal_options){.on_changed = on_changed});
}

void serve_update_config(struct call *call) {
    call_parse_json(call, false, config_put);
}
