/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/secrets: GET lists secrets and configs, PUT sets one, and DELETE removes one (secrets.proto).
 * /conclave/v1/config/webhook_url and heartbeat_url: PUT and DELETE do the same for the cluster's two URLs. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/err_cause.h"
#include "base/slab.h"
#include "conclave/secrets.pb-c.h"
#include "scheduler/api/batches/secret_users.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/confinement.h"
#include "scheduler/api/services/volume_quota.h"
#include "scheduler/node/keyring.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/notices.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/sight.h"
#include "wire/json.h"
#include "wire/secrets/tree.h"
#include "wire/web_url.h"

#define USERS_SHOWN 100

typedef Conclave__Secrets__Secret Row;

struct asked { /* borrows from the call's arguments */
    char *name, *role;
};

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size + 1);
    CHECK(ret); /* the state's bounds are far below CALL_ANSWER_MAX */
    return ret;
}

/* ---- reading ---- */

static void row_fill(const struct call *call, const struct secret *secret, Row *ret) {
    conclave__secrets__secret__init(ret);
    ret->name = secret->name;
    ret->role = secret->role;
    ret->kind = secret->kind;
    ret->version = secret->version;
    ret->bytes = secret_bytes(secret);
    ret->created_wall_ms = secret->created_wall_ms;
    ret->of_file = secret->of_file;
    ret->author = *secret->author ? secret->author : NULL;
    ret->has_privileged = ret->author != NULL;
    ret->privileged = secret->privileged;
    ret->state = (char *)(keys_find(keyring_keys(call->lead->keyring), secret->key_id) ? "kept" : "lost");
}

static void user_add(const struct call *call, const struct slab_table *rows, const struct service *service,
                     const char *name) {
    const struct state *state = call->lead->state;
    const struct secret *secret = name ? state_secret(state, service_role(state, service), name, 0) : NULL;
    Row *row = secret ? slab_get(rows, secret->number) : NULL;
    if (!row || row->n_services == USERS_SHOWN) return;
    if (!row->services) row->services = memory(call->arena, USERS_SHOWN * sizeof *row->services);
    if (!row->n_services || row->services[row->n_services - 1] != service->name)
        row->services[row->n_services++] = service->name;
}

static void outdated_add(const struct call *call, const struct slab_table *rows, const struct service *service,
                         const Conclave__Services__SecretUse *use) {
    const struct state *state = call->lead->state;
    const struct secret *secret = state_secret(state, service_role(state, service), use->name, 0);
    Row *row = secret && secret->version != use->version ? slab_get(rows, secret->number) : NULL;
    if (!row || row->n_outdated == USERS_SHOWN) return;
    if (!row->outdated) row->outdated = memory(call->arena, USERS_SHOWN * sizeof(void *));
    Conclave__Secrets__OutdatedUse *last = row->n_outdated ? row->outdated[row->n_outdated - 1] : NULL;
    if (!last || last->service != service->name) {
        last = row->outdated[row->n_outdated++] = memory(call->arena, sizeof *last);
        conclave__secrets__outdated_use__init(last);
        last->service = service->name;
    }
    if (!last->version || use->version < last->version) last->version = use->version;
}

/* Old copies count until an update has replaced them. The past runs of a job do not. */
static void outdated_find(const struct call *call, const struct slab_table *rows, const struct service *service) {
    const Conclave__Services__SecretUse *use;
    for (const struct version *v = NULL; (v = service_version_after(service, v));) {
        bool in_use = v->number == service->version || (service->phase != SERVICE_STEADY && v->slots + v->old_slots);
        for (size_t i = 0; in_use && (use = spec_secret(v->parsed, i)); i++)
            outdated_add(call, rows, service, use);
    }
}

static void batch_user_add(const struct call *call, const struct slab_table *rows, const struct batch *batch,
                           const char *name) {
    const struct state *state = call->lead->state;
    const struct secret *secret = name ? state_secret(state, batch_role(state, batch), name, 0) : NULL;
    Row *row = secret ? slab_get(rows, secret->number) : NULL;
    if (!row || row->n_batches == USERS_SHOWN) return;
    if (!row->batches) row->batches = memory(call->arena, USERS_SHOWN * sizeof *row->batches);
    if (!row->n_batches || row->batches[row->n_batches - 1] != batch->number)
        row->batches[row->n_batches++] = batch->number;
}

static void users_add(const struct call *call, const struct slab_table *rows) {
    const struct state *state = call->lead->state;
    const Conclave__Services__SecretUse *use;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        for (size_t i = 0; (use = spec_secret(spec, i)); i++)
            user_add(call, rows, s, use->name);
        user_add(call, rows, s, spec->pull_secret);
        outdated_find(call, rows, s);
    }
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));) {
        if (batch_has_ended(b)) continue;
        for (size_t i = 0; (use = spec_secret(b->parsed->spec, i)); i++)
            batch_user_add(call, rows, b, use->name);
        batch_user_add(call, rows, b, b->parsed->spec->pull_secret);
    }
}

/* Nobody gets the value of a secret. That of a config is hidden from viewers, as an environment is. */
static void value_add(const struct call *call, const struct secret *secret, Row *row) {
    if (!strcmp(secret->kind, SECRET_KIND_SECRET) || !caller_runs(call->caller, secret->role, NULL)) return;
    row->value = (ProtobufCBinaryData){row->bytes, memory(call->arena, row->bytes)};
    row->has_value = keys_open(keyring_keys(call->lead->keyring), secret, row->value.data) == 0;
}

void serve_list_secrets(struct call *call) {
    const struct api_args *a = call->args;
    const struct state *state = call->lead->state;
    Conclave__Secrets__Secrets out = CONCLAVE__SECRETS__SECRETS__INIT;
    struct slab_table rows;
    slab_init(&rows, sizeof(Row));
    out.secrets = memory(call->arena, state_secret_count(state) * sizeof *out.secrets);
    for (const struct secret *s = NULL; (s = state_secret_next(state, s ? s->number : 0));) {
        if (!secret_is_newest(s) || (*a->name && strcmp(s->name, a->name)) || (*a->role && strcmp(s->role, a->role)))
            continue;
        if (!strcmp(s->role, SECRET_OF_CLUSTER) || !caller_sees_role(call->caller, s->role)) continue;
        Row *row = out.secrets[out.n_secrets++] = slab_put(&rows, s->number);
        row_fill(call, s, row);
        if (*a->name) value_add(call, s, row);
    }
    users_add(call, &rows);
    if (*a->name && !out.n_secrets)
        call_reply_format(call, 404, "Role %.40s has no secret named %s: see conclave secret ls", a->role, a->name);
    else
        reply_message(call->x, &out.base);
    slab_done(&rows);
}

/* ---- changes ---- */

struct change {
    struct key_waiter waiter;
    struct call call; /* without its arena */
    struct asked asked;
};

static Conclave__Secrets__Changed draft_of(const struct change *c, const struct command *command) {
    Conclave__Secrets__Changed draft = CONCLAVE__SECRETS__CHANGED__INIT;
    draft.name = c->asked.name;
    if (command->message->secret_set) draft.version = command->message->secret_set->version;
    return draft;
}

static struct change *change_keep(const struct change *c) {
    struct change *kept = malloc(sizeof *kept);
    CHECK(kept);
    *kept = *c;
    kept->call.arena = NULL;
    return kept;
}

static void propose(const struct change *c, const struct command *command) {
    const Conclave__Secrets__Changed draft = draft_of(c, command);
    call_propose(&c->call, command, &draft.base);
}

static void succeed_without(const struct change *c, const struct command *command, bool would_change) {
    Conclave__Secrets__Changed draft = draft_of(c, command);
    draft.changed = would_change;
    call_succeed_without(&c->call, command, &draft.base);
}

/* A new version of a service needs the rights that its copies run with. */
static int followers_check(const struct change *c, struct err *err) {
    const struct state *state = c->call.lead->state;
    int rc = 0;
    for (const struct service *s = NULL; rc == 0 && (s = state_service_next(state, s ? s->number : 0));) {
        if (!service_follows_secret(state, s, c->asked.role, c->asked.name)) continue;
        if (run_rights_service(c->call.caller, state, s, false, err))
            rc = err_wrap(err, "%s mounts this secret", s->name);
        else if (confinement_awaits(c->call.caller, state, s))
            rc =
                err_set(err, ERR_FORBIDDEN,
                        "%s mounts this secret and is not confined: first run conclave update %s --set x-confined=true",
                        s->name, s->name);
    }
    return rc;
}

/* A value that updates no service still reaches each user of the secret with its next deployment or pull. */
static int later_users_check(const struct change *c, struct err *err) {
    const struct state *state = c->call.lead->state;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const char *pull_secret = state_version(state, s->version)->parsed->pull_secret;
        bool pulls = !s->removed && pull_secret && !strcmp(pull_secret, c->asked.name) &&
                     !strcmp(service_role(state, s), c->asked.role);
        if ((pulls || service_follows_secret(state, s, c->asked.role, c->asked.name)) &&
            run_rights_service(c->call.caller, state, s, false, err))
            return err_wrap(err, "%s uses this secret", s->name);
    }
    return 0;
}

/* Leaves the value in `value`, and gives `kind` its default. */
static int put_read(const struct change *c, const struct secret *before, Conclave__Secrets__Put *ret, struct err *err) {
    const struct http_request *r = c->call.request;
    ProtobufCMessage *message = NULL;
    if (json_parse_exact(&conclave__secrets__put__descriptor, r->body, r->body_len, c->call.arena, &message, NULL))
        return err_set(err, ERR_INVALID, /* The parser's own words might quote the value. */
                       "The body must be a JSON object with 'text' or a base64 'value'; 'kind', 'update' and 'of_file' "
                       "are optional");
    *ret = *(Conclave__Secrets__Put *)message;
    if (!ret->text == !ret->has_value)
        return err_set(err, ERR_INVALID, "The body must contain either 'text' or 'value'");
    if (ret->text) ret->value = (ProtobufCBinaryData){strlen(ret->text), (uint8_t *)ret->text};
    if (!ret->kind) ret->kind = before ? before->kind : (char *)SECRET_KIND_SECRET;
    if (!strcmp(c->asked.role, SECRET_OF_CLUSTER) && !web_url_valid((const char *)ret->value.data, ret->value.len))
        return err_set(err, ERR_INVALID, "%s " WEB_URL_RULE, c->asked.name);
    const char *fault = secret_fields_fault(c->call.lead->state, c->asked.role, c->asked.name, ret->kind,
                                            ret->value.len + SECRET_SEAL_BYTES);
    if (fault) return err_set(err, ret->value.len > SECRET_BYTES_MAX ? ERR_LIMIT : ERR_INVALID, "%s", fault);
    if (before && secret_kind_differs(before, ret->kind))
        return err_set(err, ERR_EXISTS, SECRET_OTHER_KIND, before->name, before->kind);
    if (!strcmp(ret->kind, SECRET_KIND_DIRECTORY) &&
        !secret_tree_read(ret->value.data, ret->value.len, &c->call.arena->allocator))
        return err_set(err, ERR_INVALID, "A directory value must be a conclave.secrets.Tree with valid paths");
    return 0;
}

static bool is_same(const struct call *call, const struct secret *before, const Conclave__Secrets__Put *put) {
    size_t len = put->value.len;
    if (!before || secret_bytes(before) != len || strcmp(before->kind, put->kind) != 0) return false;
    uint8_t *value = memory(call->arena, len);
    bool same = keys_open(keyring_keys(call->lead->keyring), before, value) == 0 &&
                (len == 0 || memcmp(value, put->value.data, len) == 0);
    explicit_bzero(value, len);
    return same;
}

static bool is_lacked(const struct state *state, const struct secret *newest) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (service_follows_secret(state, s, newest->role, newest->name) &&
            service_lacks_secret(state, s, newest->name, newest->version))
            return true;
    return false;
}

static void put_serve(struct change *c, bool may_wait);

static void on_client_gone(void *ctx) {
    struct change *c = ctx;
    queue_remove(&c->waiter.in_ring);
    free(c);
}

static void on_key_settled(struct key_waiter *waiter) {
    struct change *c = (struct change *)waiter;
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    c->call.arena = &arena;
    http_exchange_on_closed(c->call.x, NULL, NULL);
    put_serve(c, false);
    arena_done(&arena);
    free(c);
}

static void seal_and_propose(const struct change *c, const Conclave__Secrets__Put *put, Conclave__Log__SecretSet *set,
                             bool may_wait) {
    const struct key *key = NULL;
    struct err err;
    int rc = keyring_sealer(c->call.lead->keyring, &key, &err);
    if (rc == ERR_BUSY && may_wait) {
        struct change *kept = change_keep(c);
        kept->waiter.done = on_key_settled;
        keyring_await(c->call.lead->keyring, &kept->waiter);
        http_exchange_on_closed(c->call.x, on_client_gone, kept);
    } else if (rc == ERR_BUSY) {
        reply_unavailable(c->call.x, err.text);
    } else if (rc) {
        call_reply_text(&c->call, 409, err.text);
    } else {
        set->key_id = (ProtobufCBinaryData){sizeof key->id, (uint8_t *)(uintptr_t)key->id};
        set->sealed.len = put->value.len + SECRET_SEAL_BYTES;
        set->sealed.data = memory(c->call.arena, set->sealed.len);
        key_seal(key, &(struct seal_label){set->role, set->name, set->kind, set->version}, put->value.data,
                 put->value.len, set->sealed.data);
        propose(c, COMMAND_OF(secret_set, set));
    }
}

static void put_serve(struct change *c, bool may_wait) {
    const struct secret *before = state_secret(c->call.lead->state, c->asked.role, c->asked.name, 0);
    Conclave__Secrets__Put put = CONCLAVE__SECRETS__PUT__INIT;
    Conclave__Log__SecretSet set = CONCLAVE__LOG__SECRET_SET__INIT;
    struct err err;
    int rc = put_read(c, before, &put, &err);
    bool updates = !put.has_update || put.update;
    bool same = rc == 0 && is_same(&c->call, before, &put);
    bool is_admin = caller_may(c->call.caller, RIGHT_ADMIN);
    if (rc == 0 && updates && !is_admin) rc = followers_check(c, &err);
    if (rc == 0 && !same && !c->call.args->dry_run && !is_admin) rc = later_users_check(c, &err);
    if (rc == 0) rc = batches_secret_set_check(c->call.lead->state, c->call.caller, c->asked.role, c->asked.name, &err);
    if (rc) {
        call_reply_text(&c->call, rc == ERR_EXISTS ? 409 : err_http_status(rc), err.text);
        return;
    }
    bool lacked = same && updates && is_lacked(c->call.lead->state, before);
    /* Below that level only a new version updates services, and then all that mount it. */
    bool again = same && (!lacked || state_config(c->call.lead->state)->level >= SECRET_AGAIN_LEVEL);
    same &= !lacked;
    set.version = (before ? before->version : 0) + !again;
    set.has_again = set.again = again;
    set.role = c->asked.role;
    set.name = c->asked.name;
    set.kind = put.kind;
    set.has_of_file = set.of_file = put.of_file;
    set.ticket = strcmp(set.role, SECRET_OF_CLUSTER) ? put.ticket : 0;
    set.has_ticket = set.ticket != 0;
    set.has_update = set.update = updates;
    rc = same ? 0 : leader_would_propose(c->call.lead, COMMAND_OF(secret_set, &set));
    if (rc)
        call_reply_not_proposed(&c->call, rc);
    else if (!same && volume_quota_check_secret(c->call.lead->state, &set, &err))
        call_reply_text(&c->call, 409, err.text);
    else if (same || c->call.args->dry_run)
        succeed_without(c, COMMAND_OF(secret_set, &set), !same);
    else
        seal_and_propose(c, &put, &set, may_wait);
}

static struct asked secret_asked(const struct call *call) {
    return (struct asked){.name = (char *)call->args->name, .role = (char *)call->args->role};
}

/* Checks the name, the role and the permission for it. Returns false after an error response. */
static bool secret_admit(const struct call *call) {
    const char *role = call->args->role;
    if (!*role)
        call_reply_text(call, 400, "role: must not be empty");
    else if (!secret_name_valid(call->args->name))
        call_reply_text(call, 400, "The name of a secret " SECRET_NAME_RULE);
    else if (!api_method_reads(call->operation->method) && !caller_runs(call->caller, role, NULL))
        call_reply_format(call, 403, "User '%s' lacks the 'run %.50s' permission: choose a permitted role (--role)",
                          call->principal, role);
    else
        return true;
    return false;
}

void serve_get_secret(struct call *call) {
    if (secret_admit(call)) serve_list_secrets(call);
}

void serve_put_secret(struct call *call) {
    if (secret_admit(call)) put_serve(&(struct change){.call = *call, .asked = secret_asked(call)}, true);
}

void serve_delete_secret(struct call *call) {
    const struct change c = {.call = *call, .asked = secret_asked(call)};
    struct err err;
    if (!secret_admit(call)) return;
    if (call->args->has_ticket)
        propose(&c, COMMAND(secret_remove, .role = c.asked.role, .name = c.asked.name, .has_ticket = true,
                            .ticket = call->args->ticket));
    else if (batches_secret_remove_check(call->lead->state, c.asked.role, c.asked.name, &err))
        call_reply_text(call, 409, err.text);
    else
        propose(&c, COMMAND(secret_remove, .role = c.asked.role, .name = c.asked.name));
}

/* The URL is stored as a secret of the cluster, under the name of its setting. */
void serve_notification_url(struct call *call) {
    const struct asked asked = {.name = (char *)api_verb(call->operation), .role = (char *)SECRET_OF_CLUSTER};
    struct change c = {.call = *call, .asked = asked};
    if (!strcmp(call->operation->method, "PUT"))
        put_serve(&c, true);
    else if (state_secret(call->lead->state, asked.role, asked.name, 0))
        propose(&c, COMMAND(secret_remove, .role = asked.role, .name = asked.name));
    else
        succeed_without(&c, COMMAND(secret_remove, .role = asked.role, .name = asked.name), false);
}
